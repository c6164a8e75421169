//! Implements the job-level rules of HybridAlpha with a proved bound: which jobs have one, and what it is in each round.
//!
//! The rounds are those of [`round`](crate::round). Before each upload, the party proves that its plaintext is within the
//! bound, as [`round::bound`](crate::round::bound) describes. The bound follows from settings that the job has anyway, and an
//! unmodified party never exceeds it.

use quorate_crypto::bound::{BoundSegment, BoundShape};
use quorate_crypto::fe::pad::Pad;
use quorate_crypto::sum::SumScheme as _;

use crate::job::Manifest;
use crate::model::ModelState;
use crate::payload::{CHECK_SLOTS, MOMENT_BITS, PayloadKind};
use crate::policy::noise::{round_scale, sensitivity};
use crate::policy::{Mechanism, NoiseSpec, Unit};
use crate::rejection::{Code, Rejection};
use crate::security_properties::{Guarantee, SecurityProperties};
use crate::workload::{Purpose, Schema};

/// Number of this protocol in manifests.
pub const PROTOCOL_ID: u16 = 6;

/// The security properties of a job with `prove_bound`.
pub const CARD: SecurityProperties = SecurityProperties {
    protocol: "HybridAlpha with the scheme pad. Each party also proves that its vector's norm is within a bound \
               (count sketch; fully linear proof of Boneh et al., CRYPTO 2019).",
    phase: "robust training, sums with party-level Gaussian noise, statistics, and exact counts",
    guarantees: &[
        Guarantee {
            role: "aggregator",
            learns: "one sum per round, which parties contributed, and whether each party's vector is within the \
                     bound.",
        },
        Guarantee {
            role: "authority",
            learns: "which parties take part, and when. It sees no ciphertext, plaintext or sum.",
        },
        Guarantee {
            role: "party",
            learns: "the sums, and which parties were excluded. It sees no other party's vector.",
        },
    ],
    utility: "A party is excluded and named if its vector's norm exceeds twice the bound. This check fails with \
              probability 2^-33 per attempt. Each party sends two more requests per round.",
    leakage: "every decrypted sum. The proof reveals one more bit per party, which is constant for an unmodified \
              party.",
    assumptions: &[
        "For privacy, at least one authority does not collude with the aggregator.",
        "For the bound, the aggregator and every authority follow the protocol.",
        "Parties report true data. Within the bound, Quorate detects neither wrong labels nor backdoors.",
        "In counts, means and variances, a dishonest party can weigh as much as max_rows rows.",
        "A robust training sets groups or scaling. Otherwise, false means and variances in the first round can ruin \
         its model.",
    ],
};

/// Gaussian noise of D coordinates is longer than (√D + this) standard deviations with probability below 2^-128.
const NOISE_REACH: f64 = 14.0;

/// Rounds a limit up, with room for the error of the floating-point operations behind it.
#[expect(
    clippy::cast_possible_truncation,
    clippy::cast_sign_loss,
    reason = "a cast saturates, and the shape then rejects the limit"
)]
fn round_up(limit: f64) -> u64 {
    (limit * 1.0001).ceil() as u64
}

fn unproved(why: impl core::fmt::Display) -> Rejection {
    Rejection::new(
        Code::BadManifest,
        format!("the bound is not proved {why}, or set prove_bound = false"),
    )
}

impl Manifest {
    /// Returns whether parties prove that their vectors are within a bound.
    #[must_use]
    pub const fn proves_bound(&self) -> bool {
        self.protocol == PROTOCOL_ID
    }

    /// Returns what a party must prove in a round, or `None` if the job has no proofs.
    ///
    /// # Errors
    /// [`Code::BadManifest`] if the job asks for a proof that this round cannot have, [`Code::OutOfOrder`] past the last round.
    pub fn bound_shape(&self, round: u32) -> Result<Option<BoundShape>, Rejection> {
        if !self.proves_bound() {
            return Ok(None);
        }
        let authorities = u32::try_from(self.authorities.len()).unwrap_or(u32::MAX);
        let shape = BoundShape::new(self.ring, self.suite, authorities, self.segments(round)?);
        shape.map(Some).map_err(|error| {
            unproved(format_args!(
                "because {error}; set modulus_bits = 64, lower max_rows or the clip"
            ))
        })
    }

