//! Lists the rules by which a party accepts a job. They use no store, no network and no row.
//!
//! A party that binds jobs to its schema file requires:
//!
//! - the file's target and classes, or its `target_range`; if the file lists only one class, the job may add a second
//! - only the file's columns, with the same kinds unless the job is a histogram
//! - numeric ranges that contain the file's, and are at most 2^24 times as wide
//! - three quarters of each category's levels, or 16 if the job is at its limit of 4,096; the job may add levels, but no
//!   intervals such as `18..30` and no second spelling of a level

use quorate_models::internal::find_aimed_schema;
use quorate_protocols::fedv;
use quorate_protocols::internal::ForestLedger;
use quorate_protocols::job::{AcceptancePolicy, Manifest, Protection};
use quorate_protocols::policy::{NoiseSpec, OWNER_DELTA, Unit};
use quorate_protocols::rejection::{Code, Rejection};
use quorate_protocols::sealed::check_sealed_policy;
use quorate_protocols::wire::Name;
use quorate_protocols::workload::{MAX_QUERIED, Schema, Workload};

use crate::error::PartyError;
use crate::policy::owner_rules::OwnerRules;
use crate::schema_file::identifiers::refuse_identifiers;

/// The owner's word on one job.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Approval {
    Missing,
    Given,
    /// The party joined the job before every store had a policy, so the job ends by the rules under which it began.
    BeforePolicy,
}

/// What a party's store says about a job.
pub(super) struct StoredFacts {
    pub(crate) party: Name,
    /// The owner's minimums, with the keys of the party's authorities.
    pub(crate) minima: AcceptancePolicy,
    /// How many authorities the party has.
    pub(crate) authorities: usize,
    pub(super) approval: Approval,
    /// Whether the store says that the party has joined the job. If no store was asked, the job is neither joined nor new.
    pub(super) has_joined: bool,
    /// Whether the party has not joined the job yet.
    pub(crate) is_new: bool,
    /// Whether the job continues from sealed trees that this party has not trained.
    pub(super) has_unknown_start: bool,
    /// Why the job's noise, or its count as a sealed training, exceeds a limit.
    pub(super) beyond_limit: Option<Rejection>,
    /// The ledger of the payments forest that the job keeps or uses. `None` if no store was asked.
    pub(crate) forest: Option<Option<ForestLedger>>,
}

/// The jobs that a rule binds.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Binds {
    AllJobs,
    NewJobs,
}

type Verdict = Result<(), PartyError>;

#[derive(Clone, Copy)]
pub(super) struct Rule {
    pub(crate) name: &'static str,
    binds: Binds,
    check: fn(&OwnerRules, &Manifest, &StoredFacts) -> Verdict,
}

pub(super) const RULES: &[Rule] = &[
    Rule { name: "O1", binds: Binds::AllJobs, check: require_own_name },
    Rule { name: "O3", binds: Binds::AllJobs, check: require_own_schema },
    Rule { name: "O4", binds: Binds::AllJobs, check: require_coarse_trees },
    Rule { name: "O5", binds: Binds::AllJobs, check: require_minimums },
    Rule { name: "O8", binds: Binds::AllJobs, check: require_whole_customers },
    Rule { name: "O9", binds: Binds::NewJobs, check: reject_identifiers },
    Rule { name: "O10", binds: Binds::NewJobs, check: reject_replaced_trees },
    Rule { name: "O11", binds: Binds::NewJobs, check: require_known_starting_model },
    Rule { name: "O12", binds: Binds::NewJobs, check: reject_lone_scores },
    Rule { name: "O13", binds: Binds::NewJobs, check: require_budget },
    Rule { name: "O14", binds: Binds::NewJobs, check: reject_lone_party },
    Rule { name: "O15", binds: Binds::AllJobs, check: require_named_key_holder },
    Rule { name: "O16", binds: Binds::AllJobs, check: require_known_forest },
    Rule { name: "O17", binds: Binds::AllJobs, check: require_authorities },
    Rule { name: "O18", binds: Binds::NewJobs, check: limit_queries },
    // The owner is asked last, so only about a job that a consent lets run.
    Rule { name: "O2", binds: Binds::AllJobs, check: require_consent },
];

/// Returns the objection of the first of the `rules` that has one.
pub(crate) fn apply(
    rules: &[Rule],
    owner: &OwnerRules,
    job: &Manifest,
    stored: &StoredFacts,
) -> Verdict {
    let mut binding = rules.iter().filter(|rule| rule.binds == Binds::AllJobs || stored.is_new);
    binding.try_for_each(|rule| {
        let verdict = (rule.check)(owner, job, stored);
        verdict.inspect_err(|_| tracing::debug!(rule = rule.name, "a job is not admitted"))
    })
}

