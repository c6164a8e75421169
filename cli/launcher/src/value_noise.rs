//! Recomputes the noise of sealed and private trees, for a reference in the clear.
//!
//! That takes the secret keys of the servers, which only a demo or a test has on one machine.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use anyhow::Context as _;
use quorate_client::api::Hex32;
use quorate_client::identity::StoredIdentity;
use quorate_client::learn::plaintext_reference::replay_opened;
use quorate_client::rows::data::Dataset;
use quorate_client::store::StoreOptions;
use quorate_crypto::search::NodeNoise;
use quorate_crypto::sum::Label;
use quorate_protocols::job::Manifest;
use quorate_protocols::model::ModelState;
use quorate_protocols::sealed::{derive_noise, open_in_clear};
use quorate_runtime::internal::inspect_store;

use super::job::AggregatorClient;

/// The noise of each node in each round.
pub type ValueNoise = Vec<Vec<NodeNoise>>;

/// Returns the secret keys in the stores of the stopped aggregator, searcher and dealer.
async fn load_keys(stores: [PathBuf; 3]) -> anyhow::Result<[StoredIdentity; 3]> {
    let load = async |store: &Path, role: &str| {
        let opened = inspect_store(store, &StoreOptions::default()).await?;
        let keys = StoredIdentity::load(&opened, role).await?;
        keys.with_context(|| format!("{} is not the store of an {role}", store.display()))
    };
    let [own, searcher, dealer] = &stores;
    Ok([
        load(own, "aggregator").await?,
        load(searcher, "authority").await?,
        load(dealer, "authority").await?,
    ])
}

/// The opened rounds of a job of sealed trees.
#[derive(Debug)]
pub struct SealedCourse {
    manifest: Manifest,
    /// The label of each round, and the model before it.
    rounds: Vec<(Label, ModelState)>,
}

impl SealedCourse {
    /// Asks an aggregator for the rounds of a job.
    ///
    /// # Errors
    /// If the job cannot be followed.
    pub async fn fetch(aggregator: &AggregatorClient, job: Hex32) -> anyhow::Result<Self> {
        let mut followed = aggregator.follow(job).await?;
        let (mut rounds, mut state) = (Vec::new(), followed.state().clone());
        loop {
            let opened = followed.opened().await?;
            if opened.is_empty() {
                return Ok(Self { manifest: followed.manifest().clone(), rounds });
            }
            for round in opened {
                rounds.push((round.record.label, std::mem::replace(&mut state, round.state)));
            }
        }
    }

    /// Returns the noise of the rounds, given the stores of the stopped aggregator, searcher and dealer.
    ///
    /// # Errors
    /// If a store cannot be read.
    pub async fn read_noise(&self, stores: [PathBuf; 3]) -> anyhow::Result<ValueNoise> {
        let keys = load_keys(stores).await?;
        let keys = keys.each_ref().map(|own| &*own.identity);
        let of_round = |(round, (label, state)): (u32, &(Label, ModelState))| {
            Ok(derive_noise(&self.manifest, (round, *label), state, keys)?)
        };
        (0..).zip(&self.rounds).map(of_round).collect()
    }

    /// Trains checked trees in the clear with all of the job's noise, given the stores of the stopped
    /// aggregator, searcher and dealer.
    ///
    /// # Errors
    /// If a store cannot be read, or the tables do not fit the job.
    pub async fn replay(
        &self,
        stores: [PathBuf; 3],
        tables: &BTreeMap<String, Dataset>,
    ) -> anyhow::Result<ModelState> {
        let keys = load_keys(stores).await?;
        let (job, keys) = (&self.manifest, keys.each_ref().map(|own| &*own.identity));
        let rounds = u32::try_from(self.rounds.len())?;
        replay_opened(&job.workload, &job.code, tables, rounds, |round, state, sum| {
            let (label, _) = self.rounds.get(round as usize).context("a round was not opened")?;
            Ok(open_in_clear(job, (round, *label), (state, &sum), keys)?)
        })
    }
}
