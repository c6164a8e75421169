mod blocks;
mod blurred;
mod customers;
mod many_seeds;
mod monotone;
mod private;
mod roles;
mod rules;
mod sampled;
mod sealed;
mod targets;

use std::path::Path;

use quorate_crypto::merkle::Hash;
use quorate_crypto::sum::Ring;
use quorate_kernels::slopes::{chance, extend_key};
use quorate_protocols::model::{BoostSplit, Progress};
use quorate_protocols::payload::{OpenedSum, pair};
use quorate_protocols::policy::Mechanism;
use quorate_protocols::workload::{
    DEFAULT_CODE, HistogramLayout, JobTerms, NextSpec, RealTarget, Splits, Workload,
};

use super::*;
use crate::learn::held_out::Evaluation;
use crate::learn::model_document::{ModelDocument, ModelOrigin};
use crate::learn::model_file::ModelFile;
use crate::schema_file::inference::infer::{Hints, infer_schema};
use crate::table::Table;

impl BinnedRows {
    /// Adds what trees say of a row to its scores. The trees of all outputs follow one another.
    fn add(&self, trees: &[BoostTree], row: &[u16], scores: &mut [i64]) {
        for trees in trees.chunks_exact(scores.len()) {
            for (score, tree) in scores.iter_mut().zip(trees) {
                *score += tree.nodes[tree.leaf(row, &self.bins) as usize].leaf;
            }
        }
    }
}

/// Trains over the rows of several parties, each with what it keeps between rounds. `away` is missing in one round.
fn course(
    spec: &BoostSpec,
    parties: &[Dataset],
    away: Option<(usize, u32)>,
) -> (ModelState, Vec<Evaluation>) {
    let workload = Workload::Boost(spec.clone());
    workload.check().unwrap();
    let mut state = ModelState::initial(&workload, &DEFAULT_CODE, &Hash([0; 32]));
    let mut kept: Vec<Option<Booster>> = parties.iter().map(|_| None).collect();
    let mut told = Vec::new();
    for round in 0..spec.rounds() {
        let (mut rows, mut body): (u64, Vec<i64>) = (0, Vec::new());
        for (party, (data, kept)) in parties.iter().zip(&mut kept).enumerate() {
            if away == Some((party, round)) {
                continue;
            }
            let own = Booster::contribution(kept, spec, &state, data).unwrap();
            // A party that was restarted computes the same.
            if round % 3 == 0 {
                assert_eq!(own, Booster::contribution(&mut None, spec, &state, data).unwrap());
            }
            rows += data.rows as u64;
            body.resize(own.len(), 0);
            body.iter_mut().zip(own).for_each(|(sum, own)| *sum += own);
        }
        let payload = workload.payload(round).unwrap();
        assert_eq!(payload.body_len(), body.len() as u64);
        let sum = OpenedSum { rows, body };
        told.extend(Evaluation::of_sum(&workload, &DEFAULT_CODE, round, &sum));
        let next = state.advance(&workload, round, &sum).unwrap();
        if next == state {
            break;
        }
        state = next;
    }
    (state, told)
}

fn trained(spec: &BoostSpec, parties: &[Dataset]) -> ModelState {
    course(spec, parties, None).0
}

/// Returns the state before each round and after the last.
fn all_states(spec: &BoostSpec, data: &Dataset) -> Vec<ModelState> {
    let (workload, mut kept) = (Workload::Boost(spec.clone()), None);
    let mut states = vec![ModelState::initial(&workload, &DEFAULT_CODE, &Hash([0; 32]))];
    for round in 0..spec.rounds() {
        let state = states.last().unwrap();
        let body = Booster::contribution(&mut kept, spec, state, data).unwrap();
        let sum = OpenedSum { rows: data.rows as u64, body };
        states.push(state.advance(&workload, round, &sum).unwrap());
    }
    states
}

#[test]
fn blocks_of_rows_get_the_scores_of_single_rows() {
    let table = credit_table();
    // The last block is not full.
    let (spec, mut data) = credit(&table, 1000);
    data.numeric.iter_mut().step_by(11).for_each(|value| *value = f64::NAN);
    for splits in [Splits::Best, Splits::Random] {
        let spec = BoostSpec { splits, ..spec.clone() };
        let state = all_states(&spec, &data).pop().unwrap();
        let boost = trees(&state).unwrap();
        let rows = BinnedRows::new(&spec, boost, &data).unwrap();
        let score_alone = |row| {
            let mut scores = vec![boost.base];
            rows.add(boost.chosen(&spec), row, &mut scores);
            scores
        };
        assert_eq!(rows.scores(&spec, boost), rows.rows().map(score_alone).collect::<Vec<_>>());
    }
}

fn credit_table() -> Table {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../data/credit_default.csv.gz");
    Table::read(&path).unwrap()
}

