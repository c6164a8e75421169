//! The parties' side of a vertical job: the label holder and the passive parties.
//!
//! ```text
//! passive: Waiting -> Sealing -> Submitted -> Applying -> Waiting ...
//! holder:  Waiting -> Opening -> Asked -> Combining -> Answered -> Waiting ...
//! ```
//!
//! A party learns of everything by looking at the aggregator's [`VerticalPartyView`]; every look is handled the
//! same way, however often it comes.

mod batch;
mod epoch;
mod requests;
pub mod trees;

use quorate_crypto::merkle::Hash;
use quorate_crypto::sum::{Label, Nonce};
use serde::{Deserialize, Serialize};

use super::align::{AlignedRows, check_commits};
use super::messages::{
    BatchFields, BatchFreeze, BatchOpen, BatchScored, Commit, EpochOpen, Gradient, ProductAsk,
    ProductKey, Ready, ScoreKey, SeedShare, VerticalMessage, VerticalPartyView, trained_hash,
};
use super::work::Participant;
use super::{ScoreExposure, spec};
use crate::job::{AcceptanceMinimums, JobPackage, Manifest, RosterEntry};
use crate::machine::{AuditEvent, Bug, Context, Output, Peer, settled};
use crate::rejection::{Code, Rejection};
use crate::role::Role;
use crate::wire::message::Message;
use crate::wire::submission::{BlobRef, SubmitHeader};
use crate::wire::{Name, Signed, Verified};
use crate::workload::VerticalSpec;

/// Logs `what` once an epoch. An event for each batch would make the party's store grow with its table.
fn log_first_batch<M, W>(what: &str, fields: &BatchFields) -> Vec<Output<M, W>> {
    let log = || Output::Log(AuditEvent::of(what, fields.epoch, fields.attempt, "batch 0"));
    (fields.counter == 0).then(log).into_iter().collect()
}

/// An epoch as a party knows it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Mixed {
    /// Its opening.
    pub open: Signed<EpochOpen>,
    /// All commitments, in roster order.
    pub commits: Vec<Signed<Commit>>,
    /// What the others sealed to this party.
    pub shares: Vec<Signed<SeedShare>>,
}

/// Work outside the machine. Every piece gives the same bytes when it is repeated.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum VerticalPartyWork {
    /// Encrypt all features once, for jobs that store them: [`Participant::encrypt_features`].
    EncryptFeatures {
        /// Their label.
        label: Label,
        /// Fresh randomness of this label.
        nonce: Nonce,
        /// The label holder, with the keys that the cover is for.
        holder: RosterEntry,
    },
    /// Encrypt the party's part of a batch: [`Participant::encrypt`].
    Encrypt {
        /// The epoch.
        epoch: Mixed,
        /// The batch.
        fields: BatchFields,
        /// Fresh randomness of this label.
        nonce: Nonce,
    },
    /// Open a gradient and move the weights: [`Participant::apply`].
    Apply {
        /// The epoch.
        epoch: Mixed,
        /// The batch.
        fields: BatchFields,
        /// The nonce of the submission.
        nonce: Nonce,
        /// The masked gradient.
        gradient: Signed<Gradient>,
    },
    /// Open the scores of a batch: [`Participant::open`]; for training, also the residuals and
    /// [`Participant::product_asks`].
    Open {
        /// The epoch.
        epoch: Mixed,
        /// The frozen batch.
        freeze: Signed<BatchFreeze>,
        /// The batch.
        fields: BatchFields,
        /// Every authority's key.
        keys: Vec<Signed<ScoreKey>>,
    },
    /// Open the masked products and move the own weights: [`Participant::gradients`], [`Participant::step_holder`].
    Combine {
        /// The epoch.
        epoch: Mixed,
        /// The frozen batch.
        freeze: Signed<BatchFreeze>,
        /// The batch.
        fields: BatchFields,
        /// Every authority's score key.
        score_keys: Vec<Signed<ScoreKey>>,
        /// Every authority's product key.
        product_keys: Vec<Signed<ProductKey>>,
    },
}

