//! Checks one exported log by itself: signatures, entries, earlier checkpoints and audit events (E1 to E3, E11, E14).

use std::collections::{BTreeMap, BTreeSet};

use quorate_crypto::keys::VerifyKey;
use quorate_crypto::merkle::{Hash, leaf_hash};
use serde_json::Value;

use super::evidence::PlacedExport;
use super::report::{LogAudit, LogSummary, LoggedAct};
use super::{ExportedFiles, parse_note};
use crate::tlog::checks::LogCheck::{E1, E2, E3, E11, E14};
use crate::tlog::entry::{
    EntryBody, LogEntry, LogStart, LoggedStep, SaltedEvent, StepKind, hash_origin,
};
use crate::tlog::exchange::AGGREGATOR_LOG;
use crate::tlog::note::{CheckpointNote, LogCheckpoint, NoteKey, has_gap, parse_origin};
use crate::tlog::policy::LogPolicy;
use crate::tlog::tiles::{TilePath, decode_bundle};
use crate::tlog::tree::{LogTree, TreeNodes as _};
use crate::wire::Name;

/// What one log says about one job.
#[derive(Default)]
pub(super) struct JobEntries {
    /// The number of the first event.
    pub(super) first: u64,
    /// The steps in the order of the log, each with the number of its audit event.
    pub(super) steps: Vec<(u64, LoggedStep)>,
    /// Whether an event of the job was stored without a log.
    pub(super) has_stated: bool,
    /// The number of an event that reports a release, although its entry names no set.
    pub(super) bare_release: Option<u64>,
    /// The number of the event that approved the job.
    pub(super) approval: Option<u64>,
}

/// A sign that a log may have lost entries.
pub(super) struct LogGap {
    /// The number of events before the loss, or 0 if that is not known. The lost entries may belong to their jobs.
    pub(super) after: u64,
    pub(super) detail: String,
}

/// A log whose entries produce a root that a pinned key signed.
pub(super) struct CheckedLog<'a> {
    pub(super) place: &'a str,
    pub(super) files: &'a ExportedFiles,
    pub(super) service: Name,
    pub(super) jobs: BTreeMap<Hash, JobEntries>,
    pub(super) gaps: Vec<LogGap>,
    /// The number of entries that a quorum cosigned.
    pub(super) cosigned: u64,
    /// The cosignatures that name a job.
    job_notes: BTreeMap<Hash, Vec<CheckpointNote>>,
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

/// Notes how many entries the cosigners of `note` have cosigned.
fn add_cosigners(sizes: &mut BTreeMap<String, u64>, note: &CheckpointNote, policy: &LogPolicy) {
    for (name, _) in policy.cosigners.iter().filter(|(_, key)| note.check(key) == Some(true)) {
        let size = sizes.entry(name.clone()).or_default();
        *size = note.checkpoint().size.max(*size);
    }
}

/// Returns how many of `all` entries a quorum cosigned.
fn count_cosigned(sizes: &BTreeMap<String, u64>, all: u64, policy: &LogPolicy) -> u64 {
    let has_quorum = |size: &u64| {
        let present = sizes.iter().filter(|(_, own)| *own >= size);
        policy.has_quorum(present.map(|(name, _)| name.as_str()).collect())
    };
    let candidates: BTreeSet<u64> = sizes.values().copied().chain([all]).collect();
    candidates.into_iter().rfind(has_quorum).unwrap_or(0)
}

