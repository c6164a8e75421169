//! Implements C2SP's [`tlog-policy`](https://c2sp.org/tlog-policy): the keys of the logs, and the cosigners that a log needs.
//!
//! Six kinds of lines are ours, and other programs read them as comments:
//!
//! - `#seen ORIGIN SIZE ROOT` holds a checkpoint that the policy's author cosigned.
//! - `#job ID PARTY ROUNDS DIGEST`, optionally followed by the hash of a model, holds a [`ConfirmedJob`].
//! - `#sets …` replaces `#job` if the aggregator kept no log. Its digest covers only what the authorities log.
//! - `#reused ID ROUND ATTEMPT LABEL SET` adds to `#sets` a result whose set may belong to another job.
//! - `#totals ID PARTY ROUND HASH verified`, or `unverified`, holds the hash of the last result that the party accepted.
//! - `#during ID ORIGIN SIZE ROOT` holds the last checkpoint of a log that the author cosigned while it took part in a job.

use core::cmp::Reverse;
use core::fmt::{self, Write as _};
use core::str::FromStr;
use std::collections::{BTreeMap, BTreeSet};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use quorate_crypto::merkle::{Hash, hash_parts};
use quorate_crypto::sum::Label;

use super::cosigner::count_needed;
use super::entry::{LoggedStep, StepKind};
use super::note::{
    CheckpointNote, LogCheckpoint, NoteKey, has_gap, malformed, parse_hash, parse_number,
};
use crate::job::RosterEntry;
use crate::json::Hex32;
use crate::rejection::Rejection;
use crate::round::messages::ResultRecord;
use crate::wire::{Name, Signed, encode};

/// The maximum size of a policy, in bytes.
pub const MAX_POLICY_BYTES: usize = 4 << 20;
/// The name of the quorum that needs no cosigner.
const NONE: &str = "none";
/// The digest of a job without results.
pub(super) const NO_RESULTS: Hash = Hash([0; 32]);

/// Returns the digest of a job's results after one more result.
pub(super) fn link_result(digest: &Hash, step: &LoggedStep, members: &[Name]) -> Hash {
    let result = encode(&(step.round, step.attempt, step.label, step.freeze, step.value, members));
    hash_parts("quorate/confirmed-results/1", &[&digest.0, &result])
}

/// The results that a party accepted in one job.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ConfirmedJob {
    pub job: Hash,
    pub party: Name,
    /// The number of results, from round 0 on.
    pub rounds: u32,
    /// The hash over the steps and the members of these results.
    pub digest: Hash,
    /// The hash of the model that the party computed from the results. A very small model can be guessed from it.
    pub model: Option<Hash>,
}

impl ConfirmedJob {
    /// Creates a confirmation of no result.
    #[must_use]
    pub const fn new(job: Hash, party: Name) -> Self {
        Self { job, party, rounds: 0, digest: NO_RESULTS, model: None }
    }

    /// Confirms the next result.
    ///
    /// # Errors
    /// A rejection if the record cannot be decoded.
    pub fn push(&mut self, signed: &Signed<ResultRecord>) -> Result<(), Rejection> {
        self.push_step(signed, |step| step.with_result(&signed.hash()))
    }

    pub(crate) fn push_step(
        &mut self,
        signed: &Signed<ResultRecord>,
        complete: impl FnOnce(LoggedStep) -> LoggedStep,
    ) -> Result<(), Rejection> {
        let ResultRecord { round, attempt, label, freeze, members, .. } = signed.peek()?;
        let step =
            LoggedStep { label, freeze, ..LoggedStep::new(StepKind::Result, round, attempt) };
        self.digest = link_result(&self.digest, &complete(step), &members);
        self.rounds = self.rounds.saturating_add(1);
        Ok(())
    }
}

impl fmt::Display for ConfirmedJob {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { job, party, rounds, digest, model } = self;
        let model = model.map(|hash| format!(" {hash}")).unwrap_or_default();
        writeln!(f, "#job {job} {party} {rounds} {digest}{model}")
    }
}

/// The end of the chain of results that a party accepted in one job.
#[derive(Clone, Debug)]
pub(super) struct AcceptedTotals {
    pub(super) job: Hash,
    pub(super) party: Name,
    pub(super) round: u32,
    /// The hash of that round's signed result, which covers all sums up to it. The signature keeps them from being guessed.
    pub(super) result: Hash,
    /// Whether the party checked every total that it used against a tag.
    pub(super) is_verified: bool,
}

fn parse_hex(text: &str) -> Result<Hash, Rejection> {
    text.parse::<Hex32>().map(Hash::from).map_err(|_| malformed("expected 64 hexadecimal digits"))
}

fn parse_checkpoint([origin, size, root]: [&str; 3]) -> Result<LogCheckpoint, Rejection> {
    Ok(LogCheckpoint {
        origin: origin.to_owned(),
        size: parse_number(size)?,
        root: parse_hash(root)?,
    })
}

