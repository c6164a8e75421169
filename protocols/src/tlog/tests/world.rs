//! Builds the logs of a deployment, in which a test can make any service lie.

use std::collections::BTreeMap;

use quorate_crypto::keys::Identity;
use quorate_crypto::merkle::{Hash, leaf_hash};
use quorate_crypto::sum::Nonce;

use crate::job::{Approval, AuthorityKey, JobPackage, Manifest, Privacy, RosterEntry, roster_root};
use crate::policy::{JobCharges, Mechanism, NoiseSpec, Unit};
use crate::round::messages::{BlobRef, Freeze, ResultRecord, RoundFields, RoundOpen, SubmitHeader};
use crate::tlog::entry::{
    EntryBody, EventText, LogEntry, LogStart, LoggedStep, SaltedEvent, StepKind,
};
use crate::tlog::internal::{LogAudit, LogEvidence};
use crate::tlog::note::{CheckpointNote, GAP_SUFFIX, LogCheckpoint, NoteKey};
use crate::tlog::policy::{ConfirmedJob, LogPolicy, format_policy};
use crate::tlog::receipt::EntryProof;
use crate::tlog::tiles::{TilePath, encode_bundle};
use crate::tlog::tree::{LogTree, TreeNodes as _};
use crate::tlog::verify::{BankRecords, ExportedFiles, LogReport, verify_logs};
use crate::wire::{Name, Signed, Verified, encode};
use crate::workload::Workload;

pub(super) const AGGREGATOR: usize = 0;
pub(super) const FIRST: usize = 1;
pub(super) const SECOND: usize = 2;
/// The hash of the model that the first bank computed.
pub(super) const MODEL: Hash = Hash([5; 32]);

pub(super) fn keys(seed: u8) -> Identity {
    Identity::from_bytes(&[seed; 64])
}

fn name(text: &str) -> Name {
    Name::new(text).unwrap()
}

/// Returns the keys of bank number `bank`, from 10 on.
pub(super) fn bank(bank: u8) -> RosterEntry {
    RosterEntry::of(&name(&format!("bank-{bank}")), 0, &keys(bank))
}

pub(super) fn cosigner_key(number: u8) -> NoteKey {
    let RosterEntry { party, epoch, verify, .. } = bank(number);
    NoteKey::of_party(&name("t"), &party, epoch, &verify)
}

/// Verifies exports that lie in the folders `0`, `1` and `2`.
pub(super) fn audit(exports: &[ExportedFiles], policy: &LogPolicy, job: &str) -> LogAudit {
    let exports: Vec<_> = ["0", "1", "2", "3"].into_iter().zip(exports).collect();
    LogEvidence::new(&exports, policy, job).verify()
}

#[derive(Clone)]
pub(super) struct TestLog {
    pub(super) origin: String,
    pub(super) seed: u8,
    pub(super) entries: Vec<Vec<u8>>,
    pub(super) events: Vec<SaltedEvent>,
}

impl TestLog {
    pub(super) fn begin(service: &str, seed: u8) -> Self {
        let origin = format!("quorate/t/{service}/{:016x}", 0);
        let mut log = Self { origin, seed, entries: Vec::new(), events: Vec::new() };
        log.add(None, "log.begun", EntryBody::Begun(LogStart::new(&log.origin, None, 0)));
        log
    }

    /// Starts a new origin after the first `kept` entries, as a restore does.
    pub(super) fn restore(&mut self, kept: usize) {
        self.entries.truncate(kept);
        self.events.truncate(kept);
        let id = self.origin.rfind('/').unwrap();
        let suffix = if self.origin.ends_with(GAP_SUFFIX) { GAP_SUFFIX } else { "" };
        self.restart(format!("{}/{:016x}{suffix}", &self.origin[..id], kept + 1));
    }

    /// Continues under an origin that admits a gap.
    pub(super) fn admit_gap(&mut self) {
        self.restart(format!("{}{GAP_SUFFIX}", self.origin));
    }

