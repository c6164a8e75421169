use quorate_crypto::merkle::Hash;
use quorate_protocols::wire::Name;
use quorate_protocols::workload::{
    DEFAULT_CODE, EvaluateSpec, EvaluatedSpec, LocalSpec, ModelSpec, Schema, TrainSpec,
};
use rand_core::Rng as _;

use super::super::sweep::{Draws, NoiseRegime, Setting};
use super::*;
use crate::draw::RandomDraws;

/// Rows of many columns whose class is drawn: there is nothing to learn but the rows themselves. The second half is in no
/// training.
fn rows(seed: u64, count: usize, columns: usize) -> Dataset {
    let mut rng = ChaCha20Rng::seed_from_u64(seed);
    let numeric =
        (0..count * columns).map(|_| f64::from(rng.next_u32()) / f64::from(u32::MAX) * 2.0 - 1.0);
    let numeric = numeric.collect();
    let labels = (0..count).map(|_| rng.next_u32() % 2).collect();
    Dataset { rows: count, numeric, levels: Vec::new(), labels }
}

fn schema(columns: usize) -> Schema {
    let kind = ColumnKind::Numeric { offset: 0.0, scale_log2: 0 };
    let columns =
        (0..columns).map(|c| Column { name: format!("c{c}"), kind: kind.clone() }).collect();
    Schema { columns, target: "class".into(), classes: vec!["a".into(), "b".into()] }
}

const ROWS: usize = 400;
const COLUMNS: usize = 80;

/// What an audit finds of models that were trained on the first half of every party's rows.
fn audited(
    workload: &Workload,
    states: &[(u32, &ModelState)],
    claimed: Option<(f64, f64)>,
) -> AuditReport {
    audited_by(&[(ROWS / 2, ROWS / 2); 3], workload, states, claimed)
}

/// The same by parties with so many members and others each.
fn audited_by(
    parties: &[(usize, usize)],
    workload: &Workload,
    states: &[(u32, &ModelState)],
    claimed: Option<(f64, f64)>,
) -> AuditReport {
    let spec = audit_spec(workload, states, claimed);
    let sum = sum_parties(parties, spec.cells(), |data, party| counts(&spec, data, party).unwrap());
    AuditReport::of_fixed_thresholds(&spec, &sum).unwrap()
}

/// The same with all thresholds.
fn audited_in_full(parties: &[(usize, usize)], workload: AuditSpec) -> AuditReport {
    let spec = FullAuditSpec { workload };
    Workload::from(spec.clone()).check().unwrap();
    let count = |data: &Dataset, party: &str| full::count_scores(&spec, data, party).unwrap();
    AuditReport::of_histograms(&spec, &sum_parties(parties, spec.cells(), count)).unwrap()
}

fn audit_spec(
    workload: &Workload,
    states: &[(u32, &ModelState)],
    claimed: Option<(f64, f64)>,
) -> AuditSpec {
    let mut schema = workload.schema().unwrap().clone();
    let kind = ColumnKind::Category { levels: vec!["yes".into()] };
    schema.columns.push(Column { name: "trained".into(), kind });
    let training =
        AuditedTraining { claimed, ..AuditedTraining::new(workload, DEFAULT_CODE, states) };
    let training = Packed(Box::new(training));
    let spec = AuditSpec { schema, training, member: Some("trained".into()), max_rows: 1 << 20 };
    Workload::Audit(spec.clone()).check().unwrap();
    spec
}

fn sum_parties(
    parties: &[(usize, usize)],
    cells: u64,
    count: impl Fn(&Dataset, &str) -> Vec<i64>,
) -> Vec<i64> {
    let mut sum = vec![0; usize::try_from(cells).unwrap()];
    for (party, (members, others)) in (0..).zip(parties) {
        let all = members + others;
        let mut data = rows(party, all, COLUMNS);
        data.levels = (0..all).map(|row| u32::from(row >= *members)).collect();
        let own = count(&data, &party.to_string());
        sum.iter_mut().zip(&own).for_each(|(sum, count)| *sum += count);
    }
    sum
}

