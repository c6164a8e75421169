//! Settings of a role in a file: `--config FILE.toml`, whose keys are the names of the role's flags, and
//! `quorate init`, which writes one.
//!
//! The file is turned into arguments before the command line is read. So a key means what its flag means, and
//! there is one place where each is described.

use std::collections::BTreeMap;
use std::ffi::{OsStr, OsString};
use std::fmt::Write as _;
use std::path::Path;

use anyhow::{Context as _, bail};
use clap::builder::ValueRange;
use clap::parser::ValueSource;
use clap::{Arg, ArgAction, ArgMatches, Args, CommandFactory as _};
use quorate_client::schema_file::{read_text, shorten_toml_error};
use toml::{Spanned, Value};

use super::Cli;

/// The commands that run with settings.
const ROLES: [&str; 3] = ["authority", "aggregator", "party"];
/// The command that looks at a role by its settings, of which it needs a few.
const DOCTOR: &str = "doctor";
/// The flag that names the file.
const CONFIG: &str = "config";

/// Puts the settings of `--config` into the command line.
///
/// # Errors
/// A file that cannot be read, or a key that is no flag of the role, by its line.
pub fn expand(mut line: Vec<OsString>) -> anyhow::Result<Vec<OsString>> {
    let Some((role, at)) = role_in(&line) else { return Ok(line) };
    let Some(file) = config_in(line.get(at..).unwrap_or_default()) else { return Ok(line) };
    let text = read_text(file).with_context(|| file.display().to_string())?;
    let settings = arguments(role, &text, line.get(at..).unwrap_or_default());
    line.extend(settings.with_context(|| file.display().to_string())?);
    Ok(line)
}

/// The role that a command line runs, and what stands behind its name.
fn role_in(line: &[OsString]) -> Option<(&'static str, usize)> {
    let mut words = line.iter().enumerate().skip(1);
    while let Some((at, word)) = words.next() {
        if word == "--log" || word == "--proxy" {
            words.next();
        } else if !word.to_string_lossy().starts_with('-') {
            let role = ROLES.into_iter().chain([DOCTOR]).find(|role| word == role)?;
            return Some((role, at + 1));
        }
    }
    None
}

