//! Implements the two names of the job keys that were renamed.

/// The old and the standard name of each renamed job key.
///
/// Job files and requests can use either name. Serialized jobs use the old names, so that released
/// versions can read them.
pub const RENAMED_KEYS: &[(&str, &str)] = &[
    ("collect_seconds", "round_timeout_seconds"),
    ("grace_seconds", "straggler_grace_seconds"),
    ("suite", "pad_cipher"),
    ("ring", "modulus_bits"),
    ("held_out", "validation_fraction"),
    ("holder", "label_holder"),
    ("row_share", "subsample"),
    ("column_share", "colsample"),
];

pub(super) fn standard_key(key: &str) -> &str {
    RENAMED_KEYS.iter().find(|(old, _)| *old == key).map_or(key, |(_, new)| new)
}

pub(super) fn released_key(key: &str) -> &str {
    RENAMED_KEYS.iter().find(|(_, new)| *new == key).map_or(key, |(old, _)| old)
}
