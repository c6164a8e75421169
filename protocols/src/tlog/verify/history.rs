//! Checks one exported log by itself: signatures, entries, earlier checkpoints and audit events (E1 to E3, E11, E14).

use std::collections::{BTreeMap, BTreeSet};

use quorate_crypto::keys::VerifyKey;
use quorate_crypto::merkle::{Hash, leaf_hash};
use serde_json::Value;

use super::report::{LogReport, LogSummary, LoggedAct};
use super::{ExportedFiles, parse_note};
use crate::tlog::checks::LogCheck::{E1, E2, E3, E11, E14};
use crate::tlog::entry::{
    EntryBody, LogEntry, LogStart, LoggedStep, SaltedEvent, StepKind, hash_origin,
};
use crate::tlog::note::{CheckpointNote, LogCheckpoint, NoteKey, has_gap, parse_origin};
use crate::tlog::policy::LogPolicy;
use crate::tlog::tiles::{TilePath, decode_bundle};
use crate::tlog::tree::{LogTree, TreeNodes as _};
use crate::wire::Name;

/// What one log says about one job.
#[derive(Default)]
pub(super) struct JobEntries {
    /// The steps in the order of the log, each with the number of its audit event.
    pub(super) steps: Vec<(u64, LoggedStep)>,
    /// Whether an event of the job was stored without a log.
    pub(super) has_stated: bool,
    /// The number of an event that reports a release, although its entry names no set.
    pub(super) bare_release: Option<u64>,
    /// The number of the event that approved the job.
    pub(super) approval: Option<u64>,
}

/// A log whose entries produce a root that a pinned key signed.
pub(super) struct CheckedLog<'a> {
    pub(super) files: &'a ExportedFiles,
    pub(super) service: Name,
    pub(super) jobs: BTreeMap<Hash, JobEntries>,
    /// The number of entries that a quorum cosigned.
    pub(super) cosigned: u64,
    tenant: Name,
    note: CheckpointNote,
    tree: LogTree,
    entries: Vec<Option<LogEntry>>,
    /// The starts of logs, each with the number of entries before it.
    starts: Vec<(u64, LogStart)>,
    cosigners: BTreeMap<String, u64>,
}

/// Returns the keys that the policy pins for any log of a service.
pub(super) fn list_pinned(policy: &LogPolicy, tenant: &Name, service: &Name) -> Vec<VerifyKey> {
    let owner = Some((tenant.clone(), service.clone()));
    let keys = policy.logs.iter().filter(|key| parse_origin(key.name()) == owner);
    keys.filter_map(NoteKey::verify_key).collect()
}

impl<'a> CheckedLog<'a> {
    /// Reads the checkpoint and the entries. Returns `None` if no further check could rely on them.
    pub(super) fn read(
        files: &'a ExportedFiles,
        policy: &LogPolicy,
        report: &mut LogReport,
    ) -> Option<Self> {
        let note = files.get("checkpoint").and_then(|bytes| parse_note(bytes));
        let owner = note.as_ref().and_then(|note| parse_origin(&note.checkpoint().origin));
        report.require(E1, owner.is_some(), || "an export has no readable checkpoint".to_owned());
        let (note, (tenant, service)) = note.zip(owner)?;
        let LogCheckpoint { origin, size, root } = note.checkpoint();
        let keys = list_pinned(policy, &tenant, &service);
        let check = |key: &VerifyKey| note.check(&NoteKey::of_log(origin, key));
        let signatures: Vec<bool> = keys.iter().filter_map(check).collect();
        let is_signed = report.require(E1, !signatures.contains(&false), || {
            format!("the signature on the checkpoint of {service} is invalid")
        }) && report.want(E1, !signatures.is_empty(), || {
            format!("no key in the policy signed the checkpoint of {service}; ask a bank for a current policy")
        });
        if !is_signed {
            return None;
        }
        let (mut tree, mut entries) = (LogTree::default(), Vec::new());
        for tile in TilePath::list(None, *size) {
            let bundle = files.get(&tile.to_string());
            report.want(E2, bundle.is_some(), || format!("the export of {service} lacks {tile}"));
            let bundle = decode_bundle(bundle?).unwrap_or_default();
            let is_whole = report.require(E2, bundle.len() as u64 == tile.width, || {
                format!(
                    "{tile} of {service} has {} entries instead of {}",
                    bundle.len(),
                    tile.width
                )
            });
            if !is_whole {
                return None;
            }
            for entry in bundle {
                tree.push(leaf_hash(entry));
                entries.push(LogEntry::parse(entry));
            }
        }
        let has_root = report.require(E2, tree.root(*size) == Some(*root), || {
            format!("the entries of {service} do not produce the signed root")
        });
        if !has_root {
            return None;
        }
        for tile in TilePath::list_hashes(*size) {
            let found = files.get(&tile.to_string());
            report.want(E2, found.is_some(), || format!("the export of {service} lacks {tile}"));
            report.require(
                E2,
                found.is_none() || found == tile.read_hashes(&tree).as_ref(),
                || format!("{tile} of {service} does not match the entries"),
            );
        }
        report.want(E2, !entries.contains(&None), || {
            format!(
                "the log of {service} has entries that this version cannot read; upgrade quorate"
            )
        });
        let (mut jobs, mut starts) = (BTreeMap::<Hash, JobEntries>::new(), Vec::new());
        for (entry, index) in entries.iter().zip(0..) {
            let Some(entry) = entry else { continue };
            match (entry.body, entry.job()) {
                (EntryBody::Begun(start), _) => starts.push((index, start)),
                (EntryBody::Step(step), _) => {
                    jobs.entry(entry.job).or_default().steps.push((index + 1, step));
                }
                (EntryBody::Stated, Some(job)) => jobs.entry(job).or_default().has_stated = true,
                _ => {}
            }
        }
        let (cosigned, cosigners) = (0, BTreeMap::new());
        Some(Self {
            files,
            service,
            jobs,
            cosigned,
            tenant,
            note,
            tree,
            entries,
            starts,
            cosigners,
        })
    }

