//! The hash of a chunk, which is most of the work of moving a long vector.

use aws_lc_rs::digest::{Context, SHA256};
use quorate_crypto::merkle::{Hash, LANES, hash_leaves_together, prefers_lanes};
use tokio::sync::{Semaphore, SemaphorePermit};

/// Fewest chunks that are faster to hash together than one by one.
const MIN_LANES: usize = 3;
/// Streams that may hold [`LANES`] chunks each, so that batches take at most 96 MiB in a process.
static BATCHES: Semaphore = Semaphore::const_new(6);

/// The number of chunks that a stream collects before it hashes them.
#[derive(Default)]
pub(crate) struct BatchLimit(Option<SemaphorePermit<'static>>);

impl BatchLimit {
    /// Reserves memory for a batch, if that pays on this processor. It never waits: the stream then hashes single chunks.
    pub(crate) fn reserve() -> Self {
        // A seed must replay in the same way on every processor.
        #[cfg(feature = "simulation")]
        if crate::ports::world::is_running() {
            return Self::default();
        }
        Self(BATCHES.try_acquire().ok().filter(|_| prefers_lanes()))
    }

    pub(crate) const fn chunks(&self) -> usize {
        if self.0.is_some() { LANES } else { 1 }
    }
}

/// Returns the [`leaf_hash`] of each chunk.
pub(crate) fn leaf_hashes(chunks: &[impl AsRef<[u8]>]) -> Vec<Hash> {
    let chunks: Vec<&[u8]> = chunks.iter().map(AsRef::as_ref).collect();
    let hash_batch = |batch: &[&[u8]]| {
        let pays = batch.len() >= MIN_LANES && prefers_lanes();
        let together = if pays { hash_leaves_together(batch) } else { None };
        together.unwrap_or_else(|| batch.iter().map(|chunk| leaf_hash(chunk)).collect())
    };
    let runs = chunks.chunk_by(|one, other| one.len() == other.len());
    runs.flat_map(|run| run.chunks(LANES)).flat_map(hash_batch).collect()
}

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

    use super::{leaf_hash, leaf_hashes};

    #[test]
    fn any_number_of_chunks_has_the_hashes_of_single_chunks() {
        let bytes: Vec<u8> = (0..=250).cycle().take(40 * 200).collect();
        for len in (0..bytes.len()).step_by(100) {
            let chunks: Vec<&[u8]> = bytes[..len].chunks(200).collect();
            let expected: Vec<_> = chunks.iter().map(|chunk| merkle::leaf_hash(chunk)).collect();
            assert_eq!(leaf_hashes(&chunks), expected, "{len} bytes");
        }
    }

    #[test]
    fn both_implementations_agree_at_every_padding() {
        let bytes: Vec<u8> = (0..=250).cycle().take(CHUNK_BYTES).collect();
        for len in (0..300).chain([CHUNK_BYTES - 1, CHUNK_BYTES]) {
            assert_eq!(leaf_hash(&bytes[..len]), merkle::leaf_hash(&bytes[..len]), "{len} bytes");
        }
    }
}
