//! Vectors of numbers as programs keep them, and what a party contributes with them.

use std::ops::Range;

use quorate_crypto::fixed::{CodecError, FixedPoint, from_ring, to_ring};
use quorate_crypto::merkle::Hash;
use quorate_crypto::sum::Ring;
use quorate_protocols::job::Manifest;
use quorate_protocols::payload::Contribution;
use zeroize::Zeroizing;

use crate::numbers::{BLOCK, Naming, VectorDigest, plaintext_root};

/// The numbers of one vector.
#[derive(Clone, Copy, Debug)]
pub enum VectorValues<'a> {
    /// Whole numbers.
    Integers(&'a [i64]),
    /// Reals of single precision.
    Singles(&'a [f32]),
    /// Reals of double precision.
    Doubles(&'a [f64]),
}

/// The arrangement of a vector in a job that matches names. The default describes a plain vector.
#[derive(Clone, Copy, Debug, Default)]
pub struct VectorLayout {
    /// Hash of the names and shapes of the vector's parts, which must be equal at all parties.
    hash: u32,
    /// Name of the values before they were sorted, so that the reuse guard recognises them in a job that does not sort.
    unsorted: Option<VectorDigest>,
}

impl VectorLayout {
    /// Returns the layout with this hash of names and shapes. If sorting changed the order, pass the `unsorted` values.
    #[must_use]
    pub fn new(hash: u32, unsorted: Option<VectorValues<'_>>) -> Self {
        Self { hash, unsorted: unsorted.as_ref().map(VectorDigest::of) }
    }
}

/// What a vector becomes for one round, and the name of its numbers.
pub enum EncodedVector {
    /// The plaintext itself, if nothing is added to the values.
    Plaintext(Zeroizing<Vec<u8>>, VectorDigest),
    /// Values that noise is added to. The job's limits may have changed them, but not the name.
    Values(Contribution, VectorDigest),
}

impl EncodedVector {
    /// Returns a vector of zeros, which noise hides as well as any other. `unfit` are the numbers that it replaces.
    pub fn zeros(len: u64, unfit: Option<VectorDigest>) -> Self {
        let body = vec![0; usize::try_from(len).unwrap_or(0)];
        let numbers = unfit.unwrap_or_else(|| VectorDigest::of(&VectorValues::Integers(&body)));
        Self::Values(Contribution { rows: 1, body }, numbers)
    }

    /// Returns the name of the numbers.
    pub const fn numbers(&self) -> VectorDigest {
        match self {
            Self::Plaintext(_, numbers) | Self::Values(_, numbers) => *numbers,
        }
    }

    /// The values themselves.
    ///
    /// # Errors
    /// [`ValueError`] when a plaintext is not one of this job.
    pub fn into_contribution(self, job: &Manifest) -> Result<Contribution, ValueError> {
        let bytes = match self {
            Self::Values(values, _) => return Ok(values),
            Self::Plaintext(bytes, _) => bytes,
        };
        let spec = job.payload(0).map_err(|_| ValueError::NoVectors)?;
        let mut words = Vec::with_capacity(bytes.len() / job.ring.word_bytes());
        from_ring(&bytes, job.ring, &mut words).map_err(ValueError::Codec)?;
        let body =
            words.split_off(words.len().min(usize::try_from(spec.head_words()).unwrap_or(0)));
        let rows = words.last().and_then(|rows| u64::try_from(*rows).ok()).unwrap_or(0);
        Ok(Contribution { rows, body })
    }
}

/// Every whole number up to this is a real of its own.
const EXACT: u64 = 1 << 53;

/// Why numbers are no contribution to a job.
#[derive(Clone, Debug, PartialEq, thiserror::Error)]
#[non_exhaustive]
pub enum ValueError {
    /// The job takes no vectors.
    #[error("this job expects table rows, not vectors")]
    NoVectors,
    /// Another length than the job's.
    #[error("the vector has {got} values, but the job expects {expected}")]
    Length {
        /// Values expected.
        expected: u64,
        /// Values given.
        got: usize,
    },
    /// A value that is no whole number, where the job sums whole ones.
    #[error(
        "value {0} is {1}, but the job sums whole numbers; scale the values, or use an [average] job"
    )]
    NotWhole(usize, f64),
    /// A value beyond what the job allows.
    #[error("{value} is beyond {setting}, which is {limit} (value {index})")]
    Beyond {
        /// Its place, from 0.
        index: usize,
        /// The value.
        value: f64,
        /// The largest magnitude.
        limit: f64,
        /// What sets it.
        setting: &'static str,
    },
    /// A value that is no number.
    #[error("value {0} is not a number, so nothing was sent; fill it in, or train without its row")]
    NotANumber(usize),
    /// More rows than a party may have, or none.
    #[error("the vector represents {rows} rows, but the job allows 1 to {max} (max_rows)")]
    Rows {
        /// Rows given.
        rows: u64,
        /// Rows allowed.
        max: u64,
    },
    /// The job's code of reals is none.
    #[error(transparent)]
    Codec(CodecError),
}