fn parties() -> Vec<(Name, Dataset)> {
    let first: Vec<usize> = (0..ROWS / 2).collect();
    let name = |party: u64| Name::new(&format!("p{party}")).unwrap();
    (0..3).map(|party| (name(party), rows(party, ROWS, COLUMNS).select(&first))).collect()
}

fn setting<'a>(workload: &'a Workload, own: &'a [(Name, Dataset)], epsilon: f64) -> Setting<'a> {
    Setting {
        workload,
        code: DEFAULT_CODE,
        job: Hash([3; 32]),
        parties: own,
        test: &own[0].1,
        epsilon,
        delta: 1e-6,
        colluders: 0,
        quorum: 3,
    }
}

#[test]
fn a_network_that_knows_its_rows_by_heart_is_found_out() {
    let mut spec = TrainSpec::default_for(schema(COLUMNS), ModelSpec::Mlp { hidden: 48, l2: 0.0 });
    spec.local = LocalSpec { epochs: 1, batch: 16, learning_rate: 0.1, prox_mu: 0.0 };
    spec.rounds = 90;
    let workload = Workload::Train(spec);
    let own = parties();
    let mut states = Vec::new();
    let setting = setting(&workload, &own, 1.0);
    let mut state = ModelState::initial(&workload, &setting.code, &setting.job);
    let last = setting
        .train(NoiseRegime::NoPrivacy, Draws::Aggregate(0), |round, sum| {
            state = state.advance(&workload, round, sum).unwrap();
            states.push((round, state.clone()));
        })
        .unwrap();
    assert_eq!(states.last().unwrap().1, last);
    let some: Vec<(u32, &ModelState)> =
        [5, 30, 90].map(|round: usize| (states[round].0, &states[round].1)).into();
    let report = audited(&workload, &some, None);
    let found = &report.audit;
    assert_eq!(found.rows, 201);
    assert!(found.epsilon > 1.0 && !found.alarm, "{found:#?}");
    // What is joined finds more than any single attack, and the last model gives away more than the first.
    let of = |model: &AuditedModel, kind: &str| {
        let attack = model.attacks.iter().find(|attack| attack.attack == kind).unwrap();
        attack.points.iter().map(|(_, found)| found).sum::<f64>()
    };
    let last = &found.models[2];
    let single = ["loss", "early model", "reference model"].map(|kind| of(last, kind));
    let most = single.into_iter().fold(0.0, f64::max);
    assert!(of(last, "any") > most && of(last, "most") >= most, "{found:#?}");
    assert!(last.epsilon > found.models[0].epsilon);
    assert!(report.lines().iter().any(|line| line.contains("no proof of privacy")));

    // All thresholds on all rows prove more, and the rates explain each bound.
    let full = audited_in_full(&[(ROWS / 2, ROWS / 2); 3], audit_spec(&workload, &some, None));
    assert_eq!((full.audit.rows, full.rates.len()), (600, 5));
    assert!(full.audit.epsilon > found.epsilon, "{} {}", full.audit.epsilon, found.epsilon);
    for rates in full.rates.iter().filter(|rates| rates.epsilon > 0.0) {
        let rows = 600;
        assert_eq!((rates.training_rows, rates.other_rows), (rows, rows));
        let (members, others) = (rates.flagged_training_rows, rates.flagged_other_rows);
        let above = members as f64 / others as f64;
        let below = (rows - others) as f64 / (rows - members) as f64;
        assert!(libm::log(above.max(below)) > rates.epsilon, "{rates:?}");
    }
}

/// A bank with few other rows has thresholds that take many for members, and it has more members: no leak, but a sum over
/// banks whose shares differ would look like one.
#[test]
fn banks_that_hold_out_other_shares_raise_no_alarm() {
    let spec = TrainSpec::steps_for(schema(COLUMNS), ModelSpec::Mlp { hidden: 4, l2: 0.0 });
    let workload = Workload::Train(TrainSpec { rounds: 2, ..spec });
    let untrained = ModelState::initial(&workload, &DEFAULT_CODE, &Hash([3; 32]));
    let parties = [(4000, 9), (4000, 12_000)];
    let found = audited_by(&parties, &workload, &[(1, &untrained)], Some((0.1, 1e-6)));
    assert_eq!((found.audit.rows, found.audit.alarm), (3 + 4000, false), "{found:#?}");
    let spec = audit_spec(&workload, &[(1, &untrained)], Some((0.1, 1e-6)));
    let full = audited_in_full(&[(1000, 10), (1000, 3000)], spec);
    assert_eq!((full.audit.rows, full.audit.alarm), (10 + 3000, false), "{:#?}", full.rates);
}

