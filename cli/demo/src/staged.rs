//! Defines a demo that `quorate train`'s launcher runs: its parties' files, its job, its faults, and its check.

use std::ffi::OsString;
use std::path::{Path, PathBuf};

use anyhow::Context as _;
use quorate_client::api::{Hex32, JobSpec};
use quorate_client::table::Table;
use quorate_launcher::faults::FaultSchedule;
use quorate_models::vertical::replay::model_hash;
use quorate_protocols::job::Manifest;
use quorate_protocols::wire::Name;
use quorate_protocols::workload::Workload;

use crate::harness::DemoHarness;
use crate::rounds::plain;

/// A party of a demo, and its folder.
#[derive(Clone, Debug)]
pub struct DemoParty {
    pub name: Name,
    pub(crate) folder: PathBuf,
    /// Further flags of `quorate party`.
    pub flags: Vec<OsString>,
    /// Whether it writes down what repeats the job in the clear.
    has_replay: bool,
}

impl DemoParty {
    pub(crate) fn new(name: Name, out: &Path) -> Self {
        Self { folder: out.join(name.as_str()), name, flags: Vec::new(), has_replay: false }
    }

    #[must_use]
    pub fn data(&self) -> PathBuf {
        self.folder.join("data.csv")
    }

    #[must_use]
    pub fn scores(&self) -> PathBuf {
        self.folder.join("scores.csv")
    }

    pub(crate) fn ask_for_scores(&mut self) {
        self.flags.extend(["--scores".into(), self.scores().into()]);
    }

    pub(crate) fn ask_for_replay(&mut self) {
        self.flags.extend(["--insecure-replay".into(), self.folder.join("replay.json").into()]);
        self.has_replay = true;
    }
}

/// The parties' tables of a vertical demo, with the labels that the label holder's file hides.
#[derive(Debug)]
pub struct KnownColumns {
    pub tables: Vec<Table>,
    /// The label holder's rows that all parties have, and that train.
    pub seen: Vec<usize>,
    /// Those whose label is hidden.
    pub hidden: Vec<usize>,
}

/// What the demo knows, and the parties do not.
#[derive(Debug)]
pub enum DemoTruth {
    Columns(KnownColumns),
    /// The bank that the faults stop for good, if any.
    Payments {
        lost_bank: Option<Name>,
    },
}

/// A demo whose files are written.
#[derive(Debug)]
pub struct StagedDemo {
    pub harness: DemoHarness,
    pub job: JobSpec,
    /// The label holder or the network comes first.
    pub parties: Vec<DemoParty>,
    pub faults: FaultSchedule,
    pub truth: DemoTruth,
    /// Where a copy of `demo.json` goes.
    pub json: Option<PathBuf>,
}

/// The hashes of a job's result, in hexadecimal.
#[derive(Debug)]
pub struct ResultHashes {
    pub encrypted: String,
    /// What a separate process has computed in the clear.
    pub plain: String,
}

impl StagedDemo {
    /// Repeats the job in the clear, unless it has trained trees. `states` are the hashes that the parties have reported.
    ///
    /// # Errors
    /// When a party has reported no result, or the plaintext process fails.
    pub async fn repeat_in_the_clear(
        &self,
        manifest: &Manifest,
        states: &[Option<Hex32>],
    ) -> anyhow::Result<Option<ResultHashes>> {
        if !self.parties[0].has_replay {
            return Ok(None);
        }
        let find_state = |name: &Name| {
            let place = self.parties.iter().position(|party| party.name == *name);
            place
                .and_then(|place| states[place])
                .with_context(|| format!("{name} reported no result"))
        };
        let encrypted = match &manifest.workload {
            Workload::Vertical(spec) => {
                let parts =
                    spec.blocks.iter().map(|block| find_state(&block.party).map(Into::into));
                Hex32::from(model_hash(&parts.collect::<anyhow::Result<Vec<_>>>()?))
            }
            _ => find_state(&self.parties[0].name)?,
        };
        let parties = self.parties.iter().map(|party| (&party.name, party.has_replay)).collect();
        let plain =
            plain::repeat_from_folders(&self.harness.program, &self.harness.out, manifest, parties)
                .await?;
        Ok(Some(ResultHashes { encrypted: encrypted.to_string(), plain }))
    }

    /// Writes `report.html` and `demo.json`.
    ///
    /// # Errors
    /// When a file cannot be written.
    pub fn write_reports(&self, page: &str, summary: &serde_json::Value) -> anyhow::Result<()> {
        crate::folder::write_reports(&self.harness.out, page, summary, self.json.as_deref())
    }
}
