//! Compares the search on shares with the rule in the clear, and the rule with exact gains.

mod private_rule;
mod proofs;
mod sum_noise;

use rand_chacha::ChaCha20Rng;
use rand_core::{Rng as _, SeedableRng as _};

use super::checked::attacks::Servers;
use super::checked::{Server, Verdict};
use super::*;
use crate::keys::Identity;
use crate::merkle::Hash;
use crate::secret::Secret;

const UNIT: i64 = 256;
const RULE: SplitRule = SplitRule {
    l2: 10 * UNIT,
    least_weight: UNIT,
    log_gamma: 10 * 64,
    min_rows: 20,
    row_bits: 8,
    value_bits: 5,
    value_octaves: 6,
    has_directions: false,
    noise_bits: 0,
    sum_noise: None,
};
const BLURRED: SplitRule = SplitRule { noise_bits: 11, ..RULE };
const SUM_NOISE: SumNoise =
    SumNoise { gradient_step: 576, curvature_step: 144, extra_l2: 200 * UNIT };
const NOISY: SplitRule = SplitRule { sum_noise: Some(SUM_NOISE), ..BLURRED };

const fn gain(rule: SplitRule, nodes: usize, candidates: usize) -> SearchShape {
    SearchShape { rule: SearchRule::Gain(rule), nodes, candidates }
}

const ACCEPTED: Verdict =
    Verdict { has_right_gates: true, has_right_product: true, is_echoed: true, is_vouched: true };

/// Returns the lots of each share.
fn draw_lots(shape: &SearchShape) -> [NoiseLots; 3] {
    [6, 7, 8].map(|byte| Secret::new([byte; 32])).map(|seed| match shape.rule {
        SearchRule::Gain(SplitRule { noise_bits: 0, .. }) => NoiseLots::default(),
        SearchRule::Gain(_) => NoiseLots::derive(&seed, shape, 1),
        SearchRule::Private(rule) => {
            NoiseLots::derive_gumbels(&seed, rule, (shape.nodes, shape.candidates))
        }
    })
}

fn seeds() -> [RunSecret; 2] {
    let [own, peer] = [1, 2].map(|byte| Identity::from_bytes(&[byte; 64]));
    let keys = (&own, &peer.exchange_key());
    // The seeds differ only in their encapsulated secrets.
    [4, 5].map(|byte| {
        RunSecret::agree(keys, &Secret::new([byte; 32]), "pair", &Hash([3; 32])).unwrap()
    })
}

/// Returns a node whose sums have any size up to the limit. Some candidates repeat, and some lie at the minimums.
fn draw_node(rng: &mut ChaCha20Rng, rule: &SplitRule, candidates: usize) -> (Vec<i64>, NodeHints) {
    let mut below = |end: i64| (rng.next_u64() % end.max(1).cast_unsigned()).cast_signed();
    let (h, most) = (((1 << 30) - 2 * rule.choice_l2()) >> below(31), (1 << 29) >> below(30));
    let g = (below(2 * most + 1) - most) >> (4 * below(3));
    let mut node = vec![g, h];
    for _ in 0..candidates {
        let hl = if below(8) == 0 {
            (rule.least_weight + below(99) - 49).clamp(0, h)
        } else {
            below(h + 1)
        };
        let rows = [(); 2].map(|()| i64::from(rule.min_rows) + below(12) - 1);
        let left = [below(2 * most + 1) - most, hl, rows[0] + (rows[1] << rule.row_bits)];
        let words = rule.count_side_words();
        if node.len() > 2 && below(4) == 0 {
            node.extend_from_within(node.len() - words..);
        } else {
            node.extend(&left[..words]);
        }
    }
    let most = [0, 9, i64::from(MOST_DISCOUNT) + 1][usize::try_from(below(3)).unwrap()];
    let discounts = (0..candidates).map(|_| u16::try_from(below(most)).unwrap()).collect();
    let is_root = below(2) == 0;
    let directions = (0..candidates).map(|_| i8::try_from(below(3) - 1).unwrap()).collect();
    let mut hints = NodeHints { is_root, discounts, directions, ..NodeHints::default() };
    if rule.noise_bits > 0 {
        hints.is_known = below(2) == 0;
        hints.gamma_shift = u16::try_from(below(2048 - rule.log_gamma) >> below(8)).unwrap();
    }
    (node, hints)
}

/// Returns the words that a checked search opens, its exchanges, and the bytes of each server.
fn search(shape: &SearchShape, sums: &[i64], hints: &[NodeHints]) -> (Vec<u64>, usize, usize) {
    let mut lengths = Vec::new();
    let count = |server, _, message: &mut [u8]| {
        lengths.extend((server == Server::Dealer).then_some(message.len()))
    };
    let mut servers = Servers::evaluate((shape, 9), (sums, &draw_lots(shape), hints), count);
    assert_eq!(Server::ALL.map(|prover| servers.check(prover)), [ACCEPTED; 3]);
    assert!(lengths.windows(2).all(|two| two[0] + two[1] < (4 << 20) - (64 << 10)));
    (servers.open(), lengths.len(), lengths.iter().sum())
}

