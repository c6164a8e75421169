//! The noise of a job: how much, which share of it a party draws, and the plaintext that carries it.
//!
//! A sum over at least r_min members, without the shares of c colluders and of one curious member,
//! still holds h = r_min - c - 1 shares: each is drawn with 1/h of the variance (Gaussian), or is
//! 1/h of a Laplace variable (Polya). The noise is sized by the sensitivity of its own round, so
//! that every round costs the same rho. In a private job, h is 1: each party adds the whole noise.

use quorate_crypto::dp::{DiscreteGaussian, DpError, PolyaShare, Ratio};
use quorate_crypto::merkle::hash_parts;
use rand_core::CryptoRng;
use zeroize::Zeroizing;

use super::{Mechanism, NoiseSpec, Unit};
use crate::job::Manifest;
use crate::payload::{Contribution, PayloadError, PayloadKind, PayloadSpec, plaintext_bytes};
use crate::wire::Name;
use crate::workload::Workload;

/// Most fractional bits of variances and scales, which are rounded up.
const RATIO_BITS: i32 = 20;

/// Bits of variances and scales, so that the samplers' products fit.
const SCALE_BITS: i32 = 50;

/// Least standard deviation of a Gaussian share.
const LEAST_SHARE: f64 = 3.0;

/// Standard deviations of a Gaussian share that a word has room for: exceeded with probability
/// below 2^-60, so wrapping stays below 2^-44 for 2^17 coordinates.
const GAUSSIAN_REACH: f64 = 9.0;

/// Scales of a Laplace share that a word has room for: exceeded with probability below 2^-57.
const LAPLACE_REACH: f64 = 40.0;

/// What adding or removing one unit moves the exact sum of a round by, at most: L2 norm for
/// Gaussian noise, L1 norm for Laplace noise. Infinite for workloads that carry no noise.
#[must_use]
pub fn sensitivity(workload: &Workload, noise: &NoiseSpec, round: u32) -> f64 {
    workload.sensitivity(noise, round)
}

/// Standard deviation (Gaussian) or scale (Laplace) of the noise that a round's privacy rests on,
/// that of `parts` = h shares together: the multiplier times the sensitivity.
///
/// A Gaussian share has a deviation of at least 3, so that the sum of shares is as good as one
/// discrete Gaussian: tau of the distributed discrete Gaussian is then below 10^-36 per share.
#[must_use]
pub fn round_scale(workload: &Workload, noise: &NoiseSpec, round: u32, parts: u32) -> f64 {
    scale_of(noise, sensitivity(workload, noise, round), parts)
}

/// As [`round_scale`], of a sum of this sensitivity.
#[must_use]
pub fn scale_of(noise: &NoiseSpec, sensitivity: f64, parts: u32) -> f64 {
    let scale = noise.multiplier * sensitivity;
    match noise.mechanism {
        Mechanism::Gaussian => scale.max(LEAST_SHARE * f64::from(parts).sqrt()),
        Mechanism::Laplace => scale,
    }
}

/// Room for one party's noise in a word of round `round`, at least 1; 0 in jobs without noise.
#[must_use]
pub fn word_room(manifest: &Manifest, round: u32) -> u64 {
    let Some(noise) = manifest.noise_of_parties() else { return 0 };
    let parts = manifest.count_noise_shares();
    room_of(noise.mechanism, round_scale(&manifest.workload, noise, round, parts), parts)
}

/// As [`word_room`], for a share of one of `parts` of noise of this scale.
#[must_use]
pub fn room_of(mechanism: Mechanism, scale: f64, parts: u32) -> u64 {
    let h = f64::from(parts);
    let room = match mechanism {
        Mechanism::Gaussian => GAUSSIAN_REACH * scale / h.sqrt(),
        Mechanism::Laplace => LAPLACE_REACH * scale,
    };
    #[expect(
        clippy::cast_possible_truncation,
        clippy::cast_sign_loss,
        reason = "positive, and a float cast saturates: no ring then fits"
    )]
    (room.ceil().max(1.0) as u64)
}