pub(crate) fn format_checkpoint(LogCheckpoint { origin, size, root }: &LogCheckpoint) -> String {
    format!("{origin} {size} {}", STANDARD.encode(root.0))
}

/// Keeps each public key once, as `tlog-policy` demands, under the origin that was cosigned last.
pub(crate) fn select_log_keys(mut keys: Vec<NoteKey>, cosigned: &[CheckpointNote]) -> Vec<NoteKey> {
    keys.sort_by_cached_key(|key| {
        let note = cosigned.iter().find(|note| note.checkpoint().origin == key.name());
        Reverse(note.map(|note| (note.cosigned_at(), has_gap(key.name()), note.checkpoint().size)))
    });
    let mut listed = BTreeSet::new();
    keys.retain(|key| listed.insert(key.verify_key().map(|key| key.0)));
    keys.sort_by(|a, b| a.name().cmp(b.name()));
    keys
}

#[derive(Clone, Debug)]
struct CosignerGroup {
    name: String,
    needed: usize,
    members: Vec<String>,
}

/// The keys that an auditor trusts.
#[derive(Clone, Debug, Default)]
pub struct LogPolicy {
    pub logs: Vec<NoteKey>,
    /// The cosigners by their names in the policy.
    pub cosigners: BTreeMap<String, NoteKey>,
    /// The checkpoints that the policy's author cosigned last.
    pub seen: Vec<LogCheckpoint>,
    pub jobs: Vec<ConfirmedJob>,
    /// The confirmations of jobs whose aggregator kept no log.
    pub(super) sets: Vec<ConfirmedJob>,
    /// The results in those jobs whose sets may belong to other jobs, by job.
    pub(super) reused: Vec<(Hash, LoggedStep)>,
    pub(super) totals: Vec<AcceptedTotals>,
    /// The checkpoints that the authors cosigned during each job.
    pub(super) during: BTreeMap<Hash, Vec<LogCheckpoint>>,
    /// The jobs that an author confirms without such checkpoints, as earlier versions do.
    pub(super) unplaced: BTreeSet<Hash>,
    /// The cosigners of the policies that were [added](Self::add_evidence). They never count towards the quorum.
    other_parties: Vec<NoteKey>,
    /// Each group names only cosigners and earlier groups.
    groups: Vec<CosignerGroup>,
    quorum: Option<String>,
}

impl LogPolicy {
    /// Adds what the author of another policy saw. The keys of the logs and the quorum stay as they are.
    pub fn add_evidence(&mut self, other: Self) {
        self.seen.extend(other.seen);
        self.jobs.extend(other.jobs);
        self.sets.extend(other.sets);
        self.reused.extend(other.reused);
        self.totals.extend(other.totals);
        self.unplaced.extend(other.unplaced);
        for (job, checkpoints) in other.during {
            self.during.entry(job).or_default().extend(checkpoints);
        }
        self.other_parties.extend(other.cosigners.into_values());
    }

    /// Returns whether this policy or an added one lists a party with this key.
    pub(super) fn lists_party(&self, tenant: &Name, entry: &RosterEntry) -> bool {
        let key = NoteKey::of_party(tenant, &entry.party, entry.epoch, &entry.verify);
        self.cosigners.values().chain(&self.other_parties).any(|known| *known == key)
    }

