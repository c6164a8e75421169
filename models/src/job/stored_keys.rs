//! Names the settings that model files store under another key than job files use.

/// The key in a model file, and the key in a job file.
pub(super) const STORED_KEYS: [(&str, &str); 3] =
    [("holder", "label_holder"), ("row_share", "subsample"), ("column_share", "colsample")];

/// Returns what a job file calls a key of a model file.
#[must_use]
pub fn name_job_key(key: &str) -> &str {
    STORED_KEYS.iter().find(|(stored, _)| *stored == key).map_or(key, |(_, written)| written)
}