fn credit(table: &Table, rows: usize) -> (BoostSpec, Dataset) {
    let all: Vec<usize> = (0..rows).collect();
    let ignored = vec!["id".to_owned(), "fold".to_owned()];
    let categorical = vec!["education".to_owned(), "marriage".to_owned()];
    let hints = Hints { ignored, categorical };
    let schema = infer_schema(table, "default", &hints).unwrap();
    let data = Dataset::new(table, &schema, &all).unwrap();
    let spec = BoostSpec { trees: 4, depth: 3, bins: 32, ..BoostSpec::default_for(schema) };
    (spec, data)
}

/// The amount that a client owes, in place of whether it pays.
fn amounts(table: &Table, rows: usize) -> (BoostSpec, Dataset) {
    let (mut spec, _) = credit(table, 100);
    spec.schema.columns.retain(|column| column.name != "bill_amt1");
    (spec.schema.target, spec.schema.classes) = ("bill_amt1".to_owned(), Vec::new());
    spec.real = Some(RealTarget { offset: 0.0, scale_log2: 20 });
    let all: Vec<usize> = (0..rows).collect();
    let data = Dataset::of_job(table, &Workload::Boost(spec.clone()), &all).unwrap().0;
    (spec, data)
}

/// The rows of every party: `ends` says where those of each end.
fn cut(data: &Dataset, rows: &[usize], ends: &[usize]) -> Vec<Dataset> {
    let mut start = 0;
    let part = |end: &usize| {
        let own = data.select(&rows[start..*end]);
        start = *end;
        own
    };
    ends.iter().map(part).collect()
}

#[test]
fn a_model_reports_that_early_stopping_kept_no_new_tree() {
    let (plain, data) = credit(&credit_table(), 1000);
    let spec = BoostSpec { trees: 4, held_out_permille: 200, patience: 9, ..plain };
    let mut boost = trees(&trained(&spec, &[data])).unwrap().clone();
    let manifest = crate::sample_jobs::exact(Workload::Boost(spec.clone()));
    for (inherited, best, ending) in [
        (None, 0, Some("the same score")),
        (None, 1, None),
        (Some(2), 2, Some("the earlier model")),
        (Some(2), 3, None),
        // No new tree is complete yet.
        (Some(4), 4, None),
    ] {
        boost.best.as_mut().unwrap().trees = best;
        let file =
            ModelFile::new(&manifest, ModelState::of_trees(&spec, boost.clone()), Vec::new());
        let mut model = ModelDocument::new(file, &manifest);
        model.provenance.origin =
            inherited.map(|trees| ModelOrigin { rounds: 0, trees, model: None });
        let note = model.list_notes().next();
        assert_eq!(note.is_some(), ending.is_some(), "{inherited:?}, {best}");
        assert!(note.unwrap_or_default().ends_with(ending.unwrap_or_default()));
    }
}

#[test]
fn trees_do_not_depend_on_how_rows_are_spread() {
    let table = credit_table();
    let (plain, data) = credit(&table, 3000);
    let shares = BoostSpec { row_share: 0.7, column_share: 0.6, seed: 5, ..plain.clone() };
    let drawn = BoostSpec { splits: Splits::Random, trees: 9, ..shares.clone() };
    let (of_numbers, amounts) = amounts(&table, 3000);
    let held_out = BoostSpec { held_out_permille: 200, patience: 2, sketch: false, ..plain };
    let bundled = BoostSpec { edition: 4, trees: 6, ..shares.clone() };
    for (spec, data) in [
        (bundled, &data),
        (shares, &data),
        (drawn, &data),
        (held_out, &data),
        (of_numbers, &amounts),
    ] {
        let whole = trained(&spec, std::slice::from_ref(data));
        assert!(trees(&whole).unwrap().trees.iter().any(|tree| tree.nodes.len() > 8));
        let rows: Vec<usize> = (0..data.rows).collect();
        let mut by_label = rows.clone();
        by_label.sort_by_key(|row| data.labels[*row]);
        for (rows, ends) in [
            (&rows, &[1500, 3000][..]),
            (&rows, &[2700, 3000]),
            (&rows, &[2940, 2970, 3000]),
            (&rows, &[750, 1500, 2250, 3000]),
            (&by_label, &[1000, 2000, 3000]),
        ] {
            assert!(trained(&spec, &cut(data, rows, ends)) == whole, "{ends:?}");
        }
    }
}