    /// Returns whether these cosigners form a quorum.
    #[must_use]
    pub fn has_quorum<'a>(&'a self, mut present: BTreeSet<&'a str>) -> bool {
        for CosignerGroup { name, needed, members } in &self.groups {
            if members.iter().filter(|member| present.contains(member.as_str())).count() >= *needed
            {
                present.insert(name);
            }
        }
        self.quorum.as_deref().is_some_and(|quorum| quorum == NONE || present.contains(quorum))
    }

    fn is_defined(&self, name: &str) -> bool {
        self.cosigners.contains_key(name) || self.groups.iter().any(|group| group.name == name)
    }

    fn add_line(&mut self, line: &str) -> Result<(), Rejection> {
        let words: Vec<&str> = line.split([' ', '\t']).filter(|word| !word.is_empty()).collect();
        match *words.as_slice() {
            [] => {}
            ["#seen", origin, size, root] => {
                self.seen.push(parse_checkpoint([origin, size, root])?)
            }
            ["#during", job, origin, size, root] => {
                let checkpoint = parse_checkpoint([origin, size, root])?;
                self.during.entry(parse_hex(job)?).or_default().push(checkpoint);
            }
            ["#reused", job, round, attempt, label, set] => {
                let (round, attempt) = round
                    .parse()
                    .ok()
                    .zip(attempt.parse().ok())
                    .ok_or_else(|| malformed("expected a round and an attempt"))?;
                let (label, freeze) = (Label(parse_hex(label)?.0), parse_hex(set)?);
                let step = LoggedStep {
                    label,
                    freeze,
                    ..LoggedStep::new(StepKind::Result, round, attempt)
                };
                self.reused.push((parse_hex(job)?, step));
            }
            ["#totals", job, party, round, result, verified @ ("verified" | "unverified")] => {
                self.totals.push(AcceptedTotals {
                    job: parse_hex(job)?,
                    party: Name::new(party)?,
                    round: round.parse().map_err(|_| malformed("expected a round"))?,
                    result: parse_hex(result)?,
                    is_verified: verified == "verified",
                });
            }
            [kind @ ("#job" | "#sets"), job, party, rounds, digest, ref model @ ..]
                if model.len() <= 1 =>
            {
                let list = if kind == "#job" { &mut self.jobs } else { &mut self.sets };
                list.push(ConfirmedJob {
                    job: parse_hex(job)?,
                    party: Name::new(party)?,
                    rounds: rounds.parse().map_err(|_| malformed("expected a number of rounds"))?,
                    digest: parse_hex(digest)?,
                    model: model.first().copied().map(parse_hex).transpose()?,
                });
            }
            [first, ..]
                if first.starts_with('#')
                    && !matches!(
                        first,
                        "#seen" | "#job" | "#sets" | "#reused" | "#totals" | "#during"
                    ) => {}
            ["witness" | "group", name, ..] if name == NONE || self.is_defined(name) => {
                return Err(malformed(format!("the name {name:?} is already in use")));
            }
            ["log", key] | ["log", key, _] => self.logs.push(key.parse()?),
            ["witness", name, key] | ["witness", name, key, _] => {
                let key: NoteKey = key.parse()?;
                if self.cosigners.values().any(|known| known.has_same_bytes(&key)) {
                    return Err(malformed("two witnesses have the same key"));
                }
                self.cosigners.insert(name.to_owned(), key);
            }
            ["group", name, needed, ref members @ ..] => {
                let needed = match needed {
                    "any" => 1,
                    "all" => members.len(),
                    number => usize::try_from(parse_number(number)?).unwrap_or(0),
                };
                let is_listed = |member: &str| {
                    self.groups.iter().flat_map(|group| &group.members).any(|known| known == member)
                };
                let is_new = |member: &&str| self.is_defined(member) && !is_listed(member);
                let distinct: BTreeSet<&str> = members.iter().copied().filter(is_new).collect();
                if distinct.len() < members.len() || !(1..=members.len()).contains(&needed) {
                    return Err(malformed(
                        "a group needs between one and all of its members; each member must be defined earlier, and may be \
                         listed only once",
                    ));
                }
                let members = distinct.into_iter().map(str::to_owned).collect();
                self.groups.push(CosignerGroup { name: name.to_owned(), needed, members });
            }
            ["quorum", name]
                if self.quorum.is_none() && (name == NONE || self.is_defined(name)) =>
            {
                self.quorum = Some(name.to_owned());
            }
            _ => {
                return Err(malformed(
                    "expected `log KEY`, `witness NAME KEY`, `group NAME NUMBER MEMBER...`, or one `quorum NAME` with a name \
                     that is defined earlier",
                ));
            }
        }
        Ok(())
    }
}

impl FromStr for LogPolicy {
    type Err = Rejection;

    fn from_str(text: &str) -> Result<Self, Rejection> {
        if text.len() > MAX_POLICY_BYTES {
            return Err(malformed(format!("a policy has at most {MAX_POLICY_BYTES} bytes")));
        }
        let mut policy = Self::default();
        for (line, number) in text.lines().zip(1u32..) {
            let added = policy.add_line(line);
            added.map_err(|why| malformed(format!("line {number}: {}", why.detail)))?;
        }
        if policy.quorum.is_none() || policy.logs.is_empty() {
            return Err(malformed("a policy needs at least one `log` line and one `quorum` line"));
        }
        let confirmed = policy.jobs.iter().chain(&policy.sets).map(|own| own.job);
        policy.unplaced = confirmed.filter(|job| !policy.during.contains_key(job)).collect();
        Ok(policy)
    }
}

/// Writes the policy of a party: the logs that it cosigned, and a quorum of a job's `roster`.
#[must_use]
pub fn format_policy(
    (logs, seen): (&[NoteKey], &[LogCheckpoint]),
    tenant: &Name,
    (roster, colluders): (&[RosterEntry], u32),
) -> String {
    let mut text = String::new();
    for key in logs {
        let _ = writeln!(text, "log {key}");
    }
    for checkpoint in seen {
        let _ = writeln!(text, "#seen {}", format_checkpoint(checkpoint));
    }
    for RosterEntry { party, epoch, verify, .. } in roster {
        let key = NoteKey::of_party(tenant, party, *epoch, verify);
        let _ = writeln!(text, "witness party:{party} {key}");
    }
    let needed = count_needed(roster.len(), colluders as usize).min(roster.len());
    let members: Vec<String> =
        roster.iter().map(|entry| format!("party:{}", entry.party)).collect();
    let _ = writeln!(text, "group parties {needed} {}\nquorum parties", members.join(" "));
    text
}