/// Returns the sum of an audit in which `holder` chooses one of three parties for each row.
fn sum_world(spec: &FullAuditSpec, pool: &Dataset, holder: &dyn Fn(usize) -> usize) -> Vec<i64> {
    let mut sum = vec![0; usize::try_from(spec.cells()).unwrap()];
    for party in 0..3 {
        let own: Vec<usize> = (0..pool.rows).rev().filter(|row| holder(*row) == party).collect();
        let own = full::count_scores(spec, &pool.select(&own), &party.to_string()).unwrap();
        sum.iter_mut().zip(&own).for_each(|(sum, count)| *sum += count);
    }
    sum
}

/// The creator chooses a model of zeros and a huge penalty, with which a party's own models would show its share of positives.
#[test]
fn the_sum_does_not_show_which_party_holds_a_row() {
    let mut pool = rows(7, 900, 4);
    let train = TrainSpec::default_for(schema(4), ModelSpec::Logistic { l2: 1e6 });
    let train = TrainSpec { rounds: 2, ..train };
    let mild = TrainSpec { model: ModelSpec::LOGISTIC, ..train.clone() };
    let trained = alone(&Workload::Train(mild), &DEFAULT_CODE, &pool).unwrap();
    let zeros = ModelState { params: vec![0; trained.params.len()], ..trained.clone() };
    let workload = audit_spec(&Workload::Train(train.clone()), &[(1, &zeros), (2, &trained)], None);
    let marked = FullAuditSpec { workload };
    let labels = pool.labels.clone();
    // Equal shares, parties with one class, parties with one kind of row, and a party with a single row.
    let worlds: [&dyn Fn(usize) -> usize; 4] = [
        &|row| row % 3,
        &|row| if row < 100 { 2 } else { labels[row] as usize },
        &|row| usize::from(row < 700),
        &|row| usize::from(row > 0) + usize::from(row > 30),
    ];

    // A training draws its validation rows at each party, so only the two kinds of row together are the same in all worlds.
    let evaluated = Workload::Evaluated(EvaluatedSpec { train, held_out_permille: 200 });
    let training = AuditedTraining { workload: evaluated, ..(*marked.workload.training.0).clone() };
    let training = Packed(Box::new(training));
    let workload = AuditSpec { schema: schema(4), training, member: None, max_rows: 1 << 20 };
    let drawn = FullAuditSpec { workload };
    let join_sides = |sum: &[i64]| -> Vec<i64> {
        let bins = FullAuditSpec::BINS;
        let attacks = sum.chunks_exact(2 * bins);
        attacks.flat_map(|own| (0..bins).map(move |bin| own[bin] + own[bins + bin])).collect()
    };
    let joined = worlds.map(|holder| join_sides(&sum_world(&drawn, &pool, holder)));

    pool.levels = (0..pool.rows).map(|row| u32::from(row >= 700)).collect();
    let pooled = sum_world(&marked, &pool, &|_| 0);
    assert_eq!(pooled.iter().sum::<i64>(), 3 * 900);
    assert!(pooled.iter().filter(|count| **count > 0).count() > 10);
    for (holder, joined) in worlds.into_iter().zip(joined) {
        assert_eq!(sum_world(&marked, &pool, holder), pooled);
        assert_eq!(joined, join_sides(&pooled));
    }
}

