//! Repeats a training of sealed trees in the clear, with the noise that seeded servers draw.

use std::collections::BTreeMap;

use quorate_client::learn::plaintext_reference::replay_opened;
use quorate_client::rows::data::Dataset;
use quorate_crypto::keys::Identity;
use quorate_crypto::sum::Label;
use quorate_protocols::job::Manifest;
use quorate_protocols::model::ModelState;
use quorate_protocols::sealed::open_in_clear;

/// Returns the state after all rounds. This process must have the servers' seed, which replaces their keys and labels.
pub(crate) fn train_in_clear(
    manifest: &Manifest,
    tables: &BTreeMap<String, Dataset>,
) -> anyhow::Result<ModelState> {
    let keys = Identity::from_bytes(&[1; 64]);
    let open = |round, state: &ModelState, sum| {
        anyhow::Ok(open_in_clear(manifest, (round, Label([0; 32])), (state, &sum), [&keys; 3])?)
    };
    replay_opened(&manifest.workload, &manifest.code, tables, manifest.workload.rounds(), open)
}
