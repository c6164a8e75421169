//! Epochs: the parties mix an order that no service knows, or find their common rows first.

use std::collections::BTreeMap;

use quorate_crypto::merkle::Hash;
use quorate_crypto::psi::TAG_BYTES;
use quorate_crypto::sum::Label;

use super::{
    Aligning, Epoch, FinishedAlignment, VerticalAggregatorJob, VerticalAggregatorOutput,
    VerticalMember, VerticalPhase, check_sealed, in_roster,
};
use crate::fedv::align::align_label;
use crate::fedv::messages::{Commit, EpochOpen, Ready, SeedShare};
use crate::fedv::{batch_rows, passive, passive_floor, spec, trees};
use crate::job::{Outcome, RosterEntry};
use crate::machine::{AuditEvent, Context, Output};
use crate::rejection::{Code, Culprit, Rejection};
use crate::wire::submission::BlobRef;
use crate::wire::{Name, Signed};
use crate::workload::VerticalSpec;

impl VerticalAggregatorJob {
    pub(super) fn ready(
        &mut self,
        cx: &Context<'_>,
        ready: &Signed<Ready>,
    ) -> Result<Vec<VerticalAggregatorOutput>, Rejection> {
        let key = self.sender(&ready.peek()?.party)?;
        let ready = ready.verify(&key)?;
        let spec = spec(&self.charter.manifest)?;
        if ready.manifest != self.charter.hash {
            return Err(Rejection::new(Code::UnknownJob, "the rows are of another job"));
        }
        let split = ready.split.map(|(trained, scored)| trained.checked_add(scored));
        let right = match (ready.party == spec.holder, split) {
            (true, Some(sum)) => sum == Some(ready.rows),
            (false, None) => true,
            _ => false,
        };
        if !right {
            return Err(Rejection::new(
                Code::WrongLength,
                "the label holder, and no other, splits its rows into those with a label and the rest",
            ));
        }
        let Some(joined) = self.parties.get_mut(&ready.party) else {
            return Ok(Vec::new());
        };
        if let Some(known) = &joined.ready {
            let same = known.signed() == ready.signed();
            let why = "this party's rows are fixed for the job";
            return if same { Ok(Vec::new()) } else { Err(Rejection::new(Code::Duplicate, why)) };
        }
        let note = format!("{} has {} common rows", ready.party, ready.rows);
        if ready.party == spec.holder && self.aligned.is_some() {
            self.transfer.clear();
        }
        joined.ready = Some(ready);
        let mut outputs = vec![Output::Log(AuditEvent::job("party.aligned", note))];
        outputs.extend(self.try_epoch(cx));
        Ok(outputs)
    }

