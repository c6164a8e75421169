//! Implements the secrets of one run of a search: the seeds of masks, and the encryption of steps and dealings.

use chacha20poly1305::{AeadInOut as _, ChaCha20Poly1305, KeyInit as _};
use hkdf::Hkdf;
use sha2::Sha256;

use crate::fe::keystream::Keystream;
use crate::kem::KemSecret;
use crate::keys::{ExchangeKey, Identity, ZeroSharedSecret};
use crate::merkle::Hash;
use crate::secret::Secret;
use crate::sum::PadSuite;

/// Bytes that encryption adds to a message.
pub const SEAL_BYTES: usize = 16;

/// The kinds of message. Each message has a key of its own, so the nonce is 0.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SecretUse {
    Dealing = 1,
    Request = 2,
    Answer = 3,
}

/// What two of the three servers share in one run.
pub struct RunSecret(Secret<[u8; 32]>);

crate::assert_secret!(RunSecret);

impl RunSecret {
    /// Derives the secret of a run from the X25519 secret of two servers and the one that they have encapsulated. `pair` names their roles.
    ///
    /// # Errors
    /// [`ZeroSharedSecret`] if the peer's key is of small order.
    pub fn agree(
        (own, peer): (&Identity, &ExchangeKey),
        encapsulated: &KemSecret,
        pair: &str,
        run: &Hash,
    ) -> Result<Self, ZeroSharedSecret> {
        let (agreed, mut secret) = (own.agree_once(peer)?, Secret::new([0; 32]));
        Hkdf::<Sha256>::new(Some(encapsulated.expose()), agreed.expose())
            .expand_multi_info(&[b"quorate/search/2", &run.0, pair.as_bytes()], secret.expose_mut())
            .unwrap_or_else(|_| unreachable!("32 bytes is a legal HKDF length"));
        Ok(Self(secret))
    }

    fn derive_key(&self, purpose: u8, number: u32) -> Secret<[u8; 32]> {
        let mut key = Secret::new([0; 32]);
        Hkdf::<Sha256>::from_prk(self.0.expose())
            .unwrap_or_else(|_| unreachable!("32 bytes is a legal HKDF key"))
            .expand_multi_info(&[&[purpose], &number.to_le_bytes()], key.expose_mut())
            .unwrap_or_else(|_| unreachable!("32 bytes is a legal HKDF length"));
        key
    }

    pub(super) fn masks(&self, part: u32) -> Keystream {
        Keystream::new(PadSuite::Aes256Ctr, self.derive_key(0, part).expose())
    }

    fn cipher(&self, purpose: SecretUse, number: u32) -> ChaCha20Poly1305 {
        ChaCha20Poly1305::new(self.derive_key(purpose as u8, number).expose().into())
    }

    /// Encrypts a message with ChaCha20-Poly1305.
    ///
    /// # Security
    /// A purpose and a number must serve one message only.
    #[must_use]
    pub fn seal(&self, purpose: SecretUse, number: u32, mut message: Vec<u8>) -> Vec<u8> {
        let cipher = self.cipher(purpose, number);
        let tag =
            cipher.encrypt_inout_detached(&[0; 12].into(), &[], message.as_mut_slice().into());
        message.extend(tag.unwrap_or_else(|_| unreachable!("a message is far below 2^38 bytes")));
        message
    }

    /// Decrypts a message, or returns `None` if it was not sealed with this secret, purpose and number.
    #[must_use]
    pub fn open(&self, purpose: SecretUse, number: u32, sealed: &[u8]) -> Option<Vec<u8>> {
        let (message, tag) = sealed.split_last_chunk::<SEAL_BYTES>()?;
        let (cipher, mut message) = (self.cipher(purpose, number), message.to_vec());
        let opened = cipher.decrypt_inout_detached(
            &[0; 12].into(),
            &[],
            message.as_mut_slice().into(),
            tag.into(),
        );
        opened.ok().map(|()| message)
    }
}
