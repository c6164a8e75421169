//! What the machine has computed, with this party's rows and what others uploaded.

use std::sync::Arc;

use futures_util::future::try_join_all;
use quorate_crypto::sum::Label;
use quorate_protocols::fedv::executor::Executor;
use quorate_protocols::fedv::linear::PartyWeights;
use quorate_protocols::fedv::messages::{
    BatchFields, BatchFreeze, BatchPurpose, EpochOpen, ScoreKey,
};
use quorate_protocols::fedv::party::{
    Mixed, VerticalPartyEvent, VerticalPartyOutput, VerticalPartyWork,
};
use quorate_protocols::fedv::work::{self, Order, Participant, stored_rows, with_stored};
use quorate_protocols::fedv::{shape_of, spec};
use quorate_protocols::job::RosterEntry;
use quorate_protocols::rejection::Rejection;
use quorate_protocols::round::messages::SubmitHeader;
use quorate_protocols::wire::Signed;

use super::{HolderBatch, VerticalRun, write};
use crate::api::Hex32;
use crate::blob::{BlobReader, download};
use crate::error::PartyError;
use crate::peers::quick;
use crate::records::{CIPHERTEXT, ORDERS, SCORES, STORED, WEIGHTS};
use crate::store::{Batch, StoreError};
use crate::vectors::{bulk_info, bulk_ref};
use crate::work::off_thread;

