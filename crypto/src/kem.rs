//! Wraps X-Wing, the hybrid of ML-KEM-768 and X25519 (Barbosa et al., ePrint 2024/039; draft-connolly-cfrg-xwing-kem, section 5).
//!
//! Only Quorate's own crates may use this module; it can change in any release.

use hpke::kem::{SharedSecret, XWing};
use hpke::{Deserializable as _, Kem, Serializable as _};
use rand_core::CryptoRng;

use crate::secret::Secret;

/// Bytes of a ciphertext.
pub const CIPHERTEXT_BYTES: usize = 1120;

/// The secret that an encapsulation carries.
pub type KemSecret = Secret<[u8; 32]>;

/// A decapsulation key. Its library zeroizes it on drop.
pub(crate) struct DecapsulationKey(<XWing as Kem>::PrivateKey);

crate::assert_secret!(DecapsulationKey);

fn copy_secret(shared: &SharedSecret<XWing>) -> KemSecret {
    let mut secret = Secret::new([0; 32]);
    secret.expose_mut().copy_from_slice(&shared.0);
    secret
}

impl DecapsulationKey {
    pub(crate) fn from_seed(seed: &Secret<[u8; 32]>) -> Self {
        let key = <XWing as Kem>::PrivateKey::from_bytes(seed.expose());
        Self(key.unwrap_or_else(|_| unreachable!("any 32 bytes are a key")))
    }

    pub(crate) fn public(&self) -> Vec<u8> {
        XWing::sk_to_pk(&self.0).to_bytes().to_vec()
    }

    pub(crate) fn decapsulate(&self, ciphertext: &[u8]) -> Option<KemSecret> {
        let ciphertext = <XWing as Kem>::EncappedKey::from_bytes(ciphertext).ok()?;
        XWing::decap(&self.0, None, &ciphertext).ok().as_ref().map(copy_secret)
    }
}

/// Returns a secret and its ciphertext for the owner of `key`, or `None` if that is no encapsulation key.
pub fn encapsulate(key: &[u8], mut rng: &mut dyn CryptoRng) -> Option<(KemSecret, Vec<u8>)> {
    let key = <XWing as Kem>::PublicKey::from_bytes(key).ok()?;
    let (secret, ciphertext) = XWing::encap_with_rng(&key, None, &mut rng).ok()?;
    Some((copy_secret(&secret), ciphertext.to_bytes().to_vec()))
}

#[cfg(test)]
mod tests {
    use core::convert::Infallible;

    use rand_core::{TryCryptoRng, TryRng};
    use sha2::{Digest as _, Sha256};

    use super::*;

    /// Returns the randomness of a test vector.
    struct FixedBytes(Vec<u8>);

    impl TryRng for FixedBytes {
        type Error = Infallible;

        fn try_next_u32(&mut self) -> Result<u32, Infallible> {
            unreachable!("X-Wing draws bytes")
        }

        fn try_next_u64(&mut self) -> Result<u64, Infallible> {
            unreachable!("X-Wing draws bytes")
        }

        fn try_fill_bytes(&mut self, out: &mut [u8]) -> Result<(), Infallible> {
            out.copy_from_slice(&core::mem::take(&mut self.0));
            Ok(())
        }
    }

    impl TryCryptoRng for FixedBytes {}

    /// Key and ciphertext are compared by their SHA-256.
    #[test]
    fn the_first_vector_of_the_draft_holds() {
        let seed = "7f9c2ba4e88f827d616045507605853ed73b8093f6efbc88eb1a6eacfa66ef26";
        let drawn = "3cb1eea988004b93103cfb0aeefd2a686e01fa4a58e8a3639ca8a1e3f9ae57e2\
                     35b8cc873c23dc62b8d260169afa2f75ab916a58d974918835d25e6a435085b2";
        let seed = Secret::new(hex::decode(seed).unwrap().try_into().unwrap());
        let key = DecapsulationKey::from_seed(&seed);
        let public = key.public();
        let (secret, ciphertext) =
            encapsulate(&public, &mut FixedBytes(hex::decode(drawn).unwrap())).unwrap();
        assert_eq!(
            [&public, &ciphertext].map(|bytes| hex::encode(Sha256::digest(bytes))),
            [
                "2e816deebcd76c5c80d0cd2d174478871658e8e2ff42bc9d4a6e486372e856bb",
                "17cd532d657e44c897ca6583e548a5424fc70bf54f99515a4d2bcf99e3469f33",
            ]
        );
        assert_eq!(
            hex::encode(secret.expose()),
            "d2df0522128f09dd8e2c92b1e905c793d8f57a54c3da25861f10bf4ca613e384"
        );
        assert!(key.decapsulate(&ciphertext).unwrap().ct_eq(&secret));
        assert!(key.decapsulate(&ciphertext[1..]).is_none());
        assert!(encapsulate(&[0xff; 1216], &mut FixedBytes(Vec::new())).is_none());
    }
}
