//! A vertical job of the three parties: each has other columns of the same rows.

use std::fmt::Write as _;

use quorate_client::api::JobSpec;
use quorate_client::party::{Party, PartyError, SumResult};
use quorate_client::table::Table;
use quorate_crypto::merkle::Hash;
use quorate_protocols::round::aggregator::Outcome;
use quorate_protocols::wire::Name;
use quorate_protocols::workload::{
    Block, Column, ColumnKind, LabelPrivacy, TargetKind, VerticalModel, VerticalSpec, Workload,
};

const ROWS: u32 = 40;
/// The last rows have no label: they get a score.
const SCORED: u32 = 4;

fn party(number: usize) -> Name {
    Name::new(&format!("p{number}")).expect("a name")
}

/// The job: one pass over the rows.
pub(crate) fn job() -> JobSpec {
    let kind = ColumnKind::Numeric { offset: 0.0, scale_log2: 3 };
    let block = |number| Block {
        party: party(number),
        columns: vec![Column { name: format!("x{number}"), kind: kind.clone() }],
    };
    let spec = VerticalSpec {
        blocks: (0..3).map(block).collect(),
        holder: party(0),
        target: "late".to_owned(),
        target_kind: TargetKind::Classes(vec!["no".to_owned(), "yes".to_owned()]),
        identifiers: vec!["id".to_owned()],
        model: VerticalModel::Logistic { taylor: false },
        l2: 1e-3,
        selection: 0.0,
        epochs: 1,
        batch: 20,
        learning_rate: 0.5,
        momentum: 0.5,
        labels: LabelPrivacy::Visible,
        static_features: false,
        lone_changes: false,
        max_rows: 100,
    };
    JobSpec {
        straggler_grace_seconds: 30.0,
        round_timeout_seconds: 30.0,
        ..JobSpec::of_workload("vertical", 3, Workload::Vertical(spec))
    }
}

fn table(name: &str) -> Table {
    let number = u32::from(name.ends_with('1')) + 2 * u32::from(name.ends_with('2'));
    let mut text = format!("id,x{number}{}\n", if number == 0 { ",late" } else { "" });
    for row in 0..ROWS {
        let _ = write!(text, "c{row},{}", (row * 7 + number * 5) % 8);
        if number == 0 {
            text += if row + SCORED >= ROWS { "," } else { [",no", ",yes"][row as usize % 2] };
        }
        text += "\n";
    }
    Table::parse(text.as_bytes()).expect("a table")
}

/// Trains until the job ends, and checks what it left. There are no sums of vectors.
pub(crate) async fn train(party: &Party, job: Hash) -> Result<Vec<SumResult>, PartyError> {
    // A score of one column gives it away.
    party.set_seen_alone(true);
    let finished = party.run_vertical(job, table(party.name().as_str())).await?;
    assert_eq!((finished.outcome, finished.rows.len()), (Outcome::Done, ROWS as usize));
    let scored = if party.name().as_str() == "p0" { SCORED as usize } else { 0 };
    assert_eq!(finished.scores.len(), scored);
    Ok(Vec::new())
}
