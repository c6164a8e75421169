//! The processes of a history, their stores, and what their owners do.

use std::ffi::OsString;
use std::fs;
use std::path::Path;
use std::sync::{Arc, mpsc};
use std::time::Duration;

use anyhow::{Context as _, Result, bail, ensure};
use quorate_client::keys;
use quorate_client::party::{Party, PartyConfig, PartyError, PartyEvent};
use quorate_client::ports::world::{self, ProcessId};
use quorate_client::transport::{Ask, Transport};
use quorate_crypto::keys::Identity;
use quorate_crypto::merkle::Hash;
use quorate_protocols::job::AcceptanceMinimums;
use quorate_protocols::rejection::Code;
use quorate_protocols::wire::Name;
use quorate_runtime::identity::load_or_create_identity;
use quorate_runtime::store::{Batch, Store};
use quorate_server::authority::recovery::recover;
use quorate_server::service::access::Enrolment;
use quorate_tests::testbed::in_process::ServiceRole;
use serde_json::{Value, json};
use tokio::net::TcpListener;
use tokio::sync::Notify;
use tokio::task::JoinHandle;
use tokio::time::sleep;

use super::Stake;
use super::jobs::{self, PartyTask};

pub(super) const NAMES: [&str; 6] = ["authority", "aggregator", "p0", "p1", "p2", "p3"];
pub(super) const AUTHORITY: usize = 0;
pub(super) const AGGREGATOR: usize = 1;
/// The first party.
pub(super) const PARTY: usize = 2;
/// The number that the first party tries to give twice.
const REPEATED: i64 = 9;
const PAUSE: Duration = Duration::from_millis(50);
const PATIENCE: Duration = Duration::from_secs(30);

/// The names and bytes of a database's files.
type DatabaseFiles = Vec<(OsString, Vec<u8>)>;

fn read_database(store: &Path) -> Result<DatabaseFiles> {
    let files = store.read_dir()?.flatten();
    let files = files.filter(|file| file.file_name().to_string_lossy().contains("sqlite"));
    files.map(|file| Ok((file.file_name(), fs::read(file.path())?))).collect()
}

pub(super) struct Fleet<'a> {
    folder: &'a Path,
    listeners: [std::net::TcpListener; 2],
    urls: Vec<String>,
    processes: [ProcessId; 6],
    running: [Option<JoinHandle<Result<()>>>; 6],
    /// What each party does when it starts.
    tasks: [PartyTask; 6],
    /// The role whose store is copied. Only this role has a budget, so no other covers for it.
    owner: usize,
    stake: Stake,
    /// The number that parties gave to the newest sum.
    number: i64,
    pub(super) aggregator_keys: Arc<Identity>,
    pub(super) creator: Transport,
}

impl<'a> Fleet<'a> {
    pub(super) async fn start_services(
        folder: &'a Path,
        owner: usize,
        stake: Stake,
    ) -> Result<Self> {
        let bind = || std::net::TcpListener::bind("127.0.0.1:0");
        let (listeners, mut urls) = ([bind()?, bind()?], Vec::new());
        for listener in &listeners {
            listener.set_nonblocking(true)?;
            urls.push(format!("http://{}", listener.local_addr()?));
        }
        let store = Store::open(&folder.join("aggregator")).await?;
        let aggregator_keys = load_or_create_identity(&store, "aggregator").await?.identity;
        store.close().await;
        let (processes, running) = (NAMES.map(world::add_process), Default::default());
        let (tasks, number) = ([PartyTask::Enrol; 6], 0);
        let mut fleet = Self {
            folder,
            listeners,
            urls,
            processes,
            running,
            tasks,
            owner,
            stake,
            number,
            aggregator_keys,
            creator: Transport::new(PATIENCE)?,
        };
        fleet.start(AUTHORITY).await?;
        fleet.start(AGGREGATOR).await?;
        Ok(fleet)
    }

    fn find_limit(&self, at: usize) -> Result<Option<f64>> {
        (self.stake == Stake::Budget && at == self.owner).then(jobs::limit_budget).transpose()
    }

    pub(super) async fn start(&mut self, at: usize) -> Result<()> {
        let role = match at {
            AUTHORITY => ServiceRole::Authority {
                name: Name::new("a0")?,
                minimums: AcceptanceMinimums::default(),
                max_epsilon: self.find_limit(at)?,
                aggregator: None,
            },
            AGGREGATOR => ServiceRole::Aggregator { authorities: self.urls[..1].into() },
            _ => return self.start_party(at, self.tasks[at]),
        };
        let listener = TcpListener::from_std(self.listeners[at].try_clone()?)?;
        let needs_token =
            at == AGGREGATOR && matches!(self.stake, Stake::Token | Stake::CancelledJob);
        let enrolment = if needs_token { Enrolment::Invited } else { Enrolment::Open };
        let serve = role.run_with(enrolment, self.folder.join(NAMES[at]), listener);
        self.running[at] = Some(world::spawn_in(self.processes[at], serve));
        sleep(4 * PAUSE).await;
        Ok(())
    }

