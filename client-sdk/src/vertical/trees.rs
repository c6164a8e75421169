//! Drives one party through a job of boosted trees over columns, from the alignment of rows to the last model.

use std::collections::BTreeSet;
use std::sync::Arc;

use quorate_crypto::merkle::Hash;
use quorate_models::vertical::block;
use quorate_models::vertical::rows::{OwnRows, list_labelled};
use quorate_models::vertical::trees::{
    LastModel, TreePart, TreeReasons, find_revealed, hash_rows, read_columns, warn_of_rare_class,
};
use quorate_protocols::fedv::party::trees::TreePartyJob;
use quorate_protocols::fedv::trees::OPENED_BITS;
use quorate_protocols::fedv::trees::grow::{DrawnTree, TreeGrower};
use quorate_protocols::fedv::trees::worker::TreeWorker;
use quorate_protocols::fedv::{spec, tree_spec};
use quorate_protocols::job::{Manifest, Outcome};
use quorate_protocols::rejection::{Code, Rejection};
use quorate_protocols::wire::{Name, decode_own, encode};
use quorate_protocols::workload::VerticalSpec;
use serde::de::DeserializeOwned;

use super::parts::{check_authorities, check_revealed};
use super::rows::align_rows;
use super::tree_steps::TreeRun;
use super::{AlignedParty, can_pay, learn};
use crate::api::Hex32;
use crate::erasure::check_not_erased;
use crate::error::PartyError;
use crate::event::PartyEvent;
use crate::host::Host;
use crate::learn::LearnError;
use crate::peers::Peers;
use crate::peers::running_jobs::take_part;
use crate::policy::Policy;
use crate::policy::admission::admit;
use crate::policy::key_rules::choose_key_rule;
use crate::policy::table_memory::TableMemory;
use crate::records::{OTHERS, ROWS, TREE_MACHINE};
use crate::store::Batch;
use crate::table::Table;
use crate::work::{Compiled, off_thread};

/// Kind of the records of a party's trees, by job and step.
pub(super) const TREES: &str = "vertical-trees";
/// Kind of the records of the passive parties in whose sum this party's score was, by training job.
pub(super) const ROSTERS: &str = "vertical-tree-rosters";
/// Kind of the records of a finished job's [`TreePart`].
pub(super) const PART: &str = "vertical-tree-part";

/// What a job of boosted trees over columns left at a party.
#[derive(Clone)]
#[non_exhaustive]
pub struct VerticalTreesFinished {
    /// How the job ended.
    pub outcome: Outcome,
    /// The job's manifest, for [`TreePart::document`]. A request for it would show the aggregator when the last model was ready.
    pub manifest: Arc<Manifest>,
    /// The party's trees, and at the label holder the last model.
    pub part: TreePart,
    /// The common rows without a label, from 0 and in the order of the party's table. Empty unless the job is done.
    pub scored: Vec<usize>,
    /// At the label holder: for each of `scored`, the probability of the positive class or the predicted number.
    pub scores: Vec<f64>,
    /// At the label holder: for each of `scored`, the other parties' summed score.
    pub others: Vec<f64>,
    /// Whether this party was there when the rows were scored.
    pub(crate) is_scored: bool,
}

impl VerticalTreesFinished {
    /// Returns the exact Shapley values of the scored rows. `table` must be the table that the job ran with.
    ///
    /// # Errors
    /// As [`TreePart::explain`].
    pub fn reasons(&self, table: &Table) -> Result<TreeReasons, LearnError> {
        self.part.explain(table, &self.scored, &self.others)
    }
}

pub(super) async fn load<T: DeserializeOwned>(
    peers: &Peers,
    kind: &str,
    key: &str,
) -> Result<Option<T>, PartyError> {
    let bytes = peers.store.get_record(kind, key).await?;
    Ok(bytes.map(|bytes| decode_own(&bytes)).transpose()?)
}

/// Returns the records under a job, in the order of their keys.
async fn list<T: DeserializeOwned>(
    peers: &Peers,
    kind: &str,
    job: &Hex32,
) -> Result<Vec<T>, PartyError> {
    let mut records = peers.store.list_records(kind, &format!("{job}/")).await?;
    records.sort_by(|a, b| a.0.cmp(&b.0));
    Ok(records.iter().map(|(_, bytes)| decode_own(bytes)).collect::<Result<Vec<T>, Rejection>>()?)
}

