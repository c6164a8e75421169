//! What a job shows of itself, and what it waits for.

use std::collections::BTreeMap;

use quorate_crypto::fe::product::ProductShape;
use quorate_crypto::psi::transfer::count_query_bytes;
use quorate_crypto::sum::Label;

use super::{
    CommonTags, OpenBatch, VerticalAggregatorJob, VerticalAggregatorOutput, VerticalMember,
    VerticalPhase, VerticalStatus,
};
use crate::fedv::messages::{VerticalMessage, VerticalPartyView};
use crate::fedv::{features_label, spec, trees, uploaders};
use crate::job::JobPhase;
use crate::job::RosterEntry;
use crate::machine::{Output, Peer};
use crate::wire::Name;
use crate::wire::Verified;
use crate::wire::message::Message;
use crate::wire::submission::SubmitHeader;

impl VerticalAggregatorJob {
    /// The labels whose ciphertexts are needed: the open batch's or alignment's, and that of stored features.
    #[must_use]
    pub fn live_labels(&self) -> Vec<Label> {
        let transfer = self.list_transfer_labels();
        let own = self.batch_label().filter(|label| !transfer.contains(label));
        let finished = self.outcome().is_some();
        own.into_iter().chain(transfer).chain(self.features_label().filter(|_| !finished)).collect()
    }

    /// The label of stored features, once the label holder's rows are known.
    pub(super) fn features_label(&self) -> Option<Label> {
        let spec = spec(&self.charter.manifest).ok().filter(|spec| spec.static_features)?;
        let ready = self.parties.get(&spec.holder)?.ready.as_ref()?;
        Some(features_label(&self.charter.hash, &ready.order))
    }

    pub(super) fn batch_label(&self) -> Option<Label> {
        match &self.phase {
            VerticalPhase::Aligning(aligning) => Some(aligning.label),
            VerticalPhase::Collecting(batch) => Some(batch.label),
            VerticalPhase::Bound(bound) => Some(bound.batch.label),
            _ => None,
        }
    }

    /// Whether this batch is frozen with a submission of `party`, or these are its stored features.
    #[must_use]
    pub fn is_frozen(&self, label: &Label, party: &Name) -> bool {
        let features = self.parties.get(party).and_then(|joined| joined.features.as_ref());
        if features.is_some_and(|header| header.label == *label) {
            return true;
        }
        match &self.phase {
            VerticalPhase::Bound(bound) => {
                bound.batch.label == *label && bound.batch.headers.contains_key(party)
            }
            _ => false,
        }
    }

    /// Most bytes of one submission: of a batch of the widest party, or of the alignment.
    #[must_use]
    pub fn most_bytes(&self) -> u64 {
        let Ok(spec) = spec(&self.charter.manifest) else {
            return 0;
        };
        let widest = spec.widest();
        let grows = self.charter.manifest.vertical_edition() >= 3;
        let largest = if grows { spec.find_largest_batch() } else { spec.batch };
        let shape = ProductShape {
            rows: largest as usize,
            columns: usize::try_from(widest).unwrap_or(usize::MAX),
            outputs: spec.outputs(),
        };
        let query = count_query_bytes(u32::try_from(spec.max_rows).unwrap_or(u32::MAX));
        if spec.trees().is_some() {
            return query.max(trees::MAX_TREE_BYTES as u64);
        }
        let stored = match spec.static_features {
            true => spec.max_rows.saturating_mul(widest).saturating_mul(8),
            false => 0,
        };
        query.max(shape.train_bytes() as u64).max(stored)
    }

