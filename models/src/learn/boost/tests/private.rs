//! Private trees in the clear: what one row can add, what the trees find, and an audit.

use std::collections::BTreeMap;

use quorate_crypto::dp::account::sigma_for_zcdp;
use quorate_crypto::keys::Identity;
use quorate_crypto::merkle::hash_parts;
use quorate_crypto::search::private::{FOLD_EDGES, ROW_BITS};
use quorate_crypto::sum::Label;
use quorate_protocols::internal::{PRIVATE_EDITION, RULES_EDITION};
use quorate_protocols::job::{Manifest, Privacy};
use quorate_protocols::policy::{Mechanism, NoiseSpec, Unit};
use quorate_protocols::sealed::{
    CLASS_WEIGHT, PrivateStep, checked::PROTOCOL_ID, draw_sides, open_in_clear,
};
use quorate_protocols::wire::Name;
use quorate_protocols::workload::{ColumnRole, WeightBounds};

use super::blurred::{make_rows, make_trees, score_values};
use super::targets::make_other_targets;
use super::*;
use crate::learn::plaintext_reference::replay_opened;
use crate::rows::data::real_label;

const ROW: i64 = 1 << ROW_BITS;
const DELTA: f64 = 1e-6;

/// A job of private trees, with the secret keys of its servers.
pub(super) struct PrivateJob {
    spec: BoostSpec,
    pub(super) manifest: Manifest,
    keys: [Identity; 3],
}

impl PrivateJob {
    /// Returns a job with this share of the noise that `epsilon` needs.
    pub(super) fn new(spec: BoostSpec, epsilon: f64, share: f64) -> Self {
        let (keys, name) =
            ([1, 2, 3].map(|byte| Identity::from_bytes(&[byte; 64])), Name::new("t"));
        let noise = NoiseSpec {
            unit: Unit::Record,
            mechanism: Mechanism::Gaussian,
            multiplier: share
                * sigma_for_zcdp(epsilon, Workload::from(spec.clone()).charges().into(), DELTA),
            clip: 1.0,
            epsilon,
            delta: DELTA,
            data_set: name.clone().unwrap(),
        };
        let (verify, workload) = (keys[0].verify_key(), spec.clone().into());
        let plain = Manifest::plain(name.unwrap(), verify, Vec::new(), PROTOCOL_ID, workload);
        Self { spec, manifest: Manifest { privacy: Privacy::Noise(noise), ..plain }, keys }
    }

    /// Returns the result of a round in one of several independent runs.
    pub(super) fn open(
        &self,
        (run, round): (u32, u32),
        state: &ModelState,
        body: Vec<i64>,
    ) -> OpenedSum {
        let label = Label(hash_parts("label", &[&run.to_le_bytes(), &round.to_le_bytes()]).0);
        open_in_clear(
            &self.manifest,
            (round, label),
            (state, &OpenedSum { rows: 0, body }),
            self.keys.each_ref(),
        )
        .unwrap()
    }

    /// Trains, and shows `visit` the model before each round.
    pub(super) fn train(&self, data: &Dataset, mut visit: impl FnMut(&ModelState)) -> ModelState {
        let tables = BTreeMap::from([("a".to_owned(), data.clone())]);
        let open = |round, state: &ModelState, sum: OpenedSum| {
            visit(state);
            Ok::<_, LearnError>(self.open((0, round), state, sum.body))
        };
        replay_opened(&self.manifest.workload, &DEFAULT_CODE, &tables, self.spec.rounds(), open)
            .unwrap()
    }

    pub(super) fn upload(&self, state: &ModelState, data: &Dataset) -> Vec<i64> {
        Booster::contribution(&mut None, &self.spec, state, data).unwrap()
    }
}

/// Returns the trees of edition 7, with the defaults that stored jobs have.
fn make_complete(plain: BoostSpec) -> BoostSpec {
    let rules = plain.with_rule_defaults();
    BoostSpec {
        edition: PRIVATE_EDITION,
        trees: 30,
        depth: 5,
        learning_rate: 0.24,
        bins: 64,
        ..rules
    }
}

/// Returns the default trees of the editions 7, 9 and 10, over so many columns.
pub(super) fn make_all_editions(columns: usize) -> [BoostSpec; 3] {
    let plain = make_trees(columns, None);
    let single = BoostSpec { edition: RULES_EDITION, ..plain.clone() };
    [make_complete(plain.clone()), single.with_rule_defaults(), plain.with_rule_defaults()]
}