/// Returns the sums and the hints of all nodes, and the words of the rule.
fn draw_part(shape: &SearchShape, seed: u64) -> (Vec<i64>, Vec<NodeHints>, Vec<u64>) {
    let SearchRule::Gain(rule) = shape.rule else { unreachable!() };
    let mut rng = ChaCha20Rng::seed_from_u64(seed);
    let draw = |_| draw_node(&mut rng, &rule, shape.candidates);
    let (nodes, hints): (Vec<_>, Vec<_>) = (0..shape.nodes).map(draw).unzip();
    let mut noise = NoiseLots::combine(&draw_lots(shape), rule.noise_bits).into_iter();
    let decide = |(node, hints): (&Vec<i64>, _)| {
        rule.decide_vartime(node, hints, &noise.next().unwrap_or_default())
    };
    let words = nodes.iter().zip(&hints).map(decide).collect();
    (nodes.concat(), hints, words)
}

/// Compares the search with the rule, and returns how many nodes split.
fn compare(shape: &SearchShape, seed: u64) -> usize {
    let (sums, hints, words) = draw_part(shape, seed);
    assert_eq!(search(shape, &sums, &hints).0, words, "{shape:?}");
    words.iter().filter(|word| *word & 1 == 1).count()
}

#[test]
fn the_circuit_opens_the_word_of_the_rule() {
    let coarse = SplitRule { l2: 1, least_weight: 0, log_gamma: -2047, min_rows: 1, ..RULE };
    let fine = SplitRule { value_bits: 6, value_octaves: 16, row_bits: 32, ..RULE };
    let heavy = SplitRule { l2: 1 << 28, log_gamma: 1200, ..RULE };
    let directed = SplitRule { has_directions: true, ..RULE };
    let faint = SplitRule { noise_bits: 3, ..coarse };
    let loud = SplitRule { noise_bits: MOST_NOISE_BITS, ..fine };
    // This noise makes many curvatures negative.
    let wild = SumNoise { gradient_step: 1 << 22, curvature_step: 1 << 18, extra_l2: 1 };
    let wild = SplitRule { sum_noise: Some(wild), has_directions: true, ..loud };
    let [coarse, heavy, directed] =
        [coarse, heavy, directed].map(|rule| SplitRule { noise_bits: 1, ..rule });
    let rules = [coarse, heavy, directed, BLURRED, faint, loud, NOISY, wild];
    for (seed, rule) in (0..).zip(rules) {
        let (mut all, mut split) = (0, 0);
        for (nodes, candidates) in
            [(1, 1), (700, 1), (513, 2), (300, 5), (65, 9), (63, 33), (7, 240)]
        {
            all += nodes;
            split += compare(&gain(rule, nodes, candidates), seed);
        }
        assert!(
            split > all / 20 && split < all - all / 20,
            "{rule:?}: {split} of {all} nodes split"
        );
    }
}

#[test]
fn a_wide_round_runs_in_parts() {
    let shape = gain(SplitRule { row_bits: 32, ..RULE }, 70, 1024);
    assert_eq!([0, 1, 2].map(|part| shape.part(part)), [Some(0..63), Some(63..70), None]);
    compare(&gain(SplitRule { row_bits: 32, ..BLURRED }, 63, 1024), 5);
    compare(&gain(NOISY, 63, 1024), 5);
}

#[test]
fn a_usual_round_has_the_stated_cost() {
    for (rule, stated) in [(BLURRED, (64, 173)), (NOISY, (65, 173))] {
        let shape = gain(rule, 60, 240);
        let (sums, hints, _) = draw_part(&shape, 6);
        let (_, exchanges, bytes) = search(&shape, &sums, &hints);
        assert_eq!((exchanges, bytes / (60 * 240)), stated);
    }
}

#[test]
fn a_direction_admits_only_splits_whose_values_have_that_order() {
    // The first candidate has the larger gain, and the larger value on its left.
    let rows = RULE.pack_rows(20, 20);
    let node = [0, 100 * UNIT, -40 * UNIT, 50 * UNIT, rows, 30 * UNIT, 50 * UNIT, rows];
    let rule = SplitRule { has_directions: true, ..RULE };
    for (directions, winner) in
        [([0, 0], Some(0)), ([-1, -1], Some(0)), ([1, 1], Some(1)), ([1, -1], None)]
    {
        let hints = [NodeHints { directions: directions.into(), ..NodeHints::default() }];
        let word = search(&gain(rule, 1, 2), &node, &hints).0[0];
        let found = rule.read_decision(2, word);
        assert_eq!((found.winner, found.values[1] < found.values[2]), (winner, winner == Some(1)));
    }
}

