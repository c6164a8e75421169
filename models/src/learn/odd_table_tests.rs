//! Whatever stands in a table, and whatever a job asks: the party contributes, and others cannot see what the table holds.

use quorate_crypto::fixed::FixedPoint;
use quorate_crypto::merkle::Hash;
use quorate_crypto::sum::Ring;
use quorate_protocols::model::ModelState;
use quorate_protocols::payload::{OpenedSum, plaintext_bytes};
use quorate_protocols::policy::Unit;
use quorate_protocols::workload::{
    AuditSpec, AuditedTraining, BayesSpec, BoostSpec, Column, ColumnKind, DEFAULT_CODE,
    EvaluateSpec, EvaluatedSpec, FairBy, FairSpec, Fairness, LocalSpec, Missing, ModelSpec,
    NextSpec, Packed, Quantity, RealTarget, Robust, RobustBy, RobustSpec, Schema, ScoredModel,
    Splits, StatsSpec, StepSpec, TableSpec, TrainSpec, TreeSpec, TuneKey, TuneSpec, Workload,
};
use rand_chacha::ChaCha20Rng;
use rand_core::{Rng as _, SeedableRng as _};

use super::learner::{Learner, Model, RoundInput, contribute};
use crate::rows::data::Dataset;
use crate::rows::fit::Fitted;
use crate::table::{ReadOptions, Table};

/// Draws of one seed.
struct SeededDraws(ChaCha20Rng);

impl SeededDraws {
    fn below(&mut self, most: u64) -> u64 {
        self.0.next_u64() % most
    }

    fn of<T: Clone>(&mut self, all: &[T]) -> T {
        all[usize::try_from(self.below(all.len() as u64)).unwrap()].clone()
    }
}

const HEADER: &str = "region,amount,tiny,since,member,t";

/// A table of any length. In some only few cells are odd, in others nearly all.
fn table(dice: &mut SeededDraws) -> Table {
    let (rows, odd) = (dice.of(&[0, 1, 2, 7, 40, 60]), dice.of(&[0, 1, 10]));
    let mut text = format!("{HEADER}\n");
    for row in 0..rows {
        let cells = [
            dice.of(&["n", "s", "elsewhere"]).to_owned(),
            format!("{}", dice.below(20_000)),
            dice.of(&["0", "1e-9", "5", "-5"]).to_owned(),
            dice.of(&["2026-01-05", "1999-12-31", ""]).to_owned(),
            dice.of(&["yes", "no"]).to_owned(),
            dice.of(&["0", "1", "2"]).to_owned(),
        ];
        let cells = cells.map(|cell| {
            let odd = dice.below(10) < odd;
            if odd { dice.of(&["", "abc", "1e300", "-7", "2", "n", "9"]).to_owned() } else { cell }
        });
        text += &format!("{},k{row}\n", cells.join(","));
    }
    let options = ReadOptions { rowless: true, ..ReadOptions::default() };
    Table::parse_with(text.replacen('\n', ",key\n", 1).as_bytes(), &options).unwrap()
}

fn schema(dice: &mut SeededDraws) -> Schema {
    let number = |scale_log2| ColumnKind::Numeric { offset: 0.0, scale_log2 };
    let kinds = [
        ("region", ColumnKind::Category { levels: vec!["n".into(), "s".into()] }),
        ("amount", number(dice.of(&[14, 3, 900, -900]))),
        ("tiny", number(dice.of(&[3, -20]))),
        (
            "since",
            ColumnKind::Measure {
                of: Quantity::Days,
                offset: 0.0,
                scale_log2: 15,
                missing: dice.of(&[Missing::Marked, Missing::Centre, Missing::Refused]),
            },
        ),
    ];
    let columns = kinds.map(|(name, kind)| Column { name: name.into(), kind }).into();
    // A class that no table has, for some.
    let classes =
        dice.of(&[vec!["0", "1"], vec!["0", "1", "2"], vec!["7", "9"], vec!["8", "nobody"]]);
    Schema {
        columns,
        target: "t".into(),
        classes: classes.into_iter().map(str::to_owned).collect(),
    }
}

fn training(dice: &mut SeededDraws, schema: Schema) -> TrainSpec {
    let l2 = dice.of(&[0.0, 1e-3, 1e6]);
    let model = dice.of(&[
        ModelSpec::Logistic { l2 },
        ModelSpec::Svm { l2 },
        ModelSpec::Mlp { hidden: 3, l2 },
    ]);
    let local = LocalSpec {
        epochs: dice.of(&[1, 3, 60]),
        batch: dice.of(&[0, 1, 7]),
        learning_rate: dice.of(&[f64::MIN_POSITIVE, 0.1, 1e3]),
        prox_mu: dice.of(&[0.0, 1e6]),
    };
    TrainSpec { rounds: 3, local, ..TrainSpec::default_for(schema, model) }
}