/// Two worlds have the same rows at different parties. If any sum differed, it would reveal which party has how many copies of a row.
#[test]
fn sums_do_not_depend_on_which_party_has_the_copies_of_a_row() {
    let (plain, data) = credit(&credit_table(), 120);
    let copies: Vec<usize> = (0..1200).map(|row| row * row % 120).collect();
    let mut sorted = copies.clone();
    sorted.sort_unstable();
    for (edition, splits, pair_bits) in [
        (1, Splits::Best, 9),
        (2, Splits::Best, 9),
        (2, Splits::Random, 8),
        (3, Splits::Best, 14),
        (4, Splits::Best, 9),
        (4, Splits::Best, 0),
    ] {
        let spec = BoostSpec {
            edition,
            splits,
            pair_bits,
            trees: 6,
            row_share: 0.9,
            bins: 4,
            ..plain.clone()
        };
        let pooled = data.select(&copies);
        let states = all_states(&spec, &pooled);
        for state in &states[..states.len() - 1] {
            let count =
                |rows: &Dataset| Booster::contribution(&mut None, &spec, state, rows).unwrap();
            let whole = count(&pooled);
            for (rows, ends) in [(&copies, [400, 800, 1200]), (&sorted, [7, 1000, 1200])] {
                let mut sum = vec![0; whole.len()];
                for own in cut(&data, rows, &ends).iter().map(count) {
                    sum.iter_mut().zip(own).for_each(|(sum, own)| *sum += own);
                }
                assert!(sum == whole, "{ends:?} in {spec:?}");
            }
            // A party's validation rows depend on its copies, but not on their order.
            let spec = BoostSpec { held_out_permille: 300, ..spec.clone() };
            let [one, other] = [&copies, &sorted].map(|rows| {
                Booster::contribution(&mut None, &spec, state, &data.select(rows)).unwrap()
            });
            assert!(one == other, "{spec:?}");
        }
    }
}

/// On flags, most rows are equal, and their shared rounding errors would distort the probabilities of a rare class.
#[test]
fn columns_with_few_values_give_the_trees_of_exact_gradients() {
    let (plain, mut data) = credit(&credit_table(), 1000);
    let grow = |spec: &BoostSpec, data: &Dataset| {
        trees(&trained(spec, std::slice::from_ref(data))).unwrap().trees.clone()
    };
    let is_exact = |spec: &BoostSpec, data: &Dataset| {
        grow(spec, data) == grow(&BoostSpec { pair_bits: 9, ..spec.clone() }, data)
    };
    assert!(!is_exact(&plain, &data));
    data.numeric.iter_mut().for_each(|value| *value = if *value > 0.0 { 0.5 } else { 0.0 });
    for (edition, column_share, held_out_permille) in [(3, 1.0, 0), (4, 1.0, 200), (4, 0.5, 0)] {
        let spec = BoostSpec { edition, column_share, held_out_permille, ..plain.clone() };
        assert!(grow(&spec, &data).iter().any(|tree| tree.nodes.len() > 3));
        assert!(is_exact(&spec, &data), "{spec:?}");
    }
}

#[test]
fn more_trees_tell_more_and_every_leaf_has_its_least_rows() {
    let (spec, data) = credit(&credit_table(), 4000);
    let loss = |count: u32, pair_bits: u8| {
        let spec = BoostSpec { trees: count, pair_bits, ..spec.clone() };
        let state = trained(&spec, std::slice::from_ref(&data));
        let boost = trees(&state).unwrap();
        let binned = BinnedRows::new(&spec, boost, &data).unwrap();
        for tree in &boost.trees {
            let mut rows = vec![0u32; tree.nodes.len()];
            binned.rows().for_each(|row| rows[tree.leaf(row, &binned.bins) as usize] += 1);
            for (node, rows) in tree.nodes.iter().zip(rows) {
                assert!(node.split.is_some() || rows >= 4, "{rows} rows");
            }
        }
        let scores = binned.scores(&spec, boost);
        let of =
            |(scores, label): (&Vec<i64>, &u32)| -libm::log(probabilities(scores)[*label as usize]);
        scores.iter().zip(&data.labels).map(of).sum::<f64>() / data.rows as f64
    };
    let (few, many) = (loss(2, 0), loss(12, 0));
    assert!(few < 0.49 && many < few - 0.03, "{few} {many}");
    // Rounded to a 256th, by lot, gradients tell nearly as much.
    let rounded = loss(12, 8);
    assert!((rounded - many).abs() < 0.005, "{rounded} {many}");
}

/// Without one party's rows in a level, the other child of each node has no sums that are its own.
#[test]
fn a_party_that_is_away_for_a_round_spoils_no_tree() {
    let (spec, data) = credit(&credit_table(), 3000);
    let rows: Vec<usize> = (0..data.rows).collect();
    let parties = cut(&data, &rows, &[1000, 2000, 3000]);
    let spec = BoostSpec { edition: 2, ..spec };
    let (state, _) = course(&spec, &parties, Some((1, 3)));
    let whole = trained(&spec, &parties);
    let (hurt, whole) = (trees(&state).unwrap(), trees(&whole).unwrap());
    let sizes =
        |boost: &Boost| -> Vec<usize> { boost.trees.iter().map(|tree| tree.nodes.len()).collect() };
    assert_eq!((sizes(whole)[0], sizes(hurt)[0]), (15, 11));
    for tree in &hurt.trees {
        assert!(tree.nodes.iter().all(|node| node.hessian > 0));
    }
}

