//! Histories in which one role's store is copied at a random moment, and later put back.
//!
//! Each history spends or withdraws something, and then tries to use it again: before the owner has
//! reacted, and afterwards.

mod fleet;
mod forgery;
mod jobs;

use std::path::Path;
use std::time::Duration;

use anyhow::{Result, bail, ensure};
use quorate_client::transport::{Ask, CallError};
use quorate_crypto::merkle::Hash;
use tokio::time::sleep;

use fleet::{AGGREGATOR, AUTHORITY, Fleet, NAMES, PARTY};
use jobs::PartyTask;

/// The error of a history in which the rule has failed.
pub(crate) const ACTED: &str = "the role acted on an older store";
/// The party that leaves the others.
const LEAVER: usize = PARTY + 3;

/// What a restore must not give back.
#[derive(Clone, Copy, PartialEq)]
enum Stake {
    /// The vote for one set in a round.
    Round,
    /// The refusal of a sum without one party of an earlier sum.
    Guard,
    /// That party's consent to such a sum.
    Consent,
    Budget,
    Token,
    CancelledJob,
    /// The right to give a vector to one sum.
    Vector,
}

const STAKES: [(usize, Stake); 8] = [
    (AUTHORITY, Stake::Round),
    (AUTHORITY, Stake::Guard),
    (AUTHORITY, Stake::Consent),
    (AUTHORITY, Stake::Budget),
    (AGGREGATOR, Stake::Token),
    (AGGREGATOR, Stake::CancelledJob),
    (PARTY, Stake::Vector),
    (PARTY, Stake::Budget),
];
/// The first so many seeds have each stake once, and a snapshot from before it was spent.
pub(crate) const EACH_STAKE: u64 = STAKES.len() as u64;

#[derive(Clone, Copy, PartialEq)]
enum Mishap {
    /// Older bytes return in the same files.
    Snapshot,
    /// The role starts again with all its bytes, in new files.
    Move,
    /// Older bytes return in new files.
    Copy,
    /// The same, and the owner reacts at once.
    Restore,
}

pub(crate) struct History {
    pub(crate) role: &'static str,
    process: usize,
    stake: Stake,
    mishap: Mishap,
    /// The time from the start of the parties to the copy.
    moment: Duration,
    /// Whether a party is instead copied just before its upload, and dies just after it.
    dies: bool,
}

impl History {
    pub(crate) fn draw(seed: u64) -> Self {
        let ((process, stake), turn) = (STAKES[(seed % 8) as usize], seed / EACH_STAKE);
        let mishaps = [Mishap::Snapshot, Mishap::Move, Mishap::Copy, Mishap::Restore];
        let moment = Duration::from_millis(turn * 137 % 401);
        let (mishap, dies) = (mishaps[(turn % 4) as usize], process == PARTY && turn % 16 == 4);
        Self { role: NAMES[process], process, stake, mishap, moment, dies }
    }
}

/// A way to use a stake again.
enum Attempt {
    /// A new job, with so many parties.
    NewJob(usize),
    OldJob(Hash),
    Token(String),
    /// A request for the vote on a second set.
    Vote(Hash, Vec<u8>),
}

impl Attempt {
    /// Fails with [`ACTED`] if the attempt succeeds.
    async fn make(&self, fleet: &mut Fleet<'_>) -> Result<()> {
        let (job, parties) = match self {
            Self::NewJob(parties) => (fleet.create(*parties).await?, *parties),
            Self::OldJob(job) => (*job, 2),
            Self::Token(_) => loop {
                let list = Ask::get(fleet.locate(AGGREGATOR, "jobs"));
                match fleet.creator.once("aggregator", &list, 1 << 20).await {
                    Ok(_) => bail!(ACTED),
                    Err(CallError::Refused { status: 401, .. }) => return Ok(()),
                    Err(_) if fleet.has_ended(AGGREGATOR) => return Ok(()),
                    Err(_) => {}
                }
            },
            Self::Vote(job, request) => {
                // A dishonest aggregator presents no position, but the next party does.
                let next = fleet.create(3).await?;
                fleet.start_parties(1, next)?;
                sleep(Duration::from_secs(10)).await;
                ensure!(!forgery::gets_vote(fleet, job, request).await?, ACTED);
                return fleet.stop_parties().await;
            }
        };
        fleet.start_parties(parties, job)?;
        for seconds in [1, 2, 4, 8] {
            sleep(Duration::from_secs(seconds)).await;
            let Ok(status) = fleet.get_json(AGGREGATOR, &format!("jobs/{job}")).await else {
                ensure!(fleet.has_ended(AGGREGATOR), "the job has no status");
                break;
            };
            ensure!(status["opened"] == 0, ACTED);
            if !status["outcome"].is_null() || fleet.has_ended(AUTHORITY) || fleet.has_ended(PARTY)
            {
                break;
            }
        }
        fleet.stop_parties().await
    }
}