/// Why a workload cannot carry this noise, if it cannot.
#[must_use]
pub fn fault(workload: &Workload, noise: &NoiseSpec) -> Option<&'static str> {
    workload.noise_fault(noise)
}

/// Why a contribution was not given its noise.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum NoiseError {
    /// The round or its payload is none of the job's.
    #[error(transparent)]
    Payload(#[from] PayloadError),
    /// The job has no such round.
    #[error("the job has no round {0}")]
    Round(u32),
    /// A party's vector stayed larger than the clip by which its noise is sized.
    #[error("the vector's norm exceeds the clip, by which the job's noise is sized")]
    Clip,
    /// No sampler has this scale.
    #[error("no noise of this scale can be drawn")]
    Scale,
}

/// The distribution of a share.
enum Sampler {
    Gaussian(DiscreteGaussian),
    Laplace(PolyaShare),
}

impl Sampler {
    fn new(mechanism: Mechanism, scale: f64, parts: u32) -> Result<Self, NoiseError> {
        match mechanism {
            Mechanism::Gaussian => ratio(scale * scale / f64::from(parts))
                .and_then(DiscreteGaussian::new)
                .map(Self::Gaussian),
            Mechanism::Laplace => {
                ratio(scale).and_then(|scale| PolyaShare::new(scale, parts)).map(Self::Laplace)
            }
        }
        .map_err(|_| NoiseError::Scale)
    }
}

/// A fraction that is at least `x`, by as little as the samplers allow.
fn ratio(x: f64) -> Result<Ratio, DpError> {
    // The exponent field of a positive number: floor(log2 x), or less than -1000.
    let log2 = i32::try_from((x.to_bits() >> 52) & 0x7ff).unwrap_or(0) - 1023;
    let bits = (SCALE_BITS - 1 - log2).clamp(0, RATIO_BITS);
    Ratio::above(x, u32::try_from(bits).unwrap_or(0))
}

/// Whether the noise of every round can be drawn.
#[must_use]
pub fn can_be_drawn(manifest: &Manifest) -> bool {
    let Some(noise) = manifest.noise_of_parties() else { return true };
    let parts = manifest.count_noise_shares();
    manifest.workload.distinct_rounds().into_iter().all(|round| {
        let scale = round_scale(&manifest.workload, noise, round, parts);
        Sampler::new(noise.mechanism, scale, parts).is_ok()
    })
}

/// Adds noise of `scale` to every value: with 1 / `parts` of the variance, or 1 / `parts` of a
/// Laplace variable. Each draw is clamped to `room`.
///
/// # Errors
/// [`NoiseError::Scale`] when no sampler has this scale or a value overflows.
pub fn add_share<R: CryptoRng>(
    mechanism: Mechanism,
    scale: f64,
    parts: u32,
    room: u64,
    rng: &mut R,
    body: &mut [i64],
) -> Result<(), NoiseError> {
    let mut share = Zeroizing::new(vec![0i64; body.len()]);
    match Sampler::new(mechanism, scale, parts)? {
        Sampler::Gaussian(sampler) => sampler.add_to(rng, &mut share),
        Sampler::Laplace(sampler) => sampler.add_to(rng, &mut share),
    }
    let room = i64::try_from(room).unwrap_or(i64::MAX);
    for (value, share) in body.iter_mut().zip(share.iter()) {
        *value = value.checked_add((*share).clamp(-room, room)).ok_or(NoiseError::Scale)?;
    }
    Ok(())
}