    /// Returns the public words that are subtracted from a plaintext before the bound applies. `model` is the state before the
    /// round.
    #[must_use]
    pub fn bound_centre(&self, round: u32, model: &ModelState) -> Vec<i64> {
        if !self.workload.is_robust() || self.workload.purpose(round) == Some(Purpose::Moments) {
            return Vec::new();
        }
        // A party counts as one row. It sends its loss and its new weights, whereas the clip applies to their change.
        let head = (0..CHECK_SLOTS).map(|_| 0).chain([1, 0]);
        head.chain(model.params.iter().copied()).collect()
    }

    fn segments(&self, round: u32) -> Result<Vec<BoundSegment>, Rejection> {
        let payload = self.payload(round)?;
        let fixed = |words| BoundSegment::Norm { words, most: 0 };
        let norm = |words, most| BoundSegment::Norm { words, most: round_up(most) };
        let words = payload.body_len();
        let rows = self.workload.max_rows();
        let head = [fixed(CHECK_SLOTS), BoundSegment::Count { most: rows }];
        // A party clips every number to its column's range, so no table can make its proof fail.
        let sums = |words, bits: u32| {
            BoundSegment::cover(self.ring, words, rows.saturating_mul(1 << bits))
        };
        let product_bits = 2 * MOMENT_BITS - crate::internal::count_dropped_product_bits(rows);
        if let Some(change) = self.workload.clipped_change() {
            if let PayloadKind::Moments { .. } | PayloadKind::ShortProducts { .. } = payload.kind {
                let columns = words / 2;
                let squares = sums(columns, product_bits);
                return Ok([head.to_vec(), sums(columns, MOMENT_BITS), squares].concat());
            }
            let one = 2f64.powi(self.code.frac_bits.into());
            // Rounding moves each word by at most 1/2.
            let real = |words: u64, most: f64| norm(words, most * one + (words as f64).sqrt());
            let mut segments = vec![
                fixed(payload.head_words()),
                BoundSegment::Count { most: self.code.max_int().unsigned_abs() },
                real(change.weights, change.clip),
            ];
            // The norms of the layers, as shares of the clip, have a norm of at most 1. So have their squares.
            segments.extend((change.norms > 0).then(|| real(change.norms, 2f64.sqrt())));
            return Ok(segments);
        }
        if let PayloadKind::Statistics { sums: all, cells }
        | PayloadKind::ShortProducts { sums: all, cells } = payload.kind
            && let Some(of_row) = self.workload.count_statistics_of_row()
        {
            let counts = norm(cells, rows as f64 * (of_row as f64).sqrt());
            // The sums of the numbers come first. Their unit is much smaller than the unit of their products.
            let numbers = self.workload.schema().map_or(0, Schema::numeric_columns);
            let products = sums(all.saturating_sub(numbers), product_bits);
            return Ok([head.to_vec(), sums(numbers, MOMENT_BITS), products, vec![counts]].concat());
        }
        match self.privacy.noise() {
            Some(noise) if noise.unit == Unit::Party && noise.mechanism == Mechanism::Gaussian => {
                let parts = self.count_noise_shares();
                let sigma =
                    round_scale(&self.workload, noise, round, parts) / f64::from(parts).sqrt();
                let longest_noise = sigma * ((words as f64).sqrt() + NOISE_REACH);
                let most = sensitivity(&self.workload, noise, round) + longest_noise;
                return Ok(vec![fixed(payload.head_words()), norm(words, most)]);
            }
            None if matches!(payload.kind, PayloadKind::Counts { .. }) => {
                let of_row = self.row_norm(round);
                if of_row.is_finite() {
                    let counts = norm(words, rows as f64 * of_row.max(1.0));
                    return Ok(head.into_iter().chain([counts]).collect());
                }
            }
            _ => {}
        }
        // Here an honest party's own data could exceed any useful bound, and the proof would reveal that.
        Err(unproved(
            "for this kind of job; use robust, Gaussian noise with unit = \"party\", [stats], or exact counts such as [tree]",
        ))
    }