    /// Opens the alignment, or the next epoch, once all parties of the job are there, or the floor and
    /// the label holder are, nobody's scores would stand alone, and the grace is over.
    pub(super) fn try_epoch(&mut self, cx: &Context<'_>) -> Vec<VerticalAggregatorOutput> {
        let VerticalPhase::Gathering(since) = &mut self.phase else {
            return Vec::new();
        };
        // The grace runs from when enough parties were last there.
        let before = since.take();
        let Ok(spec) = spec(&self.charter.manifest) else {
            return Vec::new();
        };
        let Some(holder) = self.parties.get(&spec.holder).filter(|joined| joined.active) else {
            return Vec::new();
        };
        let rows = match (&self.aligned, holder.ready.as_deref()) {
            (None, _) => None,
            (Some(_), Some(rows)) => Some(rows),
            (Some(_), None) => return Vec::new(),
        };
        // Only who aligned the same rows, and stored their features if that is asked for, can take part.
        let agrees = |(name, joined): &(&Name, &VerticalMember)| {
            joined.active
                && rows.is_none_or(|rows| {
                    let own = joined.ready.as_ref();
                    own.is_some_and(|own| (own.rows, own.order) == (rows.rows, rows.order))
                        && self.has_features(name, joined)
                })
        };
        let mut roster: Vec<RosterEntry> =
            self.parties.iter().filter(agrees).map(|(_, joined)| joined.entry.clone()).collect();
        // A late comer whose scores would stand alone stays out of the job.
        if self.shown.with(&self.charter.manifest, &roster).is_err() {
            roster.retain(|entry| entry.party == spec.holder || self.shown.has(&entry.party));
        }
        let passives = u32::try_from(passive(spec, &roster).count()).unwrap_or(u32::MAX);
        if passives < passive_floor(&self.charter.manifest)
            || (spec.scores_linearly() && roster.len() < spec.blocks.len())
            || self.shown.with(&self.charter.manifest, &roster).is_err()
        {
            return Vec::new();
        }
        let ready = before.unwrap_or(cx.now_ms);
        self.phase = VerticalPhase::Gathering(Some(ready));
        let wait_until = ready.saturating_add(self.charter.manifest.deadlines.grace_ms);
        // Nobody waits for who left.
        let expected = spec.blocks.len().saturating_sub(self.departures.gone().count());
        if roster.len() < expected && cx.now_ms < wait_until {
            return Vec::new();
        }
        let split = rows.and_then(|rows| rows.split).unwrap_or_default();
        let open = EpochOpen {
            manifest: self.charter.hash,
            epoch: self.epoch,
            mix: self.mix,
            align: rows.is_none(),
            roster,
            rows: rows.map_or(0, |rows| rows.rows),
            order: rows.map_or(Hash([0; 32]), |rows| rows.order),
            split,
            trained: rows.map_or(Hash([0; 32]), |rows| rows.trained),
        };
        if !open.align
            && let Err(rejection) = trees::check_rows(spec, &open)
        {
            return self.finish(Outcome::Failed(rejection));
        }
        if !open.align && split.0 < spec.count_needed_labels() {
            let why = format!(
                "{} common rows have a label, but one batch requires {}; lower batch, or add rows",
                split.0, spec.batch
            );
            return self.finish(Outcome::Failed(Rejection::new(Code::BelowFloor, why)));
        }
        if !open.align && batch_rows(&self.charter.manifest, &open, 0).is_none() {
            // Nothing is left to score.
            return self.finish(Outcome::Done);
        }
        let what = if open.align { "alignment.opened" } else { "epoch.opened" };
        let note = format!("{} parties, {} rows", open.roster.len(), open.rows);
        let audit_event = AuditEvent::of(what, self.epoch, self.mix, note);
        let open = Signed::sign(open, cx.identity);
        let until_ms = cx.now_ms.saturating_add(self.charter.manifest.deadlines.collect_ms);
        let certificates = open
            .roster
            .iter()
            .filter_map(|entry| self.parties.get(&entry.party))
            .flat_map(|joined| joined.certificates.iter().cloned())
            .collect();
        self.phase = VerticalPhase::Mixing(Epoch {
            open,
            certificates,
            commits: BTreeMap::new(),
            shares: BTreeMap::new(),
            until_ms,
        });
        vec![Output::Log(audit_event)]
    }

    /// The lists of tags are compared: every party learns the common ones.
    pub(super) fn intersected(
        &mut self,
        cx: &Context<'_>,
        label: Label,
        outcome: Result<BlobRef, Rejection>,
    ) -> Vec<VerticalAggregatorOutput> {
        let VerticalPhase::Aligning(aligning) = &self.phase else {
            return Vec::new();
        };
        if aligning.label != label {
            return Vec::new();
        }
        match outcome {
            Ok(common) => {
                let rows = common.len / TAG_BYTES as u64;
                let note = format!("{rows} common rows");
                let mut outputs = vec![Output::Log(AuditEvent::job("rows.aligned", note))];
                if let Some(rejection) = self.too_few_rows(&aligning.epoch, rows) {
                    outputs.extend(self.finish(Outcome::Failed(rejection)));
                    return outputs;
                }
                self.aligned = Some(FinishedAlignment { epoch: aligning.epoch.clone(), common });
                self.mix = 0;
                outputs.extend(self.gather(cx));
                outputs
            }
            Err(rejection) => self.finish(Outcome::Failed(rejection)),
        }
    }

    /// Why the parties' common rows are not enough to train on, if they are not.
    pub(super) fn too_few_rows(&self, epoch: &Epoch, rows: u64) -> Option<Rejection> {
        let batch = spec(&self.charter.manifest).map_or(0, VerticalSpec::count_needed_labels);
        if rows >= u64::from(batch.max(1)) {
            return None;
        }
        let names: Vec<&str> = epoch.open.roster.iter().map(|entry| entry.party.as_str()).collect();
        let names = names.join(", ");
        let why = match rows {
            0 => format!(
                "no row is common to all parties; check that {names} use the same format for identifiers, and that only the \
                 label holder repeats any"
            ),
            _ => format!(
                "only {rows} rows are common to all parties, but one batch requires {batch}; lower batch, or check that {names} \
                 use the same format for identifiers, and that only the label holder repeats any"
            ),
        };
        Some(Rejection::new(Code::NothingCommon, why))
    }

