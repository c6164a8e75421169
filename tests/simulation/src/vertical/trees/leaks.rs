//! Statistical attacks on boosted trees over columns, which the label noise and the dither must defeat.

use quorate_crypto::keys::Identity;
use quorate_crypto::merkle::hash_parts;
use quorate_protocols::fedv::trees::grow::LEAF_ONE;
use quorate_protocols::fedv::trees::worker::draw_dither;
use quorate_protocols::fedv::trees::{leaf_noise, leaf_sigma};
use quorate_protocols::job::Outcome;
use quorate_protocols::workload::{LabelPrivacy, VerticalSpec, VerticalTrees};
use rand_chacha::ChaCha20Rng;
use rand_core::{Rng as _, SeedableRng as _};

use super::{TreePlan, TreeWorld};

/// Returns the AUC with which `parties` guess 2,000 random labels from the sums of their own trees.
///
/// They solve for the labels by least squares, with the penalty that suits the noise.
#[must_use]
pub fn guess_labels(labels: LabelPrivacy, parties: &[usize]) -> f64 {
    const ROWS: u32 = 2000;
    let mut rng = ChaCha20Rng::seed_from_u64(7);
    let truth: Vec<f64> = (0..ROWS).map(|_| f64::from(rng.next_u32() & 1) - 0.5).collect();
    let plan = TreePlan::generate(2, (3, 5), ROWS);
    let mut leaves: Vec<Vec<usize>> = Vec::new();
    for party in parties {
        let mut grower = plan.grower(*party, Vec::new());
        for number in 1..=plan.trees.trees / 3 {
            let draft = grower.draw(number, (0..ROWS).collect(), &mut rng);
            let mut own = vec![Vec::new(); 1 << plan.trees.depth];
            draft
                .leaves
                .iter()
                .enumerate()
                .for_each(|(row, leaf)| own[usize::from(*leaf)].push(row));
            leaves.extend(own.into_iter().filter(|rows| !rows.is_empty()));
            grower.grow(draft, &[], 0.0);
        }
    }
    let (spec, authority) = (VerticalSpec { labels, ..plan.spec() }, Identity::generate(&mut rng));
    let noise =
        leaf_noise(&authority, &spec, &hash_parts("test", &[]), (leaves.len(), 12)).unwrap();
    let is_noised = noise.iter().any(|noise| *noise != 0);
    let penalty = if is_noised { 4.0 * leaf_sigma(&spec).powi(2) } else { 0.0 };
    let (mut guess, mut duals) = (vec![0.0; truth.len()], vec![0.0; leaves.len()]);
    for _ in 0..30 {
        for ((rows, noise), dual) in leaves.iter().zip(noise.iter()).zip(&mut duals) {
            let miss: f64 = rows.iter().map(|row| truth[*row] - guess[*row]).sum();
            let change =
                (miss + *noise as f64 / 4096.0 - penalty * *dual) / (rows.len() as f64 + penalty);
            *dual += change;
            rows.iter().for_each(|row| guess[*row] += change);
        }
    }
    let mut ranked: Vec<(f64, f64)> = guess.into_iter().zip(truth).collect();
    ranked.sort_by(|a, b| a.0.total_cmp(&b.0));
    let (mut negatives, mut pairs) = (0.0, 0.0);
    for (_, label) in ranked {
        if label > 0.0 {
            pairs += negatives;
        } else {
            negatives += 1.0;
        }
    }
    pairs / (negatives * (f64::from(ROWS) - negatives))
}

pub(super) fn solve_for_labels() -> Result<(), String> {
    let area = guess_labels(LabelPrivacy::Noise { epsilon: 4.0, delta: 1e-5 }, &[1]);
    if area < 0.65 { Ok(()) } else { Err(format!("the labels, with AUC {area}")) }
}

/// With one authority, the label holder reads the other party's part of each row at each own tree. It knows that party's
/// columns for some rows, and copies them from the row whose part changed most alike.
pub(super) fn read_rows_with_an_authority() -> Result<(), String> {
    const ROWS: usize = 600;
    const KNOWN: usize = 400;
    let trees = VerticalTrees { trees: 21, depth: 3, ..VerticalTrees::default() };
    let plan = TreePlan { trees, ..TreePlan::generate(3, (2, 2), u32::try_from(ROWS).unwrap()) };
    let mut world = TreeWorld::new(3, plan.clone());
    assert_eq!(world.run(), Outcome::Done);
    // The plaintext reference shows that the uploads hold exactly these parts.
    world.assert_exact(&[1]);
    let read = |turn: u32| -> Vec<f64> {
        let grower = plan.grower(1, world.trees(1)[..turn as usize].to_vec());
        let dither = draw_dither(&world.participant(1), 2 * turn, ROWS);
        let parts = grower.scores().iter().zip(dither.iter());
        parts.map(|(score, dither)| (i64::from(*dither) - score) as f64 / LEAF_ONE).collect()
    };
    let parts: Vec<Vec<f64>> = (0..=10).map(read).collect();
    let steps: Vec<Vec<f64>> = (0..ROWS)
        .map(|row| parts.windows(2).map(|pair| pair[1][row] - pair[0][row]).collect())
        .collect();
    let (mut missed, mut total) = (0.0f32, 0.0f32);
    for (row, own) in steps.iter().enumerate().skip(KNOWN) {
        let distance =
            |other: &Vec<f64>| own.iter().zip(other).map(|(a, b)| (a - b).powi(2)).sum::<f64>();
        let distances = steps[..KNOWN].iter().map(distance).enumerate();
        let (nearest, _) = distances.min_by(|a, b| a.1.total_cmp(&b.1)).unwrap();
        for (_, values) in &plan.columns[1] {
            missed += (values[row] - values[nearest]).powi(2);
            total += values[row].powi(2);
        }
    }
    let explained = 1.0 - missed / total;
    if explained < 0.5 { Ok(()) } else { Err(format!("a party's columns, with R2 {explained}")) }
}
