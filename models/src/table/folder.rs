//! Finds the parts of a table in a folder, as Spark, Hive and warehouses write them.
//!
//! Names that begin with `_` or `.` are skipped, and so are files that the log of Databricks or of a Spark stream excludes. An
//! unfinished export is rejected, and so is a folder within a lake table.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use super::fault::PartLabel;
use super::input::TableSource;
use super::lake::WriterLogs;
use super::{FileFault, list_names};

/// Most levels of folders. It also ends a loop of links.
const MAX_DEPTH: usize = 16;

/// Endings of the formats in which even a part without rows has bytes.
const TYPED_ENDINGS: [&str; 7] = ["parquet", "parq", "pq", "feather", "arrow", "arrows", "ipc"];

/// One of the files of a table.
pub(super) struct TablePart<'a> {
    pub source: TableSource<'a>,
    pub label: PartLabel,
}

impl<'a> TablePart<'a> {
    /// Returns the only part of a table.
    pub(super) fn whole(source: TableSource<'a>) -> Self {
        Self { source, label: PartLabel::default() }
    }
}

/// Returns the parts of the table at `path`, sorted by name. A file is its own only part.
pub(super) fn list_parts(path: &Path) -> Result<Vec<TablePart<'static>>, FileFault> {
    let mut parts = Vec::new();
    if path.as_os_str() == "-" || !path.is_dir() {
        return Ok(vec![TablePart::whole(TableSource::File(path.to_owned()))]);
    }
    collect(path, (&PartLabel::default(), &WriterLogs::read_above(path)?), 0, &mut parts)?;
    let Some(first) = parts.first() else {
        return Err(FileFault::new("the folder has no table; check that the export is complete"));
    };
    let keys = |part: &TablePart<'_>| -> Vec<String> {
        part.label.partition.iter().map(|(key, _)| key.clone()).collect()
    };
    match parts.iter().find(|part| keys(part) != keys(first)) {
        Some(other) => Err(FileFault::new(format!(
            "{} and {} are partitioned by different columns; move one of them out of the folder",
            first.label.name, other.label.name
        ))),
        None => Ok(parts),
    }
}

/// Returns the files of the table at `path` with their last changes, which differ once the table has changed.
#[must_use]
pub fn list_table_files(path: &Path) -> Vec<(PathBuf, Option<SystemTime>)> {
    let parts = list_parts(path).unwrap_or_default();
    let describe =
        |file: &Path| (file.to_owned(), file.metadata().and_then(|own| own.modified()).ok());
    parts.iter().filter_map(|part| part.source.file()).map(describe).collect()
}

fn collect(
    folder: &Path,
    (label, above): (&PartLabel, &WriterLogs),
    depth: usize,
    parts: &mut Vec<TablePart<'static>>,
) -> Result<(), FileFault> {
    if depth > MAX_DEPTH {
        let what = format!("it has more than {MAX_DEPTH} levels of folders; check its links");
        return Err(FileFault::new(what));
    }
    let entries = fs::read_dir(folder)?.map(|entry| Ok(entry?.path()));
    let mut paths = entries.collect::<Result<Vec<PathBuf>, FileFault>>()?;
    paths.sort_unstable();
    let name = |path: &PathBuf| path.file_name().unwrap_or_default().to_string_lossy().into_owned();
    let names = Vec::from_iter(paths.iter().map(name));
    let logs = above.enter(folder, &names)?;
    for (path, name) in paths.into_iter().zip(names) {
        // Markers, checksums and manifests. A partition's column may begin with an underscore.
        let is_hidden = name.starts_with('.') || name.starts_with('_') && !name.contains('=');
        if is_hidden || name.ends_with(".crc") || name.ends_with("manifest") {
            continue;
        }
        let mut own = label.clone();
        own.name = if depth == 0 { name.clone() } else { format!("{}/{name}", label.name) };
        let found = fs::metadata(&path).map_err(|error| FileFault::from(error).in_part(&own))?;
        if found.is_dir() {
            let pair = name.split_once('=');
            own.partition.extend(pair.map(|(key, value)| (unescape(key), unescape(value))));
            collect(&path, (&own, &logs), depth + 1, parts)?;
        } else if !logs.is_current(&name) {
            continue;
        } else if found.len() > 0 {
            parts.push(TablePart { source: TableSource::File(path), label: own });
        } else if path.extension().is_some_and(|ending| {
            TYPED_ENDINGS.iter().any(|typed| ending.eq_ignore_ascii_case(typed))
        }) {
            let what = "the file has 0 bytes, so it is cut off; write it again, or delete it";
            return Err(FileFault::new(what).in_part(&own));
        }
    }
    Ok(())
}

/// Decodes Hive's escapes, such as `%3A` for a colon.
fn unescape(text: &str) -> String {
    let mut pieces = text.split('%');
    let mut bytes = pieces.next().unwrap_or_default().as_bytes().to_vec();
    for piece in pieces {
        match piece
            .split_at_checked(2)
            .and_then(|(code, rest)| Some((hex::decode(code).ok()?, rest)))
        {
            Some((byte, rest)) => bytes.extend(byte.into_iter().chain(rest.bytes())),
            None => bytes.extend("%".bytes().chain(piece.bytes())),
        }
    }
    String::from_utf8_lossy(&bytes).into_owned()
}

/// Returns the position in `header` of each of a later part's `names`, which may have another order.
pub(super) fn match_names(header: &[String], names: &[String]) -> Result<Vec<usize>, FileFault> {
    if header == names {
        return Ok((0..names.len()).collect());
    }
    let sorted = |names: &[String]| {
        let mut places: Vec<usize> = (0..names.len()).collect();
        places.sort_by_key(|place| &names[*place]);
        places
    };
    let mut places = vec![0; names.len()];
    let pairs = sorted(names).into_iter().zip(sorted(header));
    pairs.for_each(|(own, first)| places[own] = first);
    if header.len() == names.len() && places.iter().map(|place| &header[*place]).eq(names) {
        return Ok(places);
    }
    Err(FileFault::new(format!(
        "its columns are {}, but those of the first part are {}; give every part the same column names, and move other \
         files out of the folder",
        list_names(names),
        list_names(header)
    )))
}
