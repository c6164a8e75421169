//! Implements the messages of the rule for copies and restores: a role acts only if its store
//! contains the newest position that its peers hold of it.
//!
//! An authority's position is a checkpoint of its log. A party or an aggregator has one counter for
//! each authority. It raises that counter only after the authority has shown what it holds, so an
//! older copy cannot catch up by counting.
//!
//! # Security
//! Only a role's own signature counts, so no peer can stop a role that has lost nothing. A peer can
//! withhold a position, so the rule needs one peer that is honest and answers.

use quorate_crypto::keys::VerifyKey;
use serde::{Deserialize, Serialize};

use crate::checks::{Check, holds};
use crate::ids::Name;
use crate::postcard_body;
use crate::wire::Signed;

/// A commit in the store of a party or an aggregator.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StorePosition {
    /// The authority that keeps this position.
    pub holder: Name,
    /// The counter for that authority.
    pub number: u64,
}
postcard_body!(StorePosition, "quorate/position/1");

/// The body of `POST /v1/positions`.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct PositionQuery {
    /// The caller's key.
    pub key: VerifyKey,
    /// A new position of the caller.
    pub position: Option<Signed<StorePosition>>,
    /// The checkpoints of the authority that the caller holds.
    pub checkpoints: Vec<String>,
}

/// The answer of an authority whose store contains the caller's checkpoints.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct PositionAnswer {
    /// The newest position of the caller that the authority held before the query.
    pub position: Option<Signed<StorePosition>>,
    /// The authority's newest checkpoint. A party gets its checkpoints by cosigning.
    pub checkpoint: Option<String>,
}

impl PositionAnswer {
    /// Returns the number that the owner of `key` gave to `holder`.
    #[must_use]
    pub fn find_own(&self, key: &VerifyKey, holder: &Name) -> Option<u64> {
        let own = self.position.as_ref()?.verify(key).ok()?;
        (own.holder == *holder).then_some(own.number)
    }

    /// Returns that number if it exceeds the `stored` one.
    #[must_use]
    pub fn find_lost(&self, key: &VerifyKey, holder: &Name, stored: u64) -> Option<u64> {
        self.find_own(key, holder).filter(|number| !holds(Check::Witness, *number <= stored))
    }
}

#[cfg(test)]
mod tests {
    use quorate_crypto::keys::Identity;

    use super::*;

    #[test]
    fn only_a_newer_position_of_ones_own_at_this_holder_is_lost() {
        let [own, other] = [1, 2].map(|byte| Identity::from_bytes(&[byte; 64]));
        let [here, there] = ["a", "b"].map(|name| Name::new(name).unwrap());
        for (signer, holder, number, lost) in [
            (&own, &here, 8, Some(8)),
            (&own, &here, 7, None),
            (&own, &here, 1, None),
            (&own, &there, 8, None),
            (&other, &here, 8, None),
        ] {
            let signed = Signed::sign(StorePosition { holder: holder.clone(), number }, signer);
            let answer =
                PositionAnswer { position: Some(signed.signed().clone()), checkpoint: None };
            assert_eq!(answer.find_lost(&own.verify_key(), &here, 7), lost);
        }
    }
}