/// Returns the words of an upload that belong to its searches, and the open words.
pub(super) fn split_upload<'a>(
    spec: &BoostSpec,
    round: u32,
    words: &'a [i64],
) -> (&'a [i64], &'a [i64]) {
    words.split_at(usize::try_from(spec.count_histogram_words(round)).unwrap())
}

pub(super) fn subtract(first: &[i64], second: &[i64]) -> Vec<i64> {
    first.iter().zip(second).map(|(first, second)| first - second).collect()
}

#[test]
fn one_row_moves_the_words_of_one_node_one_way_and_by_at_most_one_row() {
    let (plain, mut data) = credit(&credit_table(), 600);
    data.numeric.iter_mut().step_by(7).for_each(|value| *value = f64::NAN);
    // Such a rate drives the scores to both extremes.
    for (learning_rate, held_out_permille) in [(0.24, 0), (10.0, 300)] {
        let spec = make_complete(plain.clone());
        let spec = BoostSpec { trees: 3, depth: 3, learning_rate, held_out_permille, ..spec };
        let (job, mut moved) = (PrivateJob::new(spec.clone(), 4.0, 0.02), 0);
        job.train(&data, |state| {
            let (boost, all) = (trees(state).unwrap(), job.upload(state, &data));
            let (step, sides) = (spec.find_private_step(boost.round), draw_sides(&spec, boost));
            for row in 0..8 {
                let others = Vec::from_iter((0..data.rows).filter(|other| *other != row));
                let added = subtract(&all, &job.upload(state, &data.select(&others)));
                let squares: i64 = added.iter().map(|word| word * word).sum();
                moved += usize::from(squares > 0);
                if step == PrivateStep::Counts {
                    let classes = i64::from(CLASS_WEIGHT.pow(2)) * i64::from(boost.round == 0);
                    assert!(
                        [0, i64::try_from(boost.cuts.len()).unwrap() + classes].contains(&squares)
                    );
                    continue;
                }
                let own = data.select(&[row]);
                let rows = BinnedRows::new(&spec, boost, &own).unwrap();
                let (values, tree) = (rows.rows().next().unwrap(), boost.trees.last().unwrap());
                let node = tree.leaf(values, &rows.bins) as usize - tree.nodes.len() / 2;
                let is_positive = own.labels[0] == 1;
                for (place, word) in added.into_iter().enumerate().filter(|own| own.1 != 0) {
                    if step == PrivateStep::Leaves {
                        assert_eq!(place, 2 * node + usize::from(is_positive));
                        assert!((1..=ROW).contains(&word));
                        continue;
                    }
                    let side = sides[place % sides.len()];
                    let (column, value) = (side.split.column, side.split.value);
                    let split = BoostSplit {
                        column,
                        value,
                        missing_left: side.split.missing_left,
                        first: 0,
                    };
                    let child =
                        split.child(values[column as usize].into(), rows.bins[column as usize]);
                    assert_eq!((place / sides.len(), child == 1), (node, side.is_right));
                    assert!((1..=ROW).contains(&if is_positive { word } else { -word }));
                }
            }
        });
        assert!(moved > 30, "{moved}");
    }
}

#[test]
fn default_trees_find_a_rare_corner_and_a_missing_value() {
    let mut data =
        make_rows(60_000, 4, |row| u32::from(row[0] > 0.9 && row[1] < 0.3 || row[2] < 0.02));
    data.numeric.iter_mut().skip(2).step_by(4).filter(|u| **u < 0.02).for_each(|u| *u = f64::NAN);
    let rows: [&[f64]; 5] = [
        &[0.95, 0.1, 0.5, 0.5],
        &[0.5, 0.5, f64::NAN, 0.5],
        &[0.95, 0.6, 0.5, 0.5],
        &[0.7, 0.1, 0.5, 0.5],
        &[0.5, 0.5, 0.5, f64::NAN],
    ];
    for spec in make_all_editions(4) {
        let job = PrivateJob::new(spec, 4.0, 1.0);
        let state = job.train(&data, |_| {});
        assert!(state.is_well_formed(&job.manifest.workload));
        let scores = score_values(&job.spec, &state, &rows);
        let is_found = Vec::from_iter(scores.iter().map(|score| *score > 0.5));
        assert_eq!(is_found, [true, true, false, false, false], "{scores:?}");
    }
}

#[test]
fn a_weight_for_each_class_only_shifts_the_scores() {
    for spec in make_all_editions(1) {
        // The initial score seeds the candidates, so both trainings must come to rest.
        let trees = if spec.has_rules() { 40 * spec.count_tracks() } else { 6 };
        check_shift(BoostSpec { trees, ..spec });
    }
}

