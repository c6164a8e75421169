//! Implements the secrets of one run of a search: the seeds of masks, and the encryption of steps and dealings.

use chacha20poly1305::{AeadInOut as _, ChaCha20Poly1305, KeyInit as _};
use hkdf::Hkdf;
use sha2::Sha256;
use zeroize::Zeroizing;

use super::checked::Server;
use super::lanes::draw;
use crate::fe::keystream::Keystream;
use crate::kem::KemSecret;
use crate::keys::{ExchangeKey, Identity, ZeroSharedSecret};
use crate::merkle::{Hash, hash_parts};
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
    /// What the dealer tells the searcher before a part.
    Introduction = 4,
    /// The searcher's challenges for the dealer.
    Challenges = 5,
    /// The dealer's answer to a check.
    Report = 6,
}

/// What the holders of a share derive for each server and part of a checked search.
#[derive(Clone, Copy)]
pub(super) enum StreamUse {
    Masks = 16,
    Proof = 20,
    Challenges = 24,
    Words = 28,
}

/// Returns some of the words that follow from a seed.
#[must_use]
pub fn expand_words(seed: &[u8; 32], words: core::ops::Range<usize>) -> Vec<u64> {
    let mut stream = Keystream::new(PadSuite::Aes256Ctr, seed);
    stream.seek(8 * words.start as u64).unwrap_or_else(|_| unreachable!("at most 2^25 words"));
    let bytes = draw(&mut stream, 8 * words.len());
    bytes.as_chunks().0.iter().map(|word| u64::from_le_bytes(*word)).collect()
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

    pub(super) fn duplicate(&self) -> Self {
        Self(Secret::new(*self.0.expose()))
    }

    pub(super) fn derive_stream_key(
        &self,
        purpose: StreamUse,
        of: Server,
        part: u32,
    ) -> Secret<[u8; 32]> {
        self.derive_key(purpose as u8 + of as u8, part)
    }

    pub(super) fn stream(&self, purpose: StreamUse, of: Server, part: u32) -> Keystream {
        Keystream::new(PadSuite::Aes256Ctr, self.derive_stream_key(purpose, of, part).expose())
    }

    /// Returns the holders' share of so many words of a part.
    #[must_use]
    pub fn draw_share(&self, part: u32, words: usize) -> Zeroizing<Vec<u64>> {
        let key = self.derive_key(StreamUse::Words as u8, part);
        Zeroizing::new(expand_words(key.expose(), 0..words))
    }

    /// Returns the seed that masks the holders' share of the outputs. It may be published.
    #[must_use]
    pub fn derive_output_seed(&self) -> Secret<[u8; 32]> {
        self.derive_key(u8::MAX, 0)
    }

    /// Returns a secret for the answer to one `request`, of a server that answers any number of them.
    #[must_use]
    pub fn bind(&self, request: &Hash) -> Self {
        Self(Secret::new(hash_parts("quorate/search-answer/1", &[self.0.expose(), &request.0]).0))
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