/// A vector that does not fit an exact job. A party that stayed away because of its numbers would show how large they are to
/// whoever chose the limit. So it takes part and makes the sum void: see `LocalTraining` of the SDK.
///
/// # Security
/// It has the name of the numbers, by which the party recognises them as those of any other vector. Otherwise a party would
/// refuse numbers that it gave before only if they fit.
#[derive(Debug, thiserror::Error)]
#[error("{why:#}")]
pub struct Unfit {
    /// Why the numbers do not fit.
    pub why: anyhow::Error,
    /// The name of the numbers.
    pub numbers: VectorDigest,
    /// The root of the plaintext that the numbers would have in a job with wider limits.
    pub root: Option<Hash>,
}

impl Unfit {
    /// Returns the error for `values`, which do not fit because of `why`.
    pub fn new(why: impl Into<anyhow::Error>, values: &VectorValues<'_>) -> Self {
        Self { why: why.into(), numbers: VectorDigest::of(values), root: None }
    }

    /// Adds where the numbers are.
    pub fn within(mut self, place: &str) -> Self {
        self.why = anyhow::anyhow!("{place}: {:#}", self.why);
        self
    }
}

/// Returns the root of the plaintext that values would have in an exact job of vectors with wider limits, if there is one.
pub fn unlimited_root(job: &Manifest, rows: u64, body: &[i64]) -> Option<Hash> {
    let mut out = plaintext_head(job, rows, body.len());
    to_ring(body, job.ring, &mut out);
    fit_ring(body, job.ring).then(|| plaintext_root(&out))
}

/// Returns whether the ring tells all of these values apart. Others share their words with different values, and a party must
/// not take one vector for another because both are large.
fn fit_ring(body: &[i64], ring: Ring) -> bool {
    let most = (1u64 << (ring.bits() - 1)) - 1;
    body.iter().all(|value| value.unsigned_abs() < most)
}

/// Returns the words before the values, with room for `len` values.
fn plaintext_head(job: &Manifest, rows: u64, len: usize) -> Zeroizing<Vec<u8>> {
    // The buffer must never grow, because that would leave a copy of the values in memory.
    let words = len.saturating_add(8 + u32::BITS as usize).saturating_mul(job.ring.word_bytes());
    let mut out = Zeroizing::new(Vec::with_capacity(words));
    // Words that are 0, and the rows behind the values.
    let words = job.payload(0).map_or(0, |spec| spec.head_words());
    let mut head = vec![0; usize::try_from(words).unwrap_or(0)];
    if let Some(last) = head.last_mut() {
        *last = i64::try_from(rows).unwrap_or(i64::MAX);
    }
    to_ring(&head, job.ring, &mut out);
    out
}

impl ValueError {
    /// The same, of values that stand after `start` others.
    fn after(self, start: usize) -> Self {
        match self {
            Self::NotWhole(index, value) => Self::NotWhole(start + index, value),
            Self::NotANumber(index) => Self::NotANumber(start + index),
            Self::Beyond { index, value, limit, setting } => {
                Self::Beyond { index: start + index, value, limit, setting }
            }
            other => other,
        }
    }
}

