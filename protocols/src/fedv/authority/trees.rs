//! An authority in a job of [trees](crate::fedv::trees): it relays pads, sums them by leaf, or releases a key for scores.

use quorate_crypto::keys::ExchangeKey;
use quorate_crypto::merkle::{Hash, hash_parts};
use quorate_crypto::secret::Secret;
use quorate_crypto::sum::Label;
use zeroize::Zeroizing;

use super::{Issued, VerticalAuthorityJob, VerticalAuthorityOutput, reply};
use crate::checks::{Check, holds, is_disabled};
use crate::fedv::messages::{
    BatchFreeze, BatchPurpose, LeafRelay, LeafRequest, ScoreKey, VerticalMessage,
};
use crate::fedv::trees::pads::{self, PadUse, RelayOrder, batch_bytes, to_bytes, to_word};
use crate::fedv::trees::{
    check_exact_sums, derive_leaf_seed, draw_leaf_noise, receiver, residual_bits, step,
};
use crate::fedv::work::entry;
use crate::fedv::{
    ScoreExposure, authority_pair, epoch_charge, label_charge, seal_info, seal_long, spec,
    tree_spec,
};
use crate::job::{Manifest, RosterEntry};
use crate::json::Hex32;
use crate::machine::{AuditEvent, Context, Output};
use crate::rejection::{Code, Culprit, Rejection};
use crate::round::authority::Directory;
use crate::test_switches::find_test_seed;
use crate::wire::message::Message;
use crate::wire::{Name, Signed};
use crate::workload::LabelPrivacy;

impl VerticalAuthorityJob {
    /// Binds a new job that only scores rows to the parties whose scores that `training` has opened (T9). Without this call,
    /// such a job gets no key. Other jobs stay as they are.
    ///
    /// # Errors
    /// [`Code::BadManifest`] if this authority has released no scores of the training, or if the job departs from its terms.
    pub fn inherit(&mut self, training: Option<&Self>) -> Result<(), Rejection> {
        let now = spec(&self.manifest)?;
        let Some(id) = now.find_training() else { return Ok(()) };
        let is_scored = |job: &&Self| {
            id == Hex32::from(job.manifest.hash())
                && spec(&job.manifest).is_ok_and(|before| {
                    before.needs_target() && before.trees().is_some() == now.trees().is_some()
                })
                && job.shown != ScoreExposure::default()
        };
        let training = training.filter(is_scored).ok_or_else(|| {
            let why = format!(
                "authority {} knows no finished training of this model with the id {id}; correct the id, or train again",
                self.me
            );
            Rejection::new(Code::BadManifest, why)
        })?;
        let before = spec(&training.manifest)?;
        let least = |job: &Manifest| job.k_min.saturating_add(job.colluders);
        let names = |job: &Manifest| -> Vec<Name> {
            job.authorities.iter().map(|key| key.name.clone()).collect()
        };
        let keeps_terms = (&now.blocks, &now.holder) == (&before.blocks, &before.holder)
            // Identifiers that pair the rows differently would split a sum into each party's own score.
            && now.identifiers == before.identifiers
            && names(&self.manifest) == names(&training.manifest)
            && least(&self.manifest) >= least(&training.manifest)
            && (before.lone_changes || !now.lone_changes);
        if !holds(Check::Minima, keeps_terms) {
            let why = format!(
                "the job changes the blocks, identifiers, label holder or authorities of job {id}, lowers its k_min + colluders, or adds \
                 lone_changes; copy these keys from its job file"
            );
            return Err(Rejection::new(Code::BadManifest, why));
        }
        self.shown.clone_from(&training.shown);
        self.with_columns.clone_from(&training.with_columns);
        Ok(())
    }

