//! Checks the flags that name an output file. A result may replace an earlier result, but no input and nothing that cannot be
//! made again.
//!
//! No output may have the ending of another format. In a CSV output, a text such as `=1+1` or `+A1` gets an apostrophe in
//! front, which Quorate removes when it reads the file.

use std::fs::File;
use std::io::Read as _;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use anyhow::ensure;
use clap::builder::{PathBufValueParser, TypedValueParser};
use clap::{Arg, ArgMatches, Command, ValueHint};
use quorate_client::learn::boost::OwnCovers;
use quorate_runtime::invitations::InvitationLine;
use zeroize::Zeroizing;

/// Endings by which other programs choose how to read a file.
const FORMATS: &str = "7z age arrow avro bz2 cose csv db docx duckdb feather gz h5 html joblib json jsonl ndjson npy npz ods onnx \
    orc parquet pdf pickle pkl pmml pq sql sqlite tab toml tsv ubj xls xlsb xlsm xlsx xml xz yaml yml zip zst";

/// The bytes that show what a file is. A backup key begins with a public key of 2,000 letters.
const HEAD_BYTES: usize = 8192;

/// Declares an argument as an output, for [`check_outputs`].
pub(super) trait OutputArg {
    /// Declares a file that may replace another of its kind.
    fn output_hint(self) -> Self;
    /// Declares a file that must not replace a secret either.
    fn output_file(self) -> Self;
}

impl OutputArg for Arg {
    fn output_hint(self) -> Self {
        self.value_hint(ValueHint::FilePath)
    }

    fn output_file(self) -> Self {
        self.output_hint().value_parser(parse_output())
    }
}

fn parse_output() -> impl TypedValueParser<Value = PathBuf> {
    PathBufValueParser::new().try_map(|path| {
        let mut head = Zeroizing::new(Vec::with_capacity(HEAD_BYTES));
        // Reading a device may never end. A file that cannot be read may still be a valid destination.
        if path.is_file() {
            drop(File::open(&path).map(|file| file.take(HEAD_BYTES as u64).read_to_end(&mut head)));
        }
        match recognise(head.trim_ascii()) {
            Some(what) => Err(format!("the file holds {what}; choose another file")),
            None => Ok(path),
        }
    })
}

/// Fails if an output of a command line would replace another file that the line names, would become a part of a table, or
/// has the ending of another format than its value's name shows.
pub(super) fn check_outputs(command: &Command, matches: &ArgMatches) -> anyhow::Result<()> {
    let (mut given, mut level) = (Vec::<(&Arg, &Path)>::new(), Some((command, matches)));
    while let Some((command, matches)) = level {
        for arg in command.get_arguments().filter(|arg| arg.get_action().takes_values()) {
            let values = matches.try_get_raw(arg.get_id().as_str()).ok().flatten();
            given.extend(values.into_iter().flatten().map(|value| (arg, Path::new(value))));
        }
        level = matches
            .subcommand()
            .and_then(|(name, own)| Some((command.find_subcommand(name)?, own)));
    }
    let is_output = |arg: &Arg| arg.get_value_hint() == ValueHint::FilePath;
    let name_value = |arg: &Arg| {
        arg.get_value_names().unwrap_or_default().first().map_or(String::new(), ToString::to_string)
    };
    for (arg, output) in given.iter().filter(|(arg, _)| is_output(arg)) {
        let (flag, place) = (arg.get_long().unwrap_or_default(), locate(output));
        for (other, path) in given.iter().filter(|(other, _)| other.get_id() != arg.get_id()) {
            if is_output(other) {
                let (is_device, other) =
                    (output.exists() && !output.is_file(), other.get_long().unwrap_or_default());
                ensure!(
                    is_device || place.is_none() || place != locate(path),
                    "--{flag} and --{other} name the same file; choose two different files"
                );
                continue;
            }
            let input = if *path == Path::new("-") { Path::new("/dev/stdin") } else { path };
            protect_input(output, input)?;
            protect_input(output, &OwnCovers::locate(input))?;
            // Stores and logs are folders too, but their readers pass over other files.
            let is_table =
                other.get_value_hint() == ValueHint::AnyPath && !name_value(other).contains("DIR");
            let folder = input.canonicalize().ok().filter(|folder| is_table && folder.is_dir());
            ensure!(
                !folder
                    .zip(place.as_ref())
                    .is_some_and(|(folder, place)| place.starts_with(folder)),
                "{} would become a part of a table; choose a --{flag} outside its folder",
                output.display()
            );
        }
        let names = name_value(arg);
        check_ending(
            output,
            &Vec::from_iter(names.split('|').filter_map(|name| name.strip_prefix("FILE."))),
        )?;
    }
    Ok(())
}