fn config_in(line: &[OsString]) -> Option<&Path> {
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
fn flags(command: &clap::Command) -> impl Iterator<Item = &Arg> {
    let command_only =
        |arg: &&Arg| !matches!(arg.get_long(), None | Some(CONFIG | "help" | "version"));
    command.get_arguments().filter(command_only)
}

fn of_role(role: &str) -> clap::Command {
    let mut cli = Cli::command();
    cli.build();
    cli.find_subcommand(role).cloned().unwrap_or_default()
}

/// What `text` says beyond the command line and the environment.
fn arguments(role: &str, text: &str, given: &[OsString]) -> anyhow::Result<Vec<OsString>> {
    let settings: BTreeMap<Spanned<String>, Spanned<Value>> =
        toml::from_str(text).map_err(shorten_toml_error)?;
    let command = of_role(role);
    let mut line = Vec::new();
    for (key, value) in &settings {
        let place = text.get(..key.span().start).unwrap_or_default().matches('\n').count() + 1;
        let name = key.get_ref().as_str();
        let Some(arg) = flags(&command).find(|arg| flag_names(arg).any(|known| known == name))
        else {
            if role == DOCTOR {
                continue;
            }
            bail!(
                "line {place}: {name:.200} is not a setting; `quorate {role} --help` lists the settings as flags"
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

/// Returns the name of a flag, followed by its old names.
fn flag_names(arg: &Arg) -> impl Iterator<Item = &str> {
    arg.get_long().into_iter().chain(arg.get_all_aliases().unwrap_or_default())
}

/// Checks whether the command line or the environment sets the flag, under any of its names.
fn is_given(arg: &Arg, given: &[OsString]) -> bool {
    let here = |word: &OsString| {
        let flag = word.to_str().and_then(|word| word.strip_prefix("--")?.split('=').next());
        flag_names(arg).any(|name| Some(name) == flag)
    };
    let by_hand = (arg.get_long() == Some("aggregator")).then(|| OsStr::new("QUORATE_AGGREGATOR"));
    let set = |name: &OsStr| std::env::var_os(name).is_some_and(|value| !value.is_empty());
    given.iter().any(here) || arg.get_env().or(by_hand).is_some_and(set)
}

/// Arguments of `quorate init`.
#[derive(Debug, Args)]
pub(super) struct InitArgs {
    /// Role to print the settings for.
    #[arg(value_parser = ROLES)]
    role: String,
    /// Flags of that role to set in the file, such as `--name auth-1`.
    #[arg(trailing_var_arg = true, allow_hyphen_values = true, value_name = "FLAGS")]
    flags: Vec<OsString>,
}

/// Prints settings for `--config`: the given flags, and all others as comments.
pub(super) fn init(args: &InitArgs) -> anyhow::Result<()> {
    let mut command = of_role(&args.role).no_binary_name(true).subcommand_negates_reqs(false);
    let names: Vec<_> = command.get_arguments().map(|arg| arg.get_id().clone()).collect();
    for name in names {
        command = command.mut_arg(name, |arg| {
            arg.required(false)
                .required_unless_present(clap::builder::Resettable::<clap::Id>::Reset)
        });
    }
    let matches = command.clone().ignore_errors(false).try_get_matches_from(&args.flags);
    let matches = matches.map_err(|error| {
        anyhow::anyhow!("{}", error.render().to_string().trim_start_matches("error: "))
    })?;
    let mut text = format!("# Settings of `quorate {} --config FILE`.\n", args.role);
    for arg in flags(&command) {
        let help = arg.get_help().map(ToString::to_string).unwrap_or_default();
        let name = arg.get_long().unwrap_or_default();
        let value = given(&matches, arg);
        let (mark, value) = match &value {
            Some(value) => ("", value.clone()),
            None => ("# ", example(arg)),
        };
        let _ = write!(text, "\n# {}\n{mark}{name} = {value}\n", help.replace('\n', "\n# "));
    }
    say!("{}", text.trim_end());
    Ok(())
}

fn quoted(text: &str) -> String {
    match text.parse::<f64>() {
        Ok(number) if number.is_finite() && !text.starts_with('+') => text.to_owned(),
        _ => Value::String(text.to_owned()).to_string(),
    }
}

/// The value of a flag that was given.
fn given(matches: &ArgMatches, arg: &Arg) -> Option<String> {
    let id = arg.get_id().as_str();
    if matches.value_source(id) != Some(ValueSource::CommandLine) {
        return None;
    }
    let raw = matches.get_raw(id).into_iter().flatten();
    let values: Vec<String> = raw.map(|value| quoted(&value.to_string_lossy())).collect();
    Some(match (arg.get_action(), values.as_slice()) {
        (ArgAction::Append, values) => format!("[{}]", values.join(", ")),
        (ArgAction::SetTrue, _) => "true".to_owned(),
        (_, [value, ..]) => value.clone(),
        (_, []) => "\"\"".to_owned(),
    })
}

/// What could stand beside a flag that was not given.
fn example(arg: &Arg) -> String {
    let default = arg.get_default_values().first();
    let shown = arg.get_value_names().and_then(|names| names.first()).map(ToString::to_string);
    let value = match (default, shown) {
        _ if matches!(arg.get_action(), ArgAction::SetTrue) => return "true".to_owned(),
        (Some(default), _) => quoted(&default.to_string_lossy()),
        (None, shown) => Value::String(shown.unwrap_or_default()).to_string(),
    };
    if matches!(arg.get_action(), ArgAction::Append) { format!("[{value}]") } else { value }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn words(line: &str) -> Vec<OsString> {
        line.split(' ').map(OsString::from).collect()
    }

    fn of(role: &str, text: &str, given: &str) -> Result<Vec<String>, String> {
        let line = arguments(role, text, &words(given)).map_err(|error| format!("{error:#}"))?;
        Ok(line.into_iter().map(|word| word.into_string().unwrap()).collect())
    }

    #[test]
    fn keys_become_flags_unless_the_command_line_says_them() {
        let text = "name = \"auth-1\"\nmin-k = 3\nrequire-privacy = true\nany-data-set = false\n\
                    data-set = [\"a\", \"b\"]\nbehind-proxy = \"10.0.0.0/8\"\nstore = \"s\"\n";
        let line = of("authority", text, "--store=other --min-k 4").unwrap();
        let expected = [
            "--behind-proxy=10.0.0.0/8",
            "--data-set=a",
            "--data-set=b",
            "--name=auth-1",
            "--require-privacy",
        ];
        assert_eq!(line, expected);
    }

    #[test]
    fn old_keys_work_and_the_command_line_overrides_them_under_either_name() {
        let old = "any = true\npatience = 5\nwitness = \"w\"\n";
        assert_eq!(of("party", old, "").unwrap(), ["--any", "--patience=5", "--witness=w"]);
        let flags = "--auto-join --retry-timeout=9 --rollback-guard g";
        assert_eq!(of("party", old, flags).unwrap(), [""; 0]);
        assert_eq!(of("party", "retry-timeout = 5", "--patience 9").unwrap(), [""; 0]);
    }

    #[test]
    fn what_is_no_setting_is_named_by_its_line() {
        for (text, why) in [
            ("store = \"s\"\n\nstoer = 1", "line 3: stoer is not a setting"),
            ("[common]\nstore = 1", "line 1: common is not a setting"),
            ("min-k = \"3\"\nrequire-privacy = 1", "line 2: require-privacy must be true or false"),
            ("store = [\"a\"]", "line 1: store must be a single string or number"),
            ("data-set = [[1]]", "line 1: data-set must be a string or a list"),
            ("config = \"x\"", "line 1: config is not a setting"),
            ("store = ", "line 1"),
        ] {
            let refused = of("authority", text, "").unwrap_err();
            assert!(refused.contains(why), "{text}: {refused}");
        }
    }

    #[test]
    fn the_role_and_its_file_are_found() {
        let find = |line: &str| {
            let line = words(line);
            let (role, at) = role_in(&line)?;
            Some((role, config_in(&line[at..])?.display().to_string()))
        };
        assert_eq!(
            find("quorate --log party authority --config a.toml"),
            Some(("authority", "a.toml".to_owned()))
        );
        assert_eq!(find("quorate party --store s --config=b.toml").unwrap().1, "b.toml");
        assert_eq!(find("quorate job list --config x"), None);
        assert_eq!(find("quorate party --store s"), None);
    }
}
