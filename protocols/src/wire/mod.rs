//! Signatures and the two ways to read a peer's bytes: [`Signed`] is what arrived,
//! [`Verified`] is what a check produced. A state that needs a checked message holds the second, so
//! a forgotten check does not compile.

pub mod message;
pub mod submission;

use core::fmt;
use core::marker::PhantomData;
use std::borrow::Cow;
use std::sync::OnceLock;

use quorate_crypto::keys::{Identity, VerifyKey};
use quorate_crypto::merkle::{Hash, hash_long, hash_parts};
use serde::de::{DeserializeOwned, Error as _};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

pub use crate::ids::{MAX_NAME_BYTES, Name};
use crate::rejection::{Code, Rejection};

/// Largest control message accepted, in bytes; vectors never travel in one.
pub const MAX_MESSAGE_BYTES: usize = 4 << 20;

/// An Ed25519 signature.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct Signature(pub [u8; 64]);

impl fmt::Debug for Signature {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.iter().take(8).try_for_each(|b| write!(f, "{b:02x}"))?;
        f.write_str("..")
    }
}

impl Serialize for Signature {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let (a, b) = self.0.split_at(32);
        let halves: ([u8; 32], [u8; 32]) =
            (a.try_into().unwrap_or([0; 32]), b.try_into().unwrap_or([0; 32]));
        halves.serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for Signature {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let (a, b) = <([u8; 32], [u8; 32])>::deserialize(deserializer)?;
        let mut out = [0; 64];
        let (left, right) = out.split_at_mut(32);
        left.copy_from_slice(&a);
        right.copy_from_slice(&b);
        Ok(Self(out))
    }
}

/// A message body that is signed on its own.
pub trait Body: Sized {
    /// Domain of its signature, with a version.
    const DOMAIN: &'static str;

    /// Whether signatures and hashes cover the body's [`hash_long`] instead of its bytes, which is faster for long bodies.
    const IS_PREHASHED: bool = false;

    /// Its bytes.
    fn to_bytes(&self) -> Vec<u8>;

    /// The body in `bytes`, all of which must be used.
    ///
    /// # Errors
    /// [`Code::Malformed`].
    fn from_bytes(bytes: &[u8]) -> Result<Self, Rejection>;
}

/// Encodes with postcard. Our own types cannot fail to encode: they hold no maps of unknown length.
#[must_use]
pub fn encode<T: Serialize>(value: &T) -> Vec<u8> {
    postcard::to_vec(value).unwrap_or_default()
}

/// Decodes with postcard and refuses bytes left over.
///
/// # Errors
/// [`Code::Malformed`].
pub fn decode<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, Rejection> {
    if bytes.len() > MAX_MESSAGE_BYTES {
        return Err(Rejection::new(Code::TooLarge, "message over 4 MiB"));
    }
    decode_own(bytes)
}

/// As [`decode`], and returns the bytes left over, which the caller reads.
///
/// # Errors
/// [`Code::Malformed`].
pub fn decode_first<T: DeserializeOwned>(bytes: &[u8]) -> Result<(T, &[u8]), Rejection> {
    let whole = |_| Rejection::new(Code::Malformed, "not a message of this type");
    postcard::take_from_bytes(bytes).map_err(whole)
}

/// As [`decode`] for bytes of our own store, which no message bounds.
///
/// # Errors
/// [`Code::Malformed`].
pub fn decode_own<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, Rejection> {
    match postcard::take_from_bytes::<T>(bytes) {
        Ok((value, [])) => Ok(value),
        Ok(_) => Err(Rejection::new(Code::Malformed, "bytes left over after the message")),
        Err(_) => Err(Rejection::new(Code::Malformed, "not a message of this type")),
    }
}

/// Implements [`Body`] with postcard.
#[macro_export]
macro_rules! postcard_body {
    ($type:ty, $domain:literal $(, prehashed = $is_prehashed:literal)?) => {
        impl $crate::wire::Body for $type {
            const DOMAIN: &'static str = $domain;
            $(const IS_PREHASHED: bool = $is_prehashed;)?

            fn to_bytes(&self) -> Vec<u8> {
                $crate::wire::encode(self)
            }

            fn from_bytes(bytes: &[u8]) -> Result<Self, $crate::rejection::Rejection> {
                $crate::wire::decode(bytes)
            }
        }
    };
}

/// A body with a signature nobody has checked yet. The bytes are kept as they came, so what is
/// forwarded is what was signed.
pub struct Signed<T> {
    body: Vec<u8>,
    signature: Signature,
    /// The key that the signature was found to be of. What is cloned from here on knows it, too.
    signer: OnceLock<VerifyKey>,
    kind: PhantomData<fn() -> T>,
}

