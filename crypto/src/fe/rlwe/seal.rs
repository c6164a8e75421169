//! What parties and authorities write.

use core::ops::Range;

use sha2::{Digest as _, Sha256};
use zeroize::Zeroizing;

use super::ntt::{Transform, from_double, to_double};
use super::set::RlweLayout;
use super::{ENDED, KEY_WORD, Public, gauss};
use crate::fe::keystream::Keystream;
use crate::fe::{check_len, derive};
use crate::secret::Secret;
use crate::sum::{Contributor, KeyedNonce, Ring, SchemeError, SumContext, SumShape};

/// Bits of one limb of a coefficient before it is reduced.
const LIMB_BITS: u32 = 50;
const LIMB: u64 = (1 << LIMB_BITS) - 1;
/// Limbs that hold the values of a coefficient and its error.
const LIMBS: usize = 5;
/// Bits of an error that was raised.
const ERROR_BITS: u32 = (2 * gauss::OFFSET).ilog2();

/// Adds one key's secret polynomial, N samples, to `sum`.
fn add_secret(
    context: &SumContext,
    keyed: &KeyedNonce<'_>,
    sum: &mut [i64],
) -> Result<(), SchemeError> {
    let seed = derive::<32>(b"quorate/rlwe-secret/1", context, keyed);
    let mut samples = Zeroizing::new(vec![0; sum.len()]);
    let mut stream = Keystream::new(context.suite, seed.expose());
    gauss::sample(&mut stream, &mut samples).map_err(|_| ENDED)?;
    sum.iter_mut()
        .zip(samples.iter())
        .for_each(|(sum, sample)| *sum += sample.wrapping_sub(gauss::OFFSET).cast_signed());
    Ok(())
}

/// The transform of a polynomial of small coefficients, in least residues.
pub(super) fn transformed(small: &[i64], transform: &Transform) -> Zeroizing<Vec<f64>> {
    let mut out = Zeroizing::new(small.iter().map(|value| *value as f64).collect::<Vec<f64>>());
    transform_to_least(transform, &mut out);
    out
}

#[pulp::with_simd(transform_to_least = pulp::Arch::new())]
#[inline(always)]
fn forward<'a, S: pulp::Simd>(simd: S, transform: &'a Transform, values: &'a mut [f64]) {
    transform.forward(simd, values);
    for value in values {
        *value = transform.prime.least(*value);
    }
}

/// A party encrypting.
pub(super) struct Sealer {
    layout: RlweLayout,
    shape: SumShape,
    public: Public,
    errors: Keystream,
    /// The transformed secret, for each prime.
    secret: Vec<Zeroizing<Vec<f64>>>,
}

impl Sealer {
    pub(super) fn new(
        layout: RlweLayout,
        context: &SumContext,
        keys: &[KeyedNonce<'_>],
    ) -> Result<Self, SchemeError> {
        let mut secret = Zeroizing::new(vec![0; layout.set.length]);
        // Errors are hidden as long as one of the keys is.
        let mut seed = Secret::new([0; 32]);
        for keyed in keys {
            add_secret(context, keyed, &mut secret)?;
            let part = derive::<32>(b"quorate/rlwe-error/1", context, keyed);
            let mut hash = Sha256::new_with_prefix(seed.expose());
            hash.update(part.expose());
            hash.finalize_into(seed.expose_mut().into());
        }
        let transforms = layout.set.transforms().iter();
        Ok(Self {
            layout,
            shape: context.shape,
            public: Public::new(&layout, context),
            errors: Keystream::new(context.suite, seed.expose()),
            secret: transforms.map(|transform| transformed(&secret, transform)).collect(),
        })
    }

    /// Encrypts one block of values, of which the last one may lack some.
    fn seal(
        &mut self,
        block: u64,
        work: &mut BlockMemory,
        out: &mut [u8],
    ) -> Result<(), SchemeError> {
        let layout = self.layout;
        gauss::sample(&mut self.errors, &mut work.values).map_err(|_| ENDED)?;
        // The error counts in units of T.
        work.add(layout.value_bits());
        let transforms = layout.set.transforms();
        let primes = transforms.len() as u64;
        let parts = out.chunks_exact_mut(layout.set.length * layout.set.width);
        for (((at, transform), secret), out) in (0..).zip(transforms).zip(&self.secret).zip(parts) {
            let place = block * primes + at;
            let public = self.public.residues(place, transform.prime).map_err(|_| ENDED)?;
            let masks = (public, secret.as_slice());
            hide(transform, layout.value_bits(), &work.limbs, masks, &mut work.residues);
            write(layout.set.width, &work.residues, out);
        }
        Ok(())
    }
}

/// Coefficients in `limbs` to what is sent of them modulo one prime.
#[pulp::with_simd(hide = pulp::Arch::new())]
#[inline(always)]
fn reduce_and_hide<'a, S: pulp::Simd>(
    simd: S,
    transform: &'a Transform,
    value_bits: u32,
    limbs: &'a [Zeroizing<Vec<u64>>; LIMBS],
    masks: (&'a [f64], &'a [f64]),
    out: &'a mut [f64],
) {
    let prime = transform.prime;
    reduce(simd, limbs, value_bits, transform, out);
    transform.forward(simd, out);
    for ((value, a), s) in out.iter_mut().zip(masks.0).zip(masks.1) {
        *value = prime.least(*value + prime.times(*a, *s));
    }
}

