//! Where a job stands.

use quorate_crypto::merkle::Hash;
use quorate_crypto::schemes;
use quorate_protocols::job::JobPhase;
use quorate_protocols::job::{Manifest, Outcome, Protection};
use quorate_protocols::rejection::Code;
use quorate_protocols::round::aggregator::RoundStatus;
use quorate_protocols::wire::Name;
use quorate_protocols::workload::WorkloadKind;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::{Hex32, waits};
use crate::learn::held_out::Evaluation;

use crate::rows::expected::Expectations;

/// How a job ended, for JSON.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "kebab-case", tag = "status")]
pub enum JobOutcome {
    /// Every round was opened.
    Done,
    /// The operator ended it.
    Cancelled,
    /// It cannot go on.
    Failed {
        /// Stable code.
        code: String,
        /// Why.
        detail: String,
    },
}

impl From<&Outcome> for JobOutcome {
    fn from(outcome: &Outcome) -> Self {
        match outcome {
            Outcome::Done => Self::Done,
            Outcome::Cancelled => Self::Cancelled,
            Outcome::Failed(why) => {
                Self::Failed { code: why.code.as_str().to_owned(), detail: why.detail.clone() }
            }
        }
    }
}

/// Key and shares of a threshold job.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ThresholdStatus {
    /// N, parties that hold a share of the key.
    pub holders: u32,
    /// T, holders needed to open.
    pub needed: u32,
    /// Id of the key, once it is made.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub key: Option<Hex32>,
    /// Calls for a key so far.
    pub key_calls: u16,
    /// While a key is made: whose posts are missing.
    pub key_waits_for: Vec<Name>,
    /// Holders asked for a share of the round that is being opened.
    pub asked: Vec<Name>,
    /// Holders whose share is here.
    pub held: Vec<Name>,
    /// Holders passed over: their share was wrong, or they refused.
    pub passed_over: Vec<Name>,
}

/// A party that said that it takes no part.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct LeftParty {
    /// The party.
    pub party: Name,
    /// Stable code of its reason: `PARTY_LEFT` where that is its own business.
    pub code: String,
    /// The same in words.
    pub why: String,
}

impl LeftParty {
    /// A party and its reason.
    #[must_use]
    pub fn new(party: Name, code: Code) -> Self {
        Self { party, code: code.as_str().to_owned(), why: code.reason().to_owned() }
    }
}

/// What a job takes from earlier jobs.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct JobCompanions {
    /// Parties whose tables have changed with too few others: they give the tables of before.
    pub waiting_changes: Vec<Name>,
    /// Parties that joined the job but are not in its latest sum.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub absent_parties: Vec<Name>,
    /// The model that the training continues from, if its creator named it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub continues: Option<EarlierModel>,
    /// The job's key `expected`.
    #[serde(default, skip_serializing_if = "Expectations::is_empty")]
    #[schema(value_type = Object)]
    pub expected: Expectations,
}

/// The state of a job.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct JobStatus {
    /// Its id.
    pub job: Hex32,
    /// Title.
    pub title: String,
    /// What it computes.
    pub workload: WorkloadKind,
    /// Name of the scheme.
    pub scheme: String,
    /// What protects the parties' data from the other members.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub protection: Option<Protection>,
    /// The protection, its epsilon and what it reveals, for people.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub protection_text: String,
    /// Name of the phase, such as `Gathering`.
    #[schema(value_type = String)]
    pub phase: JobPhase,
    /// Round that is open or next.
    pub round: u32,
    /// Attempt of it.
    pub attempt: u16,
    /// Rounds opened so far.
    pub opened: u32,
    /// Rounds of the whole job, a moments round included.
    pub rounds: u32,
    /// Least members of an opened sum.
    pub floor: u32,
    /// Parties that are invited next.
    pub joined: Vec<Name>,
    /// Parties whose submissions of the current attempt are complete.
    pub submitted: Vec<Name>,
    /// Parties that said that they take no part.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub left: Vec<LeftParty>,
    /// Key and shares of a threshold job.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub threshold: Option<ThresholdStatus>,
    /// Set at the end.
    pub outcome: Option<JobOutcome>,
    /// Parties without which it does not begin; 0 where a service does not tell.
    #[serde(default)]
    pub needed: u32,
    /// Parties that wait to join it until enough are there.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub ready: Vec<Name>,
    /// Parties that it waits for, as far as it knows their names.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub missing: Vec<Name>,
    /// Authorities whose answer it waits for.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unanswered: Vec<Name>,
    /// When it was created, by the aggregator's clock, in milliseconds since 1970.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub created_ms: Option<u64>,
    /// When it ended, by the same clock.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ended_ms: Option<u64>,
    /// How good its models are on held-out rows: of the newest rounds, the last with a calibration table.
    /// A list of jobs leaves them out.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub held_out: Vec<Evaluation>,
}

/// A model of an earlier job.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct EarlierModel {
    /// The job that trained it.
    pub job: Hex32,
    /// Its name there: `model_hash` in the model's file.
    pub model: Hex32,
}

impl JobStatus {
    /// From an aggregator's own view of its job.
    #[must_use]
    pub fn new(job: Hash, manifest: &Manifest, status: &RoundStatus) -> Self {
        let scheme = schemes::by_id(manifest.scheme).map_or("", |scheme| scheme.info().name);
        Self {
            job: job.into(),
            title: manifest.title.clone(),
            workload: (&manifest.workload).into(),
            scheme: scheme.to_owned(),
            protection: Some(manifest.protection()),
            protection_text: manifest.describe_protection(),
            phase: status.phase,
            round: status.round,
            attempt: status.attempt,
            opened: status.opened,
            rounds: status.rounds,
            floor: manifest.floor(),
            joined: status.joined.clone(),
            submitted: status.submitted.clone(),
            left: status.left.iter().map(|(n, code)| LeftParty::new(n.clone(), *code)).collect(),
            threshold: manifest.threshold.map(|spec| ThresholdStatus {
                holders: spec.holders,
                needed: spec.threshold,
                key: status.holding.key.map(Into::into),
                key_calls: status.holding.key_calls,
                key_waits_for: status.holding.key_waits_for.clone(),
                asked: status.holding.asked.clone(),
                held: status.holding.held.clone(),
                passed_over: status.holding.passed_over.clone(),
            }),
            outcome: status.outcome.as_ref().map(Into::into),
            needed: waits::needed(manifest),
            ready: Vec::new(),
            missing: waits::missing(manifest, status),
            unanswered: Vec::new(),
            created_ms: None,
            ended_ms: None,
            held_out: Vec::new(),
        }
    }
}