    /// Answers for one step: with `leaves` for a tree, and without for rows that are scored.
    pub(super) fn tree_key(
        &mut self,
        cx: &mut Context<'_>,
        directory: &dyn Directory,
        freeze: &Signed<BatchFreeze>,
        leaves: Option<&LeafRequest>,
    ) -> Result<Vec<VerticalAuthorityOutput>, Rejection> {
        let (spec, trees) = (spec(&self.manifest)?, tree_spec(&self.manifest)?);
        // T1, T5
        let issued = self.check_freeze(cx, directory, freeze)?;
        let (fields, roster) = (issued.open.fields, &issued.epoch.roster);
        if leaves.is_some() != (fields.purpose == BatchPurpose::Train) {
            return Err(Rejection::new(
                Code::WrongState,
                "a tree opens by leaf, and only scores open by row",
            )
            .blaming(Culprit::Aggregator));
        }
        let owner = entry(roster, receiver(spec, roster, &fields))?;
        let leaves = leaves.map(|request| (request, request.ask.hash()));
        let request = leaves.map_or_else(|| freeze.hash(), hash_request);
        // T2, T4
        let last = self.issued.as_ref();
        let is_repeated = last.is_some_and(|last| last.freeze.signed() == freeze)
            && holds(Check::OneShare, self.stored.get(&owner.party) == Some(&request));
        let is_later = last.is_none_or(|last| step(&fields) > step(&last.open.fields));
        if !is_repeated && !holds(Check::OneOpening, is_later) {
            return Err(Rejection::new(
                Code::LabelUsed,
                "a key of this step, or of a later one, was released",
            ));
        }
        // T7. The aggregator chooses the rosters, and so the owners. Tree 0 is not one of the turns that `check_rows` counts.
        let is_counted =
            spec.labels == LabelPrivacy::Visible && leaves.is_some() && step(&fields) > 0;
        let owned = self.exact_trees.get(&owner.party).map_or(1, |count| count.saturating_add(1));
        if is_counted && !is_repeated {
            check_exact_sums(&issued.epoch, u64::from(owned) << trees.depth)?;
        }
        // T8. A tree opens no row, so only scores count towards what the label holder can subtract.
        let shown = ScoreExposure::default().with(&self.manifest, roster)?;
        let is_first = trees.trees_of.is_none() && self.shown == ScoreExposure::default();
        if leaves.is_none() && !holds(Check::OneSet, is_first || shown == self.shown) {
            return Err(Rejection::new(
                Code::BelowFloor,
                "these trees' scores were summed over other parties before, and two such sums reveal their difference; \
                 run the job with exactly the parties that finished the training",
            ));
        }
        let behind = match leaves {
            Some(_) => roster.iter().map(|entry| entry.party.clone()).collect(),
            None => self.with_columns.clone(),
        };
        shown.check_organisations(&self.manifest, directory, roster, &behind)?;
        let key = reply(Message::Vertical(match leaves {
            Some(leaves) => self.answer_tree(cx, &issued, owner, leaves)?,
            None => {
                self.seal_key(cx, &issued, ("score-key", owner), &self.sum_pads(cx, &issued)?)?
            }
        }));
        if is_repeated {
            return Ok(vec![key]);
        }
        let what = if leaves.is_some() { "leaves.released" } else { "scores.released" };
        let note = format!("batch {} for {}", fields.counter, owner.party);
        let mut outputs =
            vec![Output::Log(AuditEvent::of(what, fields.epoch, fields.attempt, note))];
        // The aggregator chooses the first step that arrives here, which need not begin an epoch.
        let charge = if last.is_none() {
            label_charge(&self.manifest)
        } else {
            epoch_charge(&self.manifest, &fields)
        };
        outputs.extend(charge.map(Output::Charge));
        outputs.push(key);
        if leaves.is_some() {
            self.with_columns.insert(owner.party.clone());
        } else {
            self.shown = shown;
        }
        if is_counted {
            self.exact_trees.insert(owner.party.clone(), owned);
        }
        self.stored.insert(owner.party.clone(), request);
        self.issued = Some(issued);
        Ok(outputs)
    }

    /// Returns the signed key that holds `words` for the receiver of a batch.
    fn seal_key(
        &self,
        cx: &Context<'_>,
        issued: &Issued,
        (kind, receiver): (&str, &RosterEntry),
        words: &[u8],
    ) -> Result<VerticalMessage, Rejection> {
        let info = seal_info(kind, &issued.label.0, &self.me, &receiver.party);
        let sealed = seal_long(cx.identity, &receiver.exchange, &info, words)?;
        let (authority, freeze) = (self.me.clone(), issued.freeze.hash());
        let key = ScoreKey { authority, label: issued.label, freeze, sealed };
        Ok(VerticalMessage::ScoreKey(Signed::sign(key, cx.identity).signed().clone()))
    }

    /// Returns the sum of the pads that this authority shares with the uploaders.
    fn sum_pads(&self, cx: &Context<'_>, issued: &Issued) -> Result<Zeroizing<Vec<u8>>, Rejection> {
        let mut sum = Zeroizing::new(vec![0; batch_bytes(issued.open.fields.rows)]);
        for header in &issued.members {
            let member = entry(&issued.epoch.roster, &header.party)?;
            let own = (&self.me, cx.identity.exchange_key());
            let key = authority_pair(cx.identity, &member.exchange, &self.manifest, own, member)
                .map_err(|error| Rejection::new(Code::BadRoster, error.to_string()))?;
            pads::apply(&self.context(issued.label), PadUse::Pad, (&key, header.nonce), &mut sum)?;
        }
        Ok(sum)
    }