#[test]
fn the_winner_has_nearly_the_best_gain_and_its_values() {
    let mut rng = ChaCha20Rng::seed_from_u64(7);
    let worth = |g: i64, h: i64| (g as f64).powi(2) / (h + RULE.l2) as f64;
    for _ in 0..2000 {
        let node = draw_node(&mut rng, &RULE, 40).0;
        let (g, h, candidates) = (node[0], node[1], node[2..].as_chunks::<3>().0);
        let gain = |[gl, hl, _]: &[i64; 3]| worth(*gl, *hl) + worth(g - gl, h - hl) - worth(g, h);
        let has_rows = |rows: i64| (rows & 255).min(rows >> 8) >= 20;
        let is_large =
            |[_, hl, rows]: &&[i64; 3]| *hl.min(&(h - hl)) >= 5 * UNIT / 4 && has_rows(*rows);
        let best = candidates.iter().filter(is_large).map(gain).fold(0.0, f64::max);
        let found = RULE.read_decision(
            40,
            RULE.decide_vartime(&node, &NodeHints::default(), &NodeNoise::default()),
        );
        let Some(winner) = found.winner.map(|winner| candidates[winner]) else {
            assert!(best < 4.4 * UNIT as f64 + 0.1 * worth(g, h), "{node:?}");
            assert_eq!(found.values, [0.0; 3]);
            continue;
        };
        let [gl, hl, rows] = winner;
        assert!(has_rows(rows) && hl.min(h - hl) >= 3 * UNIT / 4, "{node:?}");
        assert!(gain(&winner) >= 0.92 * best - 0.1 * worth(g, h), "{node:?}");
        for (value, (g, h)) in found.values.into_iter().zip([(g, h), (gl, hl), (g - gl, h - hl)]) {
            let exact = (-g as f64 / (h + RULE.l2) as f64).clamp(-3.7, 3.7);
            assert!((value - exact).abs() <= (0.12 * exact.abs()).max(0.02), "{value} for {exact}");
        }
    }
}

#[test]
fn one_server_can_neither_predict_nor_lower_the_noise() {
    let nodes = 20_000;
    let [m, a, s] = draw_lots(&gain(BLURRED, nodes, 1));
    let none = m.clone().without_value_noise();
    let in_rows = |lots: [&NoiseLots; 3]| {
        let noise = NoiseLots::combine(&lots.map(Clone::clone), 11);
        let values = noise.into_iter().flat_map(|node| node.values);
        Vec::from_iter(values.map(|noise| noise as f64 / UNIT as f64))
    };
    let multiply =
        |a: &[f64], b: &[f64]| a.iter().zip(b).map(|(a, b)| a * b).sum::<f64>() / a.len() as f64;
    let (both, guessed, withheld) =
        (in_rows([&m, &a, &s]), in_rows([&m, &a, &none]), in_rows([&none, &none, &s]));
    assert_eq!(both[..3], [0.0; 3]);
    for noise in [&both, &withheld] {
        assert!((multiply(noise, noise).sqrt() - 6.53).abs() < 0.1);
        assert!(multiply(noise, &vec![1.0; noise.len()]).abs() < 0.1);
    }
    // The covariances with one server's guess, and between the values of a node.
    assert!(multiply(&both, &guessed).abs() < 0.7 && multiply(&both[1..], &both).abs() < 0.7);
}

#[test]
fn noise_changes_the_values_but_not_the_winner() {
    let mut rng = ChaCha20Rng::seed_from_u64(8);
    let rows = RULE.pack_rows(20, 20);
    let draw = |_| {
        let left = -30 - i64::from(rng.next_u32() % 20);
        [0, 100 * UNIT, -40 * UNIT, 50 * UNIT, rows, left * UNIT, 50 * UNIT, rows]
    };
    let sums: Vec<i64> = (0..200).flat_map(draw).collect();
    let [exact, blurred] = [RULE, BLURRED].map(|rule| {
        let words = search(&gain(rule, 200, 2), &sums, &[]).0;
        Vec::from_iter(words.into_iter().map(|word| rule.read_decision(2, word)))
    });
    assert!(exact.iter().zip(&blurred).all(|(a, b)| a.winner == b.winner));
    for value in 0..3 {
        let differing =
            exact.iter().zip(&blurred).filter(|(a, b)| a.values[value] != b.values[value]);
        assert!(differing.count() > 100, "value {value}");
    }
}

#[test]
fn a_message_opens_only_with_its_secret_purpose_and_number() {
    let [own, other] = seeds();
    let sealed = own.seal(SecretUse::Request, 4, b"step".to_vec());
    assert_eq!(own.open(SecretUse::Request, 4, &sealed).unwrap(), b"step");
    assert_eq!(own.open(SecretUse::Request, 5, &sealed), None);
    assert_eq!(own.open(SecretUse::Answer, 4, &sealed), None);
    assert_eq!(other.open(SecretUse::Request, 4, &sealed), None);
    assert_eq!(own.open(SecretUse::Request, 4, &sealed[1..]), None);
}