    fn restart(&mut self, origin: String) {
        self.add(
            None,
            "log.begun",
            EntryBody::Begun(LogStart::new(&origin, Some(&self.origin), 0)),
        );
        self.origin = origin;
    }

    pub(super) fn add(&mut self, job: Option<Hash>, predicate: &str, kind: EntryBody) {
        let (seq, job) =
            (self.entries.len() as u64 + 1, job.map(|job| job.to_string()).unwrap_or_default());
        let body =
            if predicate == "party.removed" { r#"{"by":"anna","party":"bank-99"}"# } else { "{}" };
        let text = EventText { at_ms: seq, job: &job, actor: "service", predicate, body };
        self.entries.push(LogEntry::new(&[7; 16], text, kind).to_bytes());
        let [salt, actor, predicate, body] =
            [&"07".repeat(16), "service", predicate, body].map(str::to_owned);
        self.events.push(SaltedEvent { seq, salt, at_ms: seq, job, actor, predicate, body });
    }

    pub(super) fn tree(&self) -> LogTree {
        self.entries.iter().map(|entry| leaf_hash(entry)).collect()
    }

    pub(super) fn sign(&self) -> CheckpointNote {
        let size = self.entries.len() as u64;
        let checkpoint = LogCheckpoint {
            origin: self.origin.clone(),
            size,
            root: self.tree().root(size).unwrap(),
        };
        CheckpointNote::sign(checkpoint, [&keys(self.seed)])
    }

    pub(super) fn cosign(&self, bank: u8) -> CheckpointNote {
        let mut note = self.sign();
        note.cosign((&cosigner_key(bank), &keys(bank)), 1);
        note
    }

    pub(super) fn prove(&self, index: usize) -> EntryProof {
        let proof = self.tree().prove_inclusion(index as u64, self.entries.len() as u64).unwrap();
        EntryProof {
            entry: self.entries[index].clone(),
            index: index as u64,
            proof,
            note: self.sign(),
        }
    }

    /// Returns the entries, their tiles and their events. The log must have fewer than 256 entries.
    pub(super) fn list_files(&self) -> ExportedFiles {
        let size = self.entries.len() as u64;
        let events: Vec<String> =
            self.events.iter().map(|own| serde_json::to_string(own).unwrap()).collect();
        let hashes = TilePath::list_hashes(size).next().unwrap();
        ExportedFiles::from([
            (format!("tile/entries/000.p/{size}"), encode_bundle(&self.entries).unwrap()),
            (hashes.to_string(), hashes.read_hashes(&self.tree()).unwrap()),
            ("events".to_owned(), events.join("\n").into_bytes()),
        ])
    }
}

/// An aggregator and two authorities with one job that adds noise.
#[derive(Clone)]
pub(super) struct LoggedWorld {
    pub(super) manifest: Manifest,
    pub(super) logs: [TestLog; 3],
    /// The invited banks.
    pub(super) banks: Vec<u8>,
    /// The manifests and sets that the aggregator's export contains.
    pub(super) evidence: ExportedFiles,
    /// The number of rounds in each authority's accounts.
    pub(super) booked: u32,
    /// The records of the first bank.
    pub(super) records: BankRecords,
    /// The results that the first bank accepted.
    pub(super) results: Vec<ResultRecord>,
    /// The checkpoints that the first bank cosigned last.
    pub(super) seen: Vec<LogCheckpoint>,
    pub(super) notes: Vec<CheckpointNote>,
}

impl LoggedWorld {
    /// Creates the services, with a job whose banks are numbered from `first`.
    pub(super) fn new(first: u8) -> Self {
        let authorities = [("auth-1", 2), ("auth-2", 3)]
            .map(|(own, seed)| AuthorityKey::of(&name(own), 0, &keys(seed)));
        let workload = Workload::Sum { dim: 1, rounds: 3, max_abs: 9 };
        let (protocol, aggregator) = (crate::hybrid_alpha::PROTOCOL_ID, keys(1).verify_key());
        let noise = NoiseSpec {
            unit: Unit::Record,
            mechanism: Mechanism::Gaussian,
            multiplier: 8.0,
            clip: 1.0,
            epsilon: 3.0,
            delta: 1e-6,
            data_set: name("d"),
        };
        let manifest = Manifest {
            salt: [first; 16],
            max_parties: 4,
            quorum: 3,
            privacy: Privacy::Noise(noise),
            ..Manifest::plain(name("t"), aggregator, authorities.to_vec(), protocol, workload)
        };
        let job = manifest.hash();
        let approvals = authorities.iter().zip(2..).map(|(authority, seed)| {
            let approval =
                Approval { authority: authority.name.clone(), manifest: job, evaluation: None };
            Signed::sign(approval, &keys(seed)).signed().clone()
        });
        let package = JobPackage { manifest: manifest.clone(), approvals: approvals.collect() };
        let mut logs = [("aggregator", 1), ("auth-1", 2), ("auth-2", 3)]
            .map(|(own, seed)| TestLog::begin(own, seed));
        logs[FIRST].add(None, "party.removed", EntryBody::Event);
        logs.iter_mut().for_each(|log| log.add(Some(job), "job.approved", EntryBody::Event));
        let (receipts, charges) = (BTreeMap::new(), BTreeMap::new());
        Self {
            manifest,
            logs,
            banks: (first..first + 4).collect(),
            evidence: ExportedFiles::from([(format!("jobs/{job}"), encode(&package))]),
            booked: 0,
            records: BankRecords { party: bank(first).party, receipts, charges },
            results: Vec::new(),
            seen: Vec::new(),
            notes: Vec::new(),
        }
    }

