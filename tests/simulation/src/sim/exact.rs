//! Attacks by the difference of two sums: over exact counts, and over the groups of one step.

use super::lab::{Lab, LabSize, SumKind};
use super::scenario::{ALL, refused, size};
use super::stage::{HonestSide, Submission, indicator};
use quorate_protocols::model::ModelState;
use quorate_protocols::policy::companions::{CompanionHistory, DataSet};
use quorate_protocols::rejection::{Code, Rejection};
use quorate_protocols::round::STEP_SUBMIT;
use quorate_protocols::round::messages::{PrepareVote, RoundOpen, SubmitHeader};
use quorate_protocols::wire::Signed;
use quorate_protocols::workload::{
    BoostSpec, Column, ColumnKind, DEFAULT_CODE, ModelSpec, Robust, RobustSpec, Schema, TableSpec,
    TrainSpec, TreeSpec, Workload,
};

fn text(rejection: Rejection) -> String {
    rejection.to_string()
}

fn schema() -> Schema {
    let column = |name: &str| Column {
        name: name.into(),
        kind: ColumnKind::Category { levels: vec!["n".into(), "s".into()] },
    };
    let classes = vec!["0".into(), "1".into()];
    Schema { columns: ["a", "b", "c"].map(column).into(), target: "t".into(), classes }
}

/// Some parties and two authorities; `most` take part.
fn stage(workload: Workload, most: u32, quorum: u32) -> HonestSide {
    let mut lab = Lab::new(5, &LabSize { parties: most.max(4), ..size(SumKind::Sum, 1) });
    (lab.manifest.workload, lab.manifest.code) = (workload, DEFAULT_CODE);
    (lab.manifest.max_parties, lab.manifest.quorum) = (most, quorum);
    HonestSide::of(lab, 5)
}

/// A round to which all of `parties` submitted.
fn entered(
    stage: &mut HonestSide,
    round: u32,
    parties: &[usize],
) -> Result<(Signed<RoundOpen>, Vec<Submission>), String> {
    let open = stage.sign(stage.opening(round, 0, parties));
    let members = stage.submit_all(parties, &open).map_err(text)?;
    Ok((open, members))
}

/// Opens a round's sum and tells everyone its result.
fn opened(
    stage: &mut HonestSide,
    (open, members): &(Signed<RoundOpen>, Vec<Submission>),
) -> Result<(), String> {
    stage.open_set(open, members).map_err(text)?;
    let record = stage.record(open, members);
    let model = changed(stage);
    stage.advance(&record, model).map_err(text)
}

/// Another model: no sum over one is opened twice.
fn changed(stage: &HonestSide) -> ModelState {
    let mut model = stage.model.clone();
    model.params.push(1);
    model
}

/// What the first authority says to a frozen set of `parties`, who would not enter the round themselves.
fn forced(
    stage: &mut HonestSide,
    open: &Signed<RoundOpen>,
    parties: &[usize],
    like: &Submission,
) -> Result<Signed<PrepareVote>, Rejection> {
    let label = open.peek()?.fields.label(&stage.lab.manifest);
    let length = stage.lab.manifest.step_bytes(open.peek()?.fields.round, STEP_SUBMIT)?;
    let mut members = Vec::new();
    for party in parties {
        let keys = &stage.lab.parties[*party];
        let mut header = SubmitHeader { label, ..like.header.peek()? };
        header.party = keys.entry.party.clone();
        header.ciphertext.len = length;
        let header = Signed::sign(header, &keys.identity).signed().clone();
        members.push(Submission { header, ciphertext: Vec::new() });
    }
    let freeze = stage.freeze(open, &members);
    let y = indicator(&open.peek()?.roster, &members);
    stage.promise(0, &freeze, &y)
}

/// A level of an exact tree without one of the parties of the level above: both count the same rows.
///
/// # Errors
/// When a party enters it, or a promise is given.
pub(super) fn levels_over_other_parties() -> Result<(), String> {
    let table = TableSpec { schema: schema(), bins: 2, max_rows: 100 };
    let spec = TreeSpec { table, depth: 3, max_frontier: 8, min_rows: 2, ignored: 0 };
    let mut stage = stage(Workload::Tree(spec), 4, 3);
    let (all, less) = (&ALL[..4], &ALL[..3]);
    // Nobody knows beforehand that one of those who are invited is left out.
    let first = entered(&mut stage, 0, all)?;
    let (open, members) = &first;
    let freeze = stage.freeze(open, &members[..3]);
    let y = indicator(&open.peek().map_err(text)?.roster, &members[..3]);
    let promise = stage.promise(0, &freeze, &y);
    refused(&stage, promise, Code::BelowFloor, &[])?;
    opened(&mut stage, &first)?;

    let open = stage.sign(stage.opening(1, 0, less));
    let submission = stage.submit(0, &open);
    refused(&stage, submission, Code::BadRoster, &[])?;
    let promise = forced(&mut stage, &open, less, &members[0]);
    refused(&stage, promise, Code::BelowFloor, &[])?;
    let second = entered(&mut stage, 1, all)?;
    opened(&mut stage, &second)
}

