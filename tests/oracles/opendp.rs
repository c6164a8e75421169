//! The samplers and the accountant against those of opendp.

#[expect(dead_code, reason = "the unit tests of the samplers use the rest")]
#[path = "../../crypto/src/dp/statistics.rs"]
mod statistics;

use opendp::combinators::ConcentratedMeasure;
use opendp::domains::{AtomDomain, VectorDomain};
use opendp::measurements::{make_gaussian, make_noisy_max};
use opendp::measures::ZeroConcentratedDivergence;
use opendp::metrics::{L2Distance, LInfDistance};
use opendp::traits::samplers::{sample_discrete_gaussian, sample_discrete_laplace};
use quorate_crypto::dp::account::{delta_zcdp, epsilon_zcdp, sigma_for_zcdp};
use quorate_crypto::dp::{DiscreteGaussian, DiscreteLaplace, Ratio};
use quorate_crypto::search::private::{ROW_BITS, SCORE_RANGE};
use quorate_protocols::internal::{PRIVATE_EDITION, RULES_EDITION, SCORE_LENGTH};
use quorate_protocols::policy::{Mechanism, NoiseSpec, RHO_BITS, Unit};
use quorate_protocols::sealed::{CLASS_WEIGHT, PrivateNoise, PrivateStep};
use quorate_protocols::wire::Name;
use quorate_protocols::workload::{BoostSpec, Column, ColumnKind, RealTarget, Schema};
use rand_chacha::ChaCha20Rng;
use rand_chacha::rand_core::SeedableRng as _;
use statistics::two_samples;

const DRAWS: usize = 10_000;

fn rng(seed: u8) -> ChaCha20Rng {
    ChaCha20Rng::from_seed([seed; 32])
}

fn close(ours: f64, theirs: f64, relative: f64) -> bool {
    (ours - theirs).abs() <= relative * theirs.abs()
}

/// opendp takes its randomness from the system, so the bound leaves no room for chance failures.
#[test]
fn draws_match_those_of_opendp() {
    for sigma in [0.5, 3.25, 20.0] {
        let theirs: Vec<i64> = (0..DRAWS)
            .map(|_| sample_discrete_gaussian(sigma.try_into().unwrap()).unwrap())
            .map(|x| i64::try_from(x).unwrap())
            .collect();
        let variance = Ratio::above(sigma * sigma, 10).unwrap();
        let mut ours = vec![0; theirs.len()];
        DiscreteGaussian::new(variance).unwrap().add_to(&mut rng(4), &mut ours);
        let p = two_samples(&ours, &theirs);
        assert!(p > 1e-9, "sigma {sigma}: p {p}");
    }
    let theirs: Vec<i64> = (0..DRAWS)
        .map(|_| sample_discrete_laplace(2.5f64.try_into().unwrap()).unwrap())
        .map(|x| i64::try_from(x).unwrap())
        .collect();
    let mut ours = vec![0; theirs.len()];
    DiscreteLaplace::new(Ratio::above(2.5, 1).unwrap()).unwrap().add_to(&mut rng(5), &mut ours);
    assert!(two_samples(&ours, &theirs) > 1e-9);
}

#[test]
fn the_accountant_agrees_with_opendp() {
    for rho in [1e-6, 0.01, 0.3125, 2.0, 50.0, 1000.0] {
        let profile = ZeroConcentratedDivergence::convert(rho).unwrap();
        for delta in [1e-12, 1e-6, 1e-3] {
            let epsilon = epsilon_zcdp(rho, delta);
            if epsilon > 0.0 {
                let theirs = profile.delta(epsilon).unwrap();
                assert!(close(delta_zcdp(rho, epsilon), theirs, 1e-6), "{rho} {delta}: {theirs}");
                assert!(close(theirs, delta, 1e-6), "{rho} {delta}: {theirs}");
            }
        }
    }
}

/// Returns what opendp charges for a search whose scores move within this `range`.
fn charge_search(noise: &PrivateNoise, range: u32) -> f64 {
    let words = VectorDomain::new(AtomDomain::<i64>::default());
    let metric = LInfDistance::new(true);
    let scale = noise.choice.scale();
    let choice = make_noisy_max(words, metric, ZeroConcentratedDivergence, scale, false);
    choice.unwrap().map(&range.into()).unwrap()
}

/// Returns what opendp charges for open words that move by this `norm`.
fn charge_words(noise: &PrivateNoise, norm: f64) -> f64 {
    let words = VectorDomain::new(AtomDomain::<i64>::default());
    let metric = L2Distance::<f64>::default();
    let scale = (noise.variance as f64).sqrt();
    let sums = make_gaussian::<_, _, ZeroConcentratedDivergence>(words, metric, scale, None);
    sums.unwrap().map(&norm).unwrap()
}