impl VectorValues<'_> {
    /// How many there are.
    #[must_use]
    pub const fn len(&self) -> usize {
        match self {
            Self::Integers(values) => values.len(),
            Self::Singles(values) => values.len(),
            Self::Doubles(values) => values.len(),
        }
    }

    /// Whether there is none.
    #[must_use]
    pub const fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Value `index` as a real.
    fn real(&self, index: usize) -> f64 {
        let value = match self {
            Self::Integers(values) => values.get(index).map(|value| *value as f64),
            Self::Singles(values) => values.get(index).map(|value| f64::from(*value)),
            Self::Doubles(values) => values.get(index).copied(),
        };
        value.unwrap_or(f64::NAN)
    }

    /// What they contribute to a round of a job of sums or means, with `rows` behind them; sums count every
    /// party once.
    ///
    /// With noise a value beyond the job's limit counts as the limit.
    ///
    /// # Errors
    /// [`ValueError`] with the first value that does not fit. None of an exact job is clipped or rounded to fit.
    pub fn contribution(&self, job: &Manifest, rows: u64) -> Result<Contribution, ValueError> {
        let (expected, got) = (job.workload.vector_len().ok_or(ValueError::NoVectors)?, self.len());
        if got as u64 != expected {
            return Err(ValueError::Length { expected, got });
        }
        self.body(job, rows)
    }

    /// As [`VectorValues::contribution`], of whatever length.
    fn body(&self, job: &Manifest, rows: u64) -> Result<Contribution, ValueError> {
        let bends = job.privacy.noise().is_some();
        match job.workload.max_abs() {
            Some(max_abs) if bends => {
                let most = i64::try_from(max_abs).unwrap_or(i64::MAX);
                let body = self.whole()?.into_iter().map(|value| value.clamp(-most, most));
                Ok(Contribution { rows: 1, body: body.collect() })
            }
            None if bends => {
                let code = |index| job.code.encode_one(self.real(index));
                let body = (0..self.len()).map(code).collect::<Result<_, _>>();
                let body = body.map_err(|_| {
                    let broken = (0..self.len()).find(|index| !self.real(*index).is_finite());
                    ValueError::NotANumber(broken.unwrap_or(0))
                })?;
                Ok(Contribution { rows: 1, body })
            }
            Some(max_abs) => {
                let body = self.whole()?;
                let beyond = body.iter().position(|value| value.unsigned_abs() > max_abs);
                match beyond {
                    None => Ok(Contribution { rows: 1, body }),
                    Some(index) => Err(self.beyond(index, max_abs as f64, "max_abs")),
                }
            }
            _ => {
                let max = job.workload.max_rows();
                let factor = i64::try_from(rows).unwrap_or(i64::MAX);
                if !(1..=max).contains(&rows) {
                    return Err(ValueError::Rows { rows, max });
                }
                let code = job.code;
                if let Self::Integers(values) = self
                    && let Some(index) =
                        values.iter().position(|value| value.unsigned_abs() > EXACT)
                {
                    return Err(self.beyond(
                        index,
                        EXACT as f64,
                        "the limit for exact integers in floating point",
                    ));
                }
                let body = match self {
                    Self::Integers(values) => {
                        code.encode_within(values.iter().map(|value| *value as f64), factor)
                    }
                    Self::Singles(values) => {
                        code.encode_within(values.iter().map(|value| f64::from(*value)), factor)
                    }
                    Self::Doubles(values) => code.encode_within(values.iter().copied(), factor),
                };
                let body = body.map_err(|error| match error {
                    CodecError::NotFinite(index) => ValueError::NotANumber(index),
                    CodecError::Beyond(index) => self.beyond(index, code.clip, "clip"),
                    other => ValueError::Codec(other),
                })?;
                Ok(Contribution { rows, body })
            }
        }
    }

    /// The values in parts that stay in the processor's cache.
    pub(crate) fn blocks(&self) -> impl Iterator<Item = Self> {
        let starts = (0..self.len()).step_by(BLOCK);
        starts.map(|start| self.part(start..self.len().min(start + BLOCK)))
    }

    /// Refuses what is no vector of the job, whatever its limits are.
    ///
    /// # Errors
    /// [`ValueError`] for another length, values that are no numbers, fractions in a sum of whole numbers, and no rows.
    pub fn check_kind(&self, job: &Manifest, rows: u64) -> Result<(), ValueError> {
        let expected = job.workload.vector_len().ok_or(ValueError::NoVectors)?;
        if self.len() as u64 != expected {
            return Err(ValueError::Length { expected, got: self.len() });
        }
        if rows == 0 {
            return Err(ValueError::Rows { rows, max: job.workload.max_rows() });
        }
        let is_sum = job.workload.max_abs().is_some();
        (0..self.len()).try_for_each(|index| {
            let value = self.real(index);
            match value.is_finite() {
                false => Err(ValueError::NotANumber(index)),
                true if is_sum && value.fract() != 0.0 => Err(ValueError::NotWhole(index, value)),
                true => Ok(()),
            }
        })
    }

    /// As [`VectorValues::contribution`], encoded in one pass if no noise is added.
    ///
    /// # Security
    /// All values are named and encoded, whether they fit or not. So neither the time nor what the party recognises depends
    /// on the limits of the job.
    ///
    /// # Errors
    /// [`Unfit`] when the values are beyond the limits of the job.
    pub fn give(&self, job: &Manifest, rows: u64) -> Result<EncodedVector, Unfit> {
        self.give_with_layout(job, rows, VectorLayout::default())
    }

    /// Encodes a vector that consists of named or shaped parts, like [`VectorValues::give`].
    ///
    /// # Errors
    /// [`Unfit`] if the values are beyond the limits of the job.
    pub fn give_with_layout(
        &self,
        job: &Manifest,
        rows: u64,
        layout: VectorLayout,
    ) -> Result<EncodedVector, Unfit> {
        let mut given = self.encode(job, rows, layout.hash);
        let (Ok(EncodedVector::Plaintext(_, numbers) | EncodedVector::Values(_, numbers))
        | Err(Unfit { numbers, .. })) = &mut given;
        *numbers = layout.unsorted.unwrap_or(*numbers);
        given
    }

    fn encode(&self, job: &Manifest, rows: u64, layout: u32) -> Result<EncodedVector, Unfit> {
        if job.privacy.noise().is_some() || job.workload.vector_len().is_none() {
            let given = self.contribution(job, rows).map_err(|error| Unfit::new(error, self))?;
            return Ok(EncodedVector::Values(given, VectorDigest::of(self)));
        }
        let mut encoder = VectorEncoder::new(job, rows, self.len());
        self.blocks().for_each(|block| encoder.add(&block));
        encoder.finish(layout)
    }

    /// Puts what [`VectorValues::body`] returns for the reals of an exact mean into `codes`. Returns false for any other values.
    fn try_encode_reals(&self, job: &Manifest, rows: u64, codes: &mut Vec<i64>) -> bool {
        if job.workload.max_abs().is_some() || !(1..=job.workload.max_rows()).contains(&rows) {
            return false;
        }
        let (code, factor) = (job.code, i64::try_from(rows).unwrap_or(i64::MAX));
        codes.clear();
        match self {
            Self::Integers(_) => false,
            Self::Singles(values) => {
                code.try_encode_into(values.iter().map(|value| f64::from(*value)), factor, codes)
            }
            Self::Doubles(values) => code.try_encode_into(values.iter().copied(), factor, codes),
        }
    }

    /// Returns the code of each value as a job with wider limits has it; the largest number if it has none.
    fn unlimited_body(&self, job: &Manifest, rows: u64) -> Vec<i64> {
        let factor = i64::try_from(rows).unwrap_or(i64::MAX);
        let code = FixedPoint { clip: f64::INFINITY, ..job.code };
        let one = |index| match (self, job.workload.max_abs()) {
            (Self::Integers(values), Some(_)) => values.get(index).copied(),
            #[expect(clippy::cast_possible_truncation, reason = "whole, or in no sum")]
            (_, Some(_)) => Some(self.real(index) as i64),
            _ => code.encode_one(self.real(index)).ok().map(|code| code.saturating_mul(factor)),
        };
        (0..self.len()).map(|index| one(index).unwrap_or(i64::MAX)).collect()
    }

    fn part(&self, range: Range<usize>) -> Self {
        match self {
            Self::Integers(values) => Self::Integers(values.get(range).unwrap_or_default()),
            Self::Singles(values) => Self::Singles(values.get(range).unwrap_or_default()),
            Self::Doubles(values) => Self::Doubles(values.get(range).unwrap_or_default()),
        }
    }

    fn beyond(&self, index: usize, limit: f64, setting: &'static str) -> ValueError {
        ValueError::Beyond { index, value: self.real(index), limit, setting }
    }

    /// The same as whole numbers.
    fn whole(&self) -> Result<Vec<i64>, ValueError> {
        if let Self::Integers(values) = self {
            return Ok(values.to_vec());
        }
        let most = EXACT as f64;
        let one = |index| {
            let value = self.real(index);
            if value.fract() == 0.0 && value.abs() <= most {
                #[expect(clippy::cast_possible_truncation, reason = "whole and at most 2^53")]
                return Ok(value as i64);
            }
            Err(match value.is_finite() {
                true => ValueError::NotWhole(index, value),
                false => ValueError::NotANumber(index),
            })
        };
        (0..self.len()).map(one).collect()
    }
}