/// Returns whether this party has reached the scores of a `training`, after which it grows no more trees. The label holder
/// counts, because it keeps no part without all scores.
async fn has_reached_scores(
    peers: &Peers,
    spec: &VerticalSpec,
    training: &Hex32,
) -> Result<bool, PartyError> {
    Ok(spec.holder == peers.name
        || load::<BTreeSet<Name>>(peers, ROSTERS, &training.to_string()).await?.is_some())
}

pub(super) fn list_authorities(manifest: &Manifest) -> Vec<Name> {
    manifest.authorities.iter().map(|key| key.name.clone()).collect()
}

/// Returns this party's part of the earlier job whose trees a job scores with, if it names one.
async fn load_earlier(peers: &Peers, manifest: &Manifest) -> Result<Option<TreePart>, PartyError> {
    let Some(job) = tree_spec(manifest)?.trees_of else { return Ok(None) };
    let refuse = |why: String| PartyError::from(Rejection::new(Code::BadManifest, why));
    let part = load::<TreePart>(peers, PART, &job.to_string()).await?;
    // The last model knows nothing of a party that was away when the training's rows were scored.
    let was_scored = has_reached_scores(peers, spec(manifest)?, &job).await?;
    let part = part.filter(|_| was_scored).ok_or_else(|| {
        refuse(format!("this store has no finished trees of job {job}; start the party on the --store that took part until the end"))
    })?;
    let (now, before) = (spec(manifest)?, &part.spec);
    if (&now.blocks, &now.identifiers, &now.holder, &now.target_kind)
        != (&before.blocks, &before.identifiers, &before.holder, &before.target_kind)
    {
        return Err(refuse(format!(
            "the blocks, identifiers, label holder or target_kind differ from those of job {job}; copy them from its job file"
        )));
    }
    check_authorities(manifest, &job, &part.authorities)?;
    Ok(Some(part))
}

/// Reads the aligned rows, and returns their worker and their keyed hash.
async fn prepare(
    peers: &Peers,
    (manifest, trained): (&Manifest, Option<&[u8]>),
    (table, rows): (&Arc<Table>, &[u32]),
    trees: Vec<DrawnTree>,
) -> Result<(TreeWorker, Hash), PartyError> {
    let (spec, settings) = (spec(manifest)?.clone(), *tree_spec(manifest)?);
    let (table, me, trained) = (Arc::clone(table), peers.name.clone(), trained.map(<[u8]>::to_vec));
    let rows: Vec<usize> = rows.iter().map(|row| *row as usize).collect();
    let read = move || -> Result<(TreeWorker, Hash, Option<String>), LearnError> {
        let columns =
            read_columns(&table, &spec.block(&me).ok_or(LearnError::State)?.columns, &rows)?;
        let labels = trained
            .as_ref()
            .filter(|_| spec.needs_target())
            .map(|_| block::fill_targets(&table, &spec, &rows))
            .transpose()?;
        let warning = labels
            .as_ref()
            .and_then(|(targets, has_label)| warn_of_rare_class(&spec, targets, has_label));
        let targets = labels.as_ref().map(|(targets, _)| targets);
        let hash = hash_rows(&columns, targets);
        let grower = TreeGrower::new(settings, columns, rows.len(), trees);
        Ok((TreeWorker::new(grower, targets, trained), hash, warning))
    };
    let (worker, hash, warning) = off_thread(read).await?.map_err(learn)?;
    if let Some(detail) = warning {
        peers.report(&PartyEvent::DataNote { detail });
    }
    Ok((worker, Hash(*peers.keys.identity.derive_seed("quorate/tree-rows/1", &hash.0).expose())))
}

/// A job whose remaining work needs no service.
struct EndedTreeRun<'a> {
    steps: TreeRun<'a>,
    outcome: Outcome,
    table: Arc<Table>,
    /// The aligned rows, by their position in the party's table.
    rows: Vec<u32>,
    /// In a scoring job, this party's part of the training.
    earlier: Option<TreePart>,
}