    /// Returns whether the service started its log again, so that entries may be lost.
    pub(super) fn was_restarted(&self) -> bool {
        self.starts.len() > 1
    }

    /// Returns the jobs that this service approved or worked on.
    pub(super) fn list_jobs(&self) -> impl Iterator<Item = Hash> {
        let is_real =
            |entries: &JobEntries| entries.approval.is_some() || !entries.steps.is_empty();
        self.jobs.iter().filter(move |(_, entries)| is_real(entries)).map(|(job, _)| *job)
    }

    fn is_own(&self, origin: &str) -> bool {
        parse_origin(origin)
            .is_some_and(|(tenant, name)| tenant == self.tenant && name == self.service)
    }

    /// Returns the start of the log that replaced the log of this origin.
    fn find_successor(&self, origin: &str) -> Option<(u64, LogStart)> {
        let origin = hash_origin(origin);
        self.starts.iter().find(|(_, start)| start.previous == origin).copied()
    }

    /// Checks that this log extends a checkpoint of the same service, and returns whether it does.
    fn extends(&self, earlier: &LogCheckpoint, report: &mut LogReport) -> bool {
        let (LogCheckpoint { origin, size, root }, service) = (earlier, &self.service);
        let has_root = self.tree.root(*size) == Some(*root);
        if *origin != self.note.checkpoint().origin {
            let Some((kept, start)) = self.find_successor(origin) else {
                report.want(E14, false, || {
                    format!("{service} had another log, {origin}, with at least {size} entries; the export does not continue it")
                });
                return false;
            };
            // A service that lost entries has admitted that its earlier checkpoints differ.
            if *size > kept || (start.lost_size > 0 && !has_root) {
                report.want(E14, false, || {
                    format!("{service} lost entries in a restore: {origin} had {size} entries, which the export does not continue")
                });
                return false;
            }
        }
        report.want(E3, *size <= self.tree.size(), || {
            let own = self.tree.size();
            format!("the export of {service} has {own} entries, but a checkpoint with {size} was seen; export the log again")
        }) && report.require(E3, has_root || *size > self.tree.size(), || {
            format!("{service} showed two histories: its first {size} entries differ from a checkpoint that was seen")
        })
    }