    fn configure(&self, at: usize) -> Result<PartyConfig> {
        let config =
            PartyConfig::new(NAMES[at], &self.urls[AGGREGATOR], self.folder.join(NAMES[at]))?;
        Ok(config.authority(&self.urls[AUTHORITY]))
    }

    pub(super) fn start_party(&mut self, at: usize, task: PartyTask) -> Result<()> {
        let run = task.run(self.configure(at)?, self.find_limit(at)?);
        (self.tasks[at], self.running[at]) = (task, Some(world::spawn_in(self.processes[at], run)));
        Ok(())
    }

    pub(super) fn start_parties(&mut self, count: usize, job: Hash) -> Result<()> {
        self.number += 1;
        (PARTY..PARTY + count).try_for_each(|at| {
            let task = match self.stake {
                Stake::Guard | Stake::Consent => PartyTask::Count(job),
                Stake::Vector if at == PARTY => PartyTask::Add(job, REPEATED),
                _ => PartyTask::Add(job, self.number),
            };
            self.start_party(at, task)
        })
    }

    pub(super) fn has_ended(&self, at: usize) -> bool {
        self.running[at].as_ref().is_none_or(JoinHandle::is_finished)
    }

    /// Waits until all parties have succeeded.
    pub(super) async fn finish(&mut self) -> Result<()> {
        for task in self.running[PARTY..].iter_mut().filter_map(Option::take) {
            task.await??;
        }
        ensure!(!self.has_ended(AUTHORITY) && !self.has_ended(AGGREGATOR), "a service has stopped");
        Ok(())
    }

    /// Returns the roles that have stopped because they are behind.
    pub(super) async fn take_stopped(&mut self) -> Result<Vec<usize>> {
        let mut stopped = Vec::new();
        for (at, task) in self.running.iter_mut().enumerate() {
            let Some(task) = task.take_if(|task| task.is_finished()) else { continue };
            let Ok(Err(error)) = task.await else { continue };
            let is_behind = match error.downcast_ref() {
                Some(PartyError::Refused(why)) => why.code == Code::StoreRolledBack,
                _ => at < PARTY && error.to_string().starts_with(Code::StoreRolledBack.as_str()),
            };
            ensure!(is_behind || at >= PARTY, "{error:#}");
            world::note(&format!("{} stopped: {error:#}", NAMES[at]));
            stopped.extend(is_behind.then_some(at));
        }
        Ok(stopped)
    }

    async fn stop(&self, at: usize) -> Result<()> {
        world::crash(self.processes[at]);
        sleep(PAUSE).await;
        let store = self.folder.canonicalize()?.join(NAMES[at]);
        // SQLite closes its files on a thread outside the world.
        let is_open =
            |file: fs::DirEntry| file.path().read_link().is_ok_and(|own| own.starts_with(&store));
        for _ in 0..60_000 {
            if !fs::read_dir("/proc/self/fd")?.flatten().any(is_open) {
                return Ok(());
            }
            std::thread::sleep(Duration::from_millis(1));
        }
        bail!("the store stays open")
    }

    pub(super) async fn stop_parties(&self) -> Result<()> {
        for at in PARTY..NAMES.len() {
            self.stop(at).await?;
        }
        Ok(())
    }

    /// Returns the database of a process, which writes nothing while the test runs.
    pub(super) fn copy(&self, at: usize) -> Result<DatabaseFiles> {
        read_database(&self.folder.join(NAMES[at]))
    }

    /// Kills the first party at its receipt. Returns its database from when it was asked for its number.
    pub(super) async fn kill_after_upload(&mut self, job: Hash) -> Result<DatabaseFiles> {
        self.stop(PARTY).await?;
        self.running[PARTY] = None;
        let (receipt, (sender, copies)) = (Arc::new(Notify::new()), mpsc::channel());
        let awaited = Arc::clone(&receipt);
        let config = self.configure(PARTY)?.on_event(move |event| {
            if matches!(event, PartyEvent::Receipt { .. }) {
                receipt.notify_one();
            }
        });
        let store = config.store.clone();
        let give = move |_| {
            sender.send(read_database(&store)?)?;
            Ok(vec![REPEATED])
        };
        let run = async move { Party::connect(config).await?.sum(job, give).await };
        tokio::select! {
            biased;
            () = awaited.notified() => {}
            // A receipt can be lost.
            ended = world::spawn_in(self.processes[PARTY], run) => drop(ended??),
        }
        self.stop(PARTY).await?;
        Ok(copies.try_recv()?)
    }