/// Least residues as they are sent.
fn write(width: usize, residues: &[f64], out: &mut [u8]) {
    fn as_words<const W: usize>(residues: &[f64], out: &mut [u8]) {
        for (to, value) in out.as_chunks_mut::<W>().0.iter_mut().zip(residues) {
            let bytes = from_double(*value).to_le_bytes();
            to.iter_mut().zip(bytes).for_each(|(to, byte)| *to = byte);
        }
    }
    match width {
        4 => as_words::<4>(residues, out),
        5 => as_words::<5>(residues, out),
        _ => as_words::<6>(residues, out),
    }
}

/// Residues modulo one prime of the coefficients in `limbs`, whose errors were raised by [`gauss::OFFSET`].
#[inline(always)]
fn reduce<S: pulp::Simd>(
    simd: S,
    limbs: &[Zeroizing<Vec<u64>>; LIMBS],
    value_bits: u32,
    transform: &Transform,
    out: &mut [f64],
) {
    let prime = transform.prime;
    let power = |bits: u32| to_double(prime.power(2, u64::from(bits)));
    let offset = prime.times(to_double(gauss::OFFSET), power(value_bits));
    let ([first, rest @ ..], bits) = (limbs, value_bits + ERROR_BITS);
    for (out, word) in out.iter_mut().zip(first.iter()) {
        *out = to_double(*word) - offset;
    }
    // Those above have no bits.
    for (limb, start) in rest.iter().zip((LIMB_BITS..bits).step_by(LIMB_BITS as usize)) {
        transform.add_product(simd, limb, power(start), out);
    }
}

/// Memory of one block, wiped when it is dropped.
struct BlockMemory {
    /// Values of one slot, or errors.
    values: Zeroizing<Vec<u64>>,
    limbs: [Zeroizing<Vec<u64>>; LIMBS],
    residues: Zeroizing<Vec<f64>>,
}

impl BlockMemory {
    fn new(length: usize) -> Self {
        let values = || Zeroizing::new(vec![0; length]);
        let residues = Zeroizing::new(vec![0.0; length]);
        Self { values: values(), limbs: [(); LIMBS].map(|()| values()), residues }
    }

    fn clear(&mut self) {
        self.limbs.iter_mut().for_each(|limb| limb.fill(0));
    }

    /// Puts values of a slot, each plus 2^(bits - 1), where [`BlockMemory::add`] takes them; whether all have so many bits.
    fn take(&mut self, ring: Ring, bits: u32, plain: &[u8]) -> bool {
        let offset = 1u64 << (bits - 1);
        let mut above = 0;
        let mut put = |out: &mut u64, word: i64| {
            *out = word.cast_unsigned().wrapping_add(offset);
            above |= out.unbounded_shr(bits);
        };
        let values = self.values.iter_mut();
        match ring {
            Ring::Z32 => values
                .zip(plain.as_chunks().0)
                .for_each(|(out, word)| put(out, i32::from_le_bytes(*word).into())),
            Ring::Z64 => values
                .zip(plain.as_chunks().0)
                .for_each(|(out, word)| put(out, i64::from_le_bytes(*word))),
        }
        // The last slots may hold fewer values.
        self.values.iter_mut().skip(plain.len() / ring.word_bytes()).for_each(|out| *out = 0);
        above == 0
    }