impl<'a> CheckedLog<'a> {
    /// Reads the checkpoint and the entries. Returns `None` if no further check could rely on them.
    pub(super) fn read(
        (place, files): PlacedExport<'a>,
        policy: &LogPolicy,
        report: &mut LogAudit,
    ) -> Option<Self> {
        let Some(bytes) = files.get("checkpoint") else {
            let has_log = files.keys().any(|path| path.starts_with("tile/"));
            report.want(E1, !has_log, || format!("{place}/checkpoint is missing"));
            return None;
        };
        let note = parse_note(bytes);
        let owner = note.as_ref().and_then(|note| parse_origin(&note.checkpoint().origin));
        report.inspect(E1, owner.is_some(), || format!("{place}/checkpoint is not a checkpoint"));
        let (note, (tenant, service)) = note.zip(owner)?;
        let LogCheckpoint { origin, size, root } = note.checkpoint();
        let keys = list_pinned(policy, &tenant, &service);
        let check = |key: &VerifyKey| note.check(&NoteKey::of_log(origin, key));
        let signatures: Vec<bool> = keys.iter().filter_map(check).collect();
        // A changed origin no longer matches the name in the signature.
        let is_renamed = policy.logs.iter().any(|key| note.check(key) == Some(false));
        let is_signed = report.inspect(E1, !signatures.contains(&false) && !is_renamed, || {
            format!("{place}/checkpoint has an invalid signature")
        }) && report.want(E1, !signatures.is_empty(), || {
            format!(
                "no key in the policy signed {place}/checkpoint; ask a bank for a current policy"
            )
        });
        if !is_signed {
            return None;
        }
        let (mut tree, mut entries) = (LogTree::default(), Vec::new());
        for tile in TilePath::list(None, *size) {
            let bundle = files.get(&tile.to_string());
            report.want(E2, bundle.is_some(), || format!("{place}/{tile} is missing"));
            let bundle = decode_bundle(bundle?).unwrap_or_default();
            let is_whole = report.inspect(E2, bundle.len() as u64 == tile.width, || {
                format!("{place}/{tile} has {} entries instead of {}", bundle.len(), tile.width)
            });
            if !is_whole {
                return None;
            }
            for entry in bundle {
                tree.push(leaf_hash(entry));
                entries.push(LogEntry::parse(entry));
            }
        }
        let has_root = report.inspect(E2, tree.root(*size) == Some(*root), || {
            let differs =
                |tile: &TilePath| files.get(&tile.to_string()) != tile.read_hashes(&tree).as_ref();
            let bundle = TilePath::list(Some(0), *size).find(differs);
            let path = bundle.map(|tile| TilePath { level: None, ..tile }.to_string());
            let path = path.as_deref().unwrap_or("tile/entries");
            format!("the entries in {place}/{path} do not produce the signed root")
        });
        if !has_root {
            return None;
        }
        for tile in TilePath::list_hashes(*size) {
            let found = files.get(&tile.to_string());
            report.want(E2, found.is_some(), || format!("{place}/{tile} is missing"));
            report.inspect(
                E2,
                found.is_none() || found == tile.read_hashes(&tree).as_ref(),
                || format!("{place}/{tile} does not match the entries"),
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
            if let Some(job) = entry.job() {
                jobs.entry(job).or_insert(JobEntries { first: index + 1, ..JobEntries::default() });
            }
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
            place,
            files,
            service,
            jobs,
            gaps: Vec::new(),
            job_notes: BTreeMap::new(),
            cosigned,
            tenant,
            note,
            tree,
            entries,
            starts,
            cosigners,
        })
    }

    pub(super) fn is_aggregator(&self) -> bool {
        self.service.as_str() == AGGREGATOR_LOG
    }

    /// Returns whether the service started its log again between these two events, so that entries may be lost.
    pub(super) fn was_restarted_in(&self, events: core::ops::Range<u64>) -> bool {
        self.starts.iter().skip(1).any(|(kept, _)| events.contains(kept))
    }

    /// Returns the jobs that this service approved or worked on.
    pub(super) fn list_jobs(&self) -> impl Iterator<Item = Hash> {
        let is_real =
            |entries: &JobEntries| entries.approval.is_some() || !entries.steps.is_empty();
        self.jobs.iter().filter(move |(_, entries)| is_real(entries)).map(|(job, _)| *job)
    }

    pub(super) fn is_own(&self, origin: &str) -> bool {
        parse_origin(origin)
            .is_some_and(|(tenant, name)| tenant == self.tenant && name == self.service)
    }

    /// Returns the start of the log that replaced the log of this origin.
    fn find_successor(&self, origin: &str) -> Option<(u64, LogStart)> {
        let origin = hash_origin(origin);
        self.starts.iter().find(|(_, start)| start.previous == origin).copied()
    }

    /// Returns whether the log begins with the entries of a checkpoint.
    pub(super) fn contains(&self, checkpoint: &LogCheckpoint) -> bool {
        self.tree.root(checkpoint.size) == Some(checkpoint.root)
    }

    /// Checks that this log extends a checkpoint of the same service, and returns whether it does.
    ///
    /// Only two checkpoints of one origin contradict each other. A restored service starts a new origin before it can know
    /// what it has lost.
    fn extends(&mut self, earlier: &LogCheckpoint, report: &mut LogAudit) -> bool {
        let (LogCheckpoint { origin, size, .. }, service) = (earlier, &self.service);
        let (has_root, current) = (self.contains(earlier), &self.note.checkpoint().origin);
        if origin == current {
            return report.want(E3, *size <= self.tree.size(), || {
                let (place, own) = (self.place, self.tree.size());
                format!("{place} has {own} entries, but a checkpoint with {size} was seen; export the log again")
            }) && report.require(E3, has_root || *size > self.tree.size(), || {
                format!("{service} showed two histories: its first {size} entries differ from a checkpoint that was seen")
            });
        }
        let kept = self.find_successor(origin).map(|(kept, _)| kept);
        if has_root && kept.is_some_and(|kept| *size <= kept) {
            return true;
        }
        // An authority that was not recovered keeps its keys, so it could have served any job in both histories.
        let is_hidden = !has_gap(current) && !has_gap(origin);
        self.gaps.push(LogGap {
            after: if is_hidden { u64::MAX } else { kept.unwrap_or(0) },
            detail: format!("{origin} had {size} entries, which {} does not continue", self.place),
        });
        false
    }