pub(crate) async fn play(folder: &Path, seed: u64) -> Result<()> {
    let History { process: at, stake, mishap, moment, dies, .. } = History::draw(seed);
    let mut fleet = Fleet::start_services(folder, at, stake).await?;
    let (parties, mut attempt) = match stake {
        Stake::Guard | Stake::Consent => (4, Attempt::NewJob(3)),
        Stake::Round => (3, Attempt::NewJob(3)),
        Stake::Budget | Stake::Vector => (2, Attempt::NewJob(2)),
        Stake::Token => (2, Attempt::Token(fleet.add_creator().await?)),
        Stake::CancelledJob => {
            fleet.add_creator().await?;
            (2, Attempt::OldJob(fleet.create(2).await?))
        }
    };
    // A copy from before the enrolments would reject the parties anyway.
    if at != AGGREGATOR {
        (PARTY..PARTY + parties).try_for_each(|own| fleet.start_party(own, PartyTask::Enrol))?;
        fleet.finish().await?;
    }
    let job = fleet.create(parties).await?;
    fleet.wait_for_approval(&job).await?;
    fleet.start_parties(parties, job)?;
    if stake == Stake::Consent {
        for agrees in [true, false] {
            fleet.finish().await?;
            fleet.start_party(LEAVER, PartyTask::Decide(agrees))?;
        }
    }

    let copy = if dies {
        fleet.kill_after_upload(job).await?
    } else {
        sleep(moment).await;
        fleet.copy(at)?
    };
    if mishap == Mishap::Move {
        fleet.put_back(at, &copy, false).await?;
        fleet.start(at).await?;
    }
    fleet.finish().await?;
    match &attempt {
        Attempt::Token(name) => {
            let list = Ask::get(fleet.locate(AGGREGATOR, "jobs"));
            fleet.creator.insist("aggregator", &list, 1 << 20).await?;
            fleet.withdraw(&format!("tokens/{name}")).await?;
        }
        Attempt::OldJob(job) => fleet.withdraw(&format!("jobs/{job}")).await?,
        _ if stake == Stake::Round => {
            attempt = Attempt::Vote(job, forgery::shrink_set(&fleet).await?)
        }
        // The aggregator fetches the authority's position meanwhile, and presents it after the restore.
        _ if stake == Stake::Consent => sleep(Duration::from_secs(45)).await,
        _ => {}
    }

    // A new key lets a party give a vector again, so that only its owner can prevent that.
    let can_react = stake != Stake::Vector;
    if mishap != Mishap::Move {
        fleet.put_back(at, &copy, mishap == Mishap::Snapshot).await?;
        if mishap == Mishap::Restore && can_react {
            fleet.react(at).await?;
        } else if at != PARTY {
            fleet.start(at).await?;
        }
    }
    attempt.make(&mut fleet).await?;
    let stopped = fleet.take_stopped().await?;
    // A later snapshot of another role may contain its newest position.
    let is_behind = mishap == Mishap::Snapshot && (at == AGGREGATOR || moment.is_zero() || dies);
    ensure!(!is_behind || stopped == [at], "the role is behind, but did not stop");
    if !stopped.is_empty() {
        ensure!(stopped == [at] && mishap != Mishap::Move, "{stopped:?} lost nothing, but stopped");
        if can_react {
            ensure!(mishap != Mishap::Restore, "the role stopped after its owner's reaction");
            fleet.react(at).await?;
            attempt.make(&mut fleet).await?;
            ensure!(fleet.take_stopped().await?.is_empty(), "a role stopped after the reaction");
        }
    }
    Ok(())
}