/// The plaintext of a contribution: its bounds are checked, then this party's share of the noise, if
/// the job has any, is drawn once, then all is laid out in ring words.
///
/// With noise a vector that is too long does not keep its party away, which others would see: its values are limited to
/// what the job allows, and where parties are hidden it is shortened to the clip.
///
/// Noise that hides a record is sized for one row. So all rows of a table count, and `max_rows` limits each value of the sum: a
/// limit never moves two sums further apart. If `max_rows` rows were drawn instead, an added row could replace another one, and
/// the sum would change by two rows.
///
/// # Errors
/// [`NoiseError`] when the contribution is none of this round.
///
/// # Security
/// Call it once per round and keep the bytes: of two draws over one contribution the mean has less
/// noise than either.
pub fn noised<R: CryptoRng>(
    manifest: &Manifest,
    round: u32,
    mut contribution: Contribution,
    rng: &mut R,
) -> Result<Zeroizing<Vec<u8>>, NoiseError> {
    let spec = manifest.payload(round).map_err(|_| NoiseError::Round(round))?;
    let (ring, code, max_rows) = (manifest.ring, &manifest.code, manifest.workload.max_rows());
    if let Some(noise) = manifest.noise_of_parties() {
        let exact = PayloadSpec::exact(spec.kind);
        if let PayloadKind::Vector { .. } | PayloadKind::Means { .. } = exact.kind {
            let most = exact.unit(code).map_err(PayloadError::from)?;
            let most = i64::try_from(most).unwrap_or(i64::MAX);
            contribution.body.iter_mut().for_each(|value| *value = (*value).clamp(-most, most));
        }
        if noise.unit == Unit::Record && contribution.rows > max_rows {
            exact.limit(code, max_rows, &mut contribution.body).map_err(PayloadError::from)?;
            contribution.rows = max_rows;
        }
        let behind = match exact.kind {
            PayloadKind::Rotated { .. } => max_rows,
            _ => contribution.rows,
        };
        exact.check_body(code, behind, 0, &contribution.body)?;
        let most = sensitivity(&manifest.workload, noise, round);
        if noise.unit == Unit::Party {
            shorten(noise.mechanism, most, &mut contribution.body)?;
        }
        let parts = manifest.count_noise_shares();
        let scale = round_scale(&manifest.workload, noise, round, parts);
        add_share(noise.mechanism, scale, parts, spec.noise, rng, &mut contribution.body)?;
    }
    let (rows, body) = (contribution.rows, &contribution.body);
    Ok(Zeroizing::new(plaintext_bytes(&spec, ring, code, max_rows, rows, body)?))
}

/// A vector's squared L2 norm (Gaussian) or L1 norm (Laplace).
fn norm(mechanism: Mechanism, body: &[i64]) -> u128 {
    let size = |value: &i64| u128::from(value.unsigned_abs());
    let part = |value: &i64| match mechanism {
        Mechanism::Gaussian => size(value) * size(value),
        Mechanism::Laplace => size(value),
    };
    body.iter().fold(0, |sum: u128, value| sum.saturating_add(part(value)))
}

/// Shortens a vector whose norm is over `most`, keeping its direction but for rounding towards 0.
fn shorten(mechanism: Mechanism, most: f64, body: &mut [i64]) -> Result<(), NoiseError> {
    let limit = match mechanism {
        Mechanism::Gaussian => most * most,
        Mechanism::Laplace => most,
    };
    #[expect(
        clippy::cast_possible_truncation,
        clippy::cast_sign_loss,
        reason = "positive, and a float cast saturates"
    )]
    let limit = limit as u128;
    if norm(mechanism, body) <= limit {
        return Ok(());
    }
    let real = |value: &i64| (*value as f64).abs();
    let own = match mechanism {
        Mechanism::Gaussian => {
            body.iter().map(|value| real(value) * real(value)).sum::<f64>().sqrt()
        }
        Mechanism::Laplace => body.iter().map(real).sum(),
    };
    // The last factor makes room for the rounding of floats.
    let factor = most / own * (1.0 - 2f64.powi(-20));
    #[expect(clippy::cast_possible_truncation, reason = "smaller than the value itself")]
    body.iter_mut().for_each(|value| *value = (*value as f64 * factor) as i64);
    if norm(mechanism, body) <= limit { Ok(()) } else { Err(NoiseError::Clip) }
}

