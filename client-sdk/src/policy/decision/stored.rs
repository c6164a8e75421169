//! Defines the stored form of a [`Decision`]. A version that meets an unknown key stops.

use std::collections::BTreeSet;

use quorate_protocols::job::Protection;
use quorate_protocols::policy::MOST_EPSILON;
use serde::{Deserialize, Serialize};

use super::{DEFAULT_TRAININGS, Decision, MonthlyBudgets};

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
enum StoredLevel {
    Sealed {
        trainings: u32,
        /// Absent if it is [`MOST_EPSILON`].
        #[serde(default, skip_serializing_if = "Option::is_none")]
        epsilon: Option<f64>,
    },
    Private {
        epsilon: f64,
    },
    AnyJob,
}

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct StoredDecision {
    level: StoredLevel,
    /// The consents, except that to sealed trees.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    also: BTreeSet<Protection>,
    schema: Option<String>,
    months: Option<MonthlyBudgets>,
}

impl From<StoredDecision> for Decision {
    fn from(stored: StoredDecision) -> Self {
        let StoredDecision { level, also: mut consents, schema, months } = stored;
        let (epsilon, trainings) = match level {
            StoredLevel::Sealed { trainings, epsilon } => {
                consents.insert(Protection::Sealed);
                (Some(epsilon.unwrap_or(MOST_EPSILON)), trainings)
            }
            StoredLevel::Private { epsilon } => (Some(epsilon), DEFAULT_TRAININGS),
            StoredLevel::AnyJob => (None, DEFAULT_TRAININGS),
        };
        Self { epsilon, consents, trainings, schema, months }
    }
}

impl From<Decision> for StoredDecision {
    fn from(decision: Decision) -> Self {
        let Decision { epsilon, consents: mut also, trainings, schema, months } = decision;
        let level = match epsilon {
            None => StoredLevel::AnyJob,
            Some(_) if also.remove(&Protection::Sealed) => StoredLevel::Sealed {
                trainings,
                epsilon: epsilon.filter(|own| *own != MOST_EPSILON),
            },
            Some(epsilon) => StoredLevel::Private { epsilon },
        };
        Self { level, also, schema, months }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_stored_policy_keeps_its_meaning_and_its_text() {
        use Protection::{Payments, Sealed, Vectors};
        for (keys, epsilon, consents, trainings) in [
            (r#""level":{"private":{"epsilon":4.0}},"schema":"s""#, Some(4.0), &[][..], 10),
            (r#""level":{"sealed":{"trainings":3}},"schema":"s""#, Some(10.0), &[Sealed], 3),
            (
                r#""level":{"sealed":{"trainings":3,"epsilon":2.0}},"also":["vectors"],"schema":"s""#,
                Some(2.0),
                &[Sealed, Vectors],
                3,
            ),
            (
                r#""level":{"private":{"epsilon":4.0}},"also":["payments"],"schema":null"#,
                Some(4.0),
                &[Payments],
                10,
            ),
            (r#""level":"any-job","schema":null"#, None, &[], 10),
        ] {
            let text = format!("{{{keys},\"months\":null}}");
            let decision: Decision = serde_json::from_str(&text).unwrap();
            assert_eq!((decision.epsilon, decision.trainings), (epsilon, trainings), "{text}");
            assert!(decision.consents.iter().eq(consents), "{text}");
            assert_eq!(serde_json::to_string(&decision).unwrap(), text);
        }
    }
}
