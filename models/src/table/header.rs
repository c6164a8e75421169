//! Finds columns by name in constant time, and keeps messages about them short.

use std::collections::HashMap;

use super::{FileFault, name_key};

/// Characters of a user's text that a message quotes.
const MOST_QUOTED: usize = 100;
/// Characters after which a message lists no further name.
const MOST_LISTED: usize = 400;

/// The positions of a table's columns.
#[derive(Clone)]
pub(super) struct HeaderIndex {
    /// With `None` for a name that appears twice.
    exact: HashMap<String, Option<usize>>,
    /// By [`name_key`], with `None` where several names have that key.
    alike: HashMap<String, Option<usize>>,
}

impl HeaderIndex {
    pub(super) fn new(header: &[String]) -> Self {
        let mut exact = HashMap::new();
        let mut alike = HashMap::new();
        for (place, name) in header.iter().enumerate() {
            exact.entry(name.clone()).and_modify(|known| *known = None).or_insert(Some(place));
            alike.entry(name_key(name)).and_modify(|known| *known = None).or_insert(Some(place));
        }
        Self { exact, alike }
    }

    /// Returns whether several columns match a name equally well.
    pub(super) fn is_repeated(&self, name: &str) -> bool {
        self.exact.get(name).or_else(|| self.alike.get(&name_key(name))) == Some(&None)
    }

    /// Returns the place of the column with this name, or of the only one that differs from it in spelling.
    pub(super) fn find(&self, header: &[String], name: &str) -> Result<usize, FileFault> {
        let place = self.exact.get(name).or_else(|| self.alike.get(&name_key(name)));
        place.copied().flatten().ok_or_else(|| {
            if place.is_some() {
                return FileFault::new(format!(
                    "column {:?} appears twice; rename one",
                    shorten(name)
                ));
            }
            let (name, all) = (shorten(name), list_names(header));
            FileFault::new(format!("no column {name:?}; the columns are {all}"))
        })
    }
}

/// Returns the beginning of a long text.
pub(crate) fn shorten(text: &str) -> String {
    match text.char_indices().nth(MOST_QUOTED) {
        Some((end, _)) => format!("{}...", &text[..end]),
        None => text.to_owned(),
    }
}

/// Returns as many names as fit a few lines.
pub(crate) fn list_names(names: &[String]) -> String {
    let mut text = String::new();
    for (at, name) in names.iter().enumerate() {
        if text.len() > MOST_LISTED {
            return format!("{text} and {} more", names.len() - at);
        }
        text.extend([if at == 0 { "" } else { ", " }, &shorten(name)]);
    }
    text
}