impl VerticalRun<'_> {
    /// The opening of an epoch and its batches.
    pub(super) async fn order(
        &mut self,
        epoch: &Mixed,
    ) -> Result<(Arc<EpochOpen>, Arc<Order>), PartyError> {
        let open = epoch.open.verify(&self.manifest.aggregator)?;
        let hash = open.hash();
        if let Some((of, order)) = &self.order
            && *of == hash
        {
            return Ok((Arc::new((*open).clone()), Arc::clone(order)));
        }
        let own = self.own();
        let trained = self.machine.trained();
        let order = own.order((&hash, &open), &epoch.commits, &epoch.shares, trained)?;
        let order = Arc::new(order);
        if self.policy.insecure.replayable {
            let seed = own.order_seed((&hash, &open), &epoch.commits, &epoch.shares)?;
            let key = format!("{}/{:010}", self.id, open.epoch);
            let record = Batch::new().put_record(ORDERS, &key, seed.expose().to_vec());
            self.peers.store.commit(record).await?;
        }
        self.order = Some((hash, Arc::clone(&order)));
        Ok((Arc::new((*open).clone()), order))
    }

    pub(super) fn own(&self) -> Participant<'_> {
        Participant {
            me: &self.peers.name,
            identity: &self.peers.keys.identity,
            manifest: &self.manifest,
        }
    }

    pub(super) async fn work(
        &mut self,
        work: VerticalPartyWork,
    ) -> Result<Vec<VerticalPartyOutput>, PartyError> {
        match work {
            VerticalPartyWork::EncryptFeatures { label, nonce, holder } => {
                let (identity, data) =
                    (Arc::clone(&self.peers.keys.identity), Arc::clone(&self.data));
                let (manifest, entry) = (Arc::clone(&self.manifest), self.peers.entry.clone());
                let words = off_thread(move || {
                    let own =
                        Participant { me: &entry.party, identity: &identity, manifest: &manifest };
                    own.encrypt_features((&entry, &holder), (label, nonce), &data.features)
                })
                .await??;
                self.encrypted(label, &words).await
            }
            VerticalPartyWork::Encrypt { epoch, fields, nonce } => {
                self.agree_to_scores(&fields)?;
                let label = fields.label(&self.manifest);
                let at = self.order(&epoch).await?;
                let words = self.compute(&at, fields, move |it| it.encrypt(nonce)).await??;
                self.encrypted(label, &words).await
            }
            VerticalPartyWork::Apply { epoch, fields, nonce, gradient } => {
                let label = fields.label(&self.manifest);
                let at = self.order(&epoch).await?;
                let apply = move |it: &Executor<'_>| it.apply(nonce, &gradient);
                let weights = self.compute(&at, fields, apply).await??;
                self.moved(weights, VerticalPartyEvent::Applied { label }).await
            }
            VerticalPartyWork::Open { epoch, freeze, fields, keys } => {
                let label = fields.label(&self.manifest);
                let at = self.order(&epoch).await?;
                let read = self.open(&at, &freeze, fields, &keys).await?;
                if fields.purpose == BatchPurpose::Score {
                    let rows = at.1.rows(fields.counter).unwrap_or(&[]).to_vec();
                    let of = |at: usize| -> Vec<i64> {
                        let scores = read.opening.scores.iter().skip(at);
                        scores.step_by(rows.len().max(1)).copied().collect()
                    };
                    let scores: Vec<(u32, Vec<i64>)> =
                        rows.iter().enumerate().map(|(at, row)| (*row, of(at))).collect();
                    let key = format!("{}/{:010}", self.id, fields.counter);
                    let bytes = postcard::to_vec(&scores).map_err(|_| StoreError::BadNumber)?;
                    let record = Batch::new().put_record(SCORES, &key, bytes);
                    return self
                        .apply(VerticalPartyEvent::Opened { label, asks: Vec::new() }, record)
                        .await;
                }
                let ask = move |it: &Executor<'_>| it.product_asks(&read.opening.residuals);
                let asks = self.compute(&at, fields, ask).await??;
                self.apply(VerticalPartyEvent::Opened { label, asks }, Batch::new()).await
            }
            VerticalPartyWork::Combine { epoch, freeze, fields, score_keys, product_keys } => {
                let label = fields.label(&self.manifest);
                let at = self.order(&epoch).await?;
                let read = self.open(&at, &freeze, fields, &score_keys).await?;
                let combine = move |it: &Executor<'_>| {
                    let parts: Vec<&[u8]> = read.ciphertexts.iter().map(Vec::as_slice).collect();
                    it.combine(&freeze.peek()?, &parts, &read.opening.residuals, &product_keys)
                };
                let (gradients, weights) = self.compute(&at, fields, combine).await??;
                self.moved(weights, VerticalPartyEvent::Combined { label, gradients }).await
            }
        }
    }

    /// Commits new weights together with the event that they belong to.
    pub(super) async fn moved(
        &mut self,
        weights: PartyWeights,
        event: VerticalPartyEvent,
    ) -> Result<Vec<VerticalPartyOutput>, PartyError> {
        let bytes = postcard::to_vec(&weights).map_err(|_| StoreError::BadNumber)?;
        let record = Batch::new().put_record(WEIGHTS, &self.id, bytes);
        let outputs = self.apply(event, record).await?;
        self.weights = weights;
        Ok(outputs)
    }

    /// Does this party's work on a batch off the event loop.
    pub(super) async fn compute<T: Send + 'static>(
        &self,
        (epoch, order): &(Arc<EpochOpen>, Arc<Order>),
        fields: BatchFields,
        work: impl FnOnce(&Executor<'_>) -> T + Send + 'static,
    ) -> Result<T, PartyError> {
        let (manifest, me) = (Arc::clone(&self.manifest), self.peers.name.clone());
        let (identity, data) = (Arc::clone(&self.peers.keys.identity), Arc::clone(&self.data));
        let (epoch, order, weights) = (Arc::clone(epoch), Arc::clone(order), self.weights.clone());
        off_thread(move || {
            let rows = order.rows(fields.counter).unwrap_or(&[]);
            work(&Executor {
                own: Participant { me: &me, identity: &identity, manifest: &manifest },
                epoch: &epoch,
                batch: work::PartyBatch { fields: &fields, label: fields.label(&manifest), rows },
                features: &data.features,
                targets: data.targets.as_ref(),
                weights: &weights,
            })
        })
        .await
    }

    /// Where an own ciphertext is kept: the kind of its record, and its chunks.
    pub(super) fn place(&self, label: &Label) -> (&'static str, String) {
        if *label == self.machine.features_label() {
            (STORED, format!("{}/vertical/features", self.job))
        } else {
            (CIPHERTEXT, format!("{}/vertical/own", self.job))
        }
    }

    /// Stores a ciphertext and then tells the machine.
    pub(super) async fn encrypted(
        &mut self,
        label: Label,
        words: &[u8],
    ) -> Result<Vec<VerticalPartyOutput>, PartyError> {
        let (kind, space) = self.place(&label);
        self.peers.store.blobs().delete_namespace(&space).await?;
        let blob = write(self.peers, &space, words).await?;
        let record = Batch::new().put_record(kind, &self.id, blob.to_record());
        let ciphertext = bulk_ref(&blob);
        self.apply(VerticalPartyEvent::Encrypted { label, ciphertext }, record).await
    }

    /// Fetches what another party submitted.
    pub(super) async fn fetch(
        &self,
        header: &SubmitHeader,
        space: &str,
    ) -> Result<BlobReader, PartyError> {
        let (label, name) = (Hex32::from(header.label), &header.party);
        let base = format!("{}/submissions/{label}/{name}", self.peers.job_url(&self.job));
        let (client, blobs) = (self.peers.http.connections(), self.peers.store.blobs());
        let info = bulk_info(&header.ciphertext);
        Ok(download(client, &base, &info, blobs, space, &quick()).await?)
    }

    /// Fetches what a party of the `roster` has submitted, and takes the outer pad off.
    async fn fetch_uncovered(
        &self,
        roster: &[RosterEntry],
        header: &SubmitHeader,
    ) -> Result<Vec<u8>, PartyError> {
        let space = format!("{}/vertical/frozen", self.job);
        let reader = self.fetch(header, &space).await?;
        let mut words = reader.read_range(0..header.ciphertext.len).await?;
        self.own().uncover(roster, header, (0, &mut words))?;
        Ok(words)
    }

    /// Puts the batch's rows of the stored features into the ciphertexts, where a job has them sent once.
    /// The stored ones are fetched once a run, and stay in memory under the authorities' pads.
    pub(super) async fn add_stored(
        &mut self,
        order: &Order,
        freeze: &Signed<BatchFreeze>,
        fields: &BatchFields,
        ciphertexts: &mut [Vec<u8>],
    ) -> Result<(), PartyError> {
        let manifest = Arc::clone(&self.manifest);
        let rows = order.rows(fields.counter).unwrap_or(&[]);
        let frozen = freeze.peek()?;
        let roster = frozen.epoch.peek()?.roster;
        for (header, upload) in frozen.features.iter().zip(ciphertexts) {
            let header = header.peek()?;
            let name = &header.party;
            let shape = shape_of(spec(&manifest)?, fields, name, upload.len() as u64)?;
            if !self.stored.contains_key(name) {
                let words = self.fetch_uncovered(&roster, &header).await?;
                self.stored.insert(name.clone(), words);
            }
            let Some(stored) = self.stored.get(name) else { continue };
            *upload = with_stored(&shape, upload, &stored_rows(&shape, stored, rows)?)?;
        }
        Ok(())
    }

    /// What the label holder reads in a frozen batch: fetched and opened once.
    pub(super) async fn open(
        &mut self,
        at: &(Arc<EpochOpen>, Arc<Order>),
        freeze: &Signed<BatchFreeze>,
        fields: BatchFields,
        keys: &[Signed<ScoreKey>],
    ) -> Result<Arc<HolderBatch>, PartyError> {
        let label = fields.label(&self.manifest);
        if let Some((of, opening)) = &self.opened
            && *of == label
        {
            return Ok(Arc::clone(opening));
        }
        let space = format!("{}/vertical/frozen", self.job);
        self.peers.store.blobs().delete_namespace(&space).await?;
        let frozen = freeze.peek()?;
        let roster = frozen.epoch.peek()?.roster;
        let headers = frozen.members.iter().map(Signed::peek).collect::<Result<Vec<_>, _>>()?;
        let downloads = headers.iter().map(|header| self.fetch_uncovered(&roster, header));
        let mut ciphertexts = try_join_all(downloads).await?;
        if fields.purpose == BatchPurpose::Train {
            self.add_stored(&at.1, freeze, &fields, &mut ciphertexts).await?;
        }
        let keys = keys.to_vec();
        let open = move |it: &Executor<'_>| {
            let parts: Vec<&[u8]> = ciphertexts.iter().map(Vec::as_slice).collect();
            let opening = it.open(&parts, &keys)?;
            Ok::<_, Rejection>(HolderBatch { ciphertexts, opening })
        };
        let opening = Arc::new(self.compute(at, fields, open).await??);
        self.opened = Some((label, Arc::clone(&opening)));
        Ok(opening)
    }
}
