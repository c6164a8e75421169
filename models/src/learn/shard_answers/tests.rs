use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};

use quorate_crypto::merkle::Hash;
use quorate_protocols::model::ModelState;
use quorate_protocols::payload::OpenedSum;
use quorate_protocols::workload::{
    BoostSpec, Column, ColumnKind, ColumnRole, DEFAULT_CODE, EvaluateSpec, JobTerms, Schema,
    ScoredModel, StatsSpec, WeightBounds,
};

use super::*;
use crate::encoding::validation::seed_validation_by_values;
use crate::internal::{
    AnswerVisitor, FittedBlocks, RowSelection, ShardRunner, TableSketch, contribute_blocks,
    wrap_shards,
};
use crate::learn::learner::{Model, RoundInput};
use crate::rows::data::Dataset;
use crate::sample_jobs::{counts, exact, texts};
use crate::table::{OwnColumns, ReadOptions, Table};

/// Rows with twins, gaps, clipped numbers, unknown labels, and columns that are constant or no dates in the first rows.
fn make_rows() -> Vec<String> {
    let row = |id: u32| {
        let own = (id % 1300).wrapping_mul(0x9e37_79b9) >> 12;
        let cents = if id.is_multiple_of(17) { String::new() } else { (own % 4000).to_string() };
        let label = ["0", "1", "flu"]
            [usize::from(own % 4000 + own % 977 > 3000) + usize::from(id % 99 == 98)];
        let day = if id < 20 { "soon".to_owned() } else { format!("2026-03-{:02}", 1 + own % 28) };
        format!(
            "{cents},{},{},{day},{},{label}\n",
            ["n", "s", "x"][own as usize % 3],
            1 + own % 3,
            id / 1400
        )
    };
    (0..1500).map(row).collect()
}

fn to_origin(rows: &[String]) -> TableOrigin {
    let text = format!("cents,kind,w,day,late,y\n{}", rows.concat());
    TableOrigin::Program(Arc::new(move |options| Table::parse_with(text.as_bytes(), options)))
}

/// Shards of 20, 0, 480 and 1,000 rows. The last one loses its memo in every fourth request.
struct MemoryShards {
    shards: Vec<(TableOrigin, Mutex<Option<Vec<u8>>>)>,
    requests: AtomicUsize,
}

impl ShardRunner for MemoryShards {
    fn run(&self, request: &[u8], visit: &mut AnswerVisitor<'_>) -> Result<(), LearnError> {
        let loses = self.requests.fetch_add(1, Ordering::Relaxed).is_multiple_of(4);
        for (number, (rows, memo)) in self.shards.iter().enumerate() {
            let known = memo.lock().unwrap().take().filter(|_| !loses || number < 3);
            let (answer, new) =
                answer_request(request, (number, known.as_deref()), || Ok(rows.clone()))?;
            *memo.lock().unwrap() = new.or(known);
            visit(&answer)?;
        }
        Ok(())
    }
}

/// Returns the same rows in one table, and in shards in another order.
fn read_both() -> [Table; 2] {
    let rows = make_rows();
    let shards = [&rows[..20], &[], &rows[1020..], &rows[20..1020]];
    let shards = shards.map(|own| (to_origin(own), Mutex::default())).into();
    let runner = Arc::new(MemoryShards { shards, requests: AtomicUsize::new(0) });
    let (rename, units) = ([("cents".into(), "x".into())].into(), [("x".into(), 0.01)].into());
    let own = OwnColumns { rename, units, ..OwnColumns::default() };
    [to_origin(&rows), wrap_shards(to_origin(&rows[..50]), runner)].map(|origin| {
        let mut table = origin.read(&ReadOptions::default()).unwrap();
        table.adapt(&own).unwrap();
        table
    })
}

fn make_schema() -> Schema {
    let columns = vec![
        Column { name: "x".into(), kind: ColumnKind::Numeric { offset: 0.0, scale_log2: 5 } },
        Column { name: "kind".into(), kind: ColumnKind::Category { levels: texts(&["n", "s"]) } },
    ];
    Schema { columns, target: "y".into(), classes: texts(&["0", "1"]) }
}

