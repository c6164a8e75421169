//! Epochs: the order of their rows is mixed by all parties.

use super::{
    BatchStep, CurrentEpoch, Mixed, VerticalPartyJob, VerticalPartyOutput, check_commits, send,
};
use crate::enrol::Enrolled;
use crate::fedv::messages::{EpochOpen, SeedShare, VerticalMessage, VerticalPartyView};
use crate::fedv::work::Participant;
use crate::fedv::{check_certificates, check_epoch, spec};
use crate::machine::Context;
use crate::rejection::{Code, Culprit, Rejection};
use crate::wire::Signed;

impl VerticalPartyJob {
    /// V9: an epoch of this job, over this party's rows, with its own keys in the roster.
    pub(super) fn enter(
        &mut self,
        epoch: &Signed<EpochOpen>,
        certificates: &[Signed<Enrolled>],
    ) -> Result<(), Rejection> {
        let open = check_epoch(self.manifest(), epoch)?;
        // The alignment is shown until this party is known to be ready; an epoch whose first batch is over
        // began without it.
        if open.align || certificates.is_empty() {
            return Ok(());
        }
        check_certificates(self.manifest(), &open, certificates)?;
        let blame = |code, why: &str| Rejection::new(code, why).blaming(Culprit::Aggregator);
        let turn = |open: &EpochOpen| (open.epoch, open.mix);
        if let Some(current) = &self.epoch {
            if turn(&open) < turn(&current.open) {
                return Ok(());
            }
            // An epoch is mixed again only while nothing of it was opened.
            let opened = current.counter > 0
                || self.working.as_ref().is_some_and(|working| working.step.is_released());
            if open.epoch == current.open.epoch && opened {
                return Err(blame(
                    Code::LabelUsed,
                    "an epoch cannot restart after its batches were opened",
                ));
            }
            if turn(&open) == turn(&current.open) {
                return Err(blame(
                    Code::WrongLabel,
                    "another opening of this epoch was shown before",
                ));
            }
        }
        if !open.roster.contains(&self.entry) {
            return Err(blame(Code::BadRoster, "this party's keys are not in the epoch's roster"));
        }
        if self.spec()?.static_features && !open.roster.contains(&self.holder) {
            return Err(Rejection::new(
                Code::BadRoster,
                "the label holder has other keys than those the stored features are covered for: start \
                 a new job",
            ));
        }
        let own = &self.ready;
        let same = open.rows == own.rows
            && open.order == own.order
            && own.split.is_none_or(|split| (split, own.trained) == (open.split, open.trained))
            && self.bound.is_none_or(|bound| bound == open.trained);
        if !same {
            return Err(blame(Code::WrongLabel, "the epoch is over other rows than this party's"));
        }
        self.shown.with(self.manifest(), &open.roster)?;
        // An unanswered batch that is still this party's to finish holds the epoch up.
        if self.working.as_ref().is_some_and(|working| {
            matches!(working.step, BatchStep::Applying { .. } | BatchStep::Combining { .. })
        }) {
            return Ok(());
        }
        self.working = None;
        self.bound = Some(open.trained);
        let previous = open.hash();
        let mixed = Mixed { open: open.signed().clone(), commits: Vec::new(), shares: Vec::new() };
        self.epoch = Some(CurrentEpoch { open, mixed, counter: 0, previous });
        Ok(())
    }

    pub(super) fn mix(
        &mut self,
        cx: &Context<'_>,
        view: &VerticalPartyView,
    ) -> Result<Vec<VerticalPartyOutput>, Rejection> {
        let (me, manifest) = (self.me.clone(), self.package.manifest.clone());
        let own = Participant { me: &me, identity: cx.identity, manifest: &manifest };
        let Some(current) = &mut self.epoch else {
            return Ok(Vec::new());
        };
        // After an epoch's first batch its order is shown no more.
        if view.commits.is_empty() && !current.mixed.shares.is_empty() {
            return Ok(Vec::new());
        }
        let epoch = current.open.hash();
        let commitment = Signed::sign(own.commitment(&epoch, 0), cx.identity);
        if view.commits.is_empty() {
            return Ok(vec![send(VerticalMessage::Commit(commitment.signed().clone()))]);
        }
        if current.mixed.commits.is_empty() {
            check_commits(&current.open, &view.commits)?;
            if !view.commits.contains(commitment.signed()) {
                return Err(Rejection::new(
                    Code::WrongLabel,
                    "this party's commitment was left out",
                )
                .blaming(Culprit::Aggregator));
            }
            current.mixed.commits.clone_from(&view.commits);
        } else if current.mixed.commits != view.commits {
            return Err(Rejection::new(
                Code::WrongLabel,
                "other commitments than were shown before",
            )
            .blaming(Culprit::Aggregator));
        }
        if view.shares.is_empty() {
            let seen = (&epoch, &*current.open);
            let shares = own.seed_shares(seen, &current.mixed.commits, &self.trained)?;
            let sign = |share: SeedShare| Signed::sign(share, cx.identity).signed().clone();
            return Ok(shares
                .into_iter()
                .map(|share| send(VerticalMessage::SeedShare(sign(share))))
                .collect());
        }
        if current.mixed.shares.is_empty() {
            let given = spec(&manifest)?.holder == me;
            let trained = given.then_some(self.trained.as_slice());
            // V10, before anything is encrypted in this order.
            own.order((&epoch, &current.open), &current.mixed.commits, &view.shares, trained)?;
            current.mixed.shares.clone_from(&view.shares);
        }
        Ok(Vec::new())
    }
}