    pub(super) fn noise(&self) -> &NoiseSpec {
        self.manifest.privacy.noise().unwrap()
    }

    pub(super) fn roster(&self) -> Vec<RosterEntry> {
        self.banks.iter().copied().map(bank).collect()
    }

    pub(super) fn open(&self, round: u32) -> Verified<RoundOpen> {
        let (payload, roster) = (self.manifest.payload(round).unwrap(), self.roster());
        let fields = RoundFields {
            manifest: self.manifest.hash(),
            round,
            attempt: 0,
            purpose: self.manifest.workload.purpose(round).unwrap(),
            roster_root: roster_root(&roster),
            previous_result: Hash([0; 32]),
            model: Hash([0; 32]),
            dim: payload.dim(),
            payload_type: payload.type_id(),
            key: Hash([0; 32]),
        };
        Signed::sign(RoundOpen { fields, roster, deadline_ms: 0, tombstones: Vec::new() }, &keys(1))
    }

    /// Freezes these banks, and returns the result that the set would have.
    pub(super) fn freeze(&mut self, round: u32, members: &[u8]) -> ResultRecord {
        let (open, manifest) = (self.open(round), self.manifest.hash());
        let label = open.fields.label(&self.manifest);
        let sum = BlobRef {
            len: self.manifest.submission_bytes(round, false).unwrap(),
            root: Hash([0; 32]),
        };
        let submit = |number: &u8| {
            let (scheme, party, nonce) =
                (self.manifest.scheme, bank(*number).party, Nonce([0; 16]));
            let header =
                SubmitHeader { scheme, manifest, label, party, epoch: 0, nonce, ciphertext: sum };
            Signed::sign(header, &keys(*number)).signed().clone()
        };
        let set = Freeze {
            open: open.signed().clone(),
            members: members.iter().map(submit).collect(),
            log_proof: Vec::new(),
        };
        let set = Signed::sign(set, &keys(1));
        self.evidence.insert(format!("sets/{}", set.hash()), encode(set.signed()));
        let (previous, members) =
            (Hash([0; 32]), members.iter().map(|own| bank(*own).party).collect());
        ResultRecord {
            manifest,
            label,
            round,
            attempt: 0,
            previous,
            freeze: set.hash(),
            members,
            sum,
        }
    }

