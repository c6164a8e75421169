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
use quorate_protocols::job::{AcceptancePolicy, Manifest};
use quorate_protocols::policy::{Mechanism, Unit};
use quorate_protocols::rejection::{Code, Rejection};
use quorate_protocols::sealed::check_sealed_policy;
use quorate_protocols::wire::Name;
use quorate_protocols::workload::{MAX_QUERIED, Schema, Workload, WorkloadKind};

use crate::learn::identifiers::refuse_identifiers;
use crate::party::PartyError;
use crate::party::owner_rules::OwnerRules;

/// What a party's store says about a job.
pub(super) struct StoredFacts {
    pub(super) party: Name,
    /// The owner's minimums, with the keys of the party's authorities.
    pub(super) minima: AcceptancePolicy,
    /// How many authorities the party has.
    pub(super) authorities: usize,
    /// Whether the store says that the party has joined the job. If no store was asked, the job is neither joined nor new.
    pub(super) has_joined: bool,
    /// Whether the party has not joined the job yet.
    pub(super) is_new: bool,
    /// Whether the job continues from sealed trees that this party has not trained.
    pub(super) has_unknown_start: bool,
    /// Why the job's noise, or its count as a sealed training, exceeds a limit.
    pub(super) beyond_limit: Option<Rejection>,
    /// The ledger of the payments forest that the job keeps or uses. `None` if no store was asked.
    pub(super) forest: Option<Option<ForestLedger>>,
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
    pub(super) name: &'static str,
    binds: Binds,
    check: fn(&OwnerRules, &Manifest, &StoredFacts) -> Verdict,
}

pub(super) const RULES: &[Rule] = &[
    Rule { name: "O1", binds: Binds::AllJobs, check: require_own_name },
    Rule { name: "O2", binds: Binds::AllJobs, check: require_sealed },
    Rule { name: "O3", binds: Binds::AllJobs, check: require_own_schema },
    Rule { name: "O4", binds: Binds::AllJobs, check: require_verified },
    Rule { name: "O5", binds: Binds::AllJobs, check: require_minimums },
    Rule { name: "O6", binds: Binds::AllJobs, check: reject_rows_as_vectors },
    Rule { name: "O7", binds: Binds::AllJobs, check: require_own_noise },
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
];

/// Returns the objection of the first of the `rules` that has one.
pub(super) fn apply(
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

/// What a job takes from a party.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Input {
    /// Rows, of which the party bounds what each one adds.
    Table,
    /// Numbers that may come from any rows.
    Vectors,
    /// Columns or accounts, under a protocol of their own.
    Protocol,
}

fn find_input(job: &Manifest) -> Input {
    use WorkloadKind::{
        Audit, Average, Bayes, Boost, Evaluate, Payments, Stats, Sum, Train, Tree, Tune, Vertical,
    };
    match WorkloadKind::from(&job.workload) {
        Train | Tree | Bayes | Stats | Boost | Tune | Evaluate | Audit => Input::Table,
        Sum | Average => Input::Vectors,
        Vertical | Payments => Input::Protocol,
    }
}

/// Returns whether the party itself bounds all that it adds to a job with enough noise.
pub(super) fn hides_party(job: &Manifest) -> bool {
    job.privacy.noise().is_some_and(|noise| noise.unit == Unit::Party) && job.hides_records()
}

