//! `hash-pad`: one-time pads that SHA-256 draws word by word, a scheme of one's own.
//!
//! c_i = x_i + sum_a R_ia, K_a = sum_{i in S} R_ia, and the opener subtracts all K_a from the sum of the c_i; word j of R_ia is
//! the beginning of SHA-256(seed_ia, j).

use std::ops::Range;
use std::process::ExitCode;

use quorate_crypto::fe::keystream::{add, sub};
use quorate_crypto::fe::{
    KEY, STEPS, SUBMIT, check_absorbed, check_keys, check_len, check_members, check_shape, count,
    derive,
};
use quorate_crypto::secret::Secret;
use quorate_crypto::sum::{
    Contributor, EncodedLen, Family, Opener, SchemeError, SchemeInfo, StepInput, SumContext,
    SumScheme, SumShape,
};
use sha2::{Digest, Sha256};

struct HashPad;

static INFO: SchemeInfo = SchemeInfo {
    // Numbers from 0x7f00 on belong to laboratories.
    id: 0x7fa0,
    name: "hash-pad",
    family: Family::FunctionalEncryption,
    steps: STEPS,
    served: false,
    source: "one-time pads from a hash function",
    leakage: "nothing beyond the sum mod 2^k over the frozen set",
};

impl SumScheme for HashPad {
    fn info(&self) -> &'static SchemeInfo {
        &INFO
    }

    fn check(&self, shape: &SumShape) -> Result<(), SchemeError> {
        check_shape(shape)?;
        if shape.dim > u64::from(u32::MAX) {
            return Err(SchemeError::Shape("the number of coordinates must be below 2^32"));
        }
        Ok(())
    }

    fn encoded_len(&self, shape: &SumShape, step: usize) -> Option<EncodedLen> {
        matches!(step, SUBMIT | KEY).then_some(EncodedLen::PerCoordinate(shape.ring.word_bytes()))
    }

    fn contributor(
        &self,
        step: usize,
        context: &SumContext,
        input: &StepInput<'_>,
    ) -> Result<Box<dyn Contributor + Send>, SchemeError> {
        self.check(&context.shape)?;
        check_keys(step, &context.shape, input.keys)?;
        let seeds = input.keys.iter().map(|keyed| derive(b"own/hash-pad/1", context, keyed));
        Ok(Box::new(ExampleContributor { shape: context.shape, step, seeds: seeds.collect() }))
    }

    fn opener(
        &self,
        context: &SumContext,
        members: u32,
    ) -> Result<Box<dyn Opener + Send>, SchemeError> {
        self.check(&context.shape)?;
        check_members(&context.shape, members)?;
        let shape = context.shape;
        Ok(Box::new(ExampleOpener {
            shape,
            members,
            range: 0..0,
            words: Vec::new(),
            absorbed: [0; 2],
        }))
    }
}

/// A party hiding its values, or an authority writing a functional key.
struct ExampleContributor {
    shape: SumShape,
    step: usize,
    seeds: Vec<Secret<[u8; 32]>>,
}

impl Contributor for ExampleContributor {
    fn write(
        &mut self,
        range: Range<u64>,
        plain: &[u8],
        out: &mut [u8],
    ) -> Result<(), SchemeError> {
        let (count, width) = (count(&range, &self.shape)?, self.shape.ring.word_bytes());
        check_len(out, count, width)?;
        check_len(plain, if self.step == SUBMIT { count } else { 0 }, width)?;
        out.fill(0);
        out[..plain.len()].copy_from_slice(plain);
        for seed in &self.seeds {
            for (j, word) in range.clone().zip(out.chunks_exact_mut(width)) {
                let hash = Sha256::new_with_prefix(seed.expose()).chain_update(j.to_le_bytes());
                add(self.shape.ring, word, &hash.finalize()[..width]);
            }
        }
        Ok(())
    }
}

/// The aggregator.
struct ExampleOpener {
    shape: SumShape,
    members: u32,
    range: Range<u64>,
    words: Vec<u8>,
    absorbed: [u32; 2],
}

impl Opener for ExampleOpener {
    fn begin(&mut self, range: Range<u64>) {
        let words = count(&range, &self.shape).unwrap_or(0);
        self.words = vec![0; words * self.shape.ring.word_bytes()];
        (self.range, self.absorbed) = (range, [0; 2]);
    }

    fn absorb(&mut self, step: usize, bytes: &[u8]) -> Result<(), SchemeError> {
        check_len(bytes, count(&self.range, &self.shape)?, self.shape.ring.word_bytes())?;
        match step {
            SUBMIT => add(self.shape.ring, &mut self.words, bytes),
            KEY => sub(self.shape.ring, &mut self.words, bytes),
            _ => return Err(SchemeError::WrongStep),
        }
        self.absorbed[step] += 1;
        Ok(())
    }

    fn finish(&mut self, out: &mut [u8]) -> Result<(), SchemeError> {
        check_len(out, count(&self.range, &self.shape)?, self.shape.ring.word_bytes())?;
        check_absorbed(self.absorbed, self.members, self.shape.authorities)?;
        out.copy_from_slice(&self.words);
        Ok(())
    }
}

fn main() -> ExitCode {
    let scheme = quorate_lab::scheme(&HashPad);
    quorate_lab::main(vec![quorate_lab::with_security(scheme, 126, "SHA-256; keys by X25519")])
}

#[cfg(test)]
mod tests {
    #[test]
    fn it_is_a_scheme_for_secure_sums() {
        quorate_crypto::conformance::check(&super::HashPad);
    }
}
