//! Implements the uniform fractions from which the servers' noise is computed.

use zeroize::Zeroizing;

use crate::fe::keystream::Keystream;
use crate::secret::Secret;
use crate::sum::PadSuite;

const BLOCK_BYTES: usize = 4096;

/// A stream of uniform numbers below 1, in units of 2^-128.
pub(super) struct FractionStream {
    stream: Keystream,
    block: Zeroizing<[u8; BLOCK_BYTES]>,
    used: usize,
}

impl FractionStream {
    pub(super) fn new(seed: &Secret<[u8; 32]>) -> Self {
        let stream = Keystream::new(PadSuite::Aes256Ctr, seed.expose());
        Self { stream, block: Zeroizing::new([0; BLOCK_BYTES]), used: BLOCK_BYTES }
    }

    pub(super) fn draw(&mut self) -> u128 {
        if self.used == BLOCK_BYTES {
            self.stream
                .write(&mut *self.block)
                .unwrap_or_else(|_| unreachable!("a round uses far fewer than 2^38 bytes"));
            self.used = 0;
        }
        self.used += 16;
        u128::from_le_bytes(self.block.as_chunks().0[self.used / 16 - 1])
    }
}

/// Returns the product of two fractions, rounded down.
pub(super) fn multiply(a: u128, b: u128) -> u128 {
    a.carrying_mul(b, 0).1
}
