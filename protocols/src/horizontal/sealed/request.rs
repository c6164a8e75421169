//! Defines the requests of a search.

use quorate_crypto::merkle::Hash;
use serde::{Deserialize, Serialize};

use super::checked::{CheckRequest, CheckedBegin, FailedCheck, PartRequest};
use super::messages::OpenRun;
use crate::wire::Signed;

/// A request of the aggregator. The answers are bytes.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum SearchRequest {
    /// To the searcher, which answers with its encrypted step. The numbers continue from part to part.
    Step {
        run: Hash,
        number: u32,
        #[serde(with = "serde_bytes")]
        sealed: Vec<u8>,
    },
    /// To the searcher, which answers with its opening.
    Open(Signed<OpenRun>),
    /// To either authority, which answers with the signed encapsulation key of the job's epoch.
    Key,
    /// To the searcher, which answers with its signed nonce and its introduction.
    BeginChecked(Signed<CheckedBegin>),
    /// To the dealer, which answers with the encrypted dealing of a part.
    DealChecked(PartRequest),
    /// To the dealer, which answers with its encrypted proof and reports.
    Check(Signed<CheckRequest>),
    /// To either authority, which logs it and answers with the rejection.
    Failed(Signed<FailedCheck>),
}

impl SearchRequest {
    /// Returns whether a run sends this request to the dealer, and not to the searcher.
    #[must_use]
    pub const fn is_for_dealer(&self) -> bool {
        matches!(self, Self::DealChecked(_) | Self::Check(_))
    }
}
