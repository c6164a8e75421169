//! `quorate demo --protocol pv4fad`: a payment network and its banks train a fraud forest through real
//! services, under faults, score later payments, and are compared with the same in the clear.

use std::path::{Path, PathBuf};

use anyhow::{Context as _, ensure};
use quorate_client::api::{JobSpec, ThresholdTable};
use quorate_launcher::faults::FaultSchedule;
use quorate_launcher::fleet::{COLLUDERS, K_MIN};
use quorate_models::payments::bank_name;
use quorate_models::payments::generate::{self, PaymentsSpec};
use quorate_models::payments::record::read_payments;
use quorate_models::payments::reference::plaintext::{DEPTH, TREES};
use quorate_protocols::wire::Name;
use quorate_protocols::workload::{MAX_QUERIED, PART_ROWS, PaymentsJobSpec, QueryLimits, Workload};

use crate::harness::DemoHarness;
use crate::staged::{DemoParty, DemoTruth, StagedDemo};

/// The network's name.
const NETWORK: &str = "network";

/// Share of anomalous payments: at the generator's usual 0.1 % so few rows would have next to none.
const ANOMALY_RATE: f64 = 0.01;

/// Later payments that are scored, at most.
const SCORED: usize = 2000;

/// How long a bank may take before it is left out, if the demo stops a bank and has to wait for this timeout.
const LOST_BANK_SECONDS: f64 = 10.0;

/// How long a bank may take in every other run. It suffices on a slow and busy machine.
const BANK_SECONDS: f64 = 180.0;

/// What the demo does.
#[derive(Clone, Debug)]
pub struct PaymentsOptions {
    /// Banks; at least 3, and 4 for one to be lost.
    pub banks: u32,
    /// Payments to generate.
    pub rows: u64,
    /// Seed of the payments.
    pub seed: u64,
    /// Whether leaf tables stay closed.
    pub strict: bool,
    /// Whether a bank is lost and services are killed on the way.
    pub faults: bool,
    /// Where to copy `demo.json`.
    pub json: Option<PathBuf>,
    /// Output folder.
    pub out: PathBuf,
    /// Whether the services' stores are kept.
    pub keep: bool,
}

impl PaymentsOptions {
    /// Returns the number of the bank that the demo stops, if any. The last bank is the smallest, and three banks can spare none.
    fn lost_bank(&self) -> Option<usize> {
        (self.faults && self.banks > K_MIN + COLLUDERS).then_some(self.banks as usize)
    }
}

/// Generates the parties' files, and plans the job.
pub(crate) fn stage(options: &PaymentsOptions) -> anyhow::Result<StagedDemo> {
    let floor = K_MIN + COLLUDERS;
    ensure!(
        options.banks >= floor,
        "--banks must be at least {floor}: decryption requires {K_MIN} honest banks in addition to {COLLUDERS} \
         colluder"
    );
    let harness = DemoHarness::new(&options.out, options.json.as_deref(), options.keep)?;
    let PaymentsOptions { banks, rows, seed, .. } = *options;
    let generated = PaymentsSpec { rows, banks, seed, anomaly_rate: ANOMALY_RATE };
    let mut members = write(&generated, &harness.out)?;
    let spec = spec(options, &members);
    println!(
        "{rows} generated payments, {} % of them anomalous; the network trains {} trees of depth {} on \
         the first 21 days with the flags of {banks} banks, and scores at most {SCORED} later payments",
        100.0 * ANOMALY_RATE,
        spec.trees,
        spec.depth
    );

    let job = job_spec(options, &spec);
    harness.write_job_file(&job)?;
    members[0].ask_for_scores();
    members[0].ask_for_replay();
    members[0].flags.push(format!("--score-rows={SCORED}").into());
    let faults = match options.faults {
        true => FaultSchedule::payments(options.lost_bank()),
        false => FaultSchedule::default(),
    };
    let truth = DemoTruth::Payments {
        lost_bank: options.lost_bank().map(|bank| members[bank].name.clone()),
    };
    Ok(StagedDemo { harness, job, parties: members, faults, truth, json: options.json.clone() })
}

/// Generates the payments and gives each party its own table; the network's first.
fn write(spec: &PaymentsSpec, out: &Path) -> anyhow::Result<Vec<DemoParty>> {
    let folder = out.join("generated");
    let written = generate::write(spec, &folder)?;
    let mut members = vec![DemoParty::new(Name::new(NETWORK)?, out)];
    let source = generate::SyntheticPayments::new(*spec)?;
    for (bank, _) in source.banks() {
        members.push(DemoParty::new(bank_name(&bank)?, out));
    }
    for (member, table) in
        members.iter().zip([&written.network].into_iter().chain(&written.bank_tables))
    {
        std::fs::create_dir_all(&member.folder)?;
        std::fs::rename(table, member.data())?;
    }
    std::fs::remove_file(&written.anomaly_types)?;
    std::fs::remove_dir(&folder)?;
    // A table that cannot be read is better found now.
    read_payments(&members.first().context("no network")?.data())?;
    Ok(members)
}

fn spec(options: &PaymentsOptions, members: &[DemoParty]) -> PaymentsJobSpec {
    let mut banks: Vec<Name> = members.iter().skip(1).map(|member| member.name.clone()).collect();
    banks.sort();
    PaymentsJobSpec {
        network: members.first().map_or_else(|| unreachable!("a network"), |m| m.name.clone()),
        banks,
        class_bits: 2,
        trees: u16::try_from(TREES).unwrap_or(u16::MAX),
        depth: u16::try_from(DEPTH).unwrap_or(u16::MAX),
        part_rows: PART_ROWS,
        // Without noise nothing is gained by leaving rows out.
        rows_per_account: u32::MAX,
        max_rows: options.rows,
        versions: 1,
        queries: QueryLimits {
            total: options.rows.min(MAX_QUERIED),
            per_window: u32::MAX,
            window_ms: 3_600_000,
            per_account: u32::MAX,
        },
        strict: options.strict,
        alert_at: None,
    }
}

fn job_spec(options: &PaymentsOptions, spec: &PaymentsJobSpec) -> JobSpec {
    let title = format!("demo on {} generated payments", options.rows);
    let loses_bank = options.lost_bank().is_some();
    JobSpec {
        // Only counts without noise, and whole scores, can be compared with the plaintext reference.
        exact: Some(true),
        quorum: K_MIN + COLLUDERS,
        k_min: K_MIN,
        colluders: COLLUDERS,
        threshold: Some(ThresholdTable { holders: None, threshold: Some(K_MIN + COLLUDERS) }),
        straggler_grace_seconds: 1.0,
        round_timeout_seconds: if loses_bank { LOST_BANK_SECONDS } else { BANK_SECONDS },
        ..JobSpec::of_workload(&title, options.banks + 1, Workload::Payments(spec.clone()))
    }
}