#[test]
fn held_out_rows_end_the_training_and_choose_the_trees() {
    let (plain, data) = credit(&credit_table(), 3000);
    let spec =
        BoostSpec { trees: 60, learning_rate: 0.4, held_out_permille: 300, patience: 3, ..plain };
    let (state, told) = course(&spec, std::slice::from_ref(&data), None);
    let boost = trees(&state).unwrap();
    let best = boost.best.unwrap();
    // The loss before the first tree, then one for each.
    let losses: Vec<f64> = told.iter().map(|told| told.log_loss.unwrap()).collect();
    let share = data.labels.iter().filter(|label| **label == 1).count() as f64 / data.rows as f64;
    let guess = -(share * share.ln() + (1.0 - share) * (1.0 - share).ln());
    assert!((losses[0] / guess - 1.0).abs() < 0.05, "{losses:?} {guess}");
    let least = losses.iter().copied().fold(f64::INFINITY, f64::min);
    assert_eq!(losses[best.trees as usize], least);
    // Three trees that are no better, and the round that drops the half-grown trees.
    assert_eq!(losses.len(), best.trees as usize + 5);
    assert!(!state.is_passing() && boost.trees.len() == best.trees as usize + 3);
    assert_eq!(boost.chosen(&spec).len(), best.trees as usize);
    assert!((800..1000).contains(&best.rows) && told[0].rows == best.rows.unsigned_abs());
    assert!(told[best.trees as usize].auc.unwrap() > 0.7);

    let (spec, data) = amounts(&credit_table(), 3000);
    let spec = BoostSpec { trees: 20, held_out_permille: 200, learning_rate: 0.3, ..spec };
    let (state, told) = course(&spec, std::slice::from_ref(&data), None);
    let errors: Vec<f64> = told.iter().map(|told| told.rmse.unwrap()).collect();
    assert_eq!((errors.len(), trees(&state).unwrap().chosen(&spec).len()), (21, 20));
    assert!(errors[20] < 0.4 * errors[0], "{errors:?}");
}

/// One more row moves a sum by no more than the noise is sized for, and by nearly as much.
#[test]
fn a_row_moves_the_sums_by_no_more_than_their_sensitivity() {
    let table = credit_table();
    let (plain, data) = credit(&table, 400);
    let (of_numbers, amounts) = amounts(&table, 400);
    let mut three = data.clone();
    three.labels.iter_mut().zip((0..3).cycle()).for_each(|(label, class)| *label = class);
    let mut of_three = plain.clone();
    of_three.schema.classes.push("2".into());
    for (spec, data) in [(plain, data), (of_three, three), (of_numbers, amounts)] {
        for splits in [Splits::Best, Splits::Random] {
            let spec = BoostSpec {
                splits,
                edition: 2,
                sketch: false,
                min_rows: 1,
                learning_rate: 5.0,
                column_share: 0.5,
                ..spec.clone()
            };
            let state = trained(&spec, std::slice::from_ref(&data));
            let mut boost = trees(&state).unwrap().clone();
            // As before the last tree: the scores are far from 0.
            boost.round -= if splits == Splits::Best { spec.depth } else { 1 };
            let outputs = u32::try_from(spec.outputs()).unwrap();
            let leaves = 7..15;
            boost.open = match splits {
                Splits::Best => (0..outputs).map(|output| (output, 0)).collect(),
                Splits::Random => (0..outputs)
                    .flat_map(|output| leaves.clone().map(move |n| (output, n)))
                    .collect(),
            };
            if splits == Splits::Best {
                let first = boost.trees.len() - spec.outputs();
                boost.trees[first..].iter_mut().for_each(|tree| tree.nodes.truncate(1));
                boost.trees[first..].iter_mut().for_each(|tree| tree.nodes[0].split = None);
            }
            let state = ModelState { progress: Progress::Boost(boost), ..state };
            let (mut most1, mut most2) = (0.0f64, 0.0f64);
            for row in 0..data.rows {
                let own = data.select(&[row]);
                let sums = Booster::contribution(&mut None, &spec, &state, &own).unwrap();
                most1 = most1.max(sums.iter().map(|x| x.abs() as f64).sum());
                most2 = most2.max(sums.iter().map(|x| (x * x) as f64).sum::<f64>().sqrt());
            }
            let (l1, l2) =
                (spec.sensitivity(Mechanism::Laplace), spec.sensitivity(Mechanism::Gaussian));
            assert!(most1 <= l1 && most1 > l1 * 0.45, "{splits:?} {most1} {l1}");
            assert!(most2 <= l2 && most2 > l2 * 0.6, "{splits:?} {most2} {l2}");
        }
    }
}