/// Makes the plaintext of an exact job from a vector that comes in blocks of [`BLOCK`] numbers, of which the last may be shorter.
pub(crate) struct VectorEncoder<'a> {
    job: &'a Manifest,
    rows: u64,
    /// Rows that the plaintext counts.
    counted: u64,
    /// Values so far.
    len: usize,
    out: Zeroizing<Vec<u8>>,
    /// The codes of the last block.
    codes: Zeroizing<Vec<i64>>,
    naming: Naming,
    /// The first reason why the vector does not fit.
    fault: Option<ValueError>,
    has_root: bool,
}

impl<'a> VectorEncoder<'a> {
    /// Returns an encoder for `len` values with `rows` behind them.
    pub(crate) fn new(job: &'a Manifest, rows: u64, len: usize) -> Self {
        let expected = job.workload.vector_len().unwrap_or(0);
        let fault = (len as u64 != expected).then_some(ValueError::Length { expected, got: len });
        let counted = if job.workload.max_abs().is_some() { 1 } else { rows };
        let out = plaintext_head(job, counted, len);
        let (codes, naming) =
            (Zeroizing::new(Vec::with_capacity(len.min(BLOCK))), Naming::default());
        Self { job, rows, counted, len: 0, out, codes, naming, fault, has_root: true }
    }