/// Returns the factor on a job's rho at which its noise hides a row from all other parties, if it
/// does.
pub(super) fn find_own_noise_factor(job: &Manifest) -> Option<f64> {
    job.privacy.noise().filter(|_| find_input(job) != Input::Protocol)?;
    // The servers add the noise of private trees.
    let Some(noise) = job.noise_of_parties() else { return Some(1.0) };
    let shares = match (noise.mechanism, job.noise_divisor()) {
        (Mechanism::Gaussian, shares) => shares,
        (Mechanism::Laplace, 1) => 1,
        // A share of a Laplace variable is mostly 0.
        (Mechanism::Laplace, _) => return None,
    };
    // One row can turn a clipped vector around, which moves it by twice the clip.
    Some(f64::from(shares) * if noise.unit == Unit::Party { 4.0 } else { 1.0 })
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

fn require_sealed(owner: &OwnerRules, job: &Manifest, _: &StoredFacts) -> Verdict {
    if owner.requires_sealing() { Ok(check_sealed_policy(job)?) } else { Ok(()) }
}

/// Rejects a job that goes beyond the owner's schema file.
fn require_own_schema(owner: &OwnerRules, job: &Manifest, stored: &StoredFacts) -> Verdict {
    let weight = job.workload.schema().and_then(Schema::find_weight).filter(|_| job.is_sealed());
    let rule = match owner.requires_sealing() {
        true if stored.is_new || job.is_sealed() || owner.decision().is_some() => {
            "requires sealing"
        }
        // A weight column could make one row heavier than the noise, and so go around the limit.
        false if stored.is_new && owner.most_trainings().is_some() && weight.is_some() => {
            "limits its trainings"
        }
        _ => return Ok(()),
    };
    let fault = match owner.own_schema() {
        Some(_) if job.is_payments() => {
            Some("a payments job reads columns that its schema file does not declare".into())
        }
        Some(own) => find_aimed_schema(own, &job.workload),
        None => weight.map(|(name, _)| {
            format!("has no schema file (--schema) that declares the weight {name:?}")
        }),
    };
    fault.map_or(Ok(()), |fault| {
        refuse(format!("this party {rule}, but {fault}; ask for a job with the agreed schema"))
    })
}

fn require_verified(owner: &OwnerRules, job: &Manifest, _: &StoredFacts) -> Verdict {
    Ok(check_verifiable(owner, job)?)
}

/// Rejects a job whose totals can have no tags, if the owner requires them.
pub(in crate::party) fn check_verifiable(
    owner: &OwnerRules,
    job: &Manifest,
) -> Result<(), Rejection> {
    if job.is_verifiable() {
        return Ok(());
    }
    owner.check_unverified(match job.is_sealed() {
        true => "the servers of edition 5 do not check each other; ask for trees without an edition, from upgraded services",
        false => "only checked trees and sums under pad, rlwe or ddh-mcfe have them",
    })
}

fn require_minimums(_: &OwnerRules, job: &Manifest, stored: &StoredFacts) -> Verdict {
    Ok(if stored.is_new { stored.minima.check(job) } else { stored.minima.check_running(job) }?)
}

/// Rejects a job of vectors that could send row r of a table in round r.
///
/// # Security
/// With the unit `record`, the creator only declares how much a row adds. Under a decision, nothing
/// says which rows are behind a vector, and so which budget pays.
fn reject_rows_as_vectors(owner: &OwnerRules, job: &Manifest, _: &StoredFacts) -> Verdict {
    let is_named = owner.vector_kinds.contains(&WorkloadKind::from(&job.workload));
    if find_input(job) != Input::Vectors {
        Ok(())
    } else if owner.decision().is_some() {
        refuse(
            "this party's decision admits only jobs over the columns of its schema, but the job \
             would sum single rows or other vectors; use a party without a decision for it",
        )
    } else if owner.auto_join && owner.requires_sealing() && !hides_party(job) && !is_named {
        refuse(
            "it would sum single rows of your file, although this party requires sealing; if the \
             file holds vectors, allow this kind of job with --allow-job",
        )
    } else {
        Ok(())
    }
}

fn require_own_noise(owner: &OwnerRules, job: &Manifest, _: &StoredFacts) -> Verdict {
    let has_noise = job.privacy.noise().is_some();
    if !owner.counts_own_noise() || !has_noise || find_own_noise_factor(job).is_some() {
        return Ok(());
    }
    refuse(
        "this party counts only noise that holds against all other parties, and its share of this \
         job's noise hides no row; ask for private trees, or for the mechanism gaussian",
    )
}

fn require_whole_customers(owner: &OwnerRules, job: &Manifest, _: &StoredFacts) -> Verdict {
    let Some(schema) = owner.own_schema() else { return Ok(()) };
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
    if !owner.requires_sealing() || !stored.has_unknown_start || job.workload.has_private_trees() {
        return Ok(());
    }
    refuse(
        "this party requires sealing, but the job continues from a model that the party has not \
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

/// Rejects exact counts that would show this party's own to the only other one.
fn reject_lone_party(owner: &OwnerRules, job: &Manifest, _: &StoredFacts) -> Verdict {
    match job.shows_lone_party() && !owner.is_seen_alone() {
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

fn require_known_forest(owner: &OwnerRules, job: &Manifest, stored: &StoredFacts) -> Verdict {
    // A key holder has trained nothing, and the authority books its job's limit.
    let is_holder = matches!(&job.workload, Workload::Payments(spec) if spec.find_key_holder() == Some(&stored.party));
    let Some(forest) = stored.forest.as_ref().filter(|_| !is_holder) else { return Ok(()) };
    let requires_noise = stored.minima.require_noise || owner.requires_sealing();
    Ok(ForestLedger::admit(forest.as_ref(), job, requires_noise)?)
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
