//! Finding the rows that all parties have.

use std::collections::HashSet;
use std::ops::ControlFlow::Continue;
use std::sync::Arc;

use quorate_crypto::merkle::{Hash, hash_parts};
use quorate_crypto::psi::{IdentifierHash, PartyRows, PartyTags, RowCounts};
use quorate_models::vertical::block;
use quorate_models::vertical::rows::OwnRows;
use quorate_protocols::fedv::align::{self, AlignedRows, Next, Tags};
use quorate_protocols::fedv::party::VerticalPartyJob;
use quorate_protocols::fedv::spec;
use quorate_protocols::fedv::transfer::{TransferKeys, TransferPlan};
use quorate_protocols::fedv::work::{Participant, row_bits};
use quorate_protocols::job::JobPackage;
use quorate_protocols::rejection::{Code, Culprit, Rejection};
use quorate_protocols::round::messages::BlobRef;
use rand_chacha::ChaCha20Rng;
use rand_core::SeedableRng as _;

use super::service::{look, mark, tell};
use super::transfer::{self, TransferRun};
use super::{AlignedParty, learn};
use crate::api::{Hex32, MAX_WAIT_MS};
use crate::backoff::Backoff;
use crate::blob::download;
use crate::error::{NoColumn, PartyError};
use crate::event::PartyEvent;
use crate::machine::in_context;
use crate::peers::{Peers, quick};
use crate::policy::admission::AdmittedJob;
use crate::table::Table;
use crate::vectors::bulk_info;

/// A party's tags in one attempt.
struct AttemptTags {
    epoch: Hash,
    tags: PartyTags,
    counts: RowCounts,
}

/// Finds the rows that all parties have, and makes the party's machine.
pub(super) async fn align_rows(
    peers: &Peers,
    admitted: &AdmittedJob,
    table: &Table,
) -> Result<AlignedParty, PartyError> {
    let (job, package) = (admitted.id(), admitted.package()?);
    let manifest = Arc::clone(admitted.manifest());
    let spec = spec(&manifest)?;
    let own = OwnRows::new(table, spec, &peers.name)
        .map_err(|error| PartyError::Training(NoColumn(error.to_string()).into()))?;
    let identifiers = &own.identifiers;
    let declared = u32::try_from(identifiers.len())
        .map_err(|_| PartyError::Config("over 2^32 rows".to_owned()))?;
    let identity = Arc::clone(&peers.keys.identity);
    let mut made: Option<AttemptTags> = None;
    let (mut seen, mut sent, mut backoff) = (None, HashSet::new(), Backoff::new());
    admitted.ask_in(peers).await?;
    loop {
        let shown = look(peers, &job, seen, MAX_WAIT_MS).await?;
        if let Some(outcome) = &shown.outcome {
            return Err(PartyError::Ended(outcome.into()));
        }
        let view = shown.view;
        seen = Some(mark(&view));
        if view.epoch.is_none() {
            admitted.ask_in(peers).await?;
        }
        let me = Participant { me: &peers.name, identity: &identity, manifest: &manifest };
        let (tags, common) = match align::next(&me, &peers.entry, declared, &view)? {
            Next::Wait => continue,
            Next::Send(messages) => {
                // The offer goes before the commitment, because only an attempt that is still mixing takes offers.
                let plan = TransferPlan::of_view(&manifest, &view)?;
                if view.commits.is_empty()
                    && !TransferRun::open((peers, me), &plan).await?.offer().await?
                {
                    seen = None;
                    backoff.wait().await;
                    continue;
                }
                for message in messages {
                    let hash = hash_parts("sent", &[&message.to_wire()]);
                    if !sent.contains(&hash) && tell(peers, &job, &message).await? {
                        sent.insert(hash);
                    }
                }
                continue;
            }
            Next::Tags(tags) => (tags, None),
            Next::Align(tags, common) => (tags, Some(common)),
        };
        let plan = TransferPlan::of_view(&manifest, &view)?;
        if made.as_ref().is_none_or(|made| made.epoch != tags.epoch) {
            made = make_tags((peers, me), (&plan, &tags), identifiers).await?;
        }
        let Some(made) = &made else {
            seen = None;
            continue;
        };
        let Some(common) = common else { continue };
        let counts = made.counts;
        transfer::admit_common(peers, &job, &plan, common).await?;
        let aligned = aligned(peers, job, package, (table, &own), (made, &tags, common)).await?;
        let common = u32::try_from(aligned.rows.len()).unwrap_or(u32::MAX);
        peers.report(&PartyEvent::RowsCompared {
            common,
            unmatched: counts.distinct.saturating_sub(common),
            repeated: counts.duplicated,
            unnamed: counts.missing,
        });
        return Ok(aligned);
    }
}

