//! The steps that all demos share: prepare the output folder, start a job on real services, and clean up.

use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use anyhow::Context as _;
use quorate_client::api::JobSpec;
use quorate_launcher::faults::FaultSchedule;
use quorate_launcher::fleet::Fleet;
use quorate_launcher::job::{AggregatorClient, Followed};

use crate::folder::{prepare_folder, remove_stores};

/// One run of a demo.
#[derive(Debug)]
pub struct DemoHarness {
    /// This program, which also runs every service and party.
    pub program: PathBuf,
    /// The output folder, as an absolute path.
    pub out: PathBuf,
    keeps_stores: bool,
    start: Instant,
}

impl DemoHarness {
    /// Empties the output folder. Check the options first, so that a mistake leaves the previous results in place.
    pub(crate) fn new(out: &Path, json: Option<&Path>, keep: bool) -> anyhow::Result<Self> {
        let program = std::env::current_exe().context("cannot find the path of this executable")?;
        let out = prepare_folder(out, json)?;
        Ok(Self { program, out, keeps_stores: keep, start: Instant::now() })
    }

    #[must_use]
    pub fn elapsed(&self) -> Duration {
        self.start.elapsed()
    }

    /// Saves the job as `job.toml`, so that the user can adapt it.
    pub(crate) fn write_job_file(&self, spec: &JobSpec) -> anyhow::Result<()> {
        let file = self.out.join("job.toml");
        std::fs::write(&file, spec.to_toml()?)
            .with_context(|| format!("cannot write {}", file.display()))
    }

    /// Starts the services that a job needs, with their stores in `folder`, and creates the job.
    pub(crate) async fn create_job(
        &self,
        folder: &Path,
        spec: &JobSpec,
    ) -> anyhow::Result<(Fleet, Followed)> {
        let fleet = if spec.threshold.is_some() {
            Fleet::threshold(&self.program, folder).await?
        } else {
            Fleet::start_usual(&self.program, folder).await?
        };
        let aggregator = AggregatorClient::from(fleet.reach_aggregator()?);
        let followed = aggregator.follow(aggregator.create(spec).await?).await?;
        Ok((fleet, followed))
    }

    /// Removes the stores unless the user keeps them, and then checks the results with `judge`.
    ///
    /// # Errors
    /// When a store cannot be removed, or the error of `judge`.
    pub fn finish(self, judge: impl FnOnce(&Path) -> anyhow::Result<()>) -> anyhow::Result<()> {
        if !self.keeps_stores {
            remove_stores(&self.out)?;
        }
        judge(&self.out)?;
        println!("done in {:.0} s", self.elapsed().as_secs_f64());
        Ok(())
    }
}

/// Starts all parties that the schedule does not delay, and prints what runs.
pub(crate) async fn start_parties(
    fleet: &mut Fleet,
    faults: &FaultSchedule,
    job: &Followed,
) -> anyhow::Result<()> {
    for (index, party) in fleet.banks.iter_mut().enumerate() {
        if !faults.is_late(index) {
            party.start().await?;
        }
    }
    let authorities = match fleet.authorities.len() {
        1 => "1 key authority".to_owned(),
        count => format!("{count} key authorities"),
    };
    let (parties, job) = (fleet.banks.len(), job.id());
    println!("{authorities}, 1 aggregator and {parties} parties run on loopback; job {job}");
    Ok(())
}
