//! The hash of a chunk, which is most of the work of moving a long vector.

use aws_lc_rs::digest::{Context, SHA256};
use quorate_crypto::merkle::Hash;

/// Returns the same as [`quorate_crypto::merkle::leaf_hash`]. On processors without SHA instructions, the vector code of the TLS
/// library is faster than the portable code of `sha2`.
pub(crate) fn leaf_hash(bytes: &[u8]) -> Hash {
    let mut context = Context::new(&SHA256);
    context.update(&[0]);
    context.update(bytes);
    let mut hash = Hash([0; 32]);
    hash.0.copy_from_slice(context.finish().as_ref());
    hash
}

#[cfg(test)]
mod tests {
    use quorate_crypto::merkle::{self, CHUNK_BYTES};

    use super::leaf_hash;

    #[test]
    fn both_implementations_agree_at_every_padding() {
        let bytes: Vec<u8> = (0..=250).cycle().take(CHUNK_BYTES).collect();
        for len in (0..300).chain([CHUNK_BYTES - 1, CHUNK_BYTES]) {
            assert_eq!(leaf_hash(&bytes[..len]), merkle::leaf_hash(&bytes[..len]), "{len} bytes");
        }
    }
}