/// What features moved adds up to a row's score; and next month's trees go on from these.
#[test]
fn reasons_add_up_to_scores_and_a_training_goes_on() {
    let table = credit_table();
    let (plain, data) = credit(&table, 3000);
    let spec = BoostSpec { class_weights: vec![1.0, 3.0], ..plain.clone() };
    for spec in [plain, spec] {
        let state = trained(&spec, std::slice::from_ref(&data));
        let boost = trees(&state).unwrap();
        let some = data.select(&[0, 7, 99]);
        let scores = BinnedRows::new(&spec, boost, &some).unwrap().scores(&spec, boost);
        for (moved, scores) in contributions(&spec, boost, &some).unwrap().iter().zip(&scores) {
            let (sum, chances) = (moved[0].iter().sum::<f64>(), leanings(&spec, scores));
            assert!((sum - libm::log(chances[1] / chances[0])).abs() < 1e-6, "{sum} {chances:?}");
        }
        let mean = BinnedRows::new(&spec, boost, &data).unwrap().scores(&spec, boost);
        let mean = mean.iter().map(|scores| leanings(&spec, scores)[1]).sum::<f64>() / 3000.0;
        let share = data.labels.iter().sum::<u32>() as f64 / 3000.0;
        assert!((mean / share - 1.0).abs() < 0.1, "{mean} {share}");

        let longer = BoostSpec { trees: 6, ..spec.clone() };
        let first = longer.first_round(4);
        let begun = boost.going_on(&longer, boost.chosen(&spec));
        let state = ModelState::of_trees(&longer, begun);
        let workload = Workload::Boost(longer.clone());
        let next = NextSpec { workload: workload.clone(), first, state: state.clone() };
        let next = Workload::Next(Box::new(next));
        assert_eq!((next.check(), next.rounds()), (Ok(()), spec.depth + 1));
        // With more parties than before there is less room for each.
        let paired = Workload::Boost(BoostSpec { pair_bits: 9, ..longer.clone() });
        let paired = NextSpec { workload: paired, first, state: state.clone() };
        let paired = Workload::Next(Box::new(paired));
        let has_room = |next: &Workload| next.check_ring(Ring::Z64, 5, &DEFAULT_CODE).is_ok();
        assert!(!has_room(&paired));
        assert!(has_room(&paired.settled(&JobTerms { parties: 5, ..JobTerms::default() })));
        // What is no tree is refused: children before their parent, or shared.
        for child in [0, 3] {
            let mut wrong = boost.going_on(&longer, boost.chosen(&spec));
            let split = wrong.trees[0].nodes[0].split.as_mut().unwrap();
            split.first = child;
            let state = ModelState::of_trees(&longer, wrong);
            let next = NextSpec { workload: workload.clone(), first, state };
            assert!(Workload::Next(Box::new(next)).check().is_err());
        }
        let mut state = ModelState::initial(&next, &DEFAULT_CODE, &Hash([0; 32]));
        for round in 0..next.rounds() {
            let body = Booster::contribution(&mut None, &longer, &state, &data).unwrap();
            assert_eq!(next.payload(round).unwrap().body_len(), body.len() as u64);
            state = state.advance(&next, round, &OpenedSum { rows: 3000, body }).unwrap();
        }
        // As if there had been no pause.
        assert!(state == trained(&longer, std::slice::from_ref(&data)));
    }
}

#[test]
fn chances_that_are_worked_out_together_are_those_of_one() {
    for number in -4000i64..4000 {
        let score = number * (1 << SCORE_BITS) / 50 + number % 7;
        let (fast, exact) = (chance(score), positive(score));
        assert!((fast - exact).abs() <= 1e-11 * exact, "{score}: {fast} {exact}");
    }
    assert!(chance(i64::MIN) >= 0.0 && chance(i64::MAX) <= 1.0);
}

/// Of a party that was away, the trees that grew up meanwhile are stored although the next one is half grown.
#[test]
fn a_state_is_stored_between_trees_and_whenever_one_has_grown_up() {
    let (spec, data) = credit(&credit_table(), 500);
    let states = all_states(&BoostSpec { edition: 2, ..spec }, &data);
    // Two sketches, then three levels for each tree.
    let due = |from: usize, to: usize| states[to].is_due(&states[from]);
    assert!(due(0, 1) && due(1, 2) && due(4, 5) && due(5, 8));
    assert!(!due(2, 3) && !due(3, 4) && !due(5, 7));
    assert!(due(4, 6) && due(2, 7));
}

#[test]
fn staggered_trees_are_stored_every_sixteen_rounds_and_at_the_end() {
    let (spec, data) = credit(&credit_table(), 500);
    let spec = BoostSpec { trees: 36, ..spec };
    let states = all_states(&spec, &data);
    let stored = (0..states.len()).filter(|round| !states[*round].is_passing());
    assert_eq!(stored.collect::<Vec<_>>(), [0, 1, 2, 16, 32, 40]);
    let due = |from: usize, to: usize| states[to].is_due(&states[from]);
    assert!(due(15, 16) && due(14, 19) && due(39, 40));
    assert!(!due(16, 17) && !due(17, 31) && !due(33, 39));
    let workload = Workload::Boost(spec);
    assert!(states.iter().all(|state| state.clone().unnamed().hash_in(&workload) == state.hash()));
}