/// Checks that both tables give the same words in every round, and returns the last state.
fn check_rounds(workload: &Workload) -> ModelState {
    let job = exact(workload.clone());
    let fitted = read_both().map(|table| FittedBlocks::of_job(&table, &job, "p").unwrap());
    let [whole, sharded] = fitted.each_ref().map(|own| {
        let losses: Vec<_> = own
            .losses
            .iter()
            .map(|own| (own.rows, own.clipped, own.unknown, own.missing))
            .collect();
        (
            own.rows.rows(),
            own.rows.count(),
            own.notes.len(),
            own.unknown_classes,
            own.role_fault.is_none(),
            losses,
        )
    });
    assert_eq!(whole, sharded);
    let (mut state, mut learners) =
        (ModelState::initial(workload, &DEFAULT_CODE, &Hash([0; 32])), [None, None]);
    for round in 0..workload.rounds() {
        let model = Model { code: &DEFAULT_CODE, state: &state };
        let turn = RoundInput { model, data: &Dataset::empty(), party: "p", round };
        let [whole, sharded] = [0, 1].map(|at| {
            contribute_blocks(&mut learners[at], workload, &turn, &fitted[at].rows).unwrap()
        });
        assert!(whole == sharded, "round {round}");
        let next =
            state.advance(workload, round, &OpenedSum { rows: whole.0, body: whole.1 }).unwrap();
        if core::mem::replace(&mut state, next) == state {
            break;
        }
    }
    state
}

#[test]
fn shards_add_up_to_the_rounds_of_one_table() {
    let settle =
        |workload: Workload| workload.settled(&JobTerms { parties: 3, ..JobTerms::default() });
    let mut with_roles = make_schema();
    with_roles.add_role("w", ColumnRole::Weight(WeightBounds::new(3.0, None)));
    with_roles.add_role("day", ColumnRole::ValidationDate);
    for (schema, max_rows) in [(make_schema(), 1 << 20), (with_roles, 1000)] {
        let plain = BoostSpec {
            trees: 6,
            depth: 2,
            edition: 4,
            seed: seed_validation_by_values(1),
            ..BoostSpec::default_for(schema)
        };
        let plain = BoostSpec { held_out_permille: 250, patience: 6, max_rows, ..plain };
        for spec in [plain.clone().into_sealed(), plain] {
            let terms =
                JobTerms { parties: 3, held_out_permille: Some(250), ..JobTerms::default() };
            let workload = Workload::Boost(spec).settled(&terms);
            let state = check_rounds(&workload);
            assert!(trees(&state).unwrap().trees[0].nodes.len() > 1);
            let model = ScoredModel::new(&workload, DEFAULT_CODE, &state);
            check_rounds(&settle(Workload::Evaluate(EvaluateSpec::of_model(model).unwrap())));
        }
    }
    for max_rows in [1000, 1 << 30] {
        check_rounds(&settle(Workload::Stats(StatsSpec {
            schema: make_schema(),
            by: Vec::new(),
            max_rows,
        })));
    }
}

#[test]
fn shards_have_the_sketch_of_one_table() {
    let trees = Workload::Boost(BoostSpec::default_for(make_schema()));
    let selections = [RowSelection::of(&trees), RowSelection::default()];
    let [whole, sharded] = read_both().map(|table| {
        let sketches = TableSketch::of_table(&table, &[3; 16], &selections);
        table.check_decoding().unwrap();
        let mut all = serde_json::to_value(sketches).unwrap();
        (0..2).for_each(|selection| all[selection][1]["order"] = 0.into());
        all
    });
    assert!(whole == sharded);
}

#[test]
fn a_job_that_does_not_add_up_never_gets_the_sample() {
    let [_, sharded] = read_both();
    let numbered = BoostSpec { held_out_permille: 200, ..BoostSpec::default_for(make_schema()) };
    for (workload, remedy) in
        [(counts([], "y", 5000), "toArrow"), (Workload::Boost(numbered), "create it again")]
    {
        let refused = FittedBlocks::of_job(&sharded, &exact(workload), "p").err().unwrap();
        assert!(refused.to_string().contains(remedy), "{refused}");
    }
}
