//! Finding the rows that all parties have.

use std::collections::HashSet;
use std::ops::ControlFlow::Continue;
use std::sync::Arc;

use futures_util::future::try_join_all;
use futures_util::{StreamExt as _, stream};
use quorate_crypto::merkle::{Hash, hash_parts};
use quorate_crypto::oprf::{Blinder, Evaluated, OprfPublicKey};
use quorate_crypto::psi::{IdentifierHash, PartyRows, PartyTags, RowCounts};
use quorate_crypto::sum::{Label, Nonce};
use quorate_protocols::fedv::align::{self, AlignedRows, Next, Tags};
use quorate_protocols::fedv::messages::{Evaluate, VerticalMessage};
use quorate_protocols::fedv::party::VerticalPartyJob;
use quorate_protocols::fedv::spec;
use quorate_protocols::fedv::transfer::{TransferKeys, TransferPlan};
use quorate_protocols::fedv::work::{Participant, row_bits};
use quorate_protocols::job::JobPackage;
use quorate_protocols::rejection::{Code, Culprit, Rejection};
use quorate_protocols::round::messages::{BlobRef, Message};
use quorate_protocols::wire::{MAX_MESSAGE_BYTES, Signed};
use rand_chacha::ChaCha20Rng;
use rand_core::SeedableRng as _;
use zeroize::Zeroizing;

use super::service::{look, mark, submit, tell};
use super::transfer::{self, TransferRun};
use super::{AlignedParty, BATCH_BITS, learn, write};
use crate::api::{Hex32, MAX_WAIT_MS};
use crate::backoff::Backoff;
use crate::blob::{BlobReader, download};
use crate::learn::data::Table;
use crate::machine::in_context;
use crate::party::admission::AdmittedJob;
use crate::party::calls::quick;
use crate::party::data::NoColumn;
use crate::party::{PartyCore, PartyError, PartyEvent, off_thread};
use crate::transport::{Ask, CallError};
use crate::vectors::{bulk_info, bulk_ref};
use crate::vertical::block;
use crate::vertical::rows::OwnRows;

/// Batches of identifiers that are blinded, evaluated or checked at the same time. More would queue at a busy authority until they
/// time out, and be sent again.
const BATCHES_IN_FLIGHT: usize = 2;

const EARLIER_METHOD: &str = "the authorities help to align the rows, which is slow and shows the aggregator how the parties' lists \
                              overlap; to avoid that, upgrade the aggregator and all parties";

const NO_ALIGNMENT: &str = "this job names no alignment, so the aggregator can force the older one, which shows it how the parties' \
                            lists overlap; ask for a job from flags, or with vertical_edition = 2 in its file";

/// A party's tags in one attempt.
struct AttemptTags {
    epoch: Hash,
    tags: PartyTags,
    counts: RowCounts,
    /// Whether they come from oblivious transfer, and not from the authorities.
    are_transferred: bool,
}