/// Seed of a party's noise where a run must be repeatable: simulations, and real runs that check
/// them. Everywhere else a party draws from the system's randomness.
///
/// H(seed, round, party); the stream is ChaCha20's, and one round draws its words in order.
#[must_use]
pub fn replayable_seed(seed: &[u8], round: u32, party: &Name) -> [u8; 32] {
    let parts: [&[u8]; 3] = [seed, &round.to_le_bytes(), party.as_str().as_bytes()];
    hash_parts("quorate/simulated-noise/1", &parts).0
}

#[cfg(test)]
mod tests {
    use quorate_crypto::dp::account::rho_of_sigma;
    use quorate_crypto::fixed::from_ring;
    use quorate_crypto::keys::{ExchangeKey, VerifyKey};
    use quorate_crypto::sum::Ring;
    use rand_chacha::ChaCha20Rng;
    use rand_core::SeedableRng;

    use super::*;
    use crate::job::{AuthorityKey, Privacy};
    use crate::workload::{
        BayesSpec, Column, ColumnKind, ModelSpec, Schema, StepSpec, TrainSpec, TreeSpec,
    };

    fn name(text: &str) -> Name {
        Name::new(text).unwrap()
    }

    fn schema() -> Schema {
        let column = |i: usize| Column {
            name: format!("c{i}"),
            kind: ColumnKind::Category { levels: vec!["x".into(), "y".into()] },
        };
        let classes = vec!["0".into(), "1".into(), "2".into()];
        Schema { columns: (0..8).map(column).collect(), target: "t".into(), classes }
    }

    fn noise(mechanism: Mechanism, unit: Unit) -> NoiseSpec {
        NoiseSpec {
            unit,
            mechanism,
            multiplier: 20.0,
            clip: 1.0,
            epsilon: 8.0,
            delta: 1e-6,
            data_set: name("set"),
        }
    }

    fn gaussian() -> NoiseSpec {
        noise(Mechanism::Gaussian, Unit::Record)
    }

    fn job(workload: Workload, noise: NoiseSpec) -> Manifest {
        let authority = AuthorityKey {
            name: name("a"),
            epoch: 0,
            verify: VerifyKey([1; 32]),
            exchange: ExchangeKey([1; 32]),
        };
        Manifest {
            max_parties: 20,
            quorum: 10,
            colluders: 5,
            privacy: Privacy::Noise(noise),
            ..Manifest::plain(
                name("t"),
                VerifyKey([2; 32]),
                vec![authority],
                crate::hybrid_alpha::PROTOCOL_ID,
                workload,
            )
        }
    }

    fn tree() -> Workload {
        Workload::Tree(TreeSpec::default_for(schema()))
    }

    fn steps(unit: Unit) -> Workload {
        let mut spec = TrainSpec::steps_for(schema(), ModelSpec::Svm { l2: 0.0 });
        spec.steps = Some(StepSpec { unit, clip: 1.0, learning_rate: 1.0, momentum: 0.0 });
        Workload::Train(spec)
    }

    #[test]
    fn the_noise_follows_the_sensitivity_of_its_round() {
        let laplace = noise(Mechanism::Laplace, Unit::Record);
        for round in 0..3 {
            let left = f64::from(8 - round);
            assert_eq!(round_scale(&tree(), &gaussian(), round, 4), 20.0 * left.sqrt());
            assert_eq!(round_scale(&tree(), &laplace, round, 4), 20.0 * left);
        }
        let bayes = Workload::Bayes(BayesSpec::default_for(schema()));
        assert_eq!(sensitivity(&bayes, &gaussian(), 0), 8f64.sqrt());
        // 8 x 3 features and a bias for each of 3 classes, and the count: 76 of 128 values.
        assert_eq!(sensitivity(&steps(Unit::Record), &gaussian(), 9), 129.0 * 128f64.sqrt());
        let sum = Workload::Sum { dim: 3, rounds: 2, max_abs: 9 };
        assert_eq!(sensitivity(&sum, &NoiseSpec { clip: 7.5, ..gaussian() }, 1), 7.5);
        // A share never has a deviation under 3, so the ledger's rho holds for the sum of shares.
        let little = NoiseSpec { multiplier: 1e-3, ..gaussian() };
        assert_eq!(round_scale(&tree(), &little, 0, 4), 6.0);
        let rho = quorate_crypto::dp::encode::ddg_rho(1.0, 2f64.powi(27), 3.0, 4);
        assert!((rho - rho_of_sigma(6.0)).abs() < 1e-25);
    }