    /// Adds the values, 2^`position` times, to the coefficients.
    fn add(&mut self, position: u32) {
        let values = &self.values;
        for (limb, first) in self.limbs.iter_mut().zip((0..).step_by(LIMB_BITS as usize)) {
            if first >= position + u64::BITS || position >= first + LIMB_BITS {
                continue;
            }
            let (up, down) = (position.saturating_sub(first), first.saturating_sub(position));
            add_part(limb, values, up, down);
        }
    }
}

/// Adds the part of `values` that lies in one limb.
#[pulp::with_simd(add_part = pulp::Arch::new())]
#[inline(always)]
fn shift_and_add<'a, S: pulp::Simd>(
    _: S,
    limb: &'a mut [u64],
    values: &'a [u64],
    up: u32,
    down: u32,
) {
    for (sum, value) in limb.iter_mut().zip(values) {
        *sum += ((value << up) >> down) & LIMB;
    }
}

impl Contributor for Sealer {
    fn write(
        &mut self,
        range: Range<u64>,
        plain: &[u8],
        out: &mut [u8],
    ) -> Result<(), SchemeError> {
        let SumShape { ring, dim, .. } = self.shape;
        if range != (0..dim) {
            return Err(SchemeError::Range { start: range.start, end: range.end, dim });
        }
        check_len(plain, usize::try_from(dim).unwrap_or(usize::MAX), ring.word_bytes())?;
        check_len(out, self.layout.ciphertext_bytes(), 1)?;
        let mut work = BlockMemory::new(self.layout.set.length);
        // The same message again, and no second one: errors that differ would average out.
        self.errors.seek(0).map_err(|_| ENDED)?;
        let mut fits = true;
        for (block, sealed) in (0..).zip(out.chunks_exact_mut(self.layout.block_bytes())) {
            work.clear();
            for slot in 0..self.layout.slots {
                let (part, _) = self.layout.part(block, slot, &range);
                let bytes = part.start * ring.word_bytes()..part.end * ring.word_bytes();
                fits &= work.take(ring, self.layout.bits, plain.get(bytes).unwrap_or_default());
                work.add(slot * self.layout.width);
            }
            self.seal(block, &mut work, sealed)?;
        }
        if !fits {
            // Which value it is stays with the party.
            out.fill(0);
            return Err(SchemeError::Shape("a value has more bits than the sum's shape says"));
        }
        Ok(())
    }
}

/// An authority adding its members' secrets.
pub(super) struct KeyWriter {
    sum: Zeroizing<Vec<i64>>,
}

impl KeyWriter {
    pub(super) fn new(
        layout: RlweLayout,
        context: &SumContext,
        keys: &[KeyedNonce<'_>],
    ) -> Result<Self, SchemeError> {
        let mut sum = Zeroizing::new(vec![0; layout.set.length]);
        keys.iter().try_for_each(|keyed| add_secret(context, keyed, &mut sum))?;
        Ok(Self { sum })
    }
}

impl Contributor for KeyWriter {
    fn write(&mut self, _: Range<u64>, plain: &[u8], out: &mut [u8]) -> Result<(), SchemeError> {
        check_len(plain, 0, 1)?;
        check_len(out, self.sum.len(), KEY_WORD)?;
        for (word, value) in out.as_chunks_mut::<KEY_WORD>().0.iter_mut().zip(self.sum.iter()) {
            // 2^14 samples of width 6.4 add up to 2^15 in 40 standard deviations.
            let value = i16::try_from(*value).map_err(|_| SchemeError::Shape("no legal key"))?;
            *word = value.to_le_bytes();
        }
        Ok(())
    }
}