/// Returns the sums that a round must open, row by row from the definition of the schedule.
fn reference_histograms(spec: &BoostSpec, boost: &Boost, data: &Dataset) -> Vec<i64> {
    let words = usize::try_from(spec.count_histogram_words(boost.round)).unwrap();
    let spec = &*spec.with_precision_for(&boost.cuts);
    let (binned, outputs) = (BinnedRows::new(spec, boost, data).unwrap(), spec.outputs());
    let key = |(row, label): (&[u16], &u32)| {
        row.iter().fold(extend_key(0, *label), |key, value| extend_key(key, (*value).into()))
    };
    let keys: Vec<u64> = binned.rows().zip(&data.labels).map(key).collect();
    let descend = |tree: &BoostTree, row: &[u16], levels: u32| {
        (0..levels).fold(0, |at, _| match tree.nodes[at as usize].split {
            Some(split) => {
                split.child(row[split.column as usize].into(), binned.bins[split.column as usize])
            }
            None => at,
        })
    };
    let mut body = Vec::new();
    for (number, node) in boost.open_nodes(spec) {
        let iteration = u32::try_from(number / outputs).unwrap();
        let (began, bundle) = (spec.first_round(iteration), spec.bundle_start(iteration));
        let age = if spec.is_bundled() { (boost.round - began) / 2 * 2 } else { 0 };
        let known = if age == 0 { bundle } else { bundle + 4 };
        let mut scores = vec![boost.base; outputs * data.rows];
        for (row, scores) in binned.rows().zip(scores.chunks_mut(outputs)) {
            for (earlier, trees) in (0..known).zip(boost.trees.chunks(outputs)) {
                for (score, tree) in scores.iter_mut().zip(trees) {
                    *score += tree.nodes
                        [descend(tree, row, began + age - spec.first_round(earlier)) as usize]
                        .leaf;
                }
            }
        }
        let all =
            slopes::compute_slopes((spec, 1.0), (bundle, age), &data.labels, (&scores, &keys));
        let layout = HistogramLayout::new(spec, &boost.cuts, iteration);
        let mut cells = vec![[0i64; 2]; layout.cells];
        for ((row, own), label) in binned.rows().zip(&all[number % outputs]).zip(&data.labels) {
            let is_here = descend(&boost.trees[number], row, boost.round - began) == node;
            if !is_here || !slopes::is_seen(spec, iteration, row, *label) {
                continue;
            }
            for column in &layout.columns {
                let cell = &mut cells
                    [column.start + usize::from(row[column.column]).min(column.width - 1)];
                *cell = [cell[0] + i64::from(own[0]), cell[1] + i64::from(own[1])];
            }
        }
        match spec.pair_bits {
            0 => body.extend(cells.into_flattened()),
            _ => body.extend(cells.into_iter().map(pair)),
        }
    }
    body.resize(words, 0);
    body
}

/// A party computes the same sums whether it took part in every round, missed some, or has just restarted.
#[test]
fn histograms_follow_the_schedule_whichever_rounds_a_party_has_seen() {
    let (plain, mut data) = credit(&credit_table(), 300);
    data.numeric.iter_mut().step_by(17).for_each(|value| *value = f64::NAN);
    let plain = BoostSpec { trees: 9, min_rows: 3, learning_rate: 0.3, ..plain };
    let mut three = data.clone();
    three.labels.iter_mut().step_by(4).for_each(|label| *label = 2);
    let mut of_three = BoostSpec { trees: 6, pair_bits: 8, ..plain.clone() };
    of_three.schema.classes.push("2".into());
    let bundled = BoostSpec { edition: 4, trees: 22, learning_rate: 0.1, ..plain.clone() };
    for (spec, data) in [
        (BoostSpec { pair_bits: 9, column_share: 0.5, row_share: 0.8, ..bundled.clone() }, &data),
        (BoostSpec { depth: 6, bins: 8, ..bundled.clone() }, &data),
        (BoostSpec { gamma: 12.0, depth: 4, ..bundled }, &data),
        (BoostSpec { edition: 4, learning_rate: 0.1, ..of_three.clone() }, &three),
        (BoostSpec { edition: 2, trees: 3, column_share: 0.5, ..plain.clone() }, &data),
        (BoostSpec { pair_bits: 9, column_share: 0.5, row_share: 0.8, ..plain.clone() }, &data),
        // Trees stop early, and the columns are counted in several groups.
        (BoostSpec { gamma: 12.0, bins: 400, depth: 4, ..plain.clone() }, &data),
        (BoostSpec { depth: 1, ..plain }, &data),
        (of_three, &three),
    ] {
        let states = all_states(&spec, data);
        let mut kept: [Option<Booster>; 7] = Default::default();
        for round in spec.first_round(0)..spec.rounds() {
            let state = &states[round as usize];
            let expected = reference_histograms(&spec, trees(state).unwrap(), data);
            kept[0] = None;
            for (every, kept) in
                (0u32..).zip(&mut kept).filter(|(every, _)| round % every.max(&1) == 0)
            {
                let found = Booster::contribution(kept, &spec, state, data).unwrap();
                assert!(found == expected, "round {round}, seen every {every}: {spec:?}");
            }
        }
    }
}