    /// Returns the relay for the second authority, or the noised sums of pads for the owner.
    fn answer_tree(
        &self,
        cx: &mut Context<'_>,
        issued: &Issued,
        owner: &RosterEntry,
        (request, ask_hash): (&LeafRequest, Hash),
    ) -> Result<VerticalMessage, Rejection> {
        let (spec, trees) = (spec(&self.manifest)?, tree_spec(&self.manifest)?);
        let (label, rows) = (&issued.label, issued.open.fields.rows);
        // T2
        let ask = request.ask.verify(&owner.verify)?;
        if ask.authority != self.me || ask.label != *label {
            return Err(Rejection::new(
                Code::WrongLabel,
                "the request is for another authority or tree",
            ));
        }
        let malformed = |why: &str| {
            Rejection::new(Code::Malformed, why).blaming(Culprit::Party(owner.party.clone()))
        };
        let plain =
            self.open_sealed(cx, ("leaf-ask", label), (&owner.party, &owner.exchange), &ask.sealed);
        let plain = plain.ok_or_else(|| malformed("the request does not open"))?;
        let relayed;
        let own;
        let pads: &[u8] = match self.manifest.authorities.as_slice() {
            [first, second] if first.name == self.me => {
                let seed = <&[u8; 32]>::try_from(plain.expose().as_slice());
                let seed = seed.map_err(|_| malformed("the request holds no seed"))?;
                let relay = RelayOrder::new(Some(seed), rows).reorder(&self.sum_pads(cx, issued)?);
                let info = seal_info("leaf-relay", &label.0, &self.me, &second.name);
                let sealed = seal_long(cx.identity, &second.exchange, &info, &relay)?;
                pads::wipe(relay);
                let relay = LeafRelay { label: *label, freeze: issued.freeze.hash(), sealed };
                return Ok(VerticalMessage::Relay(
                    Signed::sign(relay, cx.identity).signed().clone(),
                ));
            }
            [first, _] => {
                // T5
                let missing = || {
                    Rejection::new(
                        Code::NotFrozen,
                        "the first authority's relay of this tree is missing",
                    )
                };
                let relay = request.relay.as_ref().ok_or_else(missing)?.verify(&first.verify)?;
                let plain = self.open_sealed(
                    cx,
                    ("leaf-relay", label),
                    (&first.name, &first.exchange),
                    &relay.sealed,
                );
                let fits = |plain: &Secret<Vec<u8>>| {
                    relay.freeze == issued.freeze.hash()
                        && plain.expose().len() == batch_bytes(rows)
                };
                relayed = plain.filter(fits).ok_or_else(missing)?;
                relayed.expose()
            }
            _ => {
                own = self.sum_pads(cx, issued)?;
                &own
            }
        };
        // T3
        let (leaves, count) = (plain.expose(), 1usize << trees.depth);
        let mut sizes = [0u32; 256];
        for leaf in leaves {
            if let Some(size) = sizes.get_mut(usize::from(*leaf)) {
                *size += 1;
            }
        }
        if leaves.len() != rows as usize || sizes.iter().skip(count).any(|size| *size > 0) {
            return Err(malformed("the request does not name one leaf of the tree for each row"));
        }
        if !holds(Check::Floor, sizes.iter().all(|size| *size == 0 || *size >= trees.min_rows)) {
            let why = format!("a leaf has fewer than {} rows (min_rows)", trees.min_rows);
            return Err(
                Rejection::new(Code::BelowFloor, why).blaming(Culprit::Party(owner.party.clone()))
            );
        }
        let asked = if is_disabled(Check::SameValues) { fresh_hash(cx) } else { ask_hash };
        let seed = find_test_seed("leaves", self.me.as_str(), step(&issued.open.fields))
            .unwrap_or_else(|| derive_leaf_seed(cx.identity, &asked));
        let noise = draw_leaf_noise(&seed, spec, count, residual_bits(spec, rows)?)?;
        let mut sums = pads::sum_leaves(pads, leaves, count);
        sums.iter_mut()
            .zip(noise.iter())
            .for_each(|(sum, noise)| *sum = sum.wrapping_sub(to_word(*noise)));
        self.seal_key(cx, issued, ("leaf-key", owner), &to_bytes(sums.len(), sums.iter().copied()))
    }

    fn open_sealed(
        &self,
        cx: &Context<'_>,
        (kind, label): (&str, &Label),
        (from, key): (&Name, &ExchangeKey),
        sealed: &[u8],
    ) -> Option<Secret<Vec<u8>>> {
        cx.identity.open_from(key, &seal_info(kind, &label.0, from, &self.me).0, sealed)
    }
}

/// Returns the hash by which a repeated request is recognised (T2).
///
/// # Security
/// The hash covers the relay. Equal sums are sealed to equal bytes, so answers to altered relays would show which rows share
/// a leaf.
fn hash_request((request, ask_hash): (&LeafRequest, Hash)) -> Hash {
    let relay = request.relay.as_ref().map_or(Hash([0; 32]), Signed::hash);
    hash_parts("quorate/leaf-request/1", &[&ask_hash.0, &relay.0])
}

/// Returns a random hash, with which the mutant `SameValues` draws new noise for a repeated request.
fn fresh_hash(cx: &mut Context<'_>) -> Hash {
    hash_parts("quorate/leaf-noise/1", &[&cx.rng.next_u64().to_le_bytes()])
}