impl<T> Clone for Signed<T> {
    fn clone(&self) -> Self {
        Self {
            body: self.body.clone(),
            signature: self.signature,
            signer: self.signer.clone(),
            kind: PhantomData,
        }
    }
}

impl<T> PartialEq for Signed<T> {
    fn eq(&self, other: &Self) -> bool {
        self.body == other.body && self.signature == other.signature
    }
}

impl<T> Eq for Signed<T> {}

impl<T: Body> fmt::Debug for Signed<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Signed<{}>({} bytes)", T::DOMAIN, self.body.len())
    }
}

impl<T> Serialize for Signed<T> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        (serde_bytes::Bytes::new(&self.body), &self.signature).serialize(serializer)
    }
}

impl<'de, T> Deserialize<'de> for Signed<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let (body, signature) = <(serde_bytes::ByteBuf, Signature)>::deserialize(deserializer)?;
        Ok(Self { body: body.into_vec(), signature, signer: OnceLock::new(), kind: PhantomData })
    }
}

impl<T: Body> Signed<T> {
    /// Returns the bytes that a signature of `body` covers.
    fn covered(body: &[u8]) -> Cow<'_, [u8]> {
        if T::IS_PREHASHED { hash_long(T::DOMAIN, body).0.to_vec().into() } else { body.into() }
    }

    /// Signs `value` with `identity`.
    #[must_use]
    pub fn sign(value: T, identity: &Identity) -> Verified<T> {
        let body = value.to_bytes();
        let signature = Signature(identity.sign(T::DOMAIN, &Self::covered(&body)));
        Verified { value, signed: Self::from_parts(body, signature) }
    }

    /// From a body and a signature as they came.
    #[must_use]
    pub const fn from_parts(body: Vec<u8>, signature: Signature) -> Self {
        Self { body, signature, signer: OnceLock::new(), kind: PhantomData }
    }

    /// The same bytes where another kind of message is expected. A signature binds the kind: they verify only as what was signed.
    #[must_use]
    pub fn retyped<K: Body>(&self) -> Signed<K> {
        Signed::from_parts(self.body.clone(), self.signature)
    }

    /// The body's bytes.
    #[must_use]
    pub fn body(&self) -> &[u8] {
        &self.body
    }

    /// The signature.
    #[must_use]
    pub const fn signature(&self) -> &Signature {
        &self.signature
    }

    /// Decodes the body without checking who signed it: to learn whose key to check it with.
    ///
    /// # Errors
    /// [`Code::Malformed`].
    pub fn peek(&self) -> Result<T, Rejection> {
        T::from_bytes(&self.body)
    }

    /// Checks the signature and decodes.
    ///
    /// # Errors
    /// [`Code::BadSignature`], [`Code::Malformed`].
    pub fn verify(&self, key: &VerifyKey) -> Result<Verified<T>, Rejection> {
        let known = self.signer.get() == Some(key);
        let good = known || key.verify(T::DOMAIN, &Self::covered(&self.body), &self.signature.0);
        if !crate::checks::holds(crate::checks::Check::Signature, good) {
            return Err(Rejection::new(Code::BadSignature, "the signature does not verify"));
        }
        if good && !known {
            // Another key of the same signature stays unknown, and is computed each time.
            let _ = self.signer.set(*key);
        }
        Ok(Verified { value: T::from_bytes(&self.body)?, signed: self.clone() })
    }

    /// Hash of body and signature.
    #[must_use]
    pub fn hash(&self) -> Hash {
        let body = Self::covered(&self.body);
        hash_parts("quorate/signed/1", &[T::DOMAIN.as_bytes(), &body, &self.signature.0])
    }
}

/// A body whose signature was checked (or made) here. It is built by [`Signed::verify`] and
/// [`Signed::sign`] only, and read back from this process's own stored state.
pub struct Verified<T> {
    value: T,
    signed: Signed<T>,
}

impl<T: Body> Verified<T> {
    /// The bytes to forward.
    #[must_use]
    pub const fn signed(&self) -> &Signed<T> {
        &self.signed
    }

    /// Hash of body and signature.
    #[must_use]
    pub fn hash(&self) -> Hash {
        self.signed.hash()
    }
}

impl<T> core::ops::Deref for Verified<T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.value
    }
}

impl<T: Clone> Clone for Verified<T> {
    fn clone(&self) -> Self {
        Self { value: self.value.clone(), signed: self.signed.clone() }
    }
}

impl<T: fmt::Debug> fmt::Debug for Verified<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.value.fmt(f)
    }
}

impl<T> Serialize for Verified<T> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.signed.serialize(serializer)
    }
}

impl<'de, T: Body> Deserialize<'de> for Verified<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let signed = Signed::<T>::deserialize(deserializer)?;
        let value = signed.peek().map_err(|rejection| D::Error::custom(rejection.detail))?;
        Ok(Self { value, signed })
    }
}
