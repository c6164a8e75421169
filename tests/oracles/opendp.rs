//! The samplers and the accountant against those of opendp.

#[expect(dead_code, reason = "the unit tests of the samplers use the rest")]
#[path = "../../crypto/src/dp/statistics.rs"]
mod statistics;

use opendp::combinators::ConcentratedMeasure;
use opendp::measures::ZeroConcentratedDivergence;
use opendp::traits::samplers::{sample_discrete_gaussian, sample_discrete_laplace};
use quorate_crypto::dp::account::{delta_zcdp, epsilon_zcdp};
use quorate_crypto::dp::{DiscreteGaussian, DiscreteLaplace, Ratio};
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