/// What a party handles.
#[derive(Clone, Debug)]
pub enum VerticalPartyEvent {
    /// A look at the aggregator's state.
    View(Box<VerticalPartyView>),
    /// [`VerticalPartyWork::Encrypt`] or [`VerticalPartyWork::EncryptFeatures`] is done and the ciphertext is durable.
    Encrypted {
        /// Its label.
        label: Label,
        /// The ciphertext.
        ciphertext: BlobRef,
    },
    /// The aggregator holds this submission.
    Received {
        /// Its label.
        label: Label,
    },
    /// [`VerticalPartyWork::Apply`] is done; the new weights are stored with this event.
    Applied {
        /// Its label.
        label: Label,
    },
    /// [`VerticalPartyWork::Open`] is done: the requests for products, none for rows that are only scored.
    Opened {
        /// Its label.
        label: Label,
        /// One per authority.
        asks: Vec<ProductAsk>,
    },
    /// [`VerticalPartyWork::Combine`] is done; the new weights are stored with this event.
    Combined {
        /// Its label.
        label: Label,
        /// One per passive party.
        gradients: Vec<Gradient>,
    },
}

/// An output of this machine.
pub type VerticalPartyOutput = Output<Message, VerticalPartyWork>;

/// What a party is doing about the open batch.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
enum BatchStep {
    Waiting,
    Sealing {
        nonce: Nonce,
    },
    Submitted {
        header: Signed<SubmitHeader>,
        nonce: Nonce,
        received: bool,
    },
    Applying {
        nonce: Nonce,
        gradient: Signed<Gradient>,
    },
    Opening {
        freeze: Signed<BatchFreeze>,
        keys: Vec<Signed<ScoreKey>>,
    },
    Asked {
        freeze: Signed<BatchFreeze>,
        keys: Vec<Signed<ScoreKey>>,
        asks: Vec<Signed<ProductAsk>>,
    },
    Combining {
        freeze: Signed<BatchFreeze>,
        keys: Vec<Signed<ScoreKey>>,
        products: Vec<Signed<ProductKey>>,
    },
    Answered {
        gradients: Vec<Signed<Gradient>>,
    },
    Scored {
        scored: Signed<BatchScored>,
    },
}

impl BatchStep {
    /// Whether keys of the batch were released, as far as this party knows.
    const fn is_released(&self) -> bool {
        !matches!(self, Self::Waiting | Self::Sealing { .. } | Self::Submitted { .. })
    }
}

/// The upload of features that serves all batches.
#[derive(Clone, Debug, Serialize, Deserialize)]
struct FeatureUpload {
    nonce: Nonce,
    header: Option<Signed<SubmitHeader>>,
    received: bool,
}

/// The batch a party is at.
#[derive(Clone, Debug, Serialize, Deserialize)]
struct Working {
    open: Verified<BatchOpen>,
    label: Label,
    step: BatchStep,
}

/// The epoch a party is in.
#[derive(Clone, Debug, Serialize, Deserialize)]
struct CurrentEpoch {
    open: Verified<EpochOpen>,
    mixed: Mixed,
    /// The next batch, and what it must follow.
    counter: u32,
    previous: Hash,
}

/// One vertical job at one party.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct VerticalPartyJob {
    me: Name,
    package: JobPackage,
    entry: RosterEntry,
    ready: Verified<Ready>,
    /// The label holder's rows to train on, one bit per aligned row.
    trained: Vec<u8>,
    /// What the first epoch bound the rows to train on by: the same in every later one.
    bound: Option<Hash>,
    /// The label holder, with the keys that stored features are covered for.
    holder: RosterEntry,
    /// The features sent once, at a passive party of a job that has it so.
    stored: Option<FeatureUpload>,
    epoch: Option<CurrentEpoch>,
    /// Over the epochs whose scores were opened, as far as this party knows.
    shown: ScoreExposure,
    working: Option<Working>,
    /// Batches finished here.
    done: u64,
}