/// Returns the tags of an attempt, or `None` if it ends meanwhile.
async fn make_tags(
    (peers, own): (&Peers, Participant<'_>),
    (plan, tags): (&TransferPlan, &Tags),
    identifiers: &[Option<IdentifierHash>],
) -> Result<Option<AttemptTags>, PartyError> {
    let mut rng = ChaCha20Rng::from_seed(*own.blinds_seed(&tags.epoch).expose());
    let rows = PartyRows::new(identifiers, plan.count_identifiers(own.me), &mut rng);
    let (rows, keys) =
        (Arc::new(rows.map_err(|e| bad(&e))?), TransferKeys { own, plan, group: &tags.group });
    let Continue(transferred) = transfer::find_tags(peers, keys, &rows).await? else {
        return Ok(None);
    };
    let epoch = tags.epoch;
    if let Some(tags) = transferred {
        return Ok(Some(AttemptTags { epoch, tags, counts: rows.counts() }));
    }
    // The offers are also gone if the attempt is.
    let job = own.manifest.hash().into();
    if look(peers, &job, None, 0).await?.view.epoch.is_none_or(|open| open.hash() != epoch) {
        return Ok(None);
    }
    let why = "the aggregator does not show every party's offer, so the rows cannot be aligned; ask its operator why, and create a \
               new job";
    Err(Rejection::new(Code::WrongState, why).blaming(Culprit::Aggregator).into())
}

pub(super) fn bad(error: &dyn std::fmt::Display) -> Rejection {
    Rejection::new(Code::Malformed, error.to_string())
}

/// The party's rows by the common tags, and its machine.
async fn aligned(
    peers: &Peers,
    job: Hex32,
    package: &JobPackage,
    (table, own): (&Table, &OwnRows),
    (made, tags, common): (&AttemptTags, &Tags, BlobRef),
) -> Result<AlignedParty, PartyError> {
    let spec = spec(&package.manifest)?;
    let most = spec.max_rows.saturating_mul(quorate_crypto::psi::TAG_BYTES as u64);
    if common.len > most {
        return Err(Rejection::new(Code::TooLarge, "more common rows than the job allows")
            .blaming(Culprit::Aggregator)
            .into());
    }
    let base = format!("{}/vertical/common", peers.job_url(&job));
    let space = format!("{job}/vertical/common");
    let blobs = peers.store.blobs();
    let info = bulk_info(&common);
    let reader = download(peers.http.connections(), &base, &info, blobs, &space, &quick()).await?;
    let bytes = reader.read_range(0..common.len).await?;
    if spec.holder == peers.name && bytes != made.tags.encode() {
        let why = "the common rows differ from those that this party has found";
        return Err(bad(&why).blaming(Culprit::Aggregator).into());
    }
    let aligned = made.tags.align(&bytes, spec.count_needed_labels().max(1)).map_err(|e| {
        let rejection = Rejection::new(Code::BelowFloor, e.to_string());
        match e {
            quorate_crypto::psi::PsiError::TooFew { .. } => rejection,
            _ => rejection.blaming(Culprit::Aggregator),
        }
    })?;
    let rows: Vec<u32> = aligned.rows().iter().map(|row| own.place(*row)).collect();
    let root = aligned.hash_order(&tags.group);
    let trained = if spec.holder == peers.name && !spec.needs_target() {
        row_bits(rows.iter().map(|_| false))
    } else if spec.holder == peers.name {
        let own: Vec<usize> = rows.iter().map(|row| *row as usize).collect();
        let (_, trained) = block::fill_targets(table, spec, &own).map_err(learn)?;
        row_bits(trained.into_iter())
    } else {
        Vec::new()
    };
    let count = u32::try_from(rows.len()).unwrap_or(u32::MAX);
    let entry = peers.entry.clone();
    let aligned = AlignedRows { count, order: root, holder: tags.holder.clone() };
    let (machine, said) = in_context(&peers.keys.identity, |cx| {
        VerticalPartyJob::join(
            cx,
            entry,
            &peers.trusted().minima,
            package.clone(),
            aligned,
            trained,
        )
    })?;
    for space in ["common", "transfer"] {
        blobs.delete_namespace(&format!("{job}/vertical/{space}")).await?;
    }
    Ok(AlignedParty { machine, said, rows })
}
