//! Authorities, several aggregators on one store, and banks, all processes of their own.

use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use quorate_client::api::{Hex32, JobOutcome, JobSpec};
use quorate_launcher::job::{AggregatorClient, Followed, WatchedRound};
use quorate_tests::testbed::{Testbed, text};
use quorate_tests::{Bucket, Postgres, balance};

/// A job that takes longer hangs.
const HANGS: Duration = Duration::from_secs(400);

/// The processes, which end with this value, and what they share.
pub(crate) struct ReplicaWorld {
    pub(crate) testbed: Testbed,
    pub(crate) postgres: Postgres,
    pub(crate) bucket: Bucket,
    authorities: Vec<String>,
    /// The URL of each aggregator.
    pub(crate) aggregators: Vec<String>,
    /// The one address of all aggregators.
    url: String,
    /// Further arguments of the aggregators.
    more: &'static str,
    /// The variables that lead the aggregators to their shared store, if they have one.
    place: Vec<(&'static str, String)>,
}

impl ReplicaWorld {
    fn without_aggregators(program: &str, more: &'static str, names: &[&str]) -> Self {
        let mut testbed = Testbed::new(program);
        let authorities = names.iter().map(|name| testbed.authority(name).serve()).collect();
        Self { more, ..Self::of(testbed, Postgres::start(), authorities) }
    }

    fn of(testbed: Testbed, postgres: Postgres, authorities: Vec<String>) -> Self {
        let (bucket, (aggregators, url, more, place)) = (Bucket::start(), Default::default());
        Self { testbed, postgres, bucket, authorities, aggregators, url, more, place }
    }

    /// Starts one authority and so many equal aggregators behind one address, with further arguments.
    pub(crate) fn start(program: &str, aggregators: usize, more: &'static str) -> Self {
        Self::start_with(program, &["authority"], aggregators, more)
    }

    /// As [`ReplicaWorld::start`], with authorities of these names.
    pub(crate) fn start_with(
        program: &str,
        authorities: &[&str],
        aggregators: usize,
        more: &'static str,
    ) -> Self {
        let mut world = Self::without_aggregators(program, more, authorities);
        world.choose_shared_store();
        (0..aggregators).for_each(|at| world.start_aggregator(at));
        let address = |url: &String| url.trim_start_matches("http://").parse().unwrap();
        world.reach(format!("http://{}", balance(world.aggregators.iter().map(address).collect())));
        world
    }

    /// Starts one authority and one aggregator with a store of its own.
    pub(crate) fn embedded(program: &str) -> Self {
        let mut testbed = Testbed::new(program);
        let authority = testbed.authority("authority").serve();
        Self::around(testbed, Postgres::start(), vec![authority])
    }

    /// Starts one aggregator with a store of its own, for the running authorities at these URLs.
    pub(crate) fn around(testbed: Testbed, postgres: Postgres, authorities: Vec<String>) -> Self {
        let mut world = Self::of(testbed, postgres, authorities);
        world.start_aggregator(0);
        world.reach(world.aggregators[0].clone());
        world
    }

    fn reach(&mut self, url: String) {
        self.testbed.aggregator_url = Some(url.clone());
        self.url = url;
    }

    fn choose_shared_store(&mut self) {
        self.place = self.bucket.settings().into();
        self.place.push(("QUORATE_DATABASE", self.postgres.database()));
        self.place.push(("QUORATE_VECTORS", format!("{}/jobs", self.bucket.url())));
    }

    /// Starts the next aggregator, or a killed one at its address.
    pub(crate) fn start_aggregator(&mut self, at: usize) {
        let authorities: Vec<&str> = self.authorities.iter().map(String::as_str).collect();
        let service = self.testbed.aggregator(&format!("aggregator-{at}"), &authorities);
        let service = service.with(self.more).envs(self.place.clone());
        match self.aggregators.get(at) {
            Some(url) => drop(service.at(url).serve()),
            None => self.aggregators.push(service.serve()),
        }
    }

    pub(crate) fn kill_aggregator(&mut self, at: usize) {
        self.testbed.kill(&format!("aggregator-{at}"));
    }