    /// Where the job stands.
    #[must_use]
    pub fn status(&self) -> VerticalStatus {
        let names = |entries: &[RosterEntry]| -> Vec<Name> {
            entries.iter().map(|entry| entry.party.clone()).collect()
        };
        let all = spec(&self.charter.manifest).map_or(Vec::new(), |spec| {
            spec.blocks.iter().map(|block| block.party.clone()).collect()
        });
        let active = || {
            self.parties.iter().filter(|(_, j)| j.active).map(|(name, _)| name.clone()).collect()
        };
        let (phase, parties, missing): (_, Vec<Name>, Vec<Name>) = match &self.phase {
            VerticalPhase::Registering => (JobPhase::Registering, Vec::new(), Vec::new()),
            VerticalPhase::Gathering(_) => {
                let aligned = self.aligned.is_some();
                let here = |name: &Name| {
                    self.parties.get(name).is_some_and(|j| {
                        j.active && (!aligned || (j.ready.is_some() && self.has_features(name, j)))
                    })
                };
                (
                    JobPhase::Gathering,
                    active(),
                    all.into_iter().filter(|name| !here(name)).collect(),
                )
            }
            VerticalPhase::Mixing(epoch) => {
                let roster = names(&epoch.open.roster);
                let missing = roster.iter().filter(|name| !epoch.has(name)).cloned().collect();
                (JobPhase::Mixing, roster, missing)
            }
            VerticalPhase::Aligning(aligning) => {
                (JobPhase::Aligning, names(&aligning.epoch.open.roster), self.list_owing(aligning))
            }
            VerticalPhase::Collecting(batch) => (
                JobPhase::Collecting,
                names(&batch.epoch.open.roster),
                self.waited(batch).cloned().collect(),
            ),
            VerticalPhase::Bound(bound) => (
                JobPhase::Opening,
                names(&bound.batch.epoch.open.roster),
                self.receiver(&bound.batch).into_iter().cloned().collect(),
            ),
            VerticalPhase::Finished(_) => (JobPhase::Finished, active(), Vec::new()),
        };
        let fields = match &self.phase {
            VerticalPhase::Collecting(batch) => Some(batch.open.fields),
            VerticalPhase::Bound(bound) => Some(bound.batch.open.fields),
            _ => None,
        };
        VerticalStatus {
            phase,
            epoch: self.epoch,
            batch: fields.map_or(0, |fields| fields.counter),
            attempt: fields.map_or(0, |fields| fields.attempt),
            opened: self.opened,
            batches: self.batches(),
            parties,
            missing,
            left: self.departures.gone().map(|(party, code)| (party.clone(), code)).collect(),
        }
    }

    /// Batches of all epochs, and of the rows without a label; 0 before the rows are compared.
    fn batches(&self) -> u32 {
        let Ok(spec) = spec(&self.charter.manifest) else { return 0 };
        let holder = self.parties.get(&spec.holder).and_then(|joined| joined.ready.as_deref());
        let (trained, scored) = holder.and_then(|rows| rows.split).unwrap_or_default();
        if let Some(settings) = spec.trees() {
            return trees::count_steps(settings, trained.saturating_add(scored));
        }
        let size = self.charter.manifest.count_batch_rows(trained).max(1);
        let scored = self.charter.manifest.count_scored_rows((trained, scored));
        (trained / size).saturating_mul(spec.epochs).saturating_add(scored.div_ceil(size))
    }

    /// Whether a party stored its features, or need not.
    pub(super) fn has_features(&self, name: &Name, joined: &VerticalMember) -> bool {
        spec(&self.charter.manifest).is_ok_and(|spec| {
            !spec.static_features || spec.holder == *name || joined.features.is_some()
        })
    }

    pub(super) fn waited<'a>(&'a self, batch: &'a OpenBatch) -> impl Iterator<Item = &'a Name> {
        let missing = |entry: &&RosterEntry| !batch.headers.contains_key(&entry.party);
        spec(&self.charter.manifest)
            .into_iter()
            .flat_map(move |spec| {
                uploaders(spec, &batch.epoch.open.roster, &batch.open.fields).filter(missing)
            })
            .map(|entry| &entry.party)
    }