    pub(super) fn mixing(&mut self, epoch: &Hash) -> Option<&mut Epoch> {
        match &mut self.phase {
            VerticalPhase::Mixing(mixing) if mixing.open.hash() == *epoch => Some(mixing),
            _ => None,
        }
    }

    pub(super) fn commit(
        &mut self,
        commit: &Signed<Commit>,
    ) -> Result<Vec<VerticalAggregatorOutput>, Rejection> {
        let claimed = commit.peek()?;
        let key = self.sender(&claimed.party)?;
        let commit = commit.verify(&key)?;
        let most = spec(&self.charter.manifest)?.max_rows;
        let Some(epoch) = self.mixing(&commit.epoch) else {
            return Ok(Vec::new());
        };
        in_roster(&epoch.open.roster, &commit.party)?;
        let most = if epoch.open.align { most } else { 0 };
        if u64::from(commit.identifiers) > most || (epoch.open.align && commit.identifiers == 0) {
            return Err(Rejection::new(
                Code::WrongLength,
                format!("a party aligns 1 to {most} identifiers, and none in an epoch"),
            ));
        }
        match epoch.commits.get(&commit.party) {
            Some(known) if known.signed() == commit.signed() => {}
            Some(_) => {
                return Err(Rejection::new(
                    Code::Duplicate,
                    "this party committed to something else",
                )
                .blaming(Culprit::Party(commit.party.clone())));
            }
            None => {
                epoch.commits.insert(commit.party.clone(), commit);
            }
        }
        Ok(Vec::new())
    }

    pub(super) fn seed_share(
        &mut self,
        cx: &Context<'_>,
        share: &Signed<SeedShare>,
    ) -> Result<Vec<VerticalAggregatorOutput>, Rejection> {
        let claimed = share.peek()?;
        let key = self.sender(&claimed.from)?;
        let share = share.verify(&key)?;
        check_sealed(&share.sealed)?;
        let Some(epoch) = self.mixing(&share.epoch) else {
            return Ok(Vec::new());
        };
        in_roster(&epoch.open.roster, &share.from)?;
        in_roster(&epoch.open.roster, &share.to)?;
        if share.from == share.to || !epoch.committed() || share.commits != epoch.permutation() {
            return Err(Rejection::new(
                Code::OutOfOrder,
                "contributions are revealed to others once all commitments are there",
            ));
        }
        epoch
            .shares
            .entry(share.to.clone())
            .or_default()
            .entry(share.from.clone())
            .or_insert(share);
        if !epoch.complete() {
            return Ok(Vec::new());
        }
        let mut epoch = epoch.clone();
        if epoch.open.align {
            let label = align_label(&epoch.open.hash());
            epoch.until_ms = cx.now_ms.saturating_add(self.charter.manifest.deadlines.collect_ms);
            self.phase =
                VerticalPhase::Aligning(Aligning { epoch, label, headers: BTreeMap::new() });
            return Ok(Vec::new());
        }
        Ok(self.open_batch(cx, epoch, 0, 0, None))
    }

    pub(super) fn end_epoch(&mut self, cx: &Context<'_>) -> Vec<VerticalAggregatorOutput> {
        let epochs = spec(&self.charter.manifest).map_or(0, |spec: &VerticalSpec| spec.epochs);
        if self.epoch >= epochs {
            return self.finish(Outcome::Done);
        }
        self.epoch = self.epoch.saturating_add(1);
        self.mix = 0;
        self.gather(cx)
    }

    /// Begins a mixing, or the alignment, again without those who were waited for in vain.
    pub(super) fn mix_again(
        &mut self,
        cx: &Context<'_>,
        late: &[Name],
    ) -> Vec<VerticalAggregatorOutput> {
        let mut outputs = self.leave_out(late);
        self.mix = self.mix.saturating_add(1);
        if self.aligned.is_none() {
            self.transfer.clear();
        }
        if self.mix >= self.charter.manifest.deadlines.max_attempts {
            let why = "the parties were not ready in time to start an epoch";
            let failed = Rejection::new(self.charter.manifest.floor_code(), why);
            outputs.extend(self.finish(Outcome::Failed(failed)));
            return outputs;
        }
        outputs.extend(self.gather(cx));
        outputs
    }

    /// Parties that were waited for in vain are not in the next epoch, unless they join again.
    pub(super) fn leave_out(&mut self, late: &[Name]) -> Vec<VerticalAggregatorOutput> {
        let mut outputs = Vec::new();
        for name in late {
            if let Some(joined) = self.parties.get_mut(name) {
                joined.active = false;
                outputs.push(Output::Log(AuditEvent::job("party.left-out", name.to_string())));
            }
        }
        outputs
    }
}