fn refuse(why: impl Into<String>) -> Verdict {
    Err(Rejection::new(Code::BelowMinima, why).into())
}

/// Returns whether the party itself bounds all that it adds to a job with enough noise. The job's own delta does not count,
/// because a large one makes any epsilon look small.
fn hides_party(job: &Manifest) -> bool {
    let Some(noise) = job.privacy.noise().filter(|noise| noise.unit == Unit::Party) else {
        return false;
    };
    let for_owner = NoiseSpec { delta: OWNER_DELTA, ..noise.clone() };
    for_owner.hides_records(job.workload.charges())
}

fn require_own_name(_: &OwnerRules, job: &Manifest, stored: &StoredFacts) -> Verdict {
    let name = &stored.party;
    let why = match &job.workload {
        Workload::Payments(spec) if !spec.names(name) => "the job names no party",
        Workload::Vertical(spec) if spec.block(name).is_none() => "the job names no columns of",
        _ => return Ok(()),
    };
    Err(Rejection::new(Code::UnknownParty, format!("{why} {name}: check --name")).into())
}

fn require_consent(owner: &OwnerRules, job: &Manifest, stored: &StoredFacts) -> Verdict {
    let missing = owner.list_missing_consents(job);
    if missing.is_empty() || stored.approval != Approval::Missing {
        return Ok(());
    }
    Err(PartyError::NoConsent { job: job.hash().into(), title: job.title.clone(), missing })
}

/// Returns whether the job trains sealed trees that the store must protect its rows from.
fn is_guarded_sealing(owner: &OwnerRules, job: &Manifest, stored: &StoredFacts) -> bool {
    job.protection() == Protection::Sealed
        && !owner.allows_any_job()
        && stored.approval != Approval::BeforePolicy
}

fn require_coarse_trees(owner: &OwnerRules, job: &Manifest, stored: &StoredFacts) -> Verdict {
    if is_guarded_sealing(owner, job, stored) { Ok(check_sealed_policy(job)?) } else { Ok(()) }
}

/// Rejects a job over the table that goes beyond the owner's schema file, under a stored policy or with sealed trees.
fn require_own_schema(owner: &OwnerRules, job: &Manifest, stored: &StoredFacts) -> Verdict {
    let is_sealed = is_guarded_sealing(owner, job, stored);
    let schema = job.workload.schema().filter(|_| is_sealed || owner.decision().is_some());
    let Some(schema) = schema else { return Ok(()) };
    let fault = match owner.own_schema() {
        Some(own) => find_aimed_schema(own, &job.workload),
        // A weight column could make one row heavier than the noise.
        None => Schema::find_weight(schema).filter(|_| is_sealed).map(|(name, _)| {
            format!("it has no schema file (--schema) that declares the weight {name:?}")
        }),
    };
    fault.map_or(Ok(()), |fault| {
        refuse(format!(
            "this party keeps jobs to its schema, but {fault}; ask for a job with the agreed schema"
        ))
    })
}

fn require_minimums(_: &OwnerRules, job: &Manifest, stored: &StoredFacts) -> Verdict {
    Ok(if stored.is_new { stored.minima.check(job) } else { stored.minima.check_running(job) }?)
}

fn require_whole_customers(owner: &OwnerRules, job: &Manifest, _: &StoredFacts) -> Verdict {
    let reads_rows = !matches!(job.protection(), Protection::Vectors | Protection::Payments);
    let Some(schema) = owner.own_schema().filter(|_| reads_rows) else { return Ok(()) };
    let Some(column) = schema.find_customer() else { return Ok(()) };
    let fault = if schema.reads_customers(&job.workload) {
        "the job reads that column; ask for a job without it"
    } else if job.epsilon().is_some() && !job.workload.has_private_trees() && !hides_party(job) {
        "the job's noise hides only single rows; ask for private trees"
    } else {
        return Ok(());
    };
    refuse(format!("this party's schema names its customers in the column {column}, but {fault}"))
}

fn reject_identifiers(_: &OwnerRules, job: &Manifest, _: &StoredFacts) -> Verdict {
    Ok(refuse_identifiers(&job.workload)?)
}

fn reject_replaced_trees(_: &OwnerRules, job: &Manifest, _: &StoredFacts) -> Verdict {
    Ok(job.check_runnable()?)
}

