//! Parses the flags that name an output file. A result may replace an earlier result, but nothing that cannot be made again.

use std::fs::File;
use std::io::Read as _;
use std::path::PathBuf;

use anyhow::ensure;
use clap::builder::{PathBufValueParser, TypedValueParser};
use quorate_runtime::invitations::InvitationLine;
use zeroize::Zeroizing;

/// The bytes that show what a file is. A backup key begins with a public key of 2,000 letters.
const HEAD_BYTES: usize = 8192;

pub(super) fn output_file() -> impl TypedValueParser<Value = PathBuf> {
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

/// Fails if one of the `outputs` would replace one of the `inputs`, or become a part of an input folder.
pub(super) fn protect_inputs<'a>(
    outputs: &[(&str, &Option<PathBuf>)],
    inputs: impl IntoIterator<Item = &'a PathBuf>,
) -> anyhow::Result<()> {
    let inputs = Vec::from_iter(inputs.into_iter().filter_map(|file| file.canonicalize().ok()));
    for (flag, output) in outputs {
        let Some(output) = output else { continue };
        ensure!(
            !output.canonicalize().is_ok_and(|file| file.is_file() && inputs.contains(&file)),
            "{flag} names the input file {}; choose a different file",
            output.display()
        );
        let folder = std::path::absolute(output).ok();
        let folder = folder.and_then(|output| output.parent()?.canonicalize().ok());
        ensure!(
            !folder.is_some_and(|own| inputs.iter().any(|input| own.starts_with(input))),
            "{flag} is inside the table's folder and would become one of its parts; choose another folder"
        );
    }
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
