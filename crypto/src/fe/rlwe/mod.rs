//! `rlwe`: key-additive encryption from ring learning with errors.
//!
//! Encryption is that of Lyubashevsky, Peikert and Regev (EUROCRYPT 2010) with a public polynomial for each label and block,
//! so that ciphertexts add up under the sum of their keys, as in ACORN (Bell et al., ePrint 2022/1461):
//!
//! - s_i = sum_a of D_sigma^N drawn from PRF(k_ia; label, nonce), k_ia shared by party i and authority a;
//! - block j of party i: c_ij = a_j s_i + T e_ij + x_ij in Z_q\[X\] / (X^N + 1), a_j from the label, T = 2^t, e_ij from
//!   D_sigma^N;
//! - functional key: sum_{i in S} of authority a's part of s_i: N words of 2 bytes, whatever d;
//! - open: (sum_i c_ij - a_j sum_a key_a) mod T.
//!
//! A coefficient of x_ij holds several values, each with room for its sum, plus 2^(b - 1) so that none is negative. The set
//! of parameters with the shortest ciphertexts is taken.
//!
//! # Security
//! 129 bits and more against classical computers, about 120 against quantum ones where keys were exchanged so:
//! `scripts/lattice.py`. The opener learns sum s_i and
//! sum e_ij exactly, so that of two honest parties' secrets a width of sigma / sqrt 2 is left, and a reduction (hint-LWE)
//! wants half of sigma: 3.2, for which the sets are made. All authorities are needed: any missing part of s_i leaves the
//! ciphertexts hidden. Errors are drawn from the same keys as secrets, so a repeated submission has the same bytes: fresh
//! errors would average out. Both sides' samples and transforms are constant time. As with `pad`, a (party, label, nonce) must
//! encrypt one plaintext only, and ciphertexts are malleable.

mod gauss;
mod ntt;
mod open;
mod seal;
mod set;

use aes::Aes128;
use cipher::{KeyIvInit as _, StreamCipher as _, StreamCipherError, StreamCipherSeek as _};
use ctr::Ctr64BE;
use sha2::{Digest, Sha256};

use super::{KEY, STEPS, SUBMIT, check_keys, check_members, check_shape};
use crate::sum::{
    Contributor, EncodedLen, Family, Opener, SchemeError, SchemeInfo, StepInput, SumContext,
    SumScheme, SumShape,
};
use ntt::{Prime, to_double};
use set::{RlweLayout, Set};

/// The scheme `rlwe`.
#[derive(Clone, Copy, Debug)]
pub struct Rlwe;

static INFO: SchemeInfo = SchemeInfo {
    id: 3,
    name: "rlwe",
    family: Family::FunctionalEncryption,
    steps: STEPS,
    served: true,
    source: "ring-LWE encryption of Lyubashevsky, Peikert, Regev (EUROCRYPT 2010), key-additive as \
             in ACORN (ePrint 2022/1461)",
    leakage: "the sum as a whole number: besides the sum mod 2^k, how often it wrapped",
};

/// Bytes of one coefficient of a functional key.
const KEY_WORD: usize = 2;

impl SumScheme for Rlwe {
    fn info(&self) -> &'static SchemeInfo {
        &INFO
    }

    fn check(&self, shape: &SumShape) -> Result<(), SchemeError> {
        check_shape(shape)?;
        RlweLayout::new(shape).map(drop)
    }

    fn encoded_len(&self, shape: &SumShape, step: usize) -> Option<EncodedLen> {
        let layout = RlweLayout::new(shape).ok()?;
        match step {
            SUBMIT => Some(EncodedLen::Fixed(layout.ciphertext_bytes())),
            KEY => Some(EncodedLen::Fixed(layout.set.length * KEY_WORD)),
            _ => None,
        }
    }

    fn contributor(
        &self,
        step: usize,
        context: &SumContext,
        input: &StepInput<'_>,
    ) -> Result<Box<dyn Contributor + Send>, SchemeError> {
        self.check(&context.shape)?;
        check_keys(step, &context.shape, input.keys)?;
        let layout = RlweLayout::new(&context.shape)?;
        Ok(if step == SUBMIT {
            Box::new(seal::Sealer::new(layout, context, input.keys)?)
        } else {
            Box::new(seal::KeyWriter::new(layout, context, input.keys)?)
        })
    }

    fn opener(
        &self,
        context: &SumContext,
        members: u32,
    ) -> Result<Box<dyn Opener + Send>, SchemeError> {
        self.check(&context.shape)?;
        check_members(&context.shape, members)?;
        Ok(Box::new(open::Adder::new(RlweLayout::new(&context.shape)?, context, members)))
    }
}

/// A keystream ended early, which [`RlweLayout`]'s bounds exclude.
const ENDED: SchemeError = SchemeError::Shape("more coordinates than one keystream covers");

/// The public polynomials of a label: uniform, in transformed form.
struct Public {
    stream: Ctr64BE<Aes128>,
    width: usize,
    random: Vec<u8>,
    residues: Vec<f64>,
}

impl Public {
    /// Random words beyond those that are needed on average: one of a thousand at most is drawn again.
    const SPARE: usize = 64;

    fn new(layout: &RlweLayout, context: &SumContext) -> Self {
        let mut hash = Sha256::new();
        hash.update(b"quorate/rlwe-public/1");
        hash.update((layout.set.length as u64).to_le_bytes());
        hash.update(context.label.0);
        let mut key = [0; 16];
        key.iter_mut().zip(hash.finalize()).for_each(|(key, byte)| *key = byte);
        let Set { length, width, .. } = *layout.set;
        // As in FrodoKEM, AES-128 under a public key stands for a random function.
        let stream = Ctr64BE::new(&key.into(), &[0; 16].into());
        let random = vec![0; width * (length + Self::SPARE)];
        Self { stream, width, random, residues: vec![0.0; length] }
    }

    /// The residues modulo one prime of a polynomial; `place` counts the primes of all blocks.
    fn residues(&mut self, place: u64, prime: Prime) -> Result<&[f64], StreamCipherError> {
        self.stream.try_seek(place * self.random.len() as u64)?;
        self.stream.try_write_keystream(&mut self.random)?;
        match self.width {
            4 => self.accept::<4>(prime),
            5 => self.accept::<5>(prime),
            _ => self.accept::<6>(prime),
        }
        Ok(&self.residues)
    }

    /// The first words that are below p.
    fn accept<const W: usize>(&mut self, prime: Prime) {
        let words = self.random.as_chunks::<W>().0.iter().map(|bytes| word(bytes) & prime.mask());
        let mut largest = 0;
        for (residue, word) in self.residues.iter_mut().zip(words.clone()) {
            largest = largest.max(word);
            *residue = to_double(word);
        }
        if largest >= prime.p {
            let accepted = words.filter(|word| *word < prime.p).map(to_double);
            self.residues.iter_mut().zip(accepted).for_each(|(to, residue)| *to = residue);
        }
    }
}

/// A number of up to 8 bytes.
#[inline(always)]
fn word<const W: usize>(bytes: &[u8; W]) -> u64 {
    let mut wide = [0; 8];
    wide.iter_mut().zip(bytes).for_each(|(to, from)| *to = *from);
    u64::from_le_bytes(wide)
}

#[cfg(test)]
mod tests;