impl crate::stored::Stored for VerticalPartyJob {}

impl Role for VerticalPartyJob {
    type Event = VerticalPartyEvent;
    type Work = VerticalPartyWork;

    fn handle(
        self,
        cx: &mut Context<'_>,
        event: VerticalPartyEvent,
    ) -> Result<(Self, Vec<VerticalPartyOutput>), Bug> {
        self.handle(cx, event)
    }

    fn pending(&self) -> Vec<VerticalPartyOutput> {
        self.requests()
    }

    fn is_heavy(_event: &VerticalPartyEvent) -> bool {
        true
    }
}

impl VerticalPartyJob {
    /// Joins a job with aligned rows. The label holder names the rows it trains on, one bit each; others
    /// pass nothing.
    ///
    /// # Errors
    /// [`Code::BadManifest`], [`Code::BelowMinima`], or [`Code::UnknownParty`] when the job names no
    /// columns of this party.
    pub fn join(
        cx: &Context<'_>,
        entry: RosterEntry,
        minimums: &AcceptanceMinimums,
        package: JobPackage,
        aligned: AlignedRows,
        trained: Vec<u8>,
    ) -> Result<(Self, Vec<VerticalPartyOutput>), Rejection> {
        package.verify()?;
        let manifest = &package.manifest;
        // The party has checked epsilon, for which it may have a limit of its own.
        minimums.check_running(manifest)?;
        let spec = spec(manifest)?;
        let me = entry.party.clone();
        if spec.block(&me).is_none() {
            return Err(Rejection::new(
                Code::UnknownParty,
                format!("the job names no columns of {me}: check --name, or the job's blocks"),
            ));
        }
        let AlignedRows { count: rows, order, holder } = aligned;
        let count = trained.iter().map(|byte| byte.count_ones()).sum::<u32>();
        let split = (me == spec.holder).then(|| (count, rows.saturating_sub(count)));
        let own = Participant { me: &me, identity: cx.identity, manifest };
        let bound = match split {
            Some(_) => trained_hash(own.trained_salt().expose(), &trained),
            None => Hash([0; 32]),
        };
        let (manifest, party) = (manifest.hash(), me.clone());
        let ready = Ready { manifest, party, rows, order, split, trained: bound };
        let ready = Signed::sign(ready, cx.identity);
        let job = Self {
            me,
            package,
            entry,
            ready,
            trained,
            bound: None,
            holder,
            stored: None,
            epoch: None,
            shown: ScoreExposure::default(),
            working: None,
            done: 0,
        };
        let outputs = vec![
            Output::Log(AuditEvent::job("job.joined", job.manifest().title.clone())),
            send(VerticalMessage::Ready(job.ready.signed().clone())),
        ];
        Ok((job, outputs))
    }

    /// The manifest.
    #[must_use]
    pub const fn manifest(&self) -> &Manifest {
        &self.package.manifest
    }

    /// What this party said about its rows.
    #[must_use]
    pub const fn ready(&self) -> &Verified<Ready> {
        &self.ready
    }

    /// The label holder's rows to train on; `None` at others.
    #[must_use]
    pub fn trained(&self) -> Option<&[u8]> {
        self.is_holder().then_some(self.trained.as_slice())
    }

    /// The parties of the epoch this party is in.
    #[must_use]
    pub fn roster(&self) -> Option<Vec<Name>> {
        let epoch = self.epoch.as_ref()?;
        Some(epoch.open.roster.iter().map(|entry| entry.party.clone()).collect())
    }

    /// Batches finished here.
    #[must_use]
    pub const fn done(&self) -> u64 {
        self.done
    }

    /// Returns whether the party has begun a batch of the training, and has not finished it.
    #[doc(hidden)]
    #[must_use]
    pub fn is_amid_training(&self) -> bool {
        self.working.as_ref().is_some_and(|working| {
            working.open.fields.purpose == super::messages::BatchPurpose::Train
                && !matches!(working.step, BatchStep::Answered { .. })
        })
    }