async fn run<'a>(
    peers: &'a Peers,
    policy: &'a Policy,
    job: Hex32,
    mut table: Table,
) -> Result<EndedTreeRun<'a>, PartyError> {
    let id = job.to_string();
    check_not_erased(&peers.store, &job).await?;
    let known = Host::<TreePartyJob>::load(&peers.store, TREE_MACHINE, &id).await?;
    let admitted =
        admit(peers, policy, job, known.as_ref().map(|machine| machine.manifest())).await?;
    table.match_keys(choose_key_rule(admitted.manifest()));
    let table = Arc::new(table);
    let (machine, worker, rows, earlier) = match known {
        Some(machine) => {
            let rows = load::<Vec<u32>>(peers, ROWS, &id).await?.unwrap_or_default();
            let earlier = load_earlier(peers, machine.manifest()).await?;
            let trees = match &earlier {
                Some(part) => part.trees.clone(),
                None => list(peers, TREES, &job).await?,
            };
            let own = (machine.manifest(), machine.trained());
            let (worker, hash) = prepare(peers, own, (&table, &rows), trees).await?;
            // The owner can still bring the right table, so the party does not leave the job.
            machine.check_rows(&hash).map_err(|rejection| PartyError::Config(rejection.detail))?;
            (machine, worker, rows, earlier)
        }
        None => {
            let manifest: &Manifest = admitted.manifest();
            if tree_spec(manifest).is_err() {
                return Err(PartyError::Config(
                    "the job's model is not boost; call run_vertical".to_owned(),
                ));
            }
            can_pay(peers, policy, &job, manifest).await?;
            let earlier = load_earlier(peers, manifest).await?;
            if let Some(part) = &earlier {
                check_revealed(peers, policy, &part.revealed, false)?;
            }
            let AlignedParty { machine, said, rows } = align_rows(peers, &admitted, &table).await?;
            let trees = earlier.as_ref().map(|part| part.trees.clone()).unwrap_or_default();
            let (worker, hash) =
                prepare(peers, (manifest, machine.trained()), (&table, &rows), trees).await?;
            let (machine, said) = TreePartyJob::new((machine, said), hash);
            // The mark also tells this job from those that an earlier version has joined.
            TableMemory::pin_columns(&peers.store, &id, &table).await?;
            let stored = Batch::new().put_record(ROWS, &id, encode(&rows));
            (
                Host::create(policy.ledger.recorder(&id), TREE_MACHINE, machine, &said, stored)
                    .await?,
                worker,
                rows,
                earlier,
            )
        }
    };
    let mut steps = TreeRun::new(peers, policy, admitted, machine, worker);
    let outcome = steps.until_end().await?;
    Ok(EndedTreeRun { steps, outcome, table, rows, earlier })
}

/// Returns the columns of a passive party that its scores give away.
pub(super) async fn measure_revealed(run: &TreeRun<'_>) -> Result<Vec<(String, f64)>, PartyError> {
    run.compute(|worker, own| {
        let passive = spec(own.manifest)?.passive().find(|block| block.party == *own.me);
        let grower = worker.grower();
        Ok(passive
            .map(|block| find_revealed(&block.columns, grower.columns(), grower.scores()))
            .unwrap_or_default())
    })
    .await
}

