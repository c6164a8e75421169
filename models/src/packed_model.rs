//! Implements the model files that are JSON with a packed body and its checksum.

use std::path::Path;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use quorate_crypto::merkle::hash_parts;
use quorate_protocols::wire::encode;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::error::LearnError;

#[derive(Deserialize)]
struct FileKeys {
    format: u32,
    kind: String,
    checksum: String,
    packed: String,
}

fn name_packed(packed: &[u8]) -> String {
    hash_parts("quorate/joined-model/1", &[packed]).to_string()
}

/// Returns the file of a `model`, with the keys of `described` for people.
pub(crate) fn pack_model(
    (kind, format): (&str, u32),
    model: &impl Serialize,
    mut described: Value,
) -> Value {
    let packed = encode(model);
    described["format"] = format.into();
    described["kind"] = kind.into();
    described["checksum"] = name_packed(&packed).into();
    described["packed"] = STANDARD.encode(&packed).into();
    described
}

/// Reads a model file of a format up to the `newest`, unless it is of another kind.
pub(crate) fn read_packed_model<T>(
    path: &Path,
    (kind, newest): (&str, u32),
    decode: impl Fn(u32, &[u8]) -> Option<T>,
) -> Result<Option<T>, LearnError> {
    // A pipe can be read only once, so it is left to the reader of other models.
    let bytes = path.is_file().then(|| std::fs::read(path).ok()).flatten().unwrap_or_default();
    let keys = serde_json::from_slice::<FileKeys>(&bytes).ok();
    let Some(keys) = keys.filter(|keys| keys.kind == kind) else { return Ok(None) };
    let packed = STANDARD.decode(&keys.packed).ok();
    let packed = packed.filter(|packed| {
        (1..=newest).contains(&keys.format) && name_packed(packed) == keys.checksum
    });
    let model = packed.and_then(|packed| decode(keys.format, &packed));
    model.map(Some).ok_or_else(|| {
        let why = "is damaged, or of a later version; restore it, or upgrade Quorate";
        LearnError::Data(format!("{} {why}", path.display()))
    })
}