/// Returns the real path of a file that need not exist yet.
fn locate(file: &Path) -> Option<PathBuf> {
    let new = || {
        Some(std::path::absolute(file).ok()?.parent()?.canonicalize().ok()?.join(file.file_name()?))
    };
    file.canonicalize().ok().or_else(new)
}

/// Fails if both paths lead to one regular file, by whatever links.
pub(super) fn protect_input(output: &Path, input: &Path) -> anyhow::Result<()> {
    let identify = |path: &Path| {
        path.metadata().ok().filter(|own| own.is_file()).map(|own| (own.dev(), own.ino()))
    };
    ensure!(
        identify(output).is_none() || identify(output) != identify(input),
        "{} is an input of this command; choose another file for the output",
        output.display()
    );
    Ok(())
}

/// Fails if a file's ending promises another format than those that are `written`.
pub(super) fn check_ending(file: &Path, written: &[&str]) -> anyhow::Result<()> {
    let ending = file.extension().unwrap_or_default().to_string_lossy().to_lowercase();
    let is_other =
        FORMATS.split(' ').any(|format| format == ending) && !written.contains(&ending.as_str());
    ensure!(
        written.is_empty() || !is_other,
        "{} would not be a .{ending} file; choose a name that ends with .{}",
        file.display(),
        written.join(" or .")
    );
    Ok(())
}

fn recognise(head: &[u8]) -> Option<&'static str> {
    let text = str::from_utf8(head).unwrap_or_default();
    let begins_key = |line: &str| {
        line.starts_with("AGE-SECRET-KEY-")
            || line.starts_with("-----BEGIN ") && line.contains("PRIVATE KEY")
    };
    let is_one_word = head.len() >= 16
        && head.iter().all(|byte| byte.is_ascii_alphanumeric() || b"+/=-_".contains(byte));
    // Of our binary outputs, only a receipt and a NumPy array can be this short.
    let is_raw_key = text.is_empty()
        && (16..=128).contains(&head.len())
        && !head.starts_with(b"\xd2\x84")
        && !head.starts_with(b"\x93NUMPY");
    if head.starts_with(b"SQLite format 3") {
        Some("a database")
    } else if head.starts_with(b"age-encryption.org/") {
        Some("a backup")
    } else if text.parse::<InvitationLine>().is_ok() {
        Some("a token or an invitation")
    } else {
        (is_raw_key || is_one_word || text.lines().any(begins_key)).then_some("a key")
    }
}

/// Closes standard output to other users, if it is a file. A command calls this before it prints a credential.
pub(super) fn close_standard_output() -> anyhow::Result<()> {
    use rustix::fs::{FileType, Mode, fchmod, fstat};
    let output = std::io::stdout();
    let found = fstat(&output)?;
    let mode = Mode::from_raw_mode(found.st_mode);
    let others = Mode::RWXG | Mode::RWXO;
    if FileType::from_raw_mode(found.st_mode).is_file() && mode.intersects(others) {
        fchmod(&output, mode - others).map_err(|error| {
            anyhow::anyhow!("other users can read the output file, and it cannot be closed ({error}); write to a file of your own")
        })?;
    }
    Ok(())
}
