//! The bench of functional encryption: contributors stream the vector in chunks, so memory does not
//! grow with the dimension; every chunk's opened words are compared with plain integer arithmetic.

use std::ops::Range;
use std::time::Instant;

use anyhow::{Context, bail, ensure};
use quorate_crypto::baseline::{GroupOp, KeystreamAdd};
use quorate_crypto::dlog;
use quorate_crypto::fe::ddh;
use quorate_crypto::fixed::{from_ring, to_ring};
use quorate_crypto::keys::SharedKey;
use quorate_crypto::schemes;
use quorate_crypto::sum::{
    Contributor, ContributorRole, EncodedLen, KeyedNonce, Ring, StepInput, SumContext, SumScheme,
    SumShape,
};

use super::sum_report::{RoleCosts, SumReport};
use super::{BenchSum, progress, round, timed};
use crate::keys::draw;
use crate::sum::{choose_shape, context, draw_nonce, mix};

/// CPU time by role of one run.
#[derive(Clone, Copy, Default)]
struct RoleTimes {
    party: u64,
    aggregator: u64,
    authority: u64,
    opening: u64,
    baseline: u64,
}

/// Everything of a run that does not change between repeats.
struct FunctionalBench {
    scheme: &'static dyn SumScheme,
    context: SumContext,
    /// `keys[i][a]` of party i and authority a.
    keys: Vec<Vec<SharedKey>>,
    submit_width: usize,
    key_len: EncodedLen,
    /// Coordinates in hand at a time.
    chunk: u64,
    uses_group: bool,
}

/// Checks whether this bench applies: parties encrypt each coordinate separately, and only authorities help to decrypt.
pub(super) fn can_stream(scheme: &dyn SumScheme) -> bool {
    let roles = scheme.info().steps.iter().map(|step| step.by);
    let shape = SumShape { ring: Ring::Z32, dim: 1, parties: 2, authorities: 1, bits: 8 };
    roles.eq([ContributorRole::Party, ContributorRole::Authority])
        && matches!(scheme.encoded_len(&shape, 0), Some(EncodedLen::PerCoordinate(_)))
}

/// Runs the bench.
pub(super) fn measure(
    args: &BenchSum,
    scheme: &'static dyn SumScheme,
) -> anyhow::Result<SumReport> {
    let bench = FunctionalBench::new(args, scheme)?;
    let repeats = args.repeats.unwrap_or(if bench.uses_group { 3 } else { 9 }) as usize;
    let mut setup_ns = 0;
    if bench.uses_group {
        let _: &dlog::BabySteps = timed(&mut setup_ns, dlog::table);
    }
    let started = Instant::now();
    let mut exact = true;
    let mut runs = Vec::with_capacity(repeats);
    let mut steps = 0;
    // The first run warms caches and lazily built tables; it is checked but not counted, and where
    // a run is long it is a short one.
    let warm_up = if bench.uses_group { args.dim.min(64) } else { args.dim };
    for repeat in 0..=repeats {
        let dim = if repeat == 0 { warm_up } else { args.dim };
        let (times, counted, good) = bench.once(dim)?;
        exact &= good;
        if repeat > 0 {
            runs.push(times);
            steps = counted;
        }
        progress(started, format_args!("run {repeat} of {repeats}"));
    }
    let ops = bench.uses_group.then(|| OpTimes::measure(repeats.max(3)));
    Ok(SumReport { setup_ns, exact, ..bench.report(&runs, ops, steps) })
}

impl FunctionalBench {
    fn new(args: &BenchSum, scheme: &'static dyn SumScheme) -> anyhow::Result<Self> {
        ensure!((1..=63).contains(&args.bits), "bits must be within 1..=63");
        let shape = choose_shape(args.parties, args.dim, args.bits)?;
        let shape = SumShape { authorities: args.authorities, ..shape };
        let scheme = schemes::fit_to_shape(scheme, &shape);
        scheme.check(&shape)?;
        let share_keys = |party| {
            let key = |authority| SharedKey::from_bytes(draw("bench key", party, authority));
            (0..args.authorities.into()).map(key).collect()
        };
        let Some(EncodedLen::PerCoordinate(submit_width)) = scheme.encoded_len(&shape, 0) else {
            bail!("ciphertexts of {} are not per coordinate", args.scheme);
        };
        let key_len = scheme.encoded_len(&shape, 1).context("no functional key")?;
        let uses_group = args.scheme == "ddh-mcfe";
        Ok(Self {
            scheme,
            context: SumContext { suite: args.suite, ..context(shape, Vec::new()) },
            keys: (0..args.parties.into()).map(share_keys).collect(),
            submit_width,
            key_len,
            chunk: if uses_group { 256 } else { 1 << 15 },
            uses_group,
        })
    }