/// Finds the rows that all parties have, and makes the party's machine.
pub(super) async fn align_rows(
    party: &PartyCore,
    admitted: &AdmittedJob,
    table: &Table,
) -> Result<AlignedParty, PartyError> {
    let (job, package) = (admitted.id(), admitted.package()?);
    let manifest = Arc::clone(admitted.manifest());
    let spec = spec(&manifest)?;
    let own = OwnRows::new(table, spec, &party.name)
        .map_err(|error| PartyError::Training(NoColumn(error.to_string()).into()))?;
    let identifiers = &own.identifiers;
    let declared = u32::try_from(identifiers.len())
        .map_err(|_| PartyError::Config("over 2^32 rows".to_owned()))?;
    let identity = Arc::clone(&party.keys.identity);
    let mut made: Option<AttemptTags> = None;
    let (mut seen, mut sent, mut backoff) = (None, HashSet::new(), Backoff::new());
    let mut submitted: Option<Label> = None;
    if !manifest.has_second_vertical_edition() {
        party.report(&PartyEvent::DataNote { detail: NO_ALIGNMENT.to_owned() });
    }
    party.ask_in(admitted).await?;
    loop {
        let shown = look(party, &job, seen, MAX_WAIT_MS).await?;
        if let Some(outcome) = &shown.outcome {
            return Err(PartyError::Ended(outcome.into()));
        }
        let view = shown.view;
        seen = Some(mark(&view));
        if view.epoch.is_none() {
            party.ask_in(admitted).await?;
        }
        let me = Participant { me: &party.name, identity: &identity, manifest: &manifest };
        let (tags, common) = match align::next(&me, &party.entry, declared, &view)? {
            Next::Wait => continue,
            Next::Send(messages) => {
                // The offer goes before the commitment, so all offers are there when the method is chosen.
                let plan = TransferPlan::of_view(&manifest, &view)?;
                if view.commits.is_empty()
                    && let Some(run) = TransferRun::open((party, me), &plan).await?
                    && !run.offer().await?
                {
                    seen = None;
                    backoff.wait().await;
                    continue;
                }
                for message in messages {
                    let hash = hash_parts("sent", &[&message.to_wire()]);
                    if !sent.contains(&hash) && tell(party, &job, &message).await? {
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
            let mix = view.epoch.as_ref().map(Signed::peek).transpose()?.map_or(0, |open| open.mix);
            made = make_tags((party, me), package, (&plan, &tags, mix), identifiers).await?;
        }
        let Some(made) = &made else {
            seen = None;
            continue;
        };
        let (own_tags, counts) = (&made.tags, made.counts);
        let Some(common) = common else {
            if !made.are_transferred && submitted != Some(tags.label) {
                let space = format!("{job}/vertical/tags");
                let blob = write(party, &space, &own_tags.encode()).await?;
                // A list of tags has no pad: its nonce has no role, and a fixed one makes a repeated
                // upload the same upload.
                let nonce = Nonce([0; 16]);
                let reference = bulk_ref(&blob);
                let header = align::tags_header(&me, &party.entry, tags.label, nonce, reference);
                let reader = BlobReader::new(party.store.blobs(), &space, blob);
                if submit(party, &job, &header, &reader).await? {
                    submitted = Some(tags.label);
                    backoff.reset();
                } else {
                    seen = None;
                    backoff.wait().await;
                }
            }
            continue;
        };
        transfer::admit_common(party, &job, &plan, common).await?;
        let aligned = aligned(party, job, package, (table, &own), (made, &tags, common)).await?;
        let common = u32::try_from(aligned.rows.len()).unwrap_or(u32::MAX);
        party.report(&PartyEvent::RowsCompared {
            common,
            unmatched: counts.distinct.saturating_sub(common),
            repeated: counts.duplicated,
            unnamed: counts.missing,
        });
        return Ok(aligned);
    }
}

/// Returns the tags of an attempt by the method that all its parties know, or `None` if it ends meanwhile.
async fn make_tags(
    (party, own): (&PartyCore, Participant<'_>),
    package: &JobPackage,
    (plan, tags, mix): (&TransferPlan, &Tags, u16),
    identifiers: &[Option<IdentifierHash>],
) -> Result<Option<AttemptTags>, PartyError> {
    let mut rng = ChaCha20Rng::from_seed(*own.blinds_seed(&tags.epoch).expose());
    let rows = PartyRows::new(identifiers, plan.count_identifiers(own.me), &mut rng);
    let (rows, keys) =
        (Arc::new(rows.map_err(|e| bad(&e))?), TransferKeys { own, plan, group: &tags.group });
    let Continue(transferred) = transfer::find_tags(party, keys, &rows).await? else {
        return Ok(None);
    };
    let (epoch, counts, are_transferred) = (tags.epoch, rows.counts(), transferred.is_some());
    let tags = match transferred {
        Some(tags) => tags,
        None => {
            // The offers are also gone if the attempt is.
            let job = own.manifest.hash().into();
            if look(party, &job, None, 0).await?.view.epoch.is_none_or(|open| open.hash() != epoch)
            {
                return Ok(None);
            }
            if own.manifest.has_second_vertical_edition() {
                let why = "the job aligns only by oblivious transfer, but the aggregator does not show every party's offer; ask \
                           its operator why, and create a new job";
                return Err(Rejection::new(Code::WrongState, why)
                    .blaming(Culprit::Aggregator)
                    .into());
            }
            transfer::load_record(party, &job).await?.admit_earlier_method()?;
            party.report(&PartyEvent::DataNote { detail: EARLIER_METHOD.to_owned() });
            evaluate(party, &job, package, (tags, mix), &rows).await?
        }
    };
    Ok(Some(AttemptTags { epoch, tags, counts, are_transferred }))
}

/// The tags of all identifiers, evaluated at all authorities.
async fn evaluate(
    party: &PartyCore,
    job: &Hex32,
    package: &JobPackage,
    (tags, mix): (&Tags, u16),
    rows: &PartyRows,
) -> Result<PartyTags, PartyError> {
    let manifest = &package.manifest;
    let own = Participant { me: &party.name, identity: &party.keys.identity, manifest };
    let keys: Vec<OprfPublicKey> = package
        .approvals
        .iter()
        .map(|approval| approval.peek().map(|approval| approval.evaluation))
        .collect::<Result<Option<Vec<_>>, _>>()?
        .ok_or_else(|| Rejection::new(Code::BadManifest, "an authority names no evaluation key"))?;
    let blinder = Arc::new(Blinder::new(own.blinds_seed(&tags.epoch)));
    let (blinder, keys) = (&blinder, &keys);
    let mut batches = Vec::new();
    for (index, inputs) in (0u32..).zip(rows.batches()) {
        let batch = (u32::from(mix) << BATCH_BITS) | index;
        batches.push(async move {
            let inputs = Arc::new(Zeroizing::new(inputs.to_vec()));
            let (b, i) = (Arc::clone(blinder), Arc::clone(&inputs));
            let blinded = off_thread(move || b.blind(&i)).await?.map_err(|e| bad(&e))?;
            let mut asked = Vec::with_capacity(keys.len());
            for (authority, key) in manifest.authorities.iter().zip(keys) {
                let ask = Evaluate {
                    authority: authority.name.clone(),
                    manifest: manifest.hash(),
                    party: party.name.clone(),
                    batch,
                    blinded: blinded.clone(),
                };
                asked.push(evaluate_at(party, job, *key, ask));
            }
            let answers = try_join_all(asked).await?;
            let (b, keys) = (Arc::clone(blinder), keys.clone());
            let values = off_thread(move || b.finalise(&inputs, &blinded, &keys, &answers)).await?;
            Ok::<_, PartyError>(values.map_err(|e| bad(&e))?)
        });
    }
    let mut batches = stream::iter(batches).buffered(BATCHES_IN_FLIGHT);
    let mut all = Vec::new();
    while let Some(values) = batches.next().await {
        all.extend(tags.group.tags(values?.expose()));
    }
    Ok(PartyTags::new(rows, &all).map_err(|e| bad(&e))?)
}

/// Has one authority evaluate a batch, and checks its proof against its `key`.
async fn evaluate_at(
    party: &PartyCore,
    job: &Hex32,
    key: OprfPublicKey,
    ask: Evaluate,
) -> Result<Evaluated, PartyError> {
    let (name, blinded, trusted) = (ask.authority.clone(), ask.blinded.clone(), party.trusted());
    let known = trusted.authorities.iter().find(|known| known.key.name == name);
    let url = known.map(|known| format!("{}/v1/jobs/{job}/vertical", known.url));
    let url = url.ok_or_else(|| PartyError::Config(format!("not enrolled at authority {name}")))?;
    let ask = Signed::sign(ask, &party.keys.identity).signed().clone();
    let ask = Ask::post(url, Message::Vertical(VerticalMessage::Evaluate(ask)).to_wire());
    let peer = format!("authority {name}");
    let answer = party.http.insist(&peer, &ask, MAX_MESSAGE_BYTES).await?;
    let Message::Vertical(VerticalMessage::Evaluated { answer, .. }) = Message::from_wire(&answer)?
    else {
        return Err(CallError::BadAnswer { peer, why: "no evaluation".to_owned() }.into());
    };
    let checked = off_thread(move || Evaluated::check(&key, &blinded, &answer)).await?;
    Ok(checked.map_err(|e| bad(&e).blaming(Culprit::Authority(name)))?)
}

pub(super) fn bad(error: &dyn std::fmt::Display) -> Rejection {
    Rejection::new(Code::Malformed, error.to_string())
}

/// The party's rows by the common tags, and its machine.
async fn aligned(
    party: &PartyCore,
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
    let base = format!("{}/vertical/common", party.job_url(&job));
    let space = format!("{job}/vertical/common");
    let blobs = party.store.blobs();
    let info = bulk_info(&common);
    let reader = download(party.http.connections(), &base, &info, blobs, &space, &quick()).await?;
    let bytes = reader.read_range(0..common.len).await?;
    if made.are_transferred && spec.holder == party.name && bytes != made.tags.encode() {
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
    let root = if made.are_transferred {
        aligned.hash_order(&tags.group)
    } else {
        aligned.root(&tags.group)
    };
    let trained = if spec.holder == party.name && !spec.needs_target() {
        row_bits(rows.iter().map(|_| false))
    } else if spec.holder == party.name {
        let own: Vec<usize> = rows.iter().map(|row| *row as usize).collect();
        let (_, trained) = block::fill_targets(table, spec, &own).map_err(learn)?;
        row_bits(trained.into_iter())
    } else {
        Vec::new()
    };
    let count = u32::try_from(rows.len()).unwrap_or(u32::MAX);
    let entry = party.entry.clone();
    let aligned = AlignedRows { count, order: root, holder: tags.holder.clone() };
    let (machine, said) = in_context(&party.keys.identity, |cx| {
        VerticalPartyJob::join(
            cx,
            entry,
            &party.trusted().minima,
            package.clone(),
            aligned,
            trained,
        )
    })?;
    for space in ["tags", "common", "transfer"] {
        blobs.delete_namespace(&format!("{job}/vertical/{space}")).await?;
    }
    Ok(AlignedParty { machine, said, rows })
}
