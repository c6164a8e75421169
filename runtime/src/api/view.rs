//! What a party of a job of rounds waits for.

use quorate_crypto::merkle::hash_parts;
use quorate_protocols::job::Outcome;
use quorate_protocols::round::messages::{KeyTranscript, ResultRecord, RoundOpen, ShareAsk};
use quorate_protocols::wire::{Name, Signed, encode};
use serde::{Deserialize, Serialize};
use utoipa::IntoParams;

use super::Hex32;

/// What a waiting party knows, as the query of `GET /v1/jobs/{job}/view`: the answer comes when
/// something differs from it, or after `wait_ms`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub struct ViewQuery {
    /// Number of results that the caller knows. The response holds the results from this index on.
    #[serde(default)]
    pub results: usize,
    /// Label of the open attempt that the caller knows, if any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub open: Option<Hex32>,
    /// Hash of the contributions to the threshold key that the caller knows, if any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub key: Option<Hex32>,
    /// Name of the caller, if it holds a key share. The response then shows when its partial decryption is needed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub holder: Option<Name>,
    /// Maximum time to wait for a change, in milliseconds, up to [`MAX_WAIT_MS`](super::MAX_WAIT_MS).
    #[serde(default)]
    pub wait_ms: u64,
}

/// More of the same query.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub struct WithSum {
    /// Whether the service may append the sum of the last result to the response, if the sum is short.
    #[serde(default)]
    pub sum: bool,
}

/// What a party needs to know about a job.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct PartyView {
    /// The aggregator's clock, in milliseconds since 1970.
    pub now_ms: u64,
    /// The attempt that takes submissions.
    pub open: Option<Signed<RoundOpen>>,
    /// Results from the index asked for on, at most [`MAX_VIEW_RESULTS`](super::MAX_VIEW_RESULTS).
    pub results: Vec<Signed<ResultRecord>>,
    /// The threshold key so far, if it differs from what the caller knows.
    pub key: Option<KeyTranscript>,
    /// A frozen set whose partial decryption is wanted from the caller.
    pub share: Option<ShareAsk>,
    /// Set at the end of the job.
    pub outcome: Option<Outcome>,
}

impl PartyView {
    /// The view's bytes before and after those of its key, which it does not have: so that one copy of a long key serves
    /// everyone.
    #[must_use]
    pub fn encode_around_key(&self) -> [Vec<u8>; 2] {
        let Self { now_ms, open, results, key: _, share, outcome } = self;
        // A key that is there begins with 1.
        [encode(&(now_ms, open, results, 1u8)), encode(&(share, outcome))]
    }
}

/// How a [`ViewQuery`] names the threshold key its caller knows.
#[must_use]
pub fn key_mark(transcript: &KeyTranscript) -> Hex32 {
    encoded_key_mark(&encode(transcript))
}

/// As [`key_mark`], for a transcript's bytes.
#[must_use]
pub fn encoded_key_mark(transcript: &[u8]) -> Hex32 {
    hash_parts("quorate/key-mark/1", &[transcript]).into()
}

#[cfg(test)]
mod tests {
    use quorate_protocols::wire::Signature;

    use super::*;

    #[test]
    fn a_view_around_its_key_is_the_whole_view() {
        let call = Signed::from_parts(vec![1, 2, 3], Signature([4; 64]));
        let key = KeyTranscript { call, posts: Vec::new() };
        let bytes = encode(&key);
        let outcome = Some(Outcome::Done);
        let results = Vec::new();
        let view =
            PartyView { now_ms: 300, open: None, results, key: Some(key), share: None, outcome };
        let [before, after] = view.encode_around_key();
        assert_eq!([before, bytes, after].concat(), encode(&view));
    }
}
