//! The aggregator's side: ciphertexts added up, the key taken off, values read.

use core::ops::Range;

use super::ntt::{Prime, Transform, from_double, to_double};
use super::seal::transformed;
use super::set::{RlweLayout, most_error};
use super::{ENDED, KEY, KEY_WORD, Public, SUBMIT, word};
use crate::fe::{check_absorbed, check_len, count};
use crate::sum::{Opener, SchemeError, SumContext, SumShape};

/// Bits of a sum of residues that are reduced by themselves: a double holds the rest.
const LOW_BITS: u32 = 44;

/// The opener of one sum.
pub(super) struct Adder {
    layout: RlweLayout,
    context: SumContext,
    members: u32,
    range: Range<u64>,
    /// Residues of the blocks that hold the range: by block, prime and coefficient.
    sums: Vec<u64>,
    /// Secrets' sum.
    key: Vec<i64>,
    absorbed: [u32; 2],
}

impl Adder {
    pub(super) fn new(layout: RlweLayout, context: &SumContext, members: u32) -> Self {
        Self {
            layout,
            context: context.clone(),
            members,
            range: 0..0,
            sums: Vec::new(),
            key: Vec::new(),
            absorbed: [0; 2],
        }
    }

    /// The sums by polynomial, each with its transform and place.
    fn polynomials(&mut self) -> impl Iterator<Item = (u64, &'static Transform, &mut [u64])> {
        let transforms = self.layout.set.transforms();
        let first = self.layout.blocks_of(&self.range).start * transforms.len() as u64;
        let polynomials = self.sums.chunks_exact_mut(self.layout.set.length);
        let numbered = (first..).zip(transforms.iter().cycle()).zip(polynomials);
        numbered.map(|((place, transform), sums)| (place, transform, sums))
    }

    /// Adds the residues of a message of `W` bytes each. 2^14 of them, below 2^44, fit a word.
    fn submitted<const W: usize>(&mut self, bytes: &[u8]) -> Result<(), SchemeError> {
        check_len(bytes, self.layout.ciphertext_bytes(), 1)?;
        let Range { start, end } = self.layout.blocks_of(&self.range);
        let at =
            |block| usize::try_from(block).map_or(usize::MAX, |b| b * self.layout.block_bytes());
        let bytes = bytes.get(at(start)..at(end)).unwrap_or_default();
        let of_block = self.layout.set.transforms().len() as u64;
        let (block, length) = (self.layout.block(), self.layout.set.length);
        let parts =
            || bytes.chunks_exact(length * W).map(|part| part.as_chunks::<W>().0.iter().map(word));
        // All are looked at before one is added: a malformed message leaves the sum as it was.
        for ((place, transform, _), words) in self.polynomials().zip(parts()) {
            if words.fold(0, u64::max) >= transform.prime.p {
                return Err(SchemeError::Malformed(place / of_block * block));
            }
        }
        for ((_, _, sums), words) in self.polynomials().zip(parts()) {
            sums.iter_mut().zip(words).for_each(|(sum, word)| *sum += word);
        }
        Ok(())
    }

    /// The coefficients of a block, from their residues modulo each prime, as two halves of a number each: errors above,
    /// values below.
    fn coefficients(&self, residues: &mut [Vec<f64>]) -> Vec<[u128; 2]> {
        let transforms = self.layout.set.transforms();
        let primes: Vec<Prime> = transforms.iter().map(|transform| transform.prime).collect();
        // Garner's algorithm: digits in the mixed radix p_0, p_1, ..
        for (i, prime) in primes.iter().enumerate() {
            let (known, rest) = residues.split_at_mut(i);
            let Some(digits) = rest.first_mut() else { break };
            for (known, other) in known.iter().zip(&primes) {
                let inverse = to_double(prime.invert(other.p));
                next_digit(*prime, inverse, known, digits);
            }
            digits.iter_mut().for_each(|digit| *digit = prime.least(*digit));
        }
        let mut numbers = vec![[0; 2]; self.layout.set.length];
        for (prime, digits) in primes.iter().zip(residues).rev() {
            for (number, digit) in numbers.iter_mut().zip(digits) {
                *number = times_plus(*number, prime.p, from_double(*digit));
            }
        }
        numbers
    }
}

/// Sums of residues without their masks, as residues of the coefficients, each raised by a constant.
#[pulp::with_simd(show = pulp::Arch::new())]
#[inline(always)]
fn unmask<'a, S: pulp::Simd>(
    simd: S,
    transform: &'a Transform,
    (high, raised): (f64, f64),
    sums: &'a [u64],
    masks: (&'a [f64], &'a [f64]),
    out: &'a mut [f64],
) {
    let prime = transform.prime;
    for (((out, sum), a), s) in out.iter_mut().zip(sums).zip(masks.0).zip(masks.1) {
        let low = to_double(sum & ((1 << LOW_BITS) - 1));
        *out = low + prime.times(to_double(sum >> LOW_BITS), high) - prime.times(*a, *s);
    }
    transform.backward(simd, out);
    for value in out {
        *value = prime.least(*value + raised);
    }
}

/// One step of Garner's algorithm.
#[pulp::with_simd(next_digit = pulp::Arch::new())]
#[inline(always)]
fn without_digit<'a, S: pulp::Simd>(
    _: S,
    prime: Prime,
    inverse: f64,
    known: &'a [f64],
    digits: &'a mut [f64],
) {
    for (digit, known) in digits.iter_mut().zip(known) {
        *digit = prime.times(*digit - known, inverse);
    }
}