    /// Runs a command on the shared store, and returns the JSON that it prints.
    fn run_on_store(&self, arguments: &str) -> Result<serde_json::Value> {
        let mut command = self.testbed.command(&format!("{arguments} --json --store aggregator-0"));
        let done = command.envs(self.place.clone()).output()?;
        ensure!(done.status.success(), "{}", text(&done.stderr));
        Ok(serde_json::from_slice(&done.stdout)?)
    }

    /// Moves the store of the only aggregator into a shared one, where it goes on at its address.
    pub(crate) fn share(&mut self) -> Result<()> {
        self.kill_aggregator(0);
        self.choose_shared_store();
        let copied = self.run_on_store("store copy")?;
        ensure!(copied["machines"] == 1 && copied["facts"].as_u64() > Some(9), "{copied}");
        // The folder itself opens no more.
        let alone = format!(
            "aggregator --store aggregator-0 --listen 127.0.0.1:0 --authority {}",
            self.authorities[0]
        );
        ensure!(self.testbed.fail(&alone).contains("have moved to a shared store"));
        self.aggregators.push(self.url.clone());
        self.start_aggregator(1);
        Ok(())
    }

    /// Replaces the keys in the shared store while all aggregators are stopped, and returns the new public key.
    pub(crate) fn rotate(&mut self) -> Result<serde_json::Value> {
        let all = 0..self.aggregators.len();
        all.clone().for_each(|at| self.kill_aggregator(at));
        let mut rotated = self.run_on_store("aggregator rotate --cancel-jobs")?;
        all.for_each(|at| self.start_aggregator(at));
        Ok(rotated["key"].take())
    }

    /// Returns what a command prints.
    pub(crate) fn command(&self, arguments: &str) -> Result<String> {
        let done = self.testbed.attempt(arguments);
        ensure!(done.status.success(), "{arguments}: {}", text(&done.stderr));
        Ok(text(&done.stdout).trim().to_owned())
    }

    pub(crate) async fn create(&self, spec: &JobSpec) -> Result<Hex32> {
        AggregatorClient::at(&self.url)?.create(spec).await
    }

    /// Starts a bank that takes part in a job with the rows of a file, and returns its name.
    pub(crate) fn bank(&mut self, name: &str, data: &Path, job: Hex32) -> String {
        let authority = self.authorities.join(" --authority ");
        let party = format!(
            "party --json --name {name} --store {name} --job {job} --authority {authority}"
        );
        let mut command = self.testbed.command(&party);
        self.testbed.start_command(name, command.arg("--data").arg(data));
        name.to_owned()
    }

    /// Follows a job to its good end; `meanwhile` is called again and again with the rounds opened so far.
    pub(crate) async fn follow(
        &mut self,
        job: Hex32,
        mut meanwhile: impl AsyncFnMut(&mut Self, &[WatchedRound]) -> Result<()>,
    ) -> Result<(Followed, Vec<WatchedRound>)> {
        let begun = Instant::now();
        let mut followed = loop {
            match AggregatorClient::at(&self.url)?.follow(job).await {
                Ok(followed) => break followed,
                Err(error) => ensure!(begun.elapsed() < HANGS, "not approved: {error:#}"),
            }
            tokio::time::sleep(Duration::from_millis(50)).await;
        };
        let mut opened = Vec::new();
        loop {
            // What fails here fails because a service is down.
            if let Ok(new) = followed.opened().await {
                opened.extend(new);
            }
            meanwhile(self, &opened).await?;
            match followed.status().await.ok().and_then(|status| status.outcome) {
                Some(JobOutcome::Done) => {
                    opened.extend(followed.opened().await?);
                    return Ok((followed, opened));
                }
                Some(other) => anyhow::bail!("the job ended with {other:?}"),
                None => {}
            }
            ensure!(begun.elapsed() < HANGS, "the job hangs");
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    }

    /// Waits until all banks have ended well.
    pub(crate) fn end(&mut self, banks: &[String]) {
        banks.iter().for_each(|bank| self.testbed.ends(bank));
    }

    /// Writes rows of whole numbers as a bank's file.
    pub(crate) fn write_rows(&self, name: &str, rows: &[Vec<i64>]) -> PathBuf {
        let line =
            |row: &Vec<i64>| row.iter().map(i64::to_string).collect::<Vec<_>>().join(",") + "\n";
        self.testbed.write(&format!("{name}.csv"), &rows.iter().map(line).collect::<String>())
    }
}