/// The differencing guard, the rule for two parties and the row limit read these properties.
#[test]
fn an_audit_is_guarded_like_an_evaluation() {
    let workload = Workload::Train(TrainSpec::steps_for(schema(1), ModelSpec::LOGISTIC));
    let state = ModelState::initial(&workload, &DEFAULT_CODE, &Hash([3; 32]));
    let audit = FullAuditSpec { workload: audit_spec(&workload, &[(1, &state)], None) };
    let evaluation = EvaluateSpec::of_scores(schema(1), Some("c0".into()));
    for job in [Workload::from(audit), Workload::from(evaluation)] {
        assert!(job.schema().is_some() && job.counts_rows() && job.tells_at_once());
        assert_eq!(job.max_table_rows(), 1 << 20);
    }
}

/// Returns the epsilon that one histogram of losses proves. `bin` draws the bin of a training row or of another row.
fn prove(rows: [usize; 2], mut bin: impl FnMut(bool) -> usize) -> f64 {
    let workload = Workload::Train(TrainSpec::steps_for(schema(1), ModelSpec::LOGISTIC));
    let state = ModelState::initial(&workload, &DEFAULT_CODE, &Hash([3; 32]));
    let spec = FullAuditSpec { workload: audit_spec(&workload, &[(1, &state)], None) };
    let mut sum = vec![0; usize::try_from(spec.cells()).unwrap()];
    for (side, rows) in rows.into_iter().enumerate() {
        (0..rows).for_each(|_| sum[side * FullAuditSpec::BINS + bin(side == 0)] += 1);
    }
    AuditReport::of_histograms(&spec, &sum).unwrap().audit.epsilon
}

#[test]
fn trying_all_thresholds_rarely_proves_more_than_the_truth() {
    let mut draw = RandomDraws::new(1, "scores", 0);
    for rows in [[500, 500], [2000, 500]] {
        let wrong = (0..100).filter(|_| prove(rows, |_| draw.below(256)) > 0.0).count();
        assert!(wrong <= 5, "{wrong} of 100 audits found a leak that does not exist");
        // Randomised response with epsilon 1 reports the right half for 73.1 % of the rows.
        let mut respond =
            |is_member: bool| 128 * usize::from(is_member == draw.chance(0.731)) + draw.below(128);
        let found: Vec<f64> = (0..40).map(|_| prove(rows, &mut respond)).collect();
        assert!(found.iter().filter(|epsilon| **epsilon > 1.0).count() <= 2, "{found:?}");
        assert!(found.iter().sum::<f64>() / 40.0 > 0.6, "{found:?}");
    }
}

/// A model that has learned its rows by heart fits many other rows just as well. Only the rows that it gets wrong stand out.
#[test]
fn a_leak_among_the_worst_fits_is_found() {
    let mut row = 0;
    let epsilon = prove([1000, 1000], |is_member| {
        row += 1;
        if !is_member && row % 10 == 0 { 50 } else { 200 }
    });
    // The only tests are 100 right guesses of 100, and 1,000 of 1,900. They share the doubt.
    let share = (0.05 / 2.0f64).powf(0.01);
    assert!((epsilon - libm::log(share / (1.0 - share))).abs() < 1e-6, "{epsilon}");
}

/// Tests that `make test` leaves out for their length.
mod long {
    use super::*;

    #[test]
    fn noise_withstands_the_attacks_and_a_broken_sampler_raises_the_alarm() {
        let mut spec =
            TrainSpec::steps_for(schema(COLUMNS), ModelSpec::Mlp { hidden: 12, l2: 0.0 });
        spec.rounds = 120;
        let workload = Workload::Train(spec);
        let own = parties();
        let setting = setting(&workload, &own, 0.5);
        for (regime, alarm) in [(NoiseRegime::Hybrid, false), (NoiseRegime::NoPrivacy, true)] {
            let state = setting.train(regime, Draws::Aggregate(1), |_, _| {}).unwrap();
            let found = audited(&workload, &[(119, &state)], Some((0.5, 1e-6)));
            assert_eq!(found.audit.alarm, alarm, "{found:#?}");
            assert_eq!(found.lines().iter().any(|line| line.starts_with("ALARM")), alarm);
            let spec = audit_spec(&workload, &[(119, &state)], Some((0.5, 1e-6)));
            let full = audited_in_full(&[(ROWS / 2, ROWS / 2); 3], spec);
            assert_eq!(full.audit.alarm, alarm, "{:#?}", full.rates);
        }
    }
}
