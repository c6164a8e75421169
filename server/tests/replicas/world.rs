//! Authorities, several aggregators on one store, and banks, all processes of their own.

use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};
use quorate_client::api::{Hex32, JobOutcome, JobSpec};
use quorate_server::demo::fleet::Fleet;
use quorate_server::demo::job::{AggregatorClient, Followed, WatchedRound};
use quorate_server::demo::supervisor::ServiceProcess;
use quorate_tests::{Bucket, Postgres, balance};

/// A job that takes longer hangs.
const HANGS: Duration = Duration::from_secs(180);

/// The processes, which end with this value, and what they share.
pub(crate) struct ReplicaWorld {
    program: PathBuf,
    folder: PathBuf,
    authorities: Vec<ServiceProcess>,
    pub(crate) aggregators: Vec<ServiceProcess>,
    pub(crate) postgres: Postgres,
    pub(crate) bucket: Bucket,
    /// The one address of all aggregators.
    pub(crate) url: String,
    more: &'static [&'static str],
    /// What leads the aggregators to their store.
    place: Vec<OsString>,
}

impl ReplicaWorld {
    /// Starts one authority and so many equal aggregators behind one address.
    pub(crate) async fn start(program: &Path, folder: &Path, aggregators: usize) -> Result<Self> {
        Self::start_as(program, folder, aggregators, &[]).await
    }

