//! Makes a vertical job from the parties' schemas, for the program and for Python.

use anyhow::{Context as _, bail, ensure};
use quorate_protocols::policy::OWNER_DELTA;
use quorate_protocols::wire::Name;
use quorate_protocols::workload::{
    BATCH_PER_FEATURE, Block, LabelPrivacy, TargetKind, VerticalModel, VerticalSpec, VerticalTrees,
};

use crate::schema_file::PartySchema;

/// Rows of one party that the job allows.
const MAX_ROWS: u64 = 1 << 20;
/// Rows of a batch, where the columns ask for no more.
const BATCH: u64 = 256;

/// One party of a vertical job.
pub struct VerticalMember {
    pub name: Name,
    /// What messages call its schema.
    pub label: String,
    pub schema: PartySchema,
}

/// What the author of a vertical job has chosen.
#[derive(Default)]
pub struct VerticalRequest<'a> {
    pub label_holder: Option<&'a Name>,
    /// `logistic`, which is the default, `svm` or `boost`.
    pub model: Option<&'a str>,
    /// Trees, or passes over the rows.
    pub rounds: Option<u32>,
    pub epsilon: Option<f64>,
}

/// Returns the quorum of a job whose author has named none, by the key of its workload's table.
#[must_use]
pub fn choose_quorum(table: &str, parties: u32) -> u32 {
    // Neither the label holder nor the network counts.
    match table {
        "vertical" => 2,
        "payments" => parties.saturating_sub(1),
        _ => parties,
    }
}

/// Returns the job of these `members`.
///
/// # Errors
/// If not exactly one of them has a target, or their identifiers differ.
pub fn plan_vertical(
    members: Vec<VerticalMember>,
    request: &VerticalRequest<'_>,
) -> anyhow::Result<VerticalSpec> {
    let (mut blocks, mut identifiers) = (Vec::new(), Vec::new());
    let mut holder: Option<(Name, String, Vec<String>)> = None;
    for VerticalMember { name: party, label, schema } in members {
        let file = schema.adapted();
        ensure!(
            !file.identifiers.is_empty(),
            "{label} has no column that identifies a row; infer it with --identifier COLUMN"
        );
        if identifiers.is_empty() {
            identifiers.clone_from(&file.identifiers);
        }
        ensure!(
            identifiers == file.identifiers,
            "{label} identifies rows by {}, but other files use {}; add a `rename` line to it",
            file.identifiers.join(", "),
            identifiers.join(", ")
        );
        let may_hold = request.label_holder.is_none_or(|name| *name == party);
        if let Some(target) = file.target.filter(|_| may_hold) {
            if let Some((first, ..)) = &holder {
                bail!("{first} and {party} both have a target; choose one with --label-holder");
            }
            ensure!(
                !file.classes.is_empty(),
                "{target} is a number, whose offset and scale only a job file can set; if it holds \
                 classes, add --categorical {target}"
            );
            holder = Some((party.clone(), target, file.classes));
        }
        blocks.push(Block { party, columns: file.columns });
    }
    let (holder, target, classes) = holder.context(
        "the label holder has no schema file with a target; infer it with --target COLUMN",
    )?;
    blocks.sort_by(|a, b| a.party.cmp(&b.party));
    let passive = blocks.iter().filter(|block| block.party != holder);
    let widest = passive.map(Block::features).max().unwrap_or(0);
    let usual = VerticalTrees::default();
    let trees = VerticalTrees { trees: request.rounds.unwrap_or(usual.trees), ..usual };
    let model = match request.model.unwrap_or("logistic") {
        "logistic" if classes.len() > 2 => VerticalModel::Softmax,
        "logistic" => VerticalModel::Logistic { taylor: false },
        "svm" => VerticalModel::Svm,
        "boost" if classes.len() > 2 => {
            bail!("vertical trees need two classes; use --model logistic")
        }
        "boost" => VerticalModel::Boost(trees),
        _ => bail!("a vertical job supports only --model logistic, svm or boost"),
    };
    let epochs = request.rounds.unwrap_or(5);
    let spec = VerticalSpec {
        blocks,
        holder,
        target,
        target_kind: TargetKind::Classes(classes),
        identifiers,
        model,
        l2: 1e-3,
        selection: 0.0,
        epochs,
        batch: u32::try_from(BATCH.max(BATCH_PER_FEATURE * widest).next_power_of_two())?,
        // Small steps: the noise on the labels, not their number, decides how good a model gets.
        learning_rate: 0.05,
        momentum: 0.5,
        labels: LabelPrivacy::Noise { epsilon: request.epsilon.unwrap_or(4.0), delta: OWNER_DELTA },
        static_features: epochs > 1,
        lone_changes: false,
        max_rows: MAX_ROWS,
    };
    Ok(if spec.trees().is_some() { spec.with_trees(trees) } else { spec })
}