    /// Returns the largest L2 norm that one row adds to the counts of a round.
    fn row_norm(&self, round: u32) -> f64 {
        let of_record = NoiseSpec {
            unit: Unit::Record,
            mechanism: Mechanism::Gaussian,
            multiplier: 1.0,
            clip: 1.0,
            epsilon: 1.0,
            delta: 0.0,
            data_set: self.tenant.clone(),
        };
        sensitivity(&self.workload, &of_record, round)
    }

    /// Checks that every round can have the proof that the job asks for. The workload must have passed its own check.
    pub(crate) fn check_bound(&self) -> Result<(), Rejection> {
        if !self.proves_bound() {
            return Ok(());
        }
        if self.scheme != Pad.info().id {
            let name = self.sum_scheme()?.info().name;
            return Err(unproved(format_args!("with scheme {name}; set scheme = \"pad\"")));
        }
        let rounds = self.workload.distinct_rounds();
        if rounds.is_empty() {
            return Err(unproved("for a job without rounds; choose another workload"));
        }
        rounds.into_iter().try_for_each(|round| self.bound_shape(round).map(drop))
    }

    /// Returns a warning if the job relies on a bound that only the parties' own programs apply. Groups rely on their median.
    #[must_use]
    pub fn warn_of_unproved_bound(&self) -> Option<&'static str> {
        if self.proves_bound() || !self.workload.is_robust() || self.workload.is_grouped() {
            return None;
        }
        Some(if self.scheme == Pad.info().id {
            "the bound robust.clip is not proved, so a party with a modified program can ignore it; set \
             prove_bound = true, or pass --prove-bound"
        } else {
            "the bound robust.clip is not proved, so a party with a modified program can ignore it; only the \
             scheme pad supports prove_bound"
        })
    }

    /// Returns a warning if one party can decide how a robust training scales its features. Groups rely on their median.
    #[must_use]
    pub fn warn_of_undeclared_scaling(&self) -> Option<&'static str> {
        let workload = &self.workload;
        let has_numbers = workload.schema().is_some_and(|schema| schema.numeric_columns() > 0);
        let is_exposed =
            workload.is_robust() && !workload.is_grouped() && workload.scaling().is_none();
        (has_numbers && is_exposed).then_some(
            "one party can ruin this model with false means and variances; declare them with the key `scaling` \
             in a job file. `quorate schema scaling` prints that key for a table",
        )
    }
}

#[cfg(test)]
mod tests {
    use quorate_crypto::keys::Identity;
    use quorate_crypto::schemes;
    use quorate_crypto::sum::Ring;

    use super::*;
    use crate::job::{AuthorityKey, Privacy};
    use crate::wire::Name;
    use crate::workload::{
        BayesSpec, Column, ColumnKind, ModelSpec, Robust, RobustBy, RobustSpec, StatsSpec,
        TrainSpec, Workload,
    };

    fn job(workload: impl Into<Workload>) -> Manifest {
        let (name, keys) = (Name::new("a").unwrap(), Identity::from_bytes(&[1; 64]));
        let authorities = vec![AuthorityKey::of(&name, 0, &keys)];
        let job =
            Manifest::plain(name, keys.verify_key(), authorities, PROTOCOL_ID, workload.into());
        Manifest { max_parties: 5, quorum: 5, ..job }
    }

    fn schema() -> Schema {
        let kind = ColumnKind::Category { levels: vec!["x".into(), "y".into()] };
        let columns =
            ["a", "b", "c", "d"].map(|name| Column { name: name.into(), kind: kind.clone() });
        Schema {
            columns: columns.into(),
            target: "t".into(),
            classes: vec!["0".into(), "1".into()],
        }
    }

    fn legato() -> Manifest {
        let train = TrainSpec::default_for(schema(), ModelSpec::LOGISTIC);
        job(RobustSpec { train, robust: Robust { clip: 0.5, groups: 1, by: RobustBy::Legato } })
    }