    #[test]
    fn jobs_whose_noise_hides_nothing_are_refused() {
        let averaged = TrainSpec::default_for(schema(), ModelSpec::LOGISTIC);
        let party = noise(Mechanism::Gaussian, Unit::Party);
        let cases = [
            (tree(), gaussian(), None),
            (tree(), noise(Mechanism::Laplace, Unit::Record), None),
            (tree(), party.clone(), Some("records")),
            (Workload::Bayes(BayesSpec::default_for(schema())), party.clone(), Some("records")),
            (Workload::Train(averaged), gaussian(), Some("averaged")),
            (steps(Unit::Record), gaussian(), None),
            (steps(Unit::Party), gaussian(), Some("unit")),
            (steps(Unit::Record), party.clone(), Some("unit")),
            (steps(Unit::Party), party.clone(), None),
            (steps(Unit::Record), NoiseSpec { clip: 2.0, ..gaussian() }, Some("clip")),
            (steps(Unit::Record), noise(Mechanism::Laplace, Unit::Record), Some("L2")),
            (Workload::Sum { dim: 3, rounds: 2, max_abs: 9 }, party, None),
        ];
        for (workload, noise, fault) in cases {
            let checked = job(workload, noise).check().map_err(|rejection| rejection.detail);
            match fault {
                None => assert_eq!(checked, Ok(())),
                Some(word) => assert!(checked.clone().unwrap_err().contains(word), "{checked:?}"),
            }
        }
    }

    #[test]
    fn values_with_noise_stay_small_and_a_ring_too_small_is_refused() {
        let mut manifest = job(tree(), gaussian());
        // 10,000 rows and 9 x 20 sqrt(8) / sqrt(4) of noise: under 2^14.
        assert_eq!(word_room(&manifest, 0), 255);
        assert_eq!(manifest.value_bits(0).unwrap(), 15);
        assert_eq!(manifest.payload(2).unwrap().body_len(), 9 * 8 * 3 * 3);
        manifest.ring = Ring::Z32;
        assert_eq!(manifest.check(), Ok(()));
        let wide = job(tree(), NoiseSpec { multiplier: 4e7, ..gaussian() });
        assert_eq!(wide.check(), Ok(()));
        let rejection = Manifest { ring: Ring::Z32, ..wide }.check().unwrap_err();
        assert!(rejection.detail.contains("bits"), "{}", rejection.detail);
        let rejection =
            job(tree(), NoiseSpec { multiplier: 1e9, ..gaussian() }).check().unwrap_err();
        assert!(rejection.detail.contains("drawn"), "{}", rejection.detail);
    }

    /// h = 4: with 10 members the variance is 10/4 of the whole noise's, 400 x 8.
    #[test]
    fn shares_of_a_round_add_up() {
        let mut manifest = job(tree(), gaussian());
        assert_eq!(manifest.noise_divisor(), 4);
        manifest.privacy = Privacy::Noise(gaussian());
        let cells = manifest.payload(0).unwrap().body_len();
        let mut squares = 0.0;
        for repeat in 0..20u8 {
            let mut total = vec![0i64; usize::try_from(cells).unwrap()];
            for party in 0..10 {
                let seed = replayable_seed(&[repeat], 0, &name(&format!("p{party}")));
                let mut rng = ChaCha20Rng::from_seed(seed);
                let body = vec![100; total.len()];
                let own = Contribution { rows: 5000, body };
                let bytes = noised(&manifest, 0, own, &mut rng).unwrap();
                let mut words = Vec::new();
                from_ring(&bytes, Ring::Z64, &mut words).unwrap();
                assert_eq!(words[..5], [0; 5]);
                total.iter_mut().zip(&words[5..]).for_each(|(sum, word)| *sum += word - 100);
            }
            squares += total.iter().map(|x| (x * x) as f64).sum::<f64>();
        }
        let variance = squares / (20 * cells) as f64;
        // 1,440 samples: 20 % is over five standard deviations.
        assert!((variance / 8000.0 - 1.0).abs() < 0.2, "{variance}");
    }

