//! Jobs whose parties hold different columns.

use quorate_protocols::fedv::messages::VerticalPartyView;
use quorate_protocols::job::Outcome;
use quorate_protocols::wire::Name;
use serde::{Deserialize, Serialize};
use utoipa::IntoParams;

use super::Hex32;
use crate::transport::Ask;

/// Query of a party of a vertical job.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub struct VerticalQuery {
    /// Name of the calling party.
    pub party: Name,
    /// Marker of the caller's last view. The request returns when the view differs from it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub seen: Option<Hex32>,
    /// Maximum time to wait for a change, in milliseconds.
    #[serde(default)]
    pub wait_ms: u64,
}

/// What a party of a vertical job sees.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct VerticalView {
    /// The aggregator's clock, in milliseconds since 1970.
    pub now_ms: u64,
    /// What the party needs to go on.
    pub view: VerticalPartyView,
    /// Set at the end.
    pub outcome: Option<Outcome>,
}

impl Ask {
    /// `GET` of a view of a vertical job.
    #[must_use]
    pub fn vertical_view(url: String, query: VerticalQuery) -> Self {
        Self::waiting(url, query.wait_ms, &query)
    }
}