fn check_shift(plain: BoostSpec) {
    let mut weighted = plain.clone();
    weighted.schema.add_role("w", ColumnRole::Weight(WeightBounds::new(20.0, Some(1.0))));
    let row = |row: u32| match row % 100 >= 80 && row.is_multiple_of(3) {
        true => format!("0.{:02},1,1\n", row % 100),
        false => format!("0.{:02},20,0\n", row % 100),
    };
    let text = format!("x0,w,y\n{}", String::from_iter((0..3000).map(row)));
    let [plain, weighted] = [plain, weighted].map(|spec| {
        let job = PrivateJob::new(spec.clone(), 4.0, 1e-3);
        let table = Table::parse(text.as_bytes()).unwrap();
        let data = crate::internal::read_all_rows(&table, &job.manifest.workload).unwrap();
        let state = job.train(&data, |_| {});
        let boost = trees(&state).unwrap();
        let scores = BinnedRows::new(&spec, boost, &data).unwrap().scores(&spec, boost);
        scores[90][0] as f64 * SCORE_UNIT
    });
    assert!(plain > -1.5 && (plain - weighted - 20f64.ln()).abs() < 0.05, "{plain} {weighted}");
}

#[test]
fn any_result_gives_well_formed_trees() {
    for spec in make_all_editions(2).into_iter().chain(make_other_targets(2)) {
        // Rules then also copy conditions.
        let trees = if spec.has_rules() { 6 } else { 2 };
        check_any_result(&BoostSpec { trees, depth: 2, ..spec });
    }
}

fn check_any_result(spec: &BoostSpec) {
    let workload = Workload::from(spec.clone());
    for shift in 0..64 {
        let mut state = ModelState::initial(&workload, &DEFAULT_CODE, &Hash([0; 32]));
        for round in 0..spec.rounds() {
            let nodes = spec.count_histogram_words(round) / spec.count_candidates() as u64;
            let word =
                |at: u64| (at + 1).wrapping_mul(0x9e37_79b9_7f4a_7c15).cast_signed() >> shift;
            let body = (0..nodes + spec.count_open(round)).map(word).chain([50]).collect();
            state = state.advance(&workload, round, &OpenedSum { rows: 0, body }).unwrap();
        }
        assert!(state.is_well_formed(&workload), "{state:?}");
    }
}

/// Returns the highest chance with which at most `hits` of `runs` are as likely as `level`
/// (Clopper and Pearson, Biometrika 1934).
fn bound_chance(hits: usize, runs: usize, level: f64) -> f64 {
    let tail = |chance: f64| {
        let term = |log: &mut f64, hit: usize| {
            let own = log.exp();
            *log += ((runs - hit) as f64 / (hit + 1) as f64 * chance / (1.0 - chance)).ln();
            Some(own)
        };
        (0..=hits).scan(runs as f64 * (1.0 - chance).ln(), term).sum::<f64>()
    };
    let halve = |chance: f64, bit: i32| {
        let higher = chance + 0.5f64.powi(bit);
        if tail(higher) > level { higher } else { chance }
    };
    (1..=16).fold(0.0, halve) + 0.5f64.powi(16)
}

/// How a member attacks.
#[derive(Clone, Copy, Debug)]
enum Attack {
    /// It knows all other rows.
    Watch,
    /// It also floods the job with negative rows wherever the planted row is not.
    Flood,
    /// Its changed client cancels the other rows, and parks all scores at a place of the ring. The
    /// planted row would push its sides over that place.
    Park(i64),
}