#[test]
fn staggered_and_bundled_trees_are_as_good_as_sequential_trees() {
    let table = credit_table();
    let (plain, all) = credit(&table, 8000);
    let rows: Vec<usize> = (0..all.rows).collect();
    let [seen, unseen] = <[Dataset; 2]>::try_from(cut(&all, &rows, &[4000, 8000])).ok().unwrap();
    let [sequential, staggered, bundled] = [2, 3, 4].map(|edition| {
        let spec = BoostSpec { edition, trees: 40, depth: 5, ..plain.clone() };
        let state = all_states(&spec, &seen).pop().unwrap();
        let boost = trees(&state).unwrap();
        let scores = BinnedRows::new(&spec, boost, &unseen).unwrap().scores(&spec, boost);
        let of =
            |(scores, label): (&Vec<i64>, &u32)| -libm::log(probabilities(scores)[*label as usize]);
        scores.iter().zip(&unseen.labels).map(of).sum::<f64>() / unseen.rows as f64
    });
    assert!(sequential < 0.47 && staggered < sequential + 0.003, "{sequential} {staggered}");
    assert!(bundled < sequential + 0.003, "{sequential} {bundled}");
}

#[test]
fn jobs_of_earlier_clients_grow_trees_one_after_another() {
    let (spec, _) = credit(&credit_table(), 100);
    let edition = |edition: u8| {
        let terms = JobTerms { parties: 3, ..JobTerms::default() };
        match Workload::Boost(BoostSpec { edition, ..spec.clone() }).settled(&terms) {
            Workload::Boost(settled) => settled.edition,
            _ => 0,
        }
    };
    assert_eq!([1, 2, 3, 4].map(edition), [2, 2, 3, 4]);
    assert!(spec.is_staggered() && !BoostSpec { learning_rate: 0.9, ..spec }.is_staggered());
}

/// A party whose rows do not count must not stand out by failing.
#[test]
fn a_party_without_rows_adds_zeros_in_every_round() {
    let (plain, data) = credit(&credit_table(), 300);
    for (edition, splits) in [
        (1, Splits::Best),
        (2, Splits::Best),
        (2, Splits::Random),
        (3, Splits::Best),
        (4, Splits::Best),
    ] {
        let spec = BoostSpec { edition, splits, trees: 8, held_out_permille: 100, ..plain.clone() };
        let (workload, mut kept) = (Workload::Boost(spec.clone()), None);
        for (round, state) in (0..spec.rounds()).zip(all_states(&spec, &data)) {
            let zeros =
                vec![0; usize::try_from(workload.payload(round).unwrap().body_len()).unwrap()];
            for kept in [&mut kept, &mut None] {
                assert!(
                    Booster::contribution(kept, &spec, &state, &data.select(&[])).unwrap() == zeros
                );
            }
        }
    }
}

#[test]
fn a_signed_model_must_consist_of_trees_and_continue_the_known_ones() {
    let (spec, data) = credit(&credit_table(), 300);
    let (states, workload) = (all_states(&spec, &data), Workload::Boost(spec.clone()));
    let (early, last) = (&states[6], states.last().unwrap());
    assert!(states.iter().all(|state| state.is_well_formed(&workload) && last.continues(state)));
    let changed = |change: fn(&mut Boost)| {
        let mut boost = trees(last).unwrap().clone();
        change(&mut boost);
        ModelState::of_trees(&spec, boost)
    };
    assert!(
        !changed(|boost| boost.trees[3].nodes[0].split.as_mut().unwrap().first = 0)
            .is_well_formed(&workload)
    );
    assert!(!last.clone().unnamed().is_well_formed(&workload));
    assert!(!changed(|boost| boost.base += 1).continues(early));
    assert!(!changed(|boost| boost.cuts[0][0] += 1).continues(early));
    assert!(!changed(|boost| boost.trees[0].nodes[1].leaf += 1).continues(early));
}

/// Returns the state in which a training of `longer` continues from the first `kept` trees of `boost`, and the job's workload.
fn continue_from(boost: &Boost, kept: u32, longer: &BoostSpec) -> (Workload, ModelState) {
    let begun = boost.going_on(longer, &boost.trees[..kept as usize]);
    let (first, state) = (longer.first_round(kept), ModelState::of_trees(longer, begun));
    let workload = Workload::Boost(longer.clone());
    let next = Workload::Next(Box::new(NextSpec { workload, first, state }));
    next.check().unwrap();
    let state = ModelState::initial(&next, &DEFAULT_CODE, &Hash([0; 32]));
    (next, state)
}

