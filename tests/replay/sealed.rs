//! Sealed trees of the three parties, which must be those of a training in the clear.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::path::Path;

use anyhow::{Result, ensure};
use quorate_client::api::JobSpec;
use quorate_client::party::Party;
use quorate_client::rows::data::Dataset;
use quorate_client::table::Table;
use quorate_client::trainer::{Contribution, LocalTraining, TableTrainer};
use quorate_crypto::merkle::Hash;
use quorate_protocols::job::Manifest;
use quorate_protocols::round::aggregator::Outcome;
use quorate_protocols::workload::{
    BoostSpec, Column, ColumnKind, JobTerms, ModelState, Schema, Workload,
};

#[path = "../seeded_trees.rs"]
mod seeded_trees;

const ROWS: usize = 150;

fn workload() -> Workload {
    let kind = ColumnKind::Numeric { offset: 0.0, scale_log2: 4 };
    let columns = vec![Column { name: "x".to_owned(), kind }];
    let schema = Schema {
        columns,
        target: "late".to_owned(),
        classes: vec!["no".to_owned(), "yes".to_owned()],
    };
    let spec = BoostSpec {
        trees: 4,
        depth: 2,
        sketch: false,
        ..BoostSpec::default_for(schema).with_sealed_defaults()
    };
    Workload::Boost(spec).settled(&JobTerms { parties: 3, ..JobTerms::default() })
}

pub(crate) fn job() -> JobSpec {
    JobSpec {
        straggler_grace_seconds: 30.0,
        round_timeout_seconds: 30.0,
        sealed: Some(true),
        ..JobSpec::of_workload("sealed", 3, workload())
    }
}

fn table(name: &str) -> String {
    let mut text = "x,late\n".to_owned();
    for row in (0..ROWS).map(|row| row * usize::from(name.as_bytes()[1]) + row / 7) {
        let _ = writeln!(
            text,
            "{},{}",
            row % 13,
            if (row % 13 > 4) == (row % 9 > 0) { "yes" } else { "no" }
        );
    }
    text
}

/// Hides the party's memory of tables from a trainer, because that memory needs a thread of its own.
pub(crate) struct WithoutMemory(pub(crate) TableTrainer);

impl LocalTraining for WithoutMemory {
    fn contribution(
        &mut self,
        job: &Manifest,
        round: u32,
        state: &ModelState,
    ) -> Result<Contribution> {
        self.0.contribution(job, round, state)
    }
}

/// Trains until the job ends, and compares the model.
pub(crate) async fn train(party: &Party, job: Hash, folder: &Path) -> Result<()> {
    let file = folder.join(format!("{}.csv", party.name()));
    std::fs::write(&file, table(party.name().as_str()))?;
    let finished =
        party.run(job, WithoutMemory(TableTrainer::new(party.name().clone(), file))).await?;
    ensure!(finished.outcome == Outcome::Done, "{:?}", finished.outcome);
    let (workload, rows, mut tables) = (workload(), Vec::from_iter(0..ROWS), BTreeMap::new());
    for name in ["p0", "p1", "p2"] {
        tables.insert(
            name.to_owned(),
            Dataset::of_job(&Table::parse(table(name).as_bytes())?, &workload, &rows)?.0,
        );
    }
    let expected = seeded_trees::train_in_clear(&party.manifest(job).await?, &tables)?;
    ensure!(expected.sealed_trees().iter().any(|tree| tree.nodes.len() > 1), "no tree splits");
    ensure!(*finished.model == expected, "the trees differ from those in the clear");
    Ok(())
}