/// A model that is trained on one table, if it can be.
fn trained(workload: Workload, dice: &mut SeededDraws) -> Option<ScoredModel> {
    let data = Fitted::new(&table(dice), &workload, "elsewhere").unwrap().rows;
    let state = super::plaintext_reference::alone(&workload, &DEFAULT_CODE, &data).ok()?;
    Some(ScoredModel::new(&workload, DEFAULT_CODE, &state))
}

/// A job of the kind with this number, with settings of all sizes.
fn job(kind: u64, dice: &mut SeededDraws) -> Option<Workload> {
    let schema = schema(dice);
    let max_rows = dice.of(&[10, 1000]);
    let train = TrainSpec { max_rows, ..training(dice, schema.clone()) };
    let boost = BoostSpec {
        trees: 2,
        depth: 2,
        min_rows: 1,
        l2: dice.of(&[0.0, 5.0]),
        learning_rate: dice.of(&[0.1, 10.0]),
        max_step: dice.of(&[0.0, 4.0]),
        splits: dice.of(&[Splits::Best, Splits::Random]),
        held_out_permille: dice.of(&[0, 500]),
        pair_bits: dice.of(&[0, 12]),
        max_rows,
        ..BoostSpec::default_for(schema.clone())
    };
    let bins = TableSpec { schema: schema.clone(), bins: 3, max_rows };
    Some(match kind {
        0 => Workload::Train(train),
        1 => Workload::Train(TrainSpec {
            model: ModelSpec::LOGISTIC,
            local: LocalSpec::NEWTON,
            ..train
        }),
        2 => Workload::Evaluated(EvaluatedSpec { train, held_out_permille: dice.of(&[10, 500]) }),
        3 => {
            let unit = dice.of(&[Unit::Record, Unit::Party]);
            let clip = dice.of(&[1e-4, 1.0, 100.0]);
            let steps = StepSpec { unit, clip, learning_rate: 1e3, momentum: 0.9 };
            Workload::Train(TrainSpec { steps: Some(steps), ..train })
        }
        4 => {
            let by = dice.of(&[FairBy::Weights, FairBy::Penalty]);
            let fair = Fairness { column: "region".into(), by, strength: 0.5 };
            let steps =
                StepSpec { unit: Unit::Record, clip: 1.0, learning_rate: 1.0, momentum: 0.0 };
            let steps = (dice.below(2) == 0).then_some(steps);
            Workload::Fair(FairSpec { train: TrainSpec { steps, ..train }, fair })
        }
        5 => {
            let by = dice.of(&[RobustBy::Median, RobustBy::Legato]);
            Workload::Robust(RobustSpec { train, robust: Robust { by, ..Robust::of_groups(1) } })
        }
        6 => Workload::Tree(TreeSpec { table: bins, depth: 3, ..TreeSpec::default_for(schema) }),
        7 => Workload::Bayes(BayesSpec { table: bins, smoothing: 0 }),
        8 => Workload::Stats(StatsSpec {
            schema,
            by: vec![vec!["region".into(), "t".into()]],
            max_rows,
        }),
        9 => Workload::Boost(boost),
        10 => {
            let target = RealTarget { offset: 0.0, scale_log2: dice.of(&[2, -9]) };
            let schema = Schema { classes: Vec::new(), ..schema };
            Workload::Boost(BoostSpec { schema, real: Some(target), ..boost })
        }
        11 => {
            let of = dice.of(&[Workload::Train(train), Workload::Boost(boost)]);
            let mut tune = TuneSpec { settings: 4, folds: 2, sample: 100, ..TuneSpec::of(&of)? };
            tune.ranges = [(TuneKey::LearningRate, [0.01, 10.0])].into();
            Workload::Tune(tune)
        }
        12 => {
            let of = dice.of(&[Workload::Train(train), Workload::Boost(boost)]);
            let spec = EvaluateSpec::of_model(trained(of, dice)?).ok()?;
            Workload::Evaluate(EvaluateSpec { by: vec!["region".into()], max_rows, ..spec })
        }
        13 => {
            let ScoredModel { workload, code, state } = trained(Workload::Train(train), dice)?;
            let mut schema = schema;
            let kind = ColumnKind::Category { levels: vec!["yes".into()] };
            schema.columns.push(Column { name: "member".into(), kind });
            let training = AuditedTraining::new(&workload, code, &[(1, &state)]);
            let training = Packed(Box::new(training));
            Workload::Audit(AuditSpec { schema, training, member: Some("member".into()), max_rows })
        }
        14 => {
            let ScoredModel { workload, state, .. } = trained(Workload::Train(train), dice)?;
            Workload::Next(Box::new(NextSpec { workload, first: 1, state }))
        }
        _ => return None,
    })
}

