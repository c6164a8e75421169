//! A world with one aggregator, one authority and three parties that sum vectors.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use crate::protection::allow_any_job;
use anyhow::{Context as _, Result, ensure};
use quorate_client::api::{JobOutcome, JobSpec, JobStatus, SumTable, ThresholdTable};
use quorate_client::party::{Party, PartyConfig, SumResult};
use quorate_client::ports::world::{self, ProcessId, WorldPlan};
use quorate_client::transport::{Ask, Transport};
use quorate_crypto::merkle::Hash;
use quorate_protocols::job::AcceptanceMinimums;
use quorate_protocols::rejection::Code;
use quorate_protocols::wire::Name;
use quorate_tests::testbed::in_process::ServiceRole;
use tokio::net::TcpListener;
use tokio::time::sleep;

use crate::{WorldKind, libc, payments, restores, sealed, vertical};

pub(crate) const PROCESSES: [&str; 5] = ["authority", "aggregator", "p0", "p1", "p2"];
/// The second authority, in worlds with sealed trees.
pub(crate) const DEALER: &str = "dealer";
const DIM: u64 = 16;
const ROUNDS: u32 = 2;
/// Time of the world after which a job must have ended.
const LONGEST: Duration = Duration::from_secs(900);
const LOOK_EVERY: Duration = Duration::from_millis(50);

type PartySums = Vec<(String, Result<Vec<SumResult>, String>)>;

/// Runs a world, and returns its log and whether it has gone well.
pub(crate) fn run(plan: WorldPlan, kind: WorldKind) -> (String, Result<()>) {
    let seed = plan.seed;
    libc::seed(seed);
    let ran = || {
        // In memory, where there is such a folder.
        let shared = PathBuf::from("/dev/shm");
        let parent = if shared.is_dir() { shared } else { std::env::temp_dir() };
        let folder = tempfile::tempdir_in(parent)?;
        let runtime = tokio::runtime::Builder::new_current_thread()
            .enable_all()
            .start_paused(true)
            .build()?;
        let done = runtime.block_on(async {
            world::begin(plan);
            let ended = async {
                match kind {
                    WorldKind::Restores => Box::pin(restores::play(folder.path(), seed)).await,
                    _ => ReplayedServices::new(folder.path().to_owned(), kind).await?.play().await,
                }
            };
            tokio::time::timeout(LONGEST, ended).await.context("the job does not end")?
        });
        drop(runtime);
        done
    };
    let done = ran();
    (world::end(), done)
}

struct ReplayedServices {
    folder: PathBuf,
    /// The URLs of the authorities.
    authorities: Vec<String>,
    aggregator: SocketAddr,
    /// Keep the ports for this world. Its services are called without sockets.
    listeners: [std::net::TcpListener; 3],
    sums: Arc<Mutex<PartySums>>,
    processes: Vec<(ProcessId, &'static str)>,
    kind: WorldKind,
}

fn url(address: SocketAddr) -> String {
    format!("http://{address}")
}

fn vector(party: &str, round: u32) -> Vec<i64> {
    let party = party.bytes().map(i64::from).sum::<i64>();
    (0..DIM.cast_signed())
        .map(|place| (place * 7 + party * 31 + i64::from(round) * 13) % 1000 - 300)
        .collect()
}

impl ReplayedServices {
    async fn new(folder: PathBuf, kind: WorldKind) -> Result<Self> {
        let bind = || std::net::TcpListener::bind("127.0.0.1:0");
        let listeners = [bind()?, bind()?, bind()?];
        listeners.iter().try_for_each(|one| one.set_nonblocking(true))?;
        let aggregator = listeners[1].local_addr()?;
        let mut authorities = vec![url(listeners[0].local_addr()?)];
        let dealer = (kind == WorldKind::Sealed).then_some(DEALER);
        authorities.extend(dealer.and(Some(url(listeners[2].local_addr()?))));
        // A payments job needs three banks besides the network.
        let names = dealer
            .into_iter()
            .chain(PROCESSES)
            .chain((kind == WorldKind::Payments).then_some("p3"));
        let processes = names.map(|name| (world::add_process(name), name)).collect();
        Ok(Self {
            folder,
            authorities,
            aggregator,
            listeners,
            sums: Arc::default(),
            processes,
            kind,
        })
    }