/// Returns the evidence for a planted row: of the splits, of the open words, and of both.
fn attack(job: &PrivateJob, how: Attack, (run, is_planted): (u32, bool)) -> [f64; 3] {
    let [low, high] = job.spec.real.map_or([0, 1], |_| [0.1, 0.9].map(real_label));
    let planted = Dataset { numeric: vec![0.9], ..make_rows(1, 1, |_| high) };
    let mut others = make_rows(20, 1, |row| if row[0] < 0.1 { high } else { low });
    if let Attack::Flood = how {
        others.append(make_rows(200, 1, |_| low));
        others.numeric.iter_mut().skip(20).for_each(|u| *u = 1.8 * *u - 1.0);
    }
    let (workload, mut evidence) = (&job.manifest.workload, [0.0; 2]);
    let mut state = ModelState::initial(workload, &DEFAULT_CODE, &Hash([0; 32]));
    for round in 0..job.spec.rounds() {
        let (mut known, own) = (job.upload(&state, &others), job.upload(&state, &planted));
        let (scores, sums) = split_upload(&job.spec, round, &own);
        if let Attack::Park(edge) = how {
            known[..scores.len()].fill(edge - 1);
        }
        let add = |(known, own): (&i64, &i64)| known.wrapping_add(own * i64::from(is_planted));
        let result = job.open((run, round), &state, known.iter().zip(&own).map(add).collect());
        let (deviation, words) = result.body.split_last().unwrap();
        let (winners, opened) = words.split_at(words.len() - sums.len());
        for (search, word) in scores.chunks(job.spec.count_candidates()).zip(winners) {
            let winner = quorate_crypto::search::read_winner(search.len(), word.cast_unsigned());
            evidence[0] += search[winner] as f64 / ROW as f64;
        }
        let weigh = |(seen, own): (i64, &i64)| (seen * own) as f64 / deviation.pow(2) as f64;
        let unexplained = subtract(opened, &known[scores.len()..]);
        evidence[1] += unexplained.into_iter().zip(sums).map(weigh).sum::<f64>();
        state = state.advance(workload, round, &result).unwrap();
    }
    [evidence[0], evidence[1], evidence[0] + evidence[1]]
}

/// Returns the epsilon that an attack proves, at a confidence of 99 % for all `attacks` together.
fn audit(job: &PrivateJob, how: Attack, attacks: usize, runs: usize) -> f64 {
    let ranks = [200, 50, 10, 2].map(|part| runs / part);
    // Three statistics, two directions, and two bounds for each threshold.
    let level = 0.01 / (attacks * 3 * 2 * 2 * ranks.len()) as f64;
    let play = |world: u32| {
        let runs = (0..).take(runs).map(|run: u32| attack(job, how, (2 * run + world, world == 1)));
        Vec::from_iter(runs)
    };
    let (worlds, mut proved) = ([0, 1].map(play), 0f64);
    for (statistic, sign) in (0..3).flat_map(|statistic| [(statistic, 1.0), (statistic, -1.0)]) {
        let [mut without, with] = worlds
            .each_ref()
            .map(|runs| Vec::from_iter(runs.iter().map(|own| sign * own[statistic])));
        without.sort_by(|a, b| b.total_cmp(a));
        for rank in ranks {
            let misses = with.iter().filter(|own| **own <= without[rank]).count();
            let found = 1.0 - bound_chance(misses, runs, level) - DELTA;
            proved = proved.max((found / bound_chance(rank, runs, level)).ln());
        }
    }
    proved
}

/// Audits the stated noise, and a share of it that so many runs must expose.
fn check_audit(runs: usize, weak_share: f64, is_audited: fn(&BoostSpec) -> bool) {
    for spec in make_all_editions(1).into_iter().chain(make_other_targets(1)).filter(is_audited) {
        // The second round of rules has two searches, and the third has a search and leaves.
        let depth = if spec.has_rules() { 2 } else { 1 };
        check_edition(&BoostSpec { trees: 2, depth, ..spec }, runs, weak_share);
    }
}

fn check_edition(spec: &BoostSpec, runs: usize, weak_share: f64) {
    const EPSILON: f64 = 1.0;
    let parked = FOLD_EDGES.into_iter().chain([0, i64::MIN + 1]).map(Attack::Park);
    let attacks = Vec::from_iter([Attack::Watch, Attack::Flood].into_iter().chain(parked));
    let [stated, weak] = [1.0, weak_share].map(|share| {
        let job = PrivateJob::new(spec.clone(), EPSILON, share);
        let proved = attacks.iter().map(|how| (how, audit(&job, *how, attacks.len(), runs)));
        proved.inspect(|own| println!("{share} of the noise: {own:.2?}")).any(|own| own.1 > EPSILON)
    });
    assert_eq!((stated, weak), (false, true));
}

#[test]
fn a_short_audit_proves_no_epsilon_above_the_stated_one_unless_the_noise_is_a_hundredth() {
    check_audit(200, 0.01, |_| true);
}

mod long {
    use super::*;

    #[test]
    #[ignore = "takes minutes; `make soak` runs it"]
    fn an_audit_proves_no_epsilon_above_the_stated_one_unless_the_noise_is_a_tenth() {
        check_audit(1800, 0.1, |spec| spec.schema.classes.len() == 2 && !spec.is_monotone());
    }
}