/// # Security
/// Trees that the creator has written can cancel the gradients of all rows but one, whose values the
/// next tree then shows. The noise of private trees covers any starting model.
fn require_known_starting_model(
    owner: &OwnerRules,
    job: &Manifest,
    stored: &StoredFacts,
) -> Verdict {
    if !stored.has_unknown_start || !is_guarded_sealing(owner, job, stored) {
        return Ok(());
    }
    refuse(
        "the job continues from sealed trees that this party has not \
         trained, which could single out a row; ask for a training from the start",
    )
}

/// Rejects vertical trees that may show the label holder this party's own scores.
fn reject_lone_scores(owner: &OwnerRules, job: &Manifest, stored: &StoredFacts) -> Verdict {
    let Ok(spec) = fedv::spec(job) else { return Ok(()) };
    let is_lone = spec.trees().is_some_and(|trees| trees.lone_scores || spec.lone_changes);
    if !is_lone || spec.holder == stored.party || owner.is_seen_alone() {
        return Ok(());
    }
    refuse(format!(
        "job {:?} may show {} your own score of every common row; agree with --seen-alone, or ask \
         for a job with a third party and without lone_changes",
        job.title, spec.holder
    ))
}

fn require_budget(_: &OwnerRules, _: &Manifest, stored: &StoredFacts) -> Verdict {
    stored.beyond_limit.clone().map_or(Ok(()), |rejection| Err(rejection.into()))
}

/// Rejects exact counts or a sum of vectors that would show this party's own to the only other one.
///
/// # Security
/// Noise with the unit `record` hides no vector, because the creator only declares how much a row adds.
fn reject_lone_party(owner: &OwnerRules, job: &Manifest, _: &StoredFacts) -> Verdict {
    let shows_vector = job.protection() == Protection::Vectors
        && job.noise_divisor() < 2
        && !hides_party(job)
        && !owner.allows_any_job();
    match (shows_vector || job.shows_lone_party()) && !owner.is_seen_alone() {
        true => Err(PartyError::SeenAlone { title: job.title.clone() }),
        false => Ok(()),
    }
}

/// # Security
/// The key holder and the network together can read every flag that is queried.
fn require_named_key_holder(owner: &OwnerRules, job: &Manifest, _: &StoredFacts) -> Verdict {
    let Workload::Payments(spec) = &job.workload else { return Ok(()) };
    // The owner can still start the right program, so the party does not leave the job.
    match spec.find_key_holder() {
        holder if holder == owner.key_holder.as_ref() => Ok(()),
        Some(holder) => Err(PartyError::Config(format!(
            "the job lets {holder} decrypt labels; if you agree, take part with `quorate-tfhe` and --key-holder {holder}"
        ))),
        None => Err(PartyError::Config(
            "the job has no key holder; take part with `quorate party`".into(),
        )),
    }
}

fn require_known_forest(_: &OwnerRules, job: &Manifest, stored: &StoredFacts) -> Verdict {
    // A key holder has trained nothing, and the authority books its job's limit.
    let is_holder = matches!(&job.workload, Workload::Payments(spec) if spec.find_key_holder() == Some(&stored.party));
    let Some(forest) = stored.forest.as_ref().filter(|_| !is_holder) else { return Ok(()) };
    Ok(ForestLedger::admit(forest.as_ref(), job, stored.minima.require_noise)?)
}

/// # Security
/// A job without one of the party's authorities evades that one's budgets and differencing guard. A scoring job needs neither,
/// and O16 binds it to the authority with its model's tally.
fn require_authorities(_: &OwnerRules, job: &Manifest, stored: &StoredFacts) -> Verdict {
    let named = job.authorities.len();
    // Version 0.8.0 gave such jobs one authority.
    let is_running = stored.has_joined && (job.is_threshold() || job.is_payments()) && named == 1;
    if named >= stored.authorities || job.scores_payments() || is_running {
        return Ok(());
    }
    refuse(format!(
        "{named} authorities, at least {} are required here; ask the aggregator's operator to join all of them and to run \
         this version or a later one, and create the job again",
        stored.authorities
    ))
}

/// A scoring job repeats the limits of its training, so only that needs the bank's consent.
fn limit_queries(owner: &OwnerRules, job: &Manifest, stored: &StoredFacts) -> Verdict {
    let Workload::Payments(spec) = &job.workload else { return Ok(()) };
    let (wanted, most) = (spec.queries.total, owner.max_queries.unwrap_or(MAX_QUERIED));
    if wanted <= most || spec.only_scores() || spec.network == stored.party {
        return Ok(());
    }
    // The owner can still agree, so the party does not leave the job.
    Err(PartyError::Config(format!(
        "the job lets {} score {wanted} payments, but this bank allows {most}; if you agree, add --max-queries {wanted}",
        spec.network
    )))
}