    /// What the stored machine still waits for.
    #[must_use]
    pub fn requests(&self) -> Vec<VerticalAggregatorOutput> {
        let ask = |name: &Name, message: Message| Output::Send {
            to: Peer::Authority(name.clone()),
            message,
        };
        let names = self.charter.manifest.authorities.iter().map(|authority| &authority.name);
        match &self.phase {
            VerticalPhase::Registering => self.charter.registrations(),
            VerticalPhase::Bound(bound) if self.is_tree(&bound.batch) => {
                self.leaf_request(bound).into_iter().collect()
            }
            VerticalPhase::Bound(bound) => {
                let scores = names
                    .clone()
                    .filter(|name| !bound.score_keys.contains_key(*name))
                    .map(|name| {
                        let freeze = Box::new(bound.freeze.signed().clone());
                        ask(name, Message::Vertical(VerticalMessage::ScoreAsk(freeze)))
                    });
                let products = names
                    .filter(|name| !bound.product_keys.contains_key(*name))
                    .filter_map(|name| {
                        let signed = bound.asks.get(name)?.signed().clone();
                        Some(ask(name, Message::Vertical(VerticalMessage::ProductAsk(signed))))
                    });
                scores.chain(products).collect()
            }
            VerticalPhase::Aligning(aligning) if self.list_owing(aligning).is_empty() => {
                let store = |header: &Verified<SubmitHeader>| {
                    Output::Work(CommonTags {
                        label: aligning.label,
                        holder: header.party.clone(),
                        list: header.ciphertext,
                    })
                };
                aligning.headers.values().map(store).collect()
            }
            _ => Vec::new(),
        }
    }

    /// What a party needs to go on.
    #[must_use]
    pub fn view(&self, party: &Name) -> VerticalPartyView {
        let gradient = self.parties.get(party).and_then(|joined| joined.gradient.clone());
        let mut view = VerticalPartyView { gradient, ..VerticalPartyView::default() };
        let ready = self.parties.get(party).is_some_and(|joined| joined.ready.is_some());
        let epoch = match (&self.phase, &self.aligned) {
            (_, Some(aligned)) if !ready => {
                view.common = Some(aligned.common);
                &aligned.epoch
            }
            (phase, _) => match phase {
                VerticalPhase::Mixing(epoch) => epoch,
                VerticalPhase::Aligning(aligning) => &aligning.epoch,
                VerticalPhase::Collecting(batch) => &batch.epoch,
                VerticalPhase::Bound(bound) => &bound.batch.epoch,
                _ => return view,
            },
        };
        if !epoch.open.roster.iter().any(|entry| entry.party == *party) {
            return view;
        }
        view.epoch = Some(epoch.open.signed().clone());
        // With its part in the first batch every party showed that it has stored the order. Who still aligns its
        // rows needs all of the alignment.
        let begins = match &self.phase {
            _ if view.common.is_some() => true,
            VerticalPhase::Collecting(batch) => batch.open.fields.counter == 0,
            VerticalPhase::Bound(bound) => bound.batch.open.fields.counter == 0,
            _ => true,
        };
        if begins {
            view.certificates.clone_from(&epoch.certificates);
        }
        if epoch.committed() && begins {
            view.commits = epoch.signed_commits();
        }
        if epoch.complete() && begins {
            let shares = epoch.shares.get(party).into_iter().flat_map(BTreeMap::values);
            view.shares = shares.map(|share| share.signed().clone()).collect();
        }
        if view.common.is_some() {
            return view;
        }
        match &self.phase {
            VerticalPhase::Collecting(batch) => view.batch = Some(batch.open.signed().clone()),
            VerticalPhase::Bound(bound) => {
                view.batch = Some(bound.batch.open.signed().clone());
                let authorities = self.charter.manifest.authorities.len();
                if self.receiver(&bound.batch) == Some(party) {
                    view.freeze = Some(bound.freeze.signed().clone());
                    if let Some(keys) = self.receiver_keys(bound) {
                        view.score_keys = keys.iter().map(|key| key.signed().clone()).collect();
                    }
                    if bound.product_keys.len() == authorities {
                        let keys = bound.product_keys.values();
                        view.product_keys = keys.map(|key| key.signed().clone()).collect();
                    }
                }
            }
            _ => {}
        }
        view
    }
}