/// Kinds of [`job`].
const KINDS: u64 = 15;

/// A party's table, and what learns from it.
struct TestBank {
    name: &'static str,
    rows: Dataset,
    kept: Option<Box<dyn Learner>>,
}

/// Two tables of a party that are equally long, and everything else equal: it contributes to every round of every job, and
/// nothing that others see tells the tables apart.
#[test]
fn no_table_keeps_a_party_from_any_round() {
    let (mut seen, mut rounds) = (vec![0; usize::try_from(KINDS).unwrap()], 0);
    for seed in 0..KINDS * 60 {
        let mut dice = SeededDraws(ChaCha20Rng::seed_from_u64(seed));
        let Some(workload) = job(seed % KINDS, &mut dice) else { continue };
        let clip = dice.of(&[64.0, 1e-3]);
        let code = match workload.fixes_code() {
            true => DEFAULT_CODE,
            false => FixedPoint { frac_bits: 24, clip },
        };
        let rings = workload.check_ring(Ring::Z64, 3, &code);
        if workload.check().is_err() || rings.is_err() {
            continue;
        }
        seen[usize::try_from(seed % KINDS).unwrap()] += 1;
        let mut bank = |name| {
            let rows = Fitted::new(&table(&mut dice), &workload, name).unwrap().rows;
            TestBank { name, rows, kept: None }
        };
        let mut banks = [bank("a"), bank("a"), bank("b"), bank("c")];
        let mut state = ModelState::initial(&workload, &code, &Hash([5; 32]));
        for round in 0..workload.rounds() {
            let payload = workload.payload(round).unwrap();
            let mut sum = OpenedSum { rows: 0, body: Vec::new() };
            for (number, TestBank { name, rows, kept }) in banks.iter_mut().enumerate() {
                let model = Model { code: &code, state: &state };
                let turn = RoundInput { model, data: rows, party: name, round };
                let given = contribute(kept, &workload, &turn);
                let (rows, body) =
                    given.unwrap_or_else(|error| panic!("{seed}, {name}: {error} {workload:?}"));
                let most = workload.max_rows();
                // The length is that of the payload, and no value is beyond its bound.
                plaintext_bytes(&payload, Ring::Z64, &code, most, rows, &body)
                    .unwrap_or_else(|error| panic!("{seed}, {name}: {error} {workload:?}"));
                if number > 0 {
                    sum.rows += rows;
                    sum.body.resize(body.len(), 0);
                    sum.body.iter_mut().zip(body).for_each(|(sum, own)| *sum += own);
                }
            }
            rounds += 1;
            match state.advance(&workload, round, &sum) {
                Ok(next) => state = next,
                // Everybody sees the sum, and the job ends at all parties.
                Err(error) => {
                    println!("{seed}: round {round} of {} rows: {error}", sum.rows);
                    break;
                }
            }
        }
    }
    println!("{rounds} rounds, of jobs by kind: {seen:?}");
    assert!(seen.iter().all(|jobs| *jobs >= 10), "{seen:?}");
}

/// A party works on as many rows whether they count or not.
#[test]
fn a_table_without_rows_of_the_job_takes_as_much_work() {
    for seed in 0..KINDS * 4 {
        let mut dice = SeededDraws(ChaCha20Rng::seed_from_u64(seed));
        let Some(workload) = job(seed % KINDS, &mut dice) else { continue };
        let rows = |label: &str| {
            let rows: String = (0..1200).map(|row| format!("n,{row},1,,yes,{label},k\n")).collect();
            let text = format!("{HEADER},key\n{rows}");
            let fitted = Fitted::new(&Table::parse(text.as_bytes()).unwrap(), &workload, "a");
            let rows = fitted.unwrap().rows;
            (rows.rows, rows.count() > 0)
        };
        let class = workload.schema().unwrap().classes.first().cloned();
        let (with, without) = (rows(class.as_deref().unwrap_or("1")), rows("none"));
        assert_eq!((with.0, without.1), (without.0, false), "{workload:?}");
    }
}