    /// Values of party `i` in `range`, |x| < 2^(bits - 1), both extremes among the first.
    fn values(&self, i: usize, range: Range<u64>, out: &mut Vec<i64>) {
        let bits = self.context.shape.bits;
        let most = (1i64 << (bits - 1)) - 1;
        out.clear();
        out.extend(range.map(|j| match j {
            0 => most,
            1 => -most,
            _ => {
                let mixed = mix(j.wrapping_mul(0x1_0001).wrapping_add((i as u64) << 40));
                (mixed >> (63 - bits)).cast_signed() - most
            }
        }));
        // The shift leaves 0..2^bits; its last value would be one too many.
        out.iter_mut().for_each(|value| *value = (*value).min(most));
    }

    /// One whole sum over the first `dim` coordinates: times, giant steps, exactness.
    fn once(&self, dim: u64) -> anyhow::Result<(RoleTimes, u64, bool)> {
        let SumShape { ring, parties, authorities, .. } = self.context.shape;
        let word = ring.word_bytes();
        let mut times = RoleTimes::default();
        let by_party: Vec<Vec<KeyedNonce<'_>>> = self
            .keys
            .iter()
            .zip((0..).map(draw_nonce))
            .map(|(keys, nonce)| keys.iter().map(|key| KeyedNonce { key, nonce }).collect())
            .collect();
        let by_authority = (0..authorities as usize)
            .map(|a| by_party.iter().filter_map(|keys| keys.get(a).copied()).collect())
            .collect::<Vec<Vec<_>>>();
        let start = |step: usize, keys: &[KeyedNonce<'_>]| {
            let input = StepInput { keys, ..StepInput::default() };
            self.scheme.contributor(step, &self.context, &input)
        };
        // Deriving keys is part of a party's and an authority's work.
        let mut writers = timed(&mut times.party, || {
            by_party.iter().map(|keys| start(0, keys)).collect::<Result<Vec<_>, _>>()
        })?;
        let mut key_writers = timed(&mut times.authority, || {
            by_authority.iter().map(|keys| start(1, keys)).collect::<Result<Vec<_>, _>>()
        })?;
        let mut opener = self.scheme.opener(&self.context, parties)?;
        let mut bare: Vec<_> =
            (0..authorities).map(|_| KeystreamAdd::new(self.context.suite)).collect();

        let (mut values, mut expected, mut opened) = (Vec::new(), Vec::new(), Vec::new());
        let (mut plain, mut ciphertext, mut words) = (Vec::new(), Vec::new(), Vec::new());
        let mut digit_sums: Vec<[i64; 4]> = Vec::new();
        let (mut steps, mut exact) = (0, true);
        let mut first = 0;
        while first < dim {
            let range = first..dim.min(first + self.chunk);
            let count = usize::try_from(range.end - range.start)?;
            expected.clear();
            expected.resize(count, 0i64);
            digit_sums.clear();
            digit_sums.resize(if self.uses_group { count } else { 0 }, [0; 4]);
            timed(&mut times.aggregator, || opener.begin(range.clone()));
            for (i, writer) in writers.iter_mut().enumerate() {
                self.values(i, range.clone(), &mut values);
                expected.iter_mut().zip(&values).for_each(|(sum, value)| *sum += value);
                for (sums, value) in digit_sums.iter_mut().zip(&values) {
                    let digits = ddh::digits(value.cast_unsigned());
                    sums.iter_mut().zip(digits).for_each(|(sum, digit)| *sum += i64::from(digit));
                }
                plain.clear();
                to_ring(&values, ring, &mut plain);
                ciphertext.resize(count * self.submit_width, 0);
                if !self.uses_group {
                    // One keystream and addition per authority, as the party has to.
                    timed(&mut times.baseline, || {
                        bare.iter_mut().for_each(|bare| bare.run(ring, &plain, &mut ciphertext));
                    });
                }
                timed(&mut times.party, || writer.write(range.clone(), &plain, &mut ciphertext))?;
                timed(&mut times.aggregator, || opener.absorb(0, &ciphertext))?;
            }
            for writer in &mut key_writers {
                self.key(writer.as_mut(), &range, &mut ciphertext, &mut times)?;
                timed(&mut times.opening, || opener.absorb(1, &ciphertext))?;
            }
            words.resize(count * word, 0);
            timed(&mut times.opening, || opener.finish(&mut words))?;
            opened.clear();
            from_ring(&words, ring, &mut opened)?;
            exact &= opened == expected;
            let used = self.count_points();
            if used == 1 {
                digit_sums.iter_mut().zip(&expected).for_each(|(sums, whole)| sums[0] = *whole);
            }
            steps += digit_sums
                .iter()
                .flat_map(|sums| sums.iter().take(used))
                .map(|sum| dlog::steps(*sum))
                .sum::<u64>();
            first = range.end;
        }
        Ok((times, steps, exact))
    }