    /// The same with further arguments of the aggregators.
    pub(crate) async fn start_as(
        program: &Path,
        folder: &Path,
        aggregators: usize,
        more: &'static [&'static str],
    ) -> Result<Self> {
        let (postgres, bucket) = (Postgres::start(), Bucket::start());
        let authorities = Fleet::authorities(program, folder, 1).await?;
        let mut this = Self {
            program: program.to_owned(),
            folder: folder.to_owned(),
            authorities,
            aggregators: Vec::new(),
            postgres,
            bucket,
            url: String::new(),
            more,
            place: Vec::new(),
        };
        this.place = this.shared();
        for at in 0..aggregators {
            let mut service = this.aggregator(at, Path::new("/usr/bin/env"), this.place.clone())?;
            service.start().await?;
            this.aggregators.push(service);
        }
        let addresses =
            this.aggregators.iter().map(ServiceProcess::address).collect::<Result<_>>()?;
        this.url = format!("http://{}", balance(addresses));
        Ok(this)
    }

    /// Starts one authority and one aggregator with a store of its own.
    pub(crate) async fn embedded(program: &Path, folder: &Path) -> Result<Self> {
        let mut this = Self::start(program, folder, 0).await?;
        let mut service = this.aggregator(0, program, Vec::new())?;
        service.start().await?;
        this.url = service.url()?;
        this.aggregators.push(service);
        Ok(this)
    }

    /// Arguments of `env` for the program with an empty store to share. The variables come first, so that the
    /// process is the service itself.
    fn shared(&self) -> Vec<OsString> {
        let mut args: Vec<OsString> = Vec::new();
        for (name, value) in self.bucket.settings() {
            args.push(format!("{name}={value}").into());
        }
        args.push(format!("QUORATE_DATABASE={}", self.postgres.database()).into());
        args.push(format!("QUORATE_VECTORS={}/jobs", self.bucket.url()).into());
        args.push(self.program.clone().into());
        args
    }

    /// Moves the store of the only aggregator into a shared one, where it goes on at its address.
    pub(crate) async fn share(&mut self) -> Result<()> {
        let mut before = self.aggregators.remove(0);
        before.kill();
        let shared = self.shared();
        let mut copy = Command::new("/usr/bin/env");
        copy.args(&shared).args(["store", "copy", "--json", "--store"]);
        let copied = copy.arg(self.folder.join("aggregator-0")).output()?;
        ensure!(copied.status.success(), "{}", String::from_utf8_lossy(&copied.stderr));
        let copied: serde_json::Value = serde_json::from_slice(&copied.stdout)?;
        ensure!(copied["machines"] == 1 && copied["facts"].as_u64() > Some(9), "{copied}");
        // The folder itself opens no more.
        let refused = self.aggregator(0, &self.program, Vec::new())?.start().await;
        ensure!(
            refused.is_err_and(|error| error.to_string().contains("have moved to a shared store"))
        );
        let service = self.aggregator(1, Path::new("/usr/bin/env"), shared)?;
        let mut service = service.at(before.address()?);
        service.start().await?;
        self.aggregators.push(service);
        Ok(())
    }

    /// Replaces the keys in the shared store while all aggregators are stopped, and returns the new public key.
    pub(crate) async fn rotate(&mut self) -> Result<serde_json::Value> {
        for aggregator in &mut self.aggregators {
            aggregator.kill();
        }
        let mut rotate = Command::new("/usr/bin/env");
        rotate.args(&self.place).args([
            "aggregator",
            "rotate",
            "--cancel-jobs",
            "--json",
            "--store",
        ]);
        let done = rotate.arg(self.folder.join("aggregator-0")).output()?;
        ensure!(done.status.success(), "{}", String::from_utf8_lossy(&done.stderr));
        for aggregator in &mut self.aggregators {
            aggregator.start().await?;
        }
        Ok(serde_json::from_slice::<serde_json::Value>(&done.stdout)?["key"].take())
    }

    /// Puts another program in the place of an aggregator.
    pub(crate) async fn replace(&mut self, at: usize, program: &Path) -> Result<()> {
        program.clone_into(&mut self.program);
        self.place.pop();
        self.place.push(program.into());
        let before = &mut self.aggregators[at];
        let address = before.address()?;
        before.kill();
        let service = self.aggregator(at, Path::new("/usr/bin/env"), self.place.clone())?;
        self.aggregators[at] = service.at(address);
        self.aggregators[at].start().await
    }

    fn aggregator(
        &self,
        at: usize,
        program: &Path,
        mut args: Vec<OsString>,
    ) -> Result<ServiceProcess> {
        let name = format!("aggregator-{at}");
        args.extend(["aggregator", "--tenant", "demo"].iter().chain(self.more).map(OsString::from));
        args.push("--store".into());
        args.push(self.folder.join(&name).into());
        for authority in &self.authorities {
            args.extend(["--authority".into(), authority.url()?.into()]);
        }
        let log = self.folder.join(format!("{name}.log"));
        Ok(ServiceProcess::listening(program, &name, args, log))
    }

    /// What a command prints that does its work in the folder of this world.
    pub(crate) fn command(&self, arguments: &str) -> Result<String> {
        let mut command = Command::new(&self.program);
        command.args(arguments.split(' ')).current_dir(&self.folder);
        let done = command.env("QUORATE_AGGREGATOR", &self.url).output()?;
        ensure!(done.status.success(), "{arguments}: {}", String::from_utf8_lossy(&done.stderr));
        Ok(String::from_utf8(done.stdout)?.trim().to_owned())
    }

    pub(crate) async fn create(&self, spec: &JobSpec) -> Result<Hex32> {
        AggregatorClient::at(&self.url)?.create(spec).await
    }

    /// Starts a bank that takes part in a job with the rows of a file.
    pub(crate) async fn bank(&self, name: &str, data: &Path, job: Hex32) -> Result<ServiceProcess> {
        let job = job.to_string();
        let given = ["party", "--json", "--name", name, "--job", &job, "--aggregator", &self.url];
        let mut args: Vec<OsString> = given.map(OsString::from).into();
        args.extend(["--data".into(), data.into(), "--store".into()]);
        args.push(self.folder.join(format!("{name}-{}", &job[..8])).into());
        for authority in &self.authorities {
            args.extend(["--authority".into(), authority.url()?.into()]);
        }
        let log = self.folder.join(format!("{name}-{}.log", &job[..8]));
        let mut bank = ServiceProcess::connecting(&self.program, name, args, log);
        bank.start().await?;
        Ok(bank)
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
                Some(other) => anyhow::bail!("the job ended with {other:?}\n{}", self.logs()),
                None => {}
            }
            ensure!(begun.elapsed() < HANGS, "the job hangs\n{}", self.logs());
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    }

    pub(crate) fn logs(&self) -> String {
        let tails = self.aggregators.iter().map(ServiceProcess::log_tail);
        tails.collect::<Vec<_>>().join("\n")
    }
}

/// Waits until all banks have ended well.
pub(crate) async fn end(banks: Vec<ServiceProcess>) -> Result<()> {
    for mut bank in banks {
        let begun = Instant::now();
        let status = loop {
            if let Some(status) = bank.ended()? {
                break status;
            }
            ensure!(begun.elapsed() < HANGS, "{} does not end\n{}", bank.name(), bank.log_tail());
            tokio::time::sleep(Duration::from_millis(20)).await;
        };
        ensure!(status.success(), "{status}\n{}", bank.log_tail());
    }
    Ok(())
}

/// Writes rows of whole numbers as a bank's file.
pub(crate) fn rows(folder: &Path, name: &str, rows: &[Vec<i64>]) -> Result<PathBuf> {
    let line = |row: &Vec<i64>| row.iter().map(i64::to_string).collect::<Vec<_>>().join(",") + "\n";
    let file = folder.join(format!("{name}.csv"));
    std::fs::write(&file, rows.iter().map(line).collect::<String>())
        .with_context(|| file.display().to_string())?;
    Ok(file)
}