    /// Returns the limit of each segment, and checks that the segments cover the whole plaintext.
    fn limits(job: &Manifest, round: u32) -> Vec<u64> {
        assert_eq!(job.check(), Ok(()));
        let shape = job.bound_shape(round).unwrap().unwrap();
        assert_eq!(shape.vector_bytes(), job.step_bytes(round, 0).unwrap());
        let limit = |segment: &BoundSegment| match *segment {
            BoundSegment::Norm { most, .. } | BoundSegment::Count { most } => most,
        };
        shape.segments().iter().map(limit).collect()
    }

    #[test]
    fn robust_training_bounds_the_change_and_fixes_the_row_count() {
        let job = legato();
        assert_eq!(limits(&job, 0), [0, 100_000]);
        let [head, loss, change, norms] = limits(&job, 1)[..] else { panic!("four segments") };
        assert_eq!((head, loss, change >> 12, norms >> 23), (0, 1 << 30, 1 << 11, 2));
        let model = ModelState { params: vec![7, -8], ..ModelState::default() };
        assert_eq!(job.bound_centre(1, &model), [0, 0, 0, 0, 1, 0, 7, -8]);
        assert!(job.bound_centre(0, &model).is_empty());
        assert_eq!(job.warn_of_unproved_bound(), None);
        let unproved = Manifest { protocol: 1, ..job };
        assert_eq!(unproved.bound_shape(1), Ok(None));
        assert!(unproved.warn_of_unproved_bound().is_some());
    }

    #[test]
    fn counts_are_bounded_by_the_rows_and_the_columns() {
        let mut spec = BayesSpec::default_for(schema());
        spec.table.max_rows = 1000;
        assert_eq!(limits(&job(spec), 0), [0, 1000, 2001]);
    }

    fn numbers(count: usize) -> Schema {
        let kind = ColumnKind::Numeric { offset: 0.0, scale_log2: 0 };
        let column = |index| Column { name: format!("x{index}"), kind: kind.clone() };
        Schema { columns: (0..count).map(column).collect(), ..schema() }
    }

    #[test]
    fn the_moments_of_every_group_are_bounded_by_the_rows() {
        let train = TrainSpec::default_for(numbers(1024), ModelSpec::LOGISTIC);
        let train = TrainSpec { max_rows: 1 << 20, ..train };
        let job = job(RobustSpec { train, robust: Robust::of_groups(3) });
        let job = Manifest { max_parties: 9, quorum: 9, ..job };
        for round in 0..3 {
            assert_eq!(
                limits(&job, round),
                [0, 1 << 20, 1 << 44, 1 << 62, 1 << 62, 1 << 62, 1 << 62]
            );
        }
    }

    #[test]
    fn statistics_are_bounded_by_the_rows_and_the_ranges() {
        let spec = StatsSpec { schema: numbers(3), by: Vec::new(), max_rows: 1000 };
        // Three sums have at most √3 * 1000 * 2^19, and six sums of products √6 * 1000 * 2^38.
        assert_eq!(limits(&job(spec), 0), [0, 1000, 908_093_454, 673_310_613_577_037, 2001]);
    }

    #[test]
    fn noise_widens_the_clip() {
        let mut job = job(Workload::Sum { dim: 10_000, rounds: 1, max_abs: 1000 });
        assert!(job.check().unwrap_err().detail.contains("not proved for this kind of job"));
        // Four shares make up noise of 2 * 1000, so each has a deviation of 1000.
        job.privacy = Privacy::Noise(NoiseSpec {
            unit: Unit::Party,
            mechanism: Mechanism::Gaussian,
            multiplier: 2.0,
            clip: 1000.0,
            epsilon: 9.0,
            delta: 1e-6,
            data_set: Name::new("d").unwrap(),
        });
        assert_eq!(limits(&job, 0), [0, 115_012]);
        job.ring = Ring::Z32;
        assert!(job.check().unwrap_err().detail.contains("at most 32768"));
    }

    #[test]
    fn other_schemes_have_no_proof() {
        let job = Manifest { scheme: schemes::by_name("rlwe").unwrap().info().id, ..legato() };
        assert!(job.check_bound().unwrap_err().detail.contains("not proved with scheme rlwe"));
    }
}