    /// Starts a process, for the first time or after a crash.
    fn start(&self, (process, name): (ProcessId, &'static str), job: Option<Hash>) -> Result<()> {
        let store = self.folder.join(name);
        match name {
            "authority" | "aggregator" | DEALER => {
                let (role, listener) = if name != "aggregator" {
                    let role = ServiceRole::Authority {
                        name: Name::new(if name == DEALER { "a1" } else { "a0" })?,
                        minimums: AcceptanceMinimums::default(),
                        max_epsilon: None,
                        aggregator: Some(url(self.aggregator)),
                    };
                    (role, &self.listeners[if name == DEALER { 2 } else { 0 }])
                } else {
                    let authorities = self.authorities.clone();
                    (ServiceRole::Aggregator { authorities }, &self.listeners[1])
                };
                let listener = TcpListener::from_std(listener.try_clone()?)?;
                world::spawn_in(process, async move {
                    let ended = role.run(store, listener).await;
                    world::note(&format!("ended: {ended:?}"));
                });
            }
            party => {
                let (kind, folder) = (self.kind, self.folder.clone());
                let name = if kind == WorldKind::Payments {
                    payments::party_name(party)?
                } else {
                    party.to_owned()
                };
                let mut config = PartyConfig::new(&name, &url(self.aggregator), store)?;
                config.authorities.clone_from(&self.authorities);
                config.replayable = kind == WorldKind::Payments;
                let (job, sums) = (job.context("a job")?, Arc::clone(&self.sums));
                world::spawn_in(process, async move {
                    let summed = async {
                        let connected = allow_any_job(Party::connect(config).await?).await?;
                        anyhow::Ok(match kind {
                            WorldKind::Vertical => vertical::train(&connected, job).await?,
                            WorldKind::Sealed => sealed::train(&connected, job, &folder)
                                .await
                                .map(|()| Vec::new())?,
                            WorldKind::Payments => {
                                payments::take_part(&connected, job).await.map(|()| Vec::new())?
                            }
                            _ => connected.sum(job, move |round| Ok(vector(party, round))).await?,
                        })
                    };
                    let summed = summed.await.map_err(|error| error.to_string());
                    world::note(&format!("has its sums: {}", summed.is_ok()));
                    sums.lock()
                        .unwrap_or_else(PoisonError::into_inner)
                        .push((party.to_owned(), summed));
                });
            }
        }
        Ok(())
    }

    /// Waits a moment, and starts what has crashed.
    async fn wait(&self, job: Option<Hash>) -> Result<()> {
        sleep(LOOK_EVERY).await;
        for crashed in world::take_crashed() {
            let process = self.processes.iter().find(|(process, _)| *process == crashed);
            self.start(*process.context("a process")?, job)?;
        }
        Ok(())
    }

    async fn play(&self) -> Result<()> {
        let (services, parties) = self.processes.split_at(1 + self.authorities.len());
        services.iter().try_for_each(|process| self.start(*process, None))?;
        let http = Transport::new(Duration::ZERO)?;
        let ready = Ask::get(format!("{}/readyz", url(self.aggregator)));
        while http.once("aggregator", &ready, 1 << 20).await.is_err() {
            self.wait(None).await?;
        }
        let table = SumTable { dim: DIM, rounds: ROUNDS, max_abs: 1000 };
        let spec = JobSpec {
            round_timeout_seconds: 30.0,
            straggler_grace_seconds: 1.0,
            ..JobSpec::of_sum("sums", 3, table)
        };
        let spec = match self.kind {
            WorldKind::Threshold => JobSpec {
                scheme: "elgamal".to_owned(),
                threshold: Some(ThresholdTable { holders: Some(3), threshold: Some(2) }),
                ..spec
            },
            WorldKind::Vertical => vertical::job(),
            WorldKind::Payments => payments::job()?,
            WorldKind::Sealed => sealed::job(),
            WorldKind::Sums | WorldKind::EndsEarly | WorldKind::Restores => spec,
        };
        let job = loop {
            match http.create_job(&url(self.aggregator), &spec).await {
                Ok(job) => break job,
                Err(error) => world::note(&error.to_string()),
            }
            self.wait(None).await?;
        };
        if self.kind == WorldKind::EndsEarly {
            return self.end_early(&http, job).await;
        }
        parties.iter().try_for_each(|process| self.start(*process, Some(job)))?;
        while self.sums.lock().unwrap_or_else(PoisonError::into_inner).len() < parties.len() {
            self.wait(Some(job)).await?;
        }
        let sums = self.sums.lock().unwrap_or_else(PoisonError::into_inner);
        check(
            &sums,
            if matches!(self.kind, WorldKind::Vertical | WorldKind::Payments | WorldKind::Sealed) {
                0
            } else {
                ROUNDS as usize
            },
        )
    }
}

impl ReplayedServices {
    /// A party leaves a job, and then its creator cancels it. What the aggregator has acknowledged must be true after a crash.
    async fn end_early(&self, http: &Transport, job: Hash) -> Result<()> {
        let mut config = PartyConfig::new("p0", &url(self.aggregator), self.folder.join("p0"))?;
        config.authorities.clone_from(&self.authorities);
        let party = loop {
            match Party::connect(config.clone()).await {
                Ok(party) => break party,
                Err(error) => world::note(&error.to_string()),
            }
            self.wait(None).await?;
        };
        let place = format!("{}/v1/jobs/{job}", url(self.aggregator));
        let has_left = party.leave(job, Code::PartyLeft).await.is_ok();
        let status = self.status(http, &place).await?;
        ensure!(
            !has_left || status.left.len() == 1,
            "the party has left, and the job does not know it"
        );
        let is_cancelled =
            http.once("aggregator", &Ask::delete(place.clone()), 1 << 20).await.is_ok();
        let status = self.status(http, &place).await?;
        ensure!(
            !is_cancelled || status.outcome == Some(JobOutcome::Cancelled),
            "the cancelled job goes on"
        );
        party.close().await;
        Ok(())
    }