#[test]
fn bundled_trees_continue_from_any_whole_bundle_as_if_there_had_been_no_pause() {
    let (plain, data) = credit(&credit_table(), 400);
    let longer = BoostSpec { edition: 4, trees: 38, pair_bits: 9, column_share: 0.8, ..plain };
    let whole = all_states(&longer, &data).pop().unwrap();
    for kept in [1, 4, 6, 31, 32, 37] {
        let shorter =
            all_states(&BoostSpec { trees: kept, ..longer.clone() }, &data).pop().unwrap();
        let (next, mut state) = continue_from(trees(&shorter).unwrap(), kept, &longer);
        let mut booster = None;
        for round in 0..next.rounds() {
            let body = Booster::contribution(&mut booster, &longer, &state, &data).unwrap();
            assert_eq!(next.payload(round).unwrap().body_len(), body.len() as u64, "{kept}");
            state = state.advance(&next, round, &OpenedSum { rows: 400, body }).unwrap();
        }
        // The trees of a partial bundle have renewed their gradients without the rest of the bundle.
        assert!(state == whole || kept % 4 != 0, "{kept}");
        let grown = &trees(&state).unwrap().trees;
        assert!(grown.len() == 38 && grown.starts_with(&trees(&shorter).unwrap().trees), "{kept}");
    }
}

#[test]
fn early_stopping_keeps_whole_bundles() {
    let (plain, data) = credit(&credit_table(), 600);
    let spec = BoostSpec { edition: 4, trees: 200, held_out_permille: 300, patience: 6, ..plain };
    let (state, told) = course(&spec, std::slice::from_ref(&data), None);
    let boost = trees(&state).unwrap();
    let best = boost.best.unwrap().trees as usize;
    let losses: Vec<f64> = told.iter().map(|told| told.log_loss.unwrap()).collect();
    assert_eq!(losses[best / 4], losses.iter().copied().fold(f64::INFINITY, f64::min));
    assert_eq!((best % 4, boost.chosen(&spec).len(), boost.trees.len()), (0, best, best + 8));
    assert!(best > 0 && !state.is_passing());
}

#[test]
fn the_trees_of_a_bundle_differ_although_their_gradients_are_the_same() {
    let (plain, data) = credit(&credit_table(), 2000);
    let state = all_states(&BoostSpec { edition: 4, ..plain }, &data).pop().unwrap();
    let bundle = &trees(&state).unwrap().trees;
    for (number, tree) in bundle.iter().enumerate() {
        assert_eq!(tree.nodes[0].leaf, bundle[0].nodes[0].leaf);
        assert!(!bundle[..number].contains(tree));
    }
}

#[test]
fn the_hessians_of_children_add_up_although_the_gradients_are_renewed() {
    let (plain, data) = credit(&credit_table(), 2000);
    let spec = BoostSpec { edition: 4, trees: 10, depth: 6, pair_bits: 9, ..plain };
    let state = all_states(&spec, &data).pop().unwrap();
    for tree in &trees(&state).unwrap().trees {
        assert!(tree.nodes.len() > 31);
        for node in &tree.nodes {
            let Some(split) = node.split else { continue };
            let children = &tree.nodes[split.first as usize..][..2];
            assert_eq!(node.hessian, children[0].hessian + children[1].hessian);
        }
    }
}

#[test]
fn trees_are_bundled_by_default_only_where_that_was_measured() {
    let table = credit_table();
    let usual = BoostSpec::default_for(credit(&table, 100).0.schema);
    assert_eq!(usual.choose_edition(), 4);
    let changes: [fn(&mut BoostSpec); 7] = [
        |spec| spec.trees = 99,
        |spec| spec.learning_rate = 0.11,
        |spec| spec.depth = 12,
        |spec| spec.depth = u32::MAX,
        |spec| spec.schema.classes.push("2".into()),
        |spec| spec.schema.classes.clear(),
        |spec| spec.schema.columns.truncate(4),
    ];
    for change in changes {
        let mut spec = usual.clone();
        change(&mut spec);
        assert_eq!(spec.choose_edition(), 3, "{spec:?}");
    }
}

#[test]
fn a_continued_training_recognises_its_model_however_many_trees_it_adds() {
    use crate::learn::continued::{continued, continues_from};

    let (plain, data) = credit(&credit_table(), 300);
    for (edition, kept) in [(2, 4), (3, 4), (4, 4), (4, 5), (4, 7)] {
        let [file, other] = [kept, kept + 1].map(|trees| {
            let spec = BoostSpec { edition, trees, ..plain.clone() };
            let state = all_states(&spec, &data).pop().unwrap();
            ModelFile::new(&crate::sample_jobs::exact(Workload::Boost(spec)), state, Vec::new())
        });
        for more in [1, 2, 3, 4, 5, 20] {
            let training = continued(&file, Some(more)).unwrap();
            assert!(continues_from(&training, &file), "edition {edition}: {kept} + {more}");
            assert!(!continues_from(&training, &other), "edition {edition}: {kept} + {more}");
        }
    }
}
