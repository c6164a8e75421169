//! What the JSON bodies of all roles share: their limit, and how they spell keys and hashes.

use core::fmt;
use core::str::FromStr;

use quorate_crypto::keys::{ExchangeKey, VerifyKey};
use quorate_crypto::merkle::Hash;
use quorate_crypto::sum::Label;
use serde::de::{DeserializeOwned, Error as _};
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use utoipa::ToSchema;

use crate::rejection::{Code, Rejection};

/// Longest JSON body read, in bytes.
pub const MAX_JSON_BYTES: usize = 4 << 20;

/// 32 bytes as 64 lower-case hex digits.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, ToSchema)]
#[schema(value_type = String, pattern = "^[0-9a-f]{64}$")]
pub struct Hex32(pub [u8; 32]);

impl fmt::Display for Hex32 {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(&Hash(self.0), f)
    }
}

impl fmt::Debug for Hex32 {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

impl FromStr for Hex32 {
    type Err = Rejection;

    fn from_str(text: &str) -> Result<Self, Rejection> {
        let bad = || Rejection::new(Code::Malformed, "expected 64 lower-case hex digits");
        // One spelling per value: ids are compared as text in places.
        if text.bytes().any(|b| b.is_ascii_uppercase()) {
            return Err(bad());
        }
        let mut out = [0; 32];
        hex::decode_to_slice(text, &mut out).map_err(|_| bad())?;
        Ok(Self(out))
    }
}

impl Serialize for Hex32 {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

impl<'de> Deserialize<'de> for Hex32 {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let text = String::deserialize(deserializer)?;
        text.parse().map_err(|rejection: Rejection| D::Error::custom(rejection.detail))
    }
}

macro_rules! hex_conversions {
    ($($type:ident),*) => {$(
        impl From<$type> for Hex32 {
            fn from(value: $type) -> Self {
                Self(value.0)
            }
        }

        impl From<Hex32> for $type {
            fn from(value: Hex32) -> Self {
                Self(value.0)
            }
        }
    )*};
}
hex_conversions!(VerifyKey, ExchangeKey, Hash, Label);

/// Reads a JSON body of at most [`MAX_JSON_BYTES`].
///
/// # Errors
/// [`Code::TooLarge`], [`Code::Malformed`] with the place of the mistake.
pub fn from_json<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, Rejection> {
    if bytes.len() > MAX_JSON_BYTES {
        return Err(Rejection::new(Code::TooLarge, "JSON body over 4 MiB"));
    }
    serde_json::from_slice(bytes).map_err(|e| Rejection::new(Code::Malformed, e.to_string()))
}

/// A job that can be sent to an aggregator.
pub trait JobRequest: Serialize + Sync {}

impl<T: JobRequest + ?Sized> JobRequest for &T {}
impl<T: JobRequest + ?Sized> JobRequest for Box<T> {}