    /// Notes the restarts of the log that may have lost entries. `seen` are the policy's checkpoints of this service.
    fn find_gaps(&mut self, seen: &[&LogCheckpoint]) {
        let service = &self.service;
        let origins = seen.iter().copied().chain([self.note.checkpoint()]).map(|own| &own.origin);
        let admitting: BTreeSet<Hash> =
            origins.filter(|origin| has_gap(origin)).map(|origin| hash_origin(origin)).collect();
        if !admitting.is_empty() {
            // Later origins inherit the suffix, also if they lose nothing.
            let first = self.starts.iter().find(|(_, start)| admitting.contains(&start.origin));
            self.gaps.push(LogGap {
                after: first.map_or(0, |(kept, _)| *kept),
                detail: format!("{service} has lost entries in a restore or a recovery, as the origin of its log admits"),
            });
        }
        for (kept, start) in self.starts.iter().skip(1) {
            // Only a bank's last checkpoint of the previous log can show that the restore lost nothing.
            let is_covered = seen.iter().any(|seen| hash_origin(&seen.origin) == start.previous);
            if !is_covered || start.lost_size > 0 {
                self.gaps.push(LogGap {
                    after: if start.lost_size > 0 { *kept } else { 0 },
                    detail: format!("{service} was restored and started a new log after event {kept}; later events of the old log may be lost"),
                });
            }
        }
    }

    /// Compares the log with the checkpoints that others saw, and finds how many entries a quorum cosigned.
    pub(super) fn compare(
        &mut self,
        policy: &LogPolicy,
        notes: &[CheckpointNote],
        report: &mut LogAudit,
    ) {
        let own = self.note.clone();
        let (service, current) = (&self.service, &own.checkpoint().origin);
        let is_named =
            self.starts.last().is_some_and(|(_, last)| last.origin == hash_origin(current));
        report.require(E14, is_named, || format!("no entry of {service} starts the log {current}"));
        let seen: Vec<_> = policy.seen.iter().filter(|seen| self.is_own(&seen.origin)).collect();
        self.find_gaps(&seen);
        for checkpoint in seen {
            self.extends(checkpoint, report);
        }
        let keys = list_pinned(policy, &self.tenant, &self.service);
        for note in notes.iter().chain([&own]) {
            let checkpoint = note.checkpoint();
            if !self.is_own(&checkpoint.origin) {
                continue;
            }
            if let Some(job) = note.job() {
                self.job_notes.entry(job).or_default().push(note.clone());
                continue;
            }
            // Anybody could have put an unsigned note into the export. Parties cosign a log with a gap whatever they saw
            // before, which proves nothing about a log without one.
            if note.find_signer(&keys).is_some()
                && (has_gap(current) || !has_gap(&checkpoint.origin))
                && (checkpoint == own.checkpoint() || self.extends(checkpoint, report))
            {
                add_cosigners(&mut self.cosigners, note, policy);
            }
        }
        self.cosigned = count_cosigned(&self.cosigners, self.tree.size(), policy);
    }

    /// Returns the number of entries that a quorum cosigned, so that no other history of `job` can have a quorum.
    pub(super) fn count_cosigned_for(&self, job: &Hash, policy: &LogPolicy) -> u64 {
        if self.is_aggregator() || !has_gap(&self.note.checkpoint().origin) {
            return self.cosigned;
        }
        let (notes, mut sizes) = (self.job_notes.get(job).into_iter().flatten(), BTreeMap::new());
        for note in notes.filter(|note| self.contains(note.checkpoint())) {
            add_cosigners(&mut sizes, note, policy);
        }
        count_cosigned(&sizes, self.tree.size(), policy)
    }

    /// Checks that a quorum cosigned the log, and that it has no gap.
    pub(super) fn want_whole(&self, report: &mut LogAudit) {
        // Every history extends the empty checkpoint, so its cosignatures prove nothing.
        report.want(E1, self.cosigned > 0, || {
            let (service, names) = (&self.service, Vec::from_iter(self.cosigners.keys()));
            format!(
                "no quorum of the policy cosigned the log of {service}; its cosigners are {names:?}"
            )
        });
        for LogGap { detail, .. } in &self.gaps {
            report.want(E14, false, || format!("{detail}; verify single jobs with --job"));
        }
    }

    /// Checks the audit events, and adds the log and its acts to the report. `job` is the beginning of the selected jobs' ids.
    pub(super) fn summarise(&mut self, job: &str, report: &mut LogAudit) {
        let (service, place) = (self.service.clone(), self.place);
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
            let is_open = report.inspect(E11, is_open, || {
                format!("line {number} of {place}/events does not match its entry")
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
            if event.predicate == "log.restarted" {
                let after = event.seq;
                let detail =
                    format!("{service} was recovered at event {after}; earlier events may be lost");
                self.gaps.push(LogGap { after, detail });
            }
            let details: Value = serde_json::from_str(&event.body).unwrap_or_default();
            let by = details.get("by").and_then(Value::as_str).map(str::to_owned);
            if event.job.is_empty() || (by.is_some() && event.job.starts_with(job)) {
                report.report.acts.push(LoggedAct {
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
            format!("{place}/events lacks the audit events of {unopened} entries")
        });
        report.report.logs.push(LogSummary {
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
