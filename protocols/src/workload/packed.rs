//! What is one word where people read it, and its fields in a manifest.

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde::de::{DeserializeOwned, Error as _};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::wire;

/// A model in the table of a job file.
#[derive(Clone, Debug, PartialEq)]
pub struct Packed<T>(pub Box<T>);

impl<T: Serialize> Serialize for Packed<T> {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        if to.is_human_readable() {
            return URL_SAFE_NO_PAD.encode(wire::encode(&self.0)).serialize(to);
        }
        self.0.serialize(to)
    }
}

impl<'de, T: DeserializeOwned> Deserialize<'de> for Packed<T> {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        if !from.is_human_readable() {
            return Ok(Self(Box::new(T::deserialize(from)?)));
        }
        let bytes = URL_SAFE_NO_PAD.decode(String::deserialize(from)?).ok();
        let value = bytes.and_then(|bytes| wire::decode(&bytes).ok());
        let wrong = "a model must be a packed string from `quorate job create`, of at most 4 MiB";
        value.map(|value| Self(Box::new(value))).ok_or_else(|| D::Error::custom(wrong))
    }
}