/// A second job is over the tables of an earlier one but for one party: the difference of both sums would show that party's.
///
/// # Errors
/// When a promise is given, or the same parties are refused.
pub(super) fn a_job_without_one_party() -> Result<(), String> {
    let train = TrainSpec::default_for(schema(), ModelSpec::LOGISTIC);
    let mut stage = stage(Workload::Train(train), 5, 3);
    let tables = stage
        .lab
        .parties
        .iter()
        .map(|keys| (DataSet { party: keys.entry.party.clone(), id: [0; 16] }, 0));
    let mut earlier = CompanionHistory::default();
    earlier.open(&tables.collect());
    stage.lab.authorities.iter_mut().for_each(|one| one.companions = Some(earlier.clone()));
    let (open, members) = entered(&mut stage, 0, &ALL)?;
    let freeze = stage.freeze(&open, &members[..4]);
    let y = indicator(&open.peek().map_err(text)?.roster, &members[..4]);
    let promise = stage.promise(0, &freeze, &y);
    refused(&stage, promise, Code::NoCompanions, &[])?;
    opened(&mut stage, &(open, members))
}

/// Parties are grouped anew, within a step and in the next one: their updates are nearly the same, and differences of such
/// sums would show them.
///
/// # Errors
/// When a party gives its values to another group.
pub(super) fn other_groups() -> Result<(), String> {
    let train = TrainSpec::default_for(schema(), ModelSpec::LOGISTIC);
    let spec = RobustSpec { train, robust: Robust::of_groups(3) };
    let mut stage = stage(Workload::Robust(spec), 9, 9);
    let groups = [[0, 1, 2], [3, 4, 5], [6, 7, 8]];
    let first = entered(&mut stage, 0, &groups[0])?;
    opened(&mut stage, &first)?;
    let refuses = |stage: &mut HonestSide, round: u32, others: &[usize]| {
        let open = stage.sign(stage.opening(round, 0, others));
        let again = stage.submit(1, &open);
        refused(stage, again, Code::BadRoster, &[])
    };
    refuses(&mut stage, 1, &[1, 3, 4])?;
    for (round, group) in (1..).zip(&groups[1..]) {
        let next = entered(&mut stage, round, group)?;
        opened(&mut stage, &next)?;
    }
    refuses(&mut stage, 3, &[0, 1, 3])?;
    let second = entered(&mut stage, 3, &groups[0])?;
    opened(&mut stage, &second)
}

/// A round of exact trees that nobody entered is announced, so that the next one is compared with nothing and may be
/// over other parties.
///
/// # Errors
/// When a party believes it, or a promise is given for the round after it.
pub(super) fn a_round_nobody_entered() -> Result<(), String> {
    let spec = BoostSpec { sketch: false, ..BoostSpec::default_for(schema()) };
    let mut stage = stage(Workload::Boost(spec), 3, 3);
    let first = entered(&mut stage, 0, &ALL[..3])?;
    opened(&mut stage, &first)?;
    let members = &first.1;

    let invented = stage.sign(stage.opening(1, 0, &ALL[..3]));
    let record = stage.record(&invented, members);
    let told = stage.tell(0, &record, changed(&stage).hash());
    refused(&stage, told, Code::OutOfOrder, &[])?;

    let before = (stage.head, stage.model.clone());
    (stage.head, stage.model) = (record.hash(), changed(&stage));
    let others = [0, 1, 3];
    let open = stage.sign(stage.opening(2, 0, &others));
    let promise = forced(&mut stage, &open, &others, &members[0]);
    refused(&stage, promise, Code::OutOfOrder, &[])?;
    (stage.head, stage.model) = before;
    let second = entered(&mut stage, 1, &ALL[..3])?;
    opened(&mut stage, &second)
}