/// Returns the highest charge for a round of rules. Rounding adds most if a customer's scores are
/// spread evenly, so this tries every number of searches and of words that they can share.
fn charge_rules(trees: &BoostSpec, noise: &PrivateNoise, round: u32) -> f64 {
    let most_searches = trees.count_histogram_words(round) / trees.count_candidates() as u64;
    let mut highest = 0f64;
    for searches in 0..=most_searches {
        for words in u64::from(searches == 0)..=trees.count_open(round) {
            let places = u32::try_from(searches + words).unwrap();
            let score = (SCORE_LENGTH.pow(2) / places).isqrt() + 1;
            let of_searches = searches as f64 * charge_search(noise, score + 11);
            let of_words = charge_words(noise, f64::from(score + 1) * (words as f64).sqrt());
            highest = highest.max(of_searches + of_words);
        }
    }
    highest
}

/// Returns what opendp charges for the noise of one server in a round of private trees. The bounds
/// of a row are the same for both classes.
fn charge_round(trees: &BoostSpec, noise: &NoiseSpec, round: u32) -> f64 {
    let noise = PrivateNoise::of(trees, Some(noise), 0, round).unwrap();
    match trees.find_private_step(round) {
        PrivateStep::Counts => {
            let of_class = if round == 0 { f64::from(CLASS_WEIGHT) } else { 0.0 };
            let class = trees.real.map_or(of_class, |_| 1.0);
            charge_words(&noise, (trees.features().count() as f64 + class * class).sqrt())
        }
        PrivateStep::Validation => charge_words(&noise, f64::from(1u32 << ROW_BITS)),
        _ if trees.has_rules() => charge_rules(trees, &noise, round),
        PrivateStep::Splits(_) => charge_search(&noise, SCORE_RANGE),
        PrivateStep::Leaves => charge_words(&noise, f64::from(1u32 << ROW_BITS)),
    }
}

#[test]
fn opendp_confirms_the_charges_of_private_trees_after_every_round() {
    let kind = ColumnKind::Numeric { offset: 0.0, scale_log2: 0 };
    let columns = (0..30).map(|at| Column { name: format!("x{at}"), kind: kind.clone() }).collect();
    let schema = Schema { columns, target: "y".into(), classes: vec!["0".into(), "1".into()] };
    let rules = BoostSpec::default_for(schema).with_rule_defaults();
    let default = BoostSpec { edition: PRIVATE_EDITION, trees: 30, depth: 5, ..rules.clone() };
    let [mut classes, mut number] = [rules.clone(), rules.clone()];
    classes.schema.classes.push("2".into());
    number.schema.classes.clear();
    number.real = Some(RealTarget { offset: 0.0, scale_log2: 0 });
    let jobs = [
        (4.0, default.clone()),
        (1.0, BoostSpec { trees: 3, depth: 1, ..default.clone() }),
        (10.0, BoostSpec { trees: 2, depth: 7, ..default }),
        (4.0, BoostSpec { edition: RULES_EDITION, ..rules.clone() }),
        (4.0, BoostSpec { held_out_permille: 200, ..rules.clone() }),
        (4.0, BoostSpec { trees: 5, ..classes }),
        (4.0, BoostSpec { trees: 12, ..number }),
        (1.0, BoostSpec { trees: 3, depth: 1, ..rules.clone() }),
        (10.0, BoostSpec { trees: 16, depth: 6, ..rules }),
    ];
    for (epsilon, trees) in jobs {
        let noise = NoiseSpec {
            unit: Unit::Record,
            mechanism: Mechanism::Gaussian,
            multiplier: sigma_for_zcdp(epsilon, trees.growing_rounds().into(), 1e-6),
            clip: 1.0,
            epsilon,
            delta: 1e-6,
            data_set: Name::new("d").unwrap(),
        };
        let (charge, mut spent) = (noise.rho() as f64 / (1u64 << RHO_BITS) as f64, 0.0);
        for round in 0..trees.growing_rounds() {
            spent += charge_round(&trees, &noise, round);
            assert!(spent <= f64::from(round + 1) * charge, "round {round}: {spent}");
        }
        for round in trees.growing_rounds()..trees.rounds() {
            // A validation row enters only this round.
            let charged = f64::from(round) * charge;
            assert!((0.99 * charged..=charged).contains(&charge_round(&trees, &noise, round)));
        }
        let profile = ZeroConcentratedDivergence::convert(spent).unwrap();
        assert!(profile.delta(epsilon).unwrap() <= 1e-6);
        // Rules leave room for the rounding in 40 places.
        let used = if trees.has_rules() { 0.97 } else { 0.99 };
        assert!(profile.delta(used * epsilon).unwrap() > 1e-6);
    }
}