    /// Kills a process, and replaces its database.
    pub(super) async fn put_back(
        &self,
        at: usize,
        copy: &DatabaseFiles,
        in_place: bool,
    ) -> Result<()> {
        self.stop(at).await?;
        let store = self.folder.join(NAMES[at]);
        for (name, _) in self.copy(at)? {
            if !in_place || name != "store.sqlite" {
                fs::remove_file(store.join(name))?;
            }
        }
        copy.iter().try_for_each(|(name, bytes)| Ok(fs::write(store.join(name), bytes)?))
    }

    /// Does what `authority recover`, `store restored` or `key rotate` does, and starts a service again.
    pub(super) async fn react(&mut self, at: usize) -> Result<()> {
        self.stop(at).await?;
        let store = Store::open(&self.folder.join(NAMES[at])).await?;
        match at {
            AUTHORITY => drop(recover(&store, None, None).await?),
            AGGREGATOR => store.commit(Batch::new().mark_restored()).await?,
            _ => {
                let http = Transport::new(PATIENCE)?;
                let (authority, _) =
                    keys::meet_authority(&store, &http, &self.urls[AUTHORITY]).await?;
                keys::rotate(&store, &http, &Name::new(NAMES[at])?, &[authority]).await?;
            }
        }
        store.close().await;
        if at < PARTY { self.start(at).await } else { Ok(()) }
    }

    pub(super) fn locate(&self, service: usize, route: &str) -> String {
        format!("{}/v1/{route}", self.urls[service])
    }

    fn bear(&self, token: &str) -> Result<Transport> {
        let http = Transport::new(PATIENCE)?;
        http.connections().bear(&self.urls[AGGREGATOR], token.trim());
        Ok(http)
    }

    fn act_as_operator(&self) -> Result<Transport> {
        self.bear(&fs::read_to_string(self.folder.join("aggregator/operator.token"))?)
    }

    pub(super) async fn get(&self, service: usize, route: &str) -> Result<Vec<u8>> {
        ensure!(!self.has_ended(service), "the service has stopped");
        let ask = Ask::get(self.locate(service, route));
        Ok(self.act_as_operator()?.insist(NAMES[service], &ask, 1 << 20).await?.into())
    }

    pub(super) async fn get_json(&self, service: usize, route: &str) -> Result<Value> {
        Ok(serde_json::from_slice(&self.get(service, route).await?)?)
    }

    /// Gives the creator a token, which closes the aggregator. Returns its name.
    pub(super) async fn add_creator(&mut self) -> Result<String> {
        // A token whose answer is lost cannot be fetched again.
        for name in (0..20).map(|number| format!("creator-{number}")) {
            let body = json!({ "name": name, "role": "creator", "days": 1 }).to_string();
            let ask = Ask::post(self.locate(AGGREGATOR, "tokens"), body.into_bytes());
            if let Ok(answer) = self.act_as_operator()?.once("aggregator", &ask, 1 << 20).await {
                let answer: Value = serde_json::from_slice(&answer)?;
                sleep(Duration::from_secs(10)).await;
                self.creator = self.bear(answer["line"].as_str().context("a token")?)?;
                return Ok(name);
            }
        }
        bail!("no token was created")
    }

    /// Revokes or cancels something, and waits until a lost position was sent again.
    pub(super) async fn withdraw(&self, route: &str) -> Result<()> {
        let ask = Ask::delete(self.locate(AGGREGATOR, route));
        // After a lost answer, the repetition finds no such token.
        drop(self.act_as_operator()?.insist("aggregator", &ask, 1 << 20).await);
        sleep(Duration::from_secs(10)).await;
        Ok(())
    }

    pub(super) async fn create(&self, parties: usize) -> Result<Hash> {
        let spec = jobs::describe(self.stake, parties.try_into()?)?;
        for _ in 0..30 {
            match self.creator.create_job(&self.urls[AGGREGATOR], &spec).await {
                Ok(job) => return Ok(job),
                Err(error) => world::note(&error.to_string()),
            }
            sleep(10 * PAUSE).await;
        }
        bail!("no job was created")
    }

    pub(super) async fn wait_for_approval(&self, job: &Hash) -> Result<()> {
        sleep(PAUSE).await;
        while self.get(AGGREGATOR, &format!("jobs/{job}/package")).await.is_err() {
            sleep(10 * PAUSE).await;
        }
        Ok(())
    }
}
