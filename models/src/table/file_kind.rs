//! Tells what a file is by its first bytes.

use encoding_rs::Encoding;

use super::FileFault;

/// The kinds of files that hold a table.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum FileKind {
    Text,
    Workbook,
    Parquet,
    /// Arrow's file format, also called Feather.
    ArrowFile,
    ArrowStream,
}

/// Signatures that no table begins with, by their offset.
const SIGNATURES: [(usize, &[u8], &str); 22] = [
    (0, b"%PDF", "a PDF"),
    (0, b"SQLite format", "an SQLite database"),
    (0, b"Obj\x01", "an Avro file"),
    (0, b"<stata_dta>", "a Stata file"),
    (0, b"HEADER RECORD*******", "a SAS transport file"),
    (0, b"**COMPRESSED**", "a SAS transport file"),
    (12, b"\xc2\xea\x81\x60\xb3\x14\x11\xcf", "a SAS data set"),
    (0, b"$FL2", "an SPSS file"),
    (0, b"$FL3", "an SPSS file"),
    (0, b"X\n\0\0", "an R data file"),
    (4, b"\nX\n\0\0", "an R data file"),
    (0, b"MATLAB 5", "a MATLAB file"),
    (0, b"\x89HDF", "an HDF5 file"),
    (0, b"\x93NUMPY", "a NumPy array, which has no column names"),
    (0, b"\x89PNG", "an image"),
    (0, b"\xff\xd8\xff", "an image"),
    (0, b"7z\xbc\xaf", "a 7z archive"),
    (0, b"Rar!\x1a", "a RAR archive"),
    (0, b"\x04\x22\x4d\x18", "compressed with LZ4"),
    (0, b"\xff\x06\0\0sNaPpY", "compressed with Snappy"),
    (0, b"PGCOPY\n\xff", "a binary copy from PostgreSQL"),
    (0, b"-----BEGIN PGP", "encrypted with PGP"),
];

/// Signatures that can also be a column's name. They count only in a file whose first bytes are no text.
const WEAK_SIGNATURES: [(usize, &[u8], &str); 9] = [
    (0, b"PARE", "an encrypted Parquet file"),
    (0, b"ORC", "an ORC file"),
    (0, b"FEA1", "a Feather file of version 1"),
    (0, b"PGDMP", "a PostgreSQL dump"),
    (8, b"DUCK", "a DuckDB database"),
    (257, b"ustar", "a tar archive"),
    (1, b"\x02\x01", "a Stata file"),
    (1, b"\x04\x95", "a Python pickle"),
    (1, b"\x05\x95", "a Python pickle"),
];

/// Returns the kind of the file that begins with `head`. If its owner `names_encoding`, unknown bytes are text.
///
/// # Errors
/// What the file is, if it holds no table that can be read.
pub(super) fn recognise(head: &[u8], names_encoding: bool) -> Result<FileKind, FileFault> {
    let refuse = |what: &str| {
        Err(FileFault::new(format!("the file is {what}; save the table as CSV, xlsx or Parquet")))
    };
    let find = |signatures: &[(usize, &[u8], &'static str)]| {
        let has = |at: usize, bytes| head.get(at..).is_some_and(|rest| rest.starts_with(bytes));
        signatures.iter().find(|(at, bytes, _)| has(*at, bytes)).map(|(.., what)| *what)
    };
    let is_odd = head.iter().take(128).any(|byte| *byte == 0 || is_control(*byte));
    if let Some(what) = find(&SIGNATURES).or_else(|| find(&WEAK_SIGNATURES).filter(|_| is_odd)) {
        return refuse(what);
    }
    match head.trim_ascii_start() {
        [b'P', b'K', 3 | 5, ..] | [0xd0, 0xcf, 0x11, 0xe0, ..] => Ok(FileKind::Workbook),
        [b'P', b'A', b'R', b'1', ..] => Ok(FileKind::Parquet),
        [b'A', b'R', b'R', b'O', b'W', b'1', 0, ..] => Ok(FileKind::ArrowFile),
        [0xff, 0xff, 0xff, 0xff, ..] => Ok(FileKind::ArrowStream),
        #[cfg(not(feature = "parquet"))]
        [0x28, 0xb5, 0x2f, 0xfd, ..]
        | [b'B', b'Z', b'h', _, b'1', b'A', ..]
        | [0xfd, b'7', b'z', ..] => Err(super::fault::without("zstd, bzip2 and xz", "parquet")),
        [b'<', b'?', b'x', b'm', b'l', ..] => refuse("XML"),
        [b'<', next, ..] if next.is_ascii_alphabetic() || *next == b'!' => {
            refuse("a web page, despite its name")
        }
        [b'`', b'`', b'`', ..] => {
            refuse("text copied with its code fence: delete the lines with ``` and try again")
        }
        [b'{', ..] | [b'[', b'{', ..] => refuse("JSON"),
        [1..=0x7f, 0, 1..=0x7f, 0, ..] if !names_encoding => Err(lacks_mark("utf-16le")),
        [0, 1..=0x7f, 0, 1..=0x7f, ..] if !names_encoding => Err(lacks_mark("utf-16be")),
        _ if !names_encoding && is_binary(head) => refuse("binary data of an unknown format"),
        _ => Ok(FileKind::Text),
    }
}

/// Such a file is valid UTF-8 too, with a zero byte between all letters.
fn lacks_mark(encoding: &str) -> FileFault {
    let what =
        format!("is not UTF-8, but UTF-16 without a byte-order mark; pass --encoding {encoding}");
    FileFault::at(1, &what)
}

/// Checks for a byte that no text has. Exports of fixed width pad with 0, and Hive separates cells with 1.
const fn is_control(byte: u8) -> bool {
    matches!(byte, 2..=8 | 0x0e..=0x19)
}

/// Checks whether bytes are no text in any encoding. The first line must be odd too, so that no row decides it.
fn is_binary(head: &[u8]) -> bool {
    let line = head.split(|byte| matches!(byte, b'\n' | b'\r')).next().unwrap_or_default();
    let is_utf16 = Encoding::for_bom(head).is_some();
    let is_odd = line.iter().any(|byte| is_control(*byte)) || str::from_utf8(line).is_err();
    !is_utf16 && is_odd && head.iter().filter(|byte| is_control(**byte)).count() * 100 > head.len()
}