/// `number` times `factor` plus `term`, its low half first.
fn times_plus([low, high]: [u128; 2], factor: u64, term: u64) -> [u128; 2] {
    const LOW: u128 = u64::MAX as u128;
    let factor = u128::from(factor);
    let a = (low & LOW) * factor + u128::from(term);
    let b = (low >> 64) * factor + (a >> 64);
    let c = (high & LOW) * factor + (b >> 64);
    let d = (high >> 64) * factor + (c >> 64);
    [(a & LOW) | b << 64, (c & LOW) | d << 64]
}

/// `width` bits of a number from bit `at` on.
const fn bits([low, high]: [u128; 2], at: u32, width: u32) -> u128 {
    let shifted = match at.checked_sub(u128::BITS) {
        Some(at) => high.unbounded_shr(at),
        None => low.unbounded_shr(at) | high.unbounded_shl(u128::BITS - at),
    };
    shifted & ((1 << width) - 1)
}

impl Opener for Adder {
    fn begin(&mut self, range: Range<u64>) {
        self.absorbed = [0; 2];
        self.sums.clear();
        self.key = vec![0; self.layout.set.length];
        // An illegal range is refused by the first `absorb`.
        if count(&range, &self.context.shape).is_ok() {
            let Range { start, end } = self.layout.blocks_of(&range);
            let polynomials = (end - start) * self.layout.set.transforms().len() as u64;
            let polynomials = usize::try_from(polynomials).unwrap_or(0);
            self.sums.resize(polynomials * self.layout.set.length, 0);
        }
        self.range = range;
    }

    fn absorb(&mut self, step: usize, bytes: &[u8]) -> Result<(), SchemeError> {
        count(&self.range, &self.context.shape)?;
        match step {
            SUBMIT => match self.layout.set.width {
                4 => self.submitted::<4>(bytes),
                5 => self.submitted::<5>(bytes),
                _ => self.submitted::<6>(bytes),
            }?,
            KEY => {
                check_len(bytes, self.key.len(), KEY_WORD)?;
                let words = bytes.as_chunks::<KEY_WORD>().0;
                let sums = self.key.iter_mut().zip(words);
                sums.for_each(|(sum, word)| *sum += i64::from(i16::from_le_bytes(*word)));
            }
            _ => return Err(SchemeError::WrongStep),
        }
        if let Some(count) = self.absorbed.get_mut(step) {
            *count += 1;
        }
        Ok(())
    }

    fn finish(&mut self, out: &mut [u8]) -> Result<(), SchemeError> {
        let SumShape { ring, authorities, .. } = self.context.shape;
        check_len(out, count(&self.range, &self.context.shape)?, ring.word_bytes())?;
        // What is added up is opened in place, once.
        check_absorbed(core::mem::take(&mut self.absorbed), self.members, authorities)?;
        let (layout, range) = (self.layout, self.range.clone());
        let keys: Vec<_> =
            layout.set.transforms().iter().map(|t| transformed(&self.key, t)).collect();
        let mut public = Public::new(&layout, &self.context);
        // Raised by so many errors, no coefficient is negative.
        let most = most_error(self.context.shape.parties);
        let mut opened = Vec::with_capacity(self.sums.len() / layout.set.length);
        for ((place, transform, sums), key) in self.polynomials().zip(keys.iter().cycle()) {
            let prime = transform.prime;
            let raised = to_double(prime.power(2, layout.value_bits().into()));
            let raised = prime.times(to_double(most), raised);
            let high = to_double(prime.power(2, LOW_BITS.into()));
            let masks = public.residues(place, prime).map_err(|_| ENDED)?;
            let mut residues = vec![0.0; sums.len()];
            show(transform, (high, raised), sums, (masks, key), &mut residues);
            opened.push(residues);
        }
        let members = u128::from(self.members);
        let (most_value, offset) =
            (members * ((1 << layout.bits) - 1), members << (layout.bits - 1));
        let allowed = most_error(self.members);
        let first = layout.blocks_of(&range).start;
        let blocks = opened.chunks_exact_mut(layout.set.transforms().len());
        for (block, residues) in (first..).zip(blocks) {
            let numbers = self.coefficients(residues);
            let error = |number: &[u128; 2]| {
                let error = bits(*number, layout.value_bits(), 127);
                u128::from(most).abs_diff(error) > u128::from(allowed)
            };
            if let Some(place) = numbers.iter().position(error) {
                let at = block * layout.block() + place as u64;
                return Err(SchemeError::OutOfRange(at.clamp(range.start, range.end - 1)));
            }
            for slot in 0..layout.slots {
                let (part, skipped) = layout.part(block, slot, &range);
                let start = part.start as u64 + range.start;
                let bytes = part.start * ring.word_bytes()..part.end * ring.word_bytes();
                let words = out.get_mut(bytes).unwrap_or_default();
                let words = words.chunks_exact_mut(ring.word_bytes());
                for ((at, word), number) in (start..).zip(words).zip(numbers.iter().skip(skipped)) {
                    let value = bits(*number, slot * layout.width, layout.width);
                    if value > most_value {
                        return Err(SchemeError::OutOfRange(at));
                    }
                    let value = value.wrapping_sub(offset).to_le_bytes();
                    word.iter_mut().zip(value).for_each(|(to, from)| *to = from);
                }
            }
        }
        Ok(())
    }
}
