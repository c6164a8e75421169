//! Why a party stopped.

use quorate_protocols::job::Protection;
use quorate_protocols::machine::Bug;
use quorate_protocols::rejection::{Code, Rejection};
use quorate_protocols::wire::Name;

use crate::accountant::BudgetError;
use crate::api::{Hex32, JobOutcome};
use crate::blob::BlobError;
use crate::store::StoreError;
use crate::transport::CallError;
use crate::vectors::EngineError;

/// Why a party stopped.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum PartyError {
    /// A setting is missing or contradicts what is stored.
    #[error("{0}")]
    Config(String),
    /// A service shows other keys than those pinned in the store.
    #[error(
        "{0}: its keys are not those that this store has pinned; ask its operator whether the service was \
         restored or replaced. If so, keep this store, and pass a new invitation (`quorate invite`) to \
         `quorate join`"
    )]
    ChangedPin(String),
    /// The store belongs to the party with this name.
    #[error(
        "this store belongs to party {0}; pass that name with --name, or choose another --store"
    )]
    OtherPartysStore(Name),
    /// An authority knows this party's name by other keys than those in the store.
    #[error(
        "the name {name} is taken: authority {authority} knows it by other keys than those in this \
         store. Start the party on the --store that it was enrolled with. If that is lost, ask the operator of each authority \
         for an invitation that replaces its keys (quorate invite {name} --replace)"
    )]
    NameTaken {
        /// The party's name.
        name: Name,
        /// The authority.
        authority: Name,
    },
    /// A request failed.
    #[error(transparent)]
    Call(#[from] CallError),
    /// A message was refused here, such as a result that does not add up.
    #[error(transparent)]
    Refused(#[from] Rejection),
    /// Local training failed.
    #[error("local training: {0:#}")]
    Training(anyhow::Error),
    /// This party gave the same numbers to another job.
    #[error(
        "in round {round}, this party would contribute numbers that it gave to job {before}. Anybody who sees both sums could \
         subtract them, and learn what changed at the others or the numbers of a single party. Nothing was sent. Contribute \
         other numbers, repeat the training with the same rows and parties, or accept this risk with --allow-reuse"
    )]
    Repeated {
        /// The round that would have repeated it.
        round: u32,
        /// The job it was given to.
        before: String,
    },
    /// This party's numbers are beyond the limits of the job, and so made its sum void.
    #[error(
        "round {round}: {why}. So this party made the sum void, and the job ended. The other parties do not learn whose \
         numbers are beyond the limits. Correct the numbers, or create a job with wider limits, which all parties must join \
         with --allow-reuse. Two such sums can reveal a party's numbers"
    )]
    VoidSum {
        /// The round.
        round: u32,
        /// The first number that does not fit.
        why: String,
    },
    /// The store's policy does not allow the job's protection, and the owner has not approved the job. The party has not left it.
    #[error("{}", describe_missing_consent(.job, .title, .missing))]
    NoConsent {
        /// The job.
        job: Hex32,
        /// Its title.
        title: String,
        /// The protections that need consent.
        missing: Vec<Protection>,
    },
    /// The job sums the figures of two parties exactly, and the owner has not agreed to it.
    #[error(
        "job {title:?} can sum the figures of only two parties. The other party can subtract its own from the result and \
         learn yours, even single rows. Nothing was sent. Ask for a job with a quorum of three, or agree to that (--seen-alone)"
    )]
    SeenAlone {
        /// The job's title.
        title: String,
    },
    /// This party's scores in a vertical job would give columns away. The party has not left the job.
    #[error(
        "{0}. No final score was sent, and the job waits for this party until its round times out. To go on, run again with \
         --seen-alone; to end the job, run `quorate party leave`"
    )]
    RevealingScores(String),
    /// The job continues without this party: its owner has to agree first.
    #[error(
        "job {title:?} has opened nothing with your table, and continues without you if enough other parties are there. Too few \
         parties take part for the first time, or with a changed table, together with you. The others could subtract an earlier \
         result from this one and learn your figures, even single customers. You can wait until two more parties join, ask for noise that hides a party \
         ([privacy] with unit = \"party\"), let all parties give new rows only (--data-set NAME), or agree (--seen-alone)"
    )]
    LeftOut {
        /// The job's title.
        title: String,
    },
    /// The data set was counted exactly with other parties before.
    #[error(
        "the exact counts of data set {data_set} were given to job {before} with other parties ({differ}). Subtracting the \
         two sums would reveal the counts of the parties that are in only one of them. Nothing was sent. Take part with the \
         same parties as before, name another data set if the file holds other data (--data-set), or allow it (--allow-reuse) \
         if showing that is acceptable"
    )]
    OtherParties {
        /// The data set.
        data_set: Name,
        /// The job before.
        before: String,
        /// Who is new, and who is missing.
        differ: String,
    },
    /// The job ended without all its results.
    #[error("the job {}. Ask its creator for a new one", describe_end(.0))]
    Ended(JobOutcome),
    /// Work on vectors failed.
    #[error(transparent)]
    Engine(#[from] EngineError),
    /// A vector could not be moved.
    #[error(transparent)]
    Bulk(#[from] BlobError),
    /// The local store failed.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// Our own mistake.
    #[error(transparent)]
    Bug(#[from] Bug),
}

impl From<BudgetError> for PartyError {
    fn from(error: BudgetError) -> Self {
        match error {
            BudgetError::Refused(rejection) => rejection.into(),
            BudgetError::Store(error) => error.into(),
        }
    }
}

fn describe_missing_consent(job: &Hex32, title: &str, missing: &[Protection]) -> String {
    let join = |part: fn(&Protection) -> String, separator| {
        Vec::from_iter(missing.iter().map(part)).join(separator)
    };
    let needs_schema = matches!(missing, [Protection::Sealed | Protection::Exact]);
    format!(
        "job {title:?} needs your consent to {}: {}. Nothing was sent. To consent to this job, run `quorate party approve \
         --store DIR {job}`, and to all such jobs, add {} to `quorate party decide --store DIR{}`",
        join(Protection::to_string, " and "),
        join(|protection| protection.describe_risk().to_owned(), "; "),
        join(|protection| protection.flag().to_owned(), " "),
        if needs_schema { " --schema FILE" } else { "" },
    )
}

fn describe_end(outcome: &JobOutcome) -> String {
    match outcome {
        JobOutcome::Done => "is done".to_owned(),
        JobOutcome::Cancelled => "was cancelled".to_owned(),
        JobOutcome::Failed { code, detail } => format!("failed with {code}: {detail}"),
    }
}

impl PartyError {
    /// The code with which the party leaves the job, if starting it again as it is would end alike.
    pub(crate) fn parting(&self) -> Option<Code> {
        match self {
            // The newest copy of the store may be taking part.
            Self::Refused(why) if why.code == Code::StoreRolledBack => None,
            Self::Refused(rejection) => Some(rejection.code),
            // That a column is missing others may know, and of all else in a file nothing.
            Self::Training(error) if error.is::<NoColumn>() => Some(Code::DataUnfit),
            Self::Training(_) => Some(Code::PartyLeft),
            Self::SeenAlone { .. } => Some(Code::BelowMinima),
            Self::Repeated { .. } | Self::OtherParties { .. } => Some(Code::LabelReuse),
            // Its owner may still consent.
            Self::RevealingScores(_) | Self::NoConsent { .. } => None,
            // The aggregator has left it out already.
            Self::LeftOut { .. }
            | Self::Config(_)
            | Self::ChangedPin(_)
            | Self::OtherPartysStore(_)
            | Self::NameTaken { .. }
            | Self::Call(_)
            | Self::VoidSum { .. }
            | Self::Ended(_)
            | Self::Engine(_)
            | Self::Bulk(_)
            | Self::Store(_)
            | Self::Bug(_) => None,
        }
    }
}

/// A table lacks a column that the job asks for: of all that is in a file, others may know this.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub(crate) struct NoColumn(pub(crate) String);
