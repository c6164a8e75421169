//! Settings of a role in a file: `--config FILE.toml`, whose keys are the names of the role's flags.
//!
//! The file is turned into arguments before the command line is read. So a key means what its flag means, and
//! there is one place where each is described.

use std::collections::BTreeMap;
use std::ffi::{OsStr, OsString};
use std::path::Path;

use anyhow::{Context as _, anyhow, bail};
use clap::builder::ValueRange;
use clap::{Arg, ArgAction};
use quorate_protocols::internal::decode_text;
use toml::{Spanned, Value};

/// The flag that names the file.
const CONFIG: &str = "config";

/// Appends the settings of `--config` to a command line, in which the arguments of `command` start at `at`.
///
/// # Errors
/// A file that cannot be read, or a key that is no flag of the command, by its line.
pub fn add_settings(
    line: &mut Vec<OsString>,
    at: usize,
    command: impl FnOnce() -> clap::Command,
    skips_unknown: bool,
) -> anyhow::Result<()> {
    let given = line.get(at..).unwrap_or_default();
    let Some(file) = config_in(given) else { return Ok(()) };
    let read = || {
        let text = decode_text(&std::fs::read(file)?).map_err(anyhow::Error::msg)?;
        arguments(&command(), skips_unknown, &text, given)
    };
    let settings = read().with_context(|| file.display().to_string())?;
    line.extend(settings);
    Ok(())
}

/// Returns the file that `--config` names.
pub fn config_in(line: &[OsString]) -> Option<&Path> {
    let mut words = line.iter();
    while let Some(word) = words.next() {
        if word == "--config" {
            return words.next().map(|file| Path::new(file.as_os_str()));
        }
        if let Some(file) = word.to_str().and_then(|word| word.strip_prefix("--config=")) {
            return Some(Path::new(file));
        }
    }
    None
}

/// The flags of a role that a file can set.
pub fn flags(command: &clap::Command) -> impl Iterator<Item = &Arg> {
    let command_only =
        |arg: &&Arg| !matches!(arg.get_long(), None | Some(CONFIG | "help" | "version"));
    command.get_arguments().filter(command_only)
}

/// What `text` says beyond the command line and the environment.
pub fn arguments(
    command: &clap::Command,
    skips_unknown: bool,
    text: &str,
    given: &[OsString],
) -> anyhow::Result<Vec<OsString>> {
    let settings: BTreeMap<Spanned<String>, Spanned<Value>> =
        toml::from_str(text).map_err(|error| {
            // The parser's own text quotes the line, which can hold a password.
            let place = find_line(text, error.span().unwrap_or_default().start);
            anyhow!("line {place} is not valid TOML: {:.200}", error.message().trim_end())
        })?;
    let mut line = Vec::new();
    for (key, value) in &settings {
        let place = find_line(text, key.span().start);
        let name = key.get_ref().as_str();
        let Some(arg) = flags(command).find(|arg| arg.get_long() == Some(name)) else {
            if skips_unknown {
                continue;
            }
            let program = command.get_bin_name().unwrap_or(command.get_name());
            bail!(
                "line {place}: {name:.200} is not a setting; `{program} --help` lists the settings as flags"
            )
        };
        if is_given(arg, given) {
            continue;
        }
        let takes_value = arg.get_num_args().is_some_and(|range| range != ValueRange::EMPTY);
        let mut add = |value: &Value| {
            let text = match value {
                Value::String(text) => text.clone(),
                Value::Integer(_) | Value::Float(_) => value.to_string(),
                _ => return false,
            };
            line.push(OsString::from(format!("--{name}={text}")));
            true
        };
        let fits = match value.get_ref() {
            Value::Boolean(on) if !takes_value => {
                if *on {
                    line.push(format!("--{name}").into());
                }
                true
            }
            Value::Array(all) if matches!(arg.get_action(), ArgAction::Append) => {
                all.iter().all(add)
            }
            value => takes_value && add(value),
        };
        if !fits {
            let expected = match (takes_value, arg.get_action()) {
                (false, _) => "true or false",
                (true, ArgAction::Append) => "a string or a list of strings",
                _ => "a single string or number",
            };
            bail!("line {place}: {name} must be {expected}");
        }
    }
    Ok(line)
}

/// Returns the number of the line that holds a byte of `text`.
fn find_line(text: &str, offset: usize) -> usize {
    text.get(..offset).unwrap_or_default().matches('\n').count() + 1
}

/// Checks whether the command line or the environment sets the flag.
fn is_given(arg: &Arg, given: &[OsString]) -> bool {
    let here = |word: &OsString| {
        let flag = word.to_str().and_then(|word| word.strip_prefix("--")?.split('=').next());
        flag.is_some() && flag == arg.get_long()
    };
    let by_hand = (arg.get_long() == Some("aggregator")).then(|| OsStr::new("QUORATE_AGGREGATOR"));
    let set = |name: &OsStr| std::env::var_os(name).is_some_and(|value| !value.is_empty());
    given.iter().any(here) || arg.get_env().or(by_hand).is_some_and(set)
}