    /// Compares the log with the checkpoints that others saw, and finds how many entries a quorum cosigned.
    pub(super) fn compare(
        &mut self,
        policy: &LogPolicy,
        notes: &[CheckpointNote],
        report: &mut LogReport,
    ) {
        let (service, current) = (&self.service, &self.note.checkpoint().origin);
        let is_named =
            self.starts.last().is_some_and(|(_, last)| last.origin == hash_origin(current));
        report.require(E14, is_named, || format!("no entry of {service} starts the log {current}"));
        let seen = || policy.seen.iter().filter(|seen| self.is_own(&seen.origin));
        let is_whole = !has_gap(current) && !seen().any(|seen| has_gap(&seen.origin));
        report.want(E14, is_whole, || {
            format!("{service} has lost entries in a restore or a recovery, as the origin of its log admits")
        });
        for checkpoint in seen() {
            self.extends(checkpoint, report);
        }
        for (kept, start) in self.starts.iter().skip(1) {
            // Only a bank's last checkpoint of the previous log can show that the restore lost nothing.
            let is_covered = seen().any(|seen| hash_origin(&seen.origin) == start.previous);
            report.want(E14, is_covered && start.lost_size == 0, || {
                format!("{service} was restored and started a new log after event {kept}; later events of the old log may be lost")
            });
        }
        let keys = list_pinned(policy, &self.tenant, service);
        let mut cosigners = BTreeMap::<String, u64>::new();
        for note in notes.iter().chain([&self.note]) {
            let checkpoint = note.checkpoint();
            // Anybody could have put an unsigned note into the export.
            let is_signed = self.is_own(&checkpoint.origin) && note.find_signer(&keys).is_some();
            // Parties cosign a log with a gap whatever they saw before, which proves nothing about a log without one.
            if !is_signed
                || (has_gap(&checkpoint.origin) && !has_gap(current))
                || (checkpoint != self.note.checkpoint() && !self.extends(checkpoint, report))
            {
                continue;
            }
            for (name, key) in &policy.cosigners {
                if note.check(key) == Some(true) {
                    let size = cosigners.entry(name.clone()).or_default();
                    *size = checkpoint.size.max(*size);
                }
            }
        }
        let has_quorum = |size: &u64| {
            let present = cosigners.iter().filter(|(_, own)| *own >= size);
            policy.has_quorum(present.map(|(name, _)| name.as_str()).collect())
        };
        let sizes: BTreeSet<u64> = cosigners.values().copied().chain([self.tree.size()]).collect();
        // Every history extends the empty checkpoint, so its cosignatures prove nothing.
        let cosigned = sizes.into_iter().filter(|size| *size > 0).rfind(has_quorum);
        report.want(E1, cosigned.is_some(), || {
            let names: Vec<&str> = cosigners.keys().map(String::as_str).collect();
            format!(
                "no quorum of the policy cosigned the log of {service}; its cosigners are {names:?}"
            )
        });
        (self.cosigned, self.cosigners) = (cosigned.unwrap_or(0), cosigners);
    }

    /// Checks the audit events, and adds the log and its acts to the report. `job` is the beginning of the selected jobs' ids.
    pub(super) fn summarise(&mut self, job: &str, report: &mut LogReport) {
        let service = self.service.clone();
        let lines = self.files.get("events").map_or(&[][..], Vec::as_slice);
        let mut opened = BTreeSet::new();
        for (line, number) in lines.split(|byte| *byte == b'\n').zip(1u64..) {
            if line.is_empty() {
                continue;
            }
            let event = serde_json::from_slice::<SaltedEvent>(line).ok();
            let index =
                event.as_ref().and_then(|event| usize::try_from(event.seq).ok()?.checked_sub(1));
            let entry = index.and_then(|index| *self.entries.get(index)?);
            let found = event.zip(entry);
            let is_open = found.as_ref().is_some_and(|(event, entry)| event.opens(entry));
            let is_open = report.require(E11, is_open, || {
                format!("line {number} of the events of {service} does not match its entry")
            });
            let Some((event, entry)) = found.filter(|_| is_open) else { continue };
            if !opened.insert(event.seq) {
                continue;
            }
            if event.predicate == "job.approved" {
                self.jobs.entry(entry.job).or_default().approval = Some(event.seq);
            }
            if event.predicate == StepKind::Release.action() && entry.body == EntryBody::Event {
                self.jobs.entry(entry.job).or_default().bare_release = Some(event.seq);
            }
            // A recovery from a backup starts with an empty store, so no entry can name the previous log.
            report.want(E14, event.predicate != "log.restarted", || {
                format!(
                    "{service} was recovered at event {}; earlier events may be lost",
                    event.seq
                )
            });
            let details: Value = serde_json::from_str(&event.body).unwrap_or_default();
            let by = details.get("by").and_then(Value::as_str).map(str::to_owned);
            if event.job.is_empty() || (by.is_some() && event.job.starts_with(job)) {
                report.acts.push(LoggedAct {
                    service: service.clone(),
                    event: event.seq,
                    at_ms: event.at_ms,
                    action: event.predicate,
                    by: by.unwrap_or(event.actor),
                    details,
                    is_cosigned: event.seq <= self.cosigned && entry.body != EntryBody::Stated,
                });
            }
        }
        let (mut stated, mut unopened) = (Vec::<[u64; 2]>::new(), 0);
        for (entry, seq) in self.entries.iter().zip(1u64..) {
            let Some(entry) = entry else { continue };
            if !opened.contains(&seq)
                && entry.job().is_none_or(|id| id.to_string().starts_with(job))
            {
                unopened += 1;
            }
            match stated.last_mut() {
                _ if entry.body != EntryBody::Stated => {}
                Some([_, last]) if *last + 1 == seq => *last = seq,
                _ => stated.push([seq, seq]),
            }
        }
        report.want(E11, unopened == 0, || {
            format!("the export of {service} lacks the audit events of {unopened} entries")
        });
        report.logs.push(LogSummary {
            service,
            origin: self.note.checkpoint().origin.clone(),
            entries: self.tree.size(),
            last_at_ms: self.entries.iter().flatten().next_back().map_or(0, |entry| entry.at_ms),
            cosigned: self.cosigned,
            cosigners: self.cosigners.clone(),
            stated,
            unopened,
        });
    }
}