    /// Whoever has more rows than the job expects gives all, and no value goes beyond what the job expects.
    #[test]
    fn values_of_too_many_rows_are_limited() {
        let bayes = BayesSpec::default_for(schema());
        let manifest = job(Workload::Bayes(bayes), noise(Mechanism::Laplace, Unit::Record));
        let spec = manifest.payload(0).unwrap();
        // The noise is the same each time.
        let send = |rows, first: [i64; 3]| {
            let mut body = vec![0; usize::try_from(spec.body_len()).unwrap()];
            body[..3].copy_from_slice(&first);
            let mut rng = ChaCha20Rng::from_seed([0; 32]);
            noised(&manifest, 0, Contribution { rows, body }, &mut rng).unwrap()
        };
        assert!(send(40_000, [7, 20_000, 10_001]) == send(10_000, [7, 10_000, 10_000]));
        assert!(send(10_000, [7, 10_000, 9999]) != send(10_000, [7, 10_000, 10_000]));
    }

    #[test]
    fn a_longer_vector_is_shortened_to_its_clip() {
        let sum = Workload::Sum { dim: 2, rounds: 1, max_abs: 100 };
        for (mechanism, fits, exceeds) in [
            (Mechanism::Gaussian, [[30, -40], [0, 50]], [[31, -40], [0, 51]]),
            (Mechanism::Laplace, [[20, -30], [0, 50]], [[21, -30], [0, 51]]),
        ] {
            let spec = NoiseSpec { clip: 50.0, ..noise(mechanism, Unit::Party) };
            let manifest = job(sum.clone(), spec);
            assert_eq!(manifest.check(), Ok(()));
            let mut rng = ChaCha20Rng::from_seed([0; 32]);
            let mut send = |rows, body: [i64; 2]| {
                noised(&manifest, 0, Contribution { rows, body: body.to_vec() }, &mut rng)
            };
            // Others must not see which vectors are too long.
            for body in fits.into_iter().chain(exceeds).chain([[101, 0], [i64::MIN, i64::MAX]]) {
                assert!(send(1, body).is_ok(), "{body:?}");
            }
            assert!(matches!(send(2, [1, 0]), Err(NoiseError::Payload(_))));
            for mut body in fits {
                let before = body;
                assert_eq!(shorten(mechanism, 50.0, &mut body), Ok(()));
                assert_eq!(body, before);
            }
            for mut body in exceeds.into_iter().chain([[3_000_000, -4_000_000], [0, i64::MIN]]) {
                assert_eq!(shorten(mechanism, 50.0, &mut body), Ok(()));
                assert!(body[0] >= 0 && body[1] != 0, "{body:?}");
                let limit = if mechanism == Mechanism::Gaussian { 2500 } else { 50 };
                let own = norm(mechanism, &body);
                assert!(own <= limit && own * 10 > limit * 8, "{body:?}");
            }
        }
        let manifest = job(sum, NoiseSpec { clip: 50.0, ..gaussian() });
        let mut rng = ChaCha20Rng::from_seed([0; 32]);
        let late = noised(&manifest, 1, Contribution { rows: 1, body: vec![0; 2] }, &mut rng);
        assert_eq!(late, Err(NoiseError::Round(1)));
    }
}