    /// Takes the next block.
    pub(crate) fn add(&mut self, block: &VectorValues<'_>) {
        let (job, rows) = (self.job, self.rows);
        if block.try_encode_reals(job, rows, &mut self.codes) {
            to_ring(&self.codes, job.ring, &mut self.out);
        } else {
            let given = block.body(job, rows).unwrap_or_else(|error| {
                self.fault.get_or_insert(error.after(self.len));
                let body = block.unlimited_body(job, rows);
                self.has_root &= fit_ring(&body, job.ring);
                Contribution { rows, body }
            });
            to_ring(&given.body, job.ring, &mut self.out);
        }
        self.naming.add(block);
        self.len += block.len();
    }

    /// Returns the plaintext, which ends with the hash of the vector's `layout` if the job matches names.
    pub(crate) fn finish(self, layout: u32) -> Result<EncodedVector, Unfit> {
        let Self { job, counted, mut out, naming, fault, has_root, .. } = self;
        let weight = i64::try_from(counted).unwrap_or(i64::MAX);
        let bits =
            (0..job.workload.layout_words()).map(|bit| i64::from(layout >> bit & 1) * weight);
        to_ring(&bits.collect::<Vec<_>>(), job.ring, &mut out);
        let numbers = naming.finish();
        match fault {
            None => Ok(EncodedVector::Plaintext(out, numbers)),
            Some(error) => {
                let root = has_root.then(|| plaintext_root(&out));
                Err(Unfit { why: error.into(), numbers, root })
            }
        }
    }
}

impl<'a> From<&'a [i64]> for VectorValues<'a> {
    fn from(values: &'a [i64]) -> Self {
        Self::Integers(values)
    }
}

