//! Finds the role whose settings file a command line names, and implements `quorate init`, which writes such a file.

use std::ffi::OsString;
use std::fmt::Write as _;

use clap::parser::ValueSource;
use clap::{Arg, ArgAction, ArgMatches, Args, CommandFactory as _};
use quorate_service::commands::settings::{add_settings, flags};
use quorate_service::say;
use toml::Value;

use super::Cli;

/// The commands that run with settings.
const ROLES: [&str; 3] = ["authority", "aggregator", "party"];
/// The command that looks at a role by its settings, of which it needs a few.
const DOCTOR: &str = "doctor";

/// Puts the settings of `--config` into the command line.
///
/// # Errors
/// A file that cannot be read, or a key that is no flag of the role, by its line.
pub fn expand(mut line: Vec<OsString>) -> anyhow::Result<Vec<OsString>> {
    let Some((role, at)) = role_in(&line) else { return Ok(line) };
    add_settings(&mut line, at, || of_role(role), role == DOCTOR)?;
    Ok(line)
}

/// The role that a command line runs, and what stands behind its name.
fn role_in(line: &[OsString]) -> Option<(&'static str, usize)> {
    let mut words = line.iter().enumerate().skip(1);
    while let Some((at, word)) = words.next() {
        if ["--log", "--proxy", "--tls-client-cert", "--tls-client-key"]
            .iter()
            .any(|flag| word == flag)
        {
            words.next();
        } else if !word.to_string_lossy().starts_with('-') {
            let role = ROLES.into_iter().chain([DOCTOR]).find(|role| word == role)?;
            return Some((role, at + 1));
        }
    }
    None
}

fn of_role(role: &str) -> clap::Command {
    let mut cli = Cli::command();
    cli.build();
    cli.find_subcommand(role).cloned().unwrap_or_default()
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
        let (mark, value) = match given(&matches, arg) {
            Some(value) => ("", value),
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
    use quorate_service::commands::settings::{arguments, config_in};

    use super::*;

    fn words(line: &str) -> Vec<OsString> {
        line.split(' ').map(OsString::from).collect()
    }

    fn of(role: &str, text: &str, given: &str) -> Result<Vec<String>, String> {
        let line = arguments(&of_role(role), false, text, &words(given))
            .map_err(|error| format!("{error:#}"))?;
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
    fn the_command_line_overrides_a_key() {
        assert_eq!(of("party", "retry-timeout = 5", "").unwrap(), ["--retry-timeout=5"]);
        assert_eq!(of("party", "retry-timeout = 5", "--retry-timeout 9").unwrap(), [""; 0]);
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
            ("\ndatabase = postgres://u:horse@h/d", "line 2 is not valid TOML"),
        ] {
            let refused = of("authority", text, "").unwrap_err();
            assert!(refused.contains(why) && !refused.contains("horse"), "{text}: {refused}");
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