    /// Name of what the party is doing.
    #[must_use]
    pub fn state_name(&self) -> &'static str {
        match self.working.as_ref().map(|working| &working.step) {
            None | Some(BatchStep::Waiting) => "Waiting",
            Some(BatchStep::Sealing { .. }) => "Sealing",
            Some(BatchStep::Submitted { .. }) => "Submitted",
            Some(BatchStep::Applying { .. }) => "Applying",
            Some(BatchStep::Opening { .. }) => "Opening",
            Some(BatchStep::Asked { .. }) => "Asked",
            Some(BatchStep::Combining { .. }) => "Combining",
            Some(BatchStep::Answered { .. }) => "Answered",
            Some(BatchStep::Scored { .. }) => "Scored",
        }
    }

    fn spec(&self) -> Result<&VerticalSpec, Rejection> {
        spec(self.manifest())
    }

    fn is_holder(&self) -> bool {
        self.spec().is_ok_and(|spec| spec.holder == self.me)
    }

    /// Handles one event.
    ///
    /// # Errors
    /// [`Bug`] for an event no correct driver sends.
    pub fn handle(
        self,
        cx: &mut Context<'_>,
        event: VerticalPartyEvent,
    ) -> Result<(Self, Vec<VerticalPartyOutput>), Bug> {
        let mut next = self.clone();
        let outcome = match event {
            VerticalPartyEvent::View(view) => next.view(cx, &view),
            VerticalPartyEvent::Encrypted { label, ciphertext } => {
                Ok(next.encrypted(cx, label, ciphertext))
            }
            VerticalPartyEvent::Received { label } => {
                if label == next.features_label()
                    && let Some(stored) = &mut next.stored
                {
                    stored.received = true;
                }
                if let Some(Working {
                    label: own, step: BatchStep::Submitted { received, .. }, ..
                }) = &mut next.working
                    && *own == label
                {
                    *received = true;
                }
                Ok(Vec::new())
            }
            VerticalPartyEvent::Applied { label } => Ok(next.applied(label)),
            VerticalPartyEvent::Opened { label, asks } => Ok(next.opened(cx, label, asks)),
            VerticalPartyEvent::Combined { label, gradients } => {
                Ok(next.combined(cx, label, gradients))
            }
        };
        Ok(settled(self, next, outcome))
    }

    fn view(
        &mut self,
        cx: &mut Context<'_>,
        view: &VerticalPartyView,
    ) -> Result<Vec<VerticalPartyOutput>, Rejection> {
        let mut outputs = Vec::new();
        if self.stored.is_none() && !self.is_holder() && self.spec()?.static_features {
            let mut nonce = Nonce([0; 16]);
            cx.rng.fill_bytes(&mut nonce.0);
            self.stored = Some(FeatureUpload { nonce, header: None, received: false });
        }
        if let Some(gradient) = &view.gradient {
            self.take_gradient(gradient)?;
        }
        let Some(epoch) = &view.epoch else {
            outputs.extend(self.requests());
            return Ok(outputs);
        };
        if self.epoch.as_ref().is_none_or(|current| current.open.signed() != epoch) {
            self.enter(epoch, &view.certificates)?;
        }
        // A late look at an epoch that is over, or one at the next while this one is unfinished.
        if self.epoch.as_ref().is_none_or(|current| current.open.signed() != epoch) {
            if self.epoch.is_none() {
                outputs.push(send(VerticalMessage::Ready(self.ready.signed().clone())));
            }
            outputs.extend(self.requests());
            return Ok(outputs);
        }
        outputs.extend(self.mix(cx, view)?);
        if let Some(batch) = &view.batch {
            self.batch(cx, batch)?;
        }
        outputs.extend(self.keys(view)?);
        outputs.extend(self.requests());
        Ok(outputs)
    }
}

const fn send(message: VerticalMessage) -> VerticalPartyOutput {
    Output::Send { to: Peer::Aggregator, message: Message::Vertical(message) }
}