    /// Returns the state of the job after a crash of the idle aggregator, which loses every step that waits for a write.
    async fn status(&self, http: &Transport, place: &str) -> Result<JobStatus> {
        for _ in 0..20 {
            self.wait(None).await?;
        }
        let aggregator = self.processes.iter().find(|(_, name)| *name == "aggregator");
        world::crash(aggregator.context("an aggregator")?.0);
        self.wait(None).await?;
        loop {
            if let Ok(answer) = http.once("aggregator", &Ask::get(place.to_owned()), 1 << 20).await
            {
                return Ok(serde_json::from_slice(&answer)?);
            }
            self.wait(None).await?;
        }
    }
}

/// Every party has every sum, and each is that of its members.
fn check(sums: &PartySums, rounds: usize) -> Result<()> {
    for (party, summed) in sums {
        let summed = summed.as_ref().map_err(|why| anyhow::anyhow!("{party}: {why}"))?;
        ensure!(summed.len() == rounds, "{party} has {} sums", summed.len());
        for sum in summed {
            let of_members = |place: usize| {
                sum.members.iter().map(|member| vector(member.as_str(), sum.round)[place]).sum()
            };
            let exact: Vec<i64> = (0..sum.values.len()).map(of_members).collect();
            ensure!(sum.values == exact, "{party}: the sum of round {} is wrong", sum.round);
        }
    }
    Ok(())
}