    /// Returns the step as an honest service would log it.
    pub(super) fn describe(&self, kind: StepKind, set: &ResultRecord) -> LoggedStep {
        let bare = LoggedStep::new(kind, set.round, set.attempt);
        let step = LoggedStep { label: set.label, freeze: set.freeze, ..bare };
        match kind {
            StepKind::Promise => step.with_rho(self.noise().rho()),
            StepKind::Tombstone => bare.with_rho(self.noise().rho()),
            StepKind::Result => step.with_result(&Signed::sign(set.clone(), &keys(1)).hash()),
            StepKind::Frozen | StepKind::Release => step,
        }
    }

    pub(super) fn log_step(&mut self, service: usize, step: LoggedStep) {
        self.logs[service].add(
            Some(self.manifest.hash()),
            step.kind.action(),
            EntryBody::Step(step),
        );
    }

    pub(super) fn log(&mut self, service: usize, kinds: &[StepKind], set: &ResultRecord) {
        kinds.iter().for_each(|kind| self.log_step(service, self.describe(*kind, set)));
    }

    /// Runs a round honestly. The first bank accepts the result.
    pub(super) fn run(&mut self, round: u32, members: &[u8]) -> ResultRecord {
        let (set, job) = (self.freeze(round, members), self.manifest.hash());
        self.log(FIRST, &[StepKind::Promise, StepKind::Release], &set);
        self.log(SECOND, &[StepKind::Promise, StepKind::Release], &set);
        self.log(AGGREGATOR, &[StepKind::Frozen, StepKind::Result], &set);
        self.booked += 1;
        self.results.push(set.clone());
        self.records.charges.insert(job, JobCharges::in_full(self.noise(), 0..self.booked));
        set
    }

    /// Lets the first `count` banks cosign all logs as they are now.
    pub(super) fn cosign(&mut self, count: usize) {
        self.seen = self.logs.iter().map(|log| log.sign().checkpoint().clone()).collect();
        let banks = &self.banks[..count];
        self.notes =
            self.logs.iter().flat_map(|log| banks.iter().map(|own| log.cosign(*own))).collect();
    }

    pub(super) fn export(&self) -> Vec<ExportedFiles> {
        let charges = BTreeMap::from([(
            self.manifest.hash(),
            JobCharges::in_full(self.noise(), 0..self.booked),
        )]);
        let accounts = encode(&BTreeMap::from([(name("d"), charges)]));
        let mut exports: Vec<ExportedFiles> = self.logs.iter().map(TestLog::list_files).collect();
        for (files, log) in exports.iter_mut().zip(&self.logs) {
            files.insert("checkpoint".to_owned(), log.sign().to_string().into_bytes());
            files.insert("accounts".to_owned(), accounts.clone());
        }
        let notes = self.notes.iter().enumerate();
        exports[AGGREGATOR].extend(
            notes.map(|(number, note)| {
                (format!("cosigned/{number}"), note.to_string().into_bytes())
            }),
        );
        exports[AGGREGATOR].extend(self.evidence.clone());
        exports
    }

    /// Returns the lines of a policy that confirms no job.
    pub(super) fn format_keys(&self) -> String {
        let logs = self
            .seen
            .iter()
            .zip(1..)
            .map(|(seen, seed)| NoteKey::of_log(&seen.origin, &keys(seed).verify_key()));
        let logs: Vec<NoteKey> = logs.collect();
        format_policy((&logs, &self.seen), &name("t"), (&self.roster(), 0))
    }

    pub(super) fn policy(&self) -> LogPolicy {
        let text = self.format_keys();
        let mut confirmed = ConfirmedJob::new(self.manifest.hash(), bank(self.banks[0]).party);
        for result in &self.results {
            confirmed.push(Signed::sign(result.clone(), &keys(1)).signed()).unwrap();
        }
        confirmed.model = Some(MODEL);
        format!("{text}{confirmed}").parse().unwrap()
    }

    pub(super) fn audit(&self, exports: &[ExportedFiles]) -> LogAudit {
        audit(exports, &self.policy(), "")
    }

    pub(super) fn verify_exports(&self, exports: &[ExportedFiles]) -> LogReport {
        verify_logs(exports, &self.policy(), "", Some(&self.records))
    }

    pub(super) fn verify(&self) -> LogReport {
        self.verify_exports(&self.export())
    }
}