/// Keeps the party's part of a job that is done. The label holder trains the last model, and scores the rows without a label.
async fn finish(
    run: &TreeRun<'_>,
    outcome: Outcome,
    (table, rows): (Arc<Table>, Vec<u32>),
    earlier: Option<TreePart>,
) -> Result<VerticalTreesFinished, PartyError> {
    let (peers, id) = (run.peers, run.job.to_string());
    let job_spec: &VerticalSpec = spec(&run.manifest)?;
    let is_scored = earlier.is_some() || has_reached_scores(peers, job_spec, &run.job).await?;
    let stored = match earlier {
        Some(part) => Some(part),
        None => load::<TreePart>(peers, PART, &id).await?,
    };
    let is_new = stored.is_none();
    let part = match stored {
        Some(part) => part,
        None => {
            let (trees, revealed) =
                (list(peers, TREES, &run.job).await?, measure_revealed(run).await?);
            TreePart {
                spec: job_spec.clone(),
                party: peers.name.clone(),
                authorities: list_authorities(&run.manifest),
                trees,
                revealed,
                last: None,
            }
        }
    };
    let mut finished = VerticalTreesFinished {
        outcome,
        manifest: Arc::clone(&run.manifest),
        part,
        scored: Vec::new(),
        scores: Vec::new(),
        others: Vec::new(),
        is_scored,
    };
    let epoch = run.machine.epoch().cloned().filter(|_| finished.outcome == Outcome::Done);
    if let Some(epoch) = epoch {
        let split = run.compute(move |worker, own| worker.split_rows(own, &epoch)).await?;
        let others = list::<Vec<i32>>(peers, OTHERS, &run.job).await?.concat();
        finished = off_thread(move || score(finished, &table, &rows, (split, others)))
            .await?
            .map_err(learn)?;
        // Only the aggregator says that the job is done. If the training then continued, a scoring job would use fewer of this
        // party's trees, and the difference of the two sums would be this party's alone.
        if is_new && is_scored {
            peers.store.commit(Batch::new().put_record(PART, &id, encode(&finished.part))).await?;
        }
    }
    if let Some(gain) =
        finished.part.last.as_ref().and_then(|last| last.gain.as_ref()).filter(|_| is_new)
    {
        let detail = format!(
            "{} on labelled rows: {:.3} with the other parties' scores, {:.3} with your own columns alone. Their trees saw \
             these rows, so leave some labels empty to measure the gain exactly",
            gain.metric, gain.joint, gain.own
        );
        peers.report(&PartyEvent::DataNote { detail });
    }
    peers.report(&PartyEvent::Finished {
        outcome: (&finished.outcome).into(),
        rounds: u32::try_from(finished.part.trees.len()).unwrap_or(u32::MAX),
        state: finished.part.hash().into(),
    });
    Ok(finished)
}

/// Fills in the scored rows, from the aligned positions with and without a label and the others' score at each position.
fn score(
    mut finished: VerticalTreesFinished,
    table: &Table,
    rows: &[u32],
    ([labelled, unlabelled], others): ([Vec<u32>; 2], Vec<i32>),
) -> Result<VerticalTreesFinished, LearnError> {
    let own_rows = unlabelled.iter().filter_map(|place| rows.get(*place as usize));
    finished.scored = own_rows.map(|row| *row as usize).collect();
    finished.scored.sort_unstable();
    let part = &mut finished.part;
    if part.party != part.spec.holder {
        return Ok(finished);
    }
    if others.len() != rows.len() {
        return Err(LearnError::Data(format!(
            "the job ended with scores of {} of {} rows; run it again",
            others.len(),
            rows.len()
        )));
    }
    // A person's further rows share the others' score.
    let job = spec(&finished.manifest).map_err(|_| LearnError::State)?;
    let (own, has_label) = (OwnRows::new(table, job, &part.party)?, list_labelled(table, job)?);
    let mut by_label: [(Vec<usize>, Vec<f64>); 2] = Default::default();
    for place in labelled.iter().chain(&unlabelled).map(|place| *place as usize) {
        let Some((first, score)) = rows.get(place).zip(others.get(place)) else { continue };
        for row in own.list_represented(*first as usize) {
            let (rows, scores) = &mut by_label[usize::from(has_label[row])];
            rows.push(row);
            scores.push(f64::from(*score) / f64::from(1u32 << OPENED_BITS));
        }
    }
    let [new, known] = by_label;
    let last = match part.last.take() {
        Some(last) => last,
        None => LastModel::train(table, &part.spec, (&known.0, &known.1))?,
    };
    let columns = &part.spec.block(&part.party).ok_or(LearnError::State)?.columns;
    let mut new = Vec::from_iter(new.0.into_iter().zip(new.1));
    new.sort_by_key(|(row, _)| *row);
    (finished.scored, finished.others) = new.into_iter().unzip();
    finished.scores = last.score(table, columns, (&finished.scored, &finished.others))?;
    part.last = Some(last);
    Ok(finished)
}

/// Takes part in a job of vertical trees until it ends, and then trains the label holder's last model.
pub(crate) fn run_trees<'a>(
    peers: &'a Peers,
    policy: &'a Policy,
    job: Hash,
    table: Table,
) -> Compiled<'a, VerticalTreesFinished> {
    Box::pin(async move {
        let running = run(peers, policy, job.into(), table);
        let EndedTreeRun { steps, outcome, table, rows, earlier } =
            take_part(peers, job, policy.rules().require_cosigned, running).await?;
        // The last model's training time depends on the labels without noise, and a cosignature would publish that time.
        Box::pin(finish(&steps, outcome, (table, rows), earlier)).await
    })
}