    /// Returns the points of one value, if the scheme uses the group.
    const fn count_points(&self) -> usize {
        const POINT_BYTES: usize = 32;
        self.submit_width / POINT_BYTES
    }

    /// One authority's key for `range`; a key of fixed length is made anew only for the first.
    fn key(
        &self,
        writer: &mut dyn Contributor,
        range: &Range<u64>,
        out: &mut Vec<u8>,
        times: &mut RoleTimes,
    ) -> anyhow::Result<()> {
        let (len, counts) = match self.key_len {
            EncodedLen::Fixed(len) => (len, range.start == 0),
            EncodedLen::PerCoordinate(width) => {
                (usize::try_from(range.end - range.start)? * width, true)
            }
        };
        out.resize(len, 0);
        let mut uncounted = 0;
        let total = if counts { &mut times.authority } else { &mut uncounted };
        timed(total, || writer.write(range.clone(), &[], out))?;
        Ok(())
    }

    fn report(&self, runs: &[RoleTimes], ops: Option<OpTimes>, steps: u64) -> SumReport {
        let SumShape { dim, parties, authorities, .. } = self.context.shape;
        let n = f64::from(parties);
        let points = self.count_points() as f64;
        let giant_steps = steps as f64 / dim as f64;
        let bare_group = ops.as_ref().map(|ops| ops.party(points) * dim as f64);
        let costs = Vec::from_iter(runs.iter().map(|run| RoleCosts {
            party: run.party as f64 / n,
            aggregator: run.aggregator as f64,
            opening: run.opening as f64,
            authority: Some(run.authority as f64 / f64::from(authorities)),
            decryptor: None,
            baseline: bare_group.or(Some(run.baseline as f64 / n)),
        }));
        let report = SumReport::of_runs(self.scheme.info().name, &self.context.shape, &costs);
        let opener = report.aggregator_ns_per_coord + report.opening_ns_per_coord;
        let opener_baseline = ops.map(|ops| ops.opener(points, n, giant_steps));
        SumReport {
            suite: Some(self.context.suite.number()),
            bytes_up_per_coord: self.submit_width as f64,
            key_bytes: self.key_len.total(dim),
            opener_baseline_ns_per_coord: opener_baseline.map(round),
            opener_ratio: opener_baseline.map(|base| round(opener / base)),
            giant_steps_per_coord: self.uses_group.then(|| round(giant_steps)),
            ..report
        }
    }
}

/// Nanoseconds of each group operation, minimums of repeated runs.
struct OpTimes {
    hash: f64,
    two_base: f64,
    two_base_vartime: f64,
    fixed_base: f64,
    encode: f64,
    decode: f64,
    add: f64,
    batch_encode: f64,
}

impl OpTimes {
    fn measure(repeats: usize) -> Self {
        let time = |op: GroupOp| {
            const COUNT: usize = 512;
            let runs = (0..repeats).map(|_| {
                let mut ns = 0;
                timed(&mut ns, || op.run(COUNT));
                ns as f64 / COUNT as f64
            });
            runs.fold(f64::INFINITY, f64::min)
        };
        Self {
            hash: time(GroupOp::HashToPoint),
            two_base: time(GroupOp::TwoBase),
            two_base_vartime: time(GroupOp::TwoBaseVartime),
            fixed_base: time(GroupOp::FixedBase),
            encode: time(GroupOp::Encode),
            decode: time(GroupOp::Decode),
            add: time(GroupOp::Add),
            batch_encode: time(GroupOp::BatchEncode),
        }
    }

    /// One party, one coordinate of `points` points.
    fn party(&self, points: f64) -> f64 {
        points * (2.0 * self.hash + self.two_base + self.fixed_base + self.encode)
    }

    /// Taking in `n` ciphertexts of one coordinate, unmasking and `giant_steps` steps.
    fn opener(&self, points: f64, n: f64, giant_steps: f64) -> f64 {
        points * (n * (self.decode + self.add) + 2.0 * self.hash + self.two_base_vartime)
            + giant_steps * (self.add + self.batch_encode)
    }
}

#[cfg(test)]
mod tests {
    use super::super::tests::args;
    use super::*;

    #[test]
    fn values_stay_below_their_bound() {
        let scheme = schemes::by_name("pad").unwrap();
        let bench = FunctionalBench::new(&args("pad", 5000, 11), scheme).unwrap();
        let mut values = Vec::new();
        bench.values(1, 0..5000, &mut values);
        assert_eq!((values.iter().max(), values.iter().min()), (Some(&1023), Some(&-1023)));
        assert!(values.iter().any(|value| *value < -512) && values.iter().any(|v| *v > 512));
    }
}