impl<'a> From<&'a [f32]> for VectorValues<'a> {
    fn from(values: &'a [f32]) -> Self {
        Self::Singles(values)
    }
}

impl<'a> From<&'a [f64]> for VectorValues<'a> {
    fn from(values: &'a [f64]) -> Self {
        Self::Doubles(values)
    }
}

#[cfg(test)]
mod tests {
    use quorate_crypto::keys::VerifyKey;
    use quorate_protocols::payload::plaintext_bytes;
    use quorate_protocols::wire::Name;
    use quorate_protocols::workload::{AverageSpec, Workload};

    use super::*;

    #[test]
    fn one_pass_gives_the_plaintext_of_the_long_way() {
        let dim = 2 * BLOCK + 3;
        let reals: Vec<f64> = (0..dim).map(|i| (i as f64).sin() * 3.0).collect();
        let whole: Vec<i64> = (0..dim).map(|i| i64::try_from(i).unwrap() - 4000).collect();
        let average = AverageSpec { dim: dim as u64, rounds: 1, max_rows: 9 };
        let sum = Workload::Sum { dim: dim as u64, rounds: 1, max_abs: 5000 };
        for ring in [Ring::Z32, Ring::Z64] {
            for (workload, values) in [
                (Workload::Average(average), VectorValues::Doubles(&reals)),
                (sum.clone(), VectorValues::Integers(&whole)),
            ] {
                let name = Name::new("t").unwrap();
                let mut job = Manifest::plain(name, VerifyKey([0; 32]), Vec::new(), 1, workload);
                (job.ring, job.code.frac_bits) = (ring, 16);
                let long = values.contribution(&job, 7).unwrap();
                let (spec, most) = (job.payload(0).unwrap(), job.workload.max_rows());
                let expected =
                    plaintext_bytes(&spec, ring, &job.code, most, long.rows, &long.body).unwrap();
                let EncodedVector::Plaintext(bytes, name) = values.give(&job, 7).unwrap() else {
                    panic!("no noise is added")
                };
                assert!(*bytes == expected);
                let back = EncodedVector::Plaintext(bytes, name).into_contribution(&job).unwrap();
                assert!((back.rows, &back.body) == (long.rows, &long.body));
            }
        }
        let mut broken = reals;
        broken[BLOCK + 5] = f64::NAN;
        let name = Name::new("t").unwrap();
        let workload = Workload::Average(average);
        let job = Manifest::plain(name, VerifyKey([0; 32]), Vec::new(), 1, workload);
        let refused = VectorValues::Doubles(&broken).give(&job, 1).err().unwrap();
        assert_eq!(refused.why.downcast_ref(), Some(&ValueError::NotANumber(BLOCK + 5)));
    }

    #[test]
    fn a_vector_beyond_the_limits_is_recognised_as_one_within_them() {
        let name = || Name::new("t").unwrap();
        let whole: Vec<i64> = (0i64..8192).map(|i| i * 3 - 9000).collect();
        let reals: Vec<f64> = whole.iter().map(|value| *value as f64 / 100.0).collect();
        let dim = whole.len() as u64;
        let sum = |max_abs| Workload::Sum { dim, rounds: 1, max_abs };
        let average = |max_rows| Workload::Average(AverageSpec { dim, rounds: 1, max_rows });
        for (values, wide, narrow) in [
            (VectorValues::Integers(&whole), (sum(100_000), 64.0), (sum(8999), 64.0)),
            (VectorValues::Doubles(&reals), (average(9), 1000.0), (average(9), 89.0)),
            (VectorValues::Doubles(&reals), (average(9), 1000.0), (average(6), 1000.0)),
        ] {
            let given = |(workload, clip): (Workload, f64)| {
                let mut job = Manifest::plain(name(), VerifyKey([0; 32]), Vec::new(), 1, workload);
                job.code.clip = clip;
                values.give(&job, 7)
            };
            let Ok(EncodedVector::Plaintext(bytes, numbers)) = given(wide) else {
                panic!("it fits")
            };
            let unfit = given(narrow).err().unwrap();
            assert_eq!((unfit.numbers, unfit.root), (numbers, Some(plaintext_root(&bytes))));
        }
    }
}
