//! Checked trees through real services, of which one alters a bit before it encrypts or signs.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::{Arc, Mutex};

use anyhow::{Result, ensure};
use futures_util::future::join_all;
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use quorate_client::api::JobSpec;
use quorate_client::party::Party;
use quorate_client::rows::data::Dataset;
use quorate_client::table::Table;
use quorate_client::trainer::TableTrainer;
use quorate_crypto::merkle::Hash;
use quorate_crypto::search::checked::Server;
use quorate_launcher::job::AggregatorClient;
use quorate_launcher::value_noise::SealedCourse;
use quorate_protocols::job::Outcome;
use quorate_protocols::rejection::Code;
use quorate_protocols::sealed::checked::{Sent, deviate};
use quorate_protocols::workload::{BoostSpec, Column, ColumnKind, Schema, Workload};
use rand_chacha::ChaCha20Rng;
use rand_core::{Rng as _, SeedableRng as _};

use crate::harness::{Deployment, logged, name};

const BANKS: [&str; 3] = ["north", "south", "west"];

/// A server, a kind of message, which of its messages of that kind, and a bit.
type Place = (Server, Sent, usize, usize);
/// How many messages of each kind each server has sent.
type Traffic = BTreeMap<(usize, Sent), usize>;

/// What became of a job of one round.
struct Ending {
    traffic: Traffic,
    /// The hash of the model that each bank has taken, if it has.
    models: Vec<Option<Hash>>,
    /// The code with which the job has failed.
    failure: Option<Code>,
    job: Hash,
}

struct World {
    services: Deployment,
    banks: Vec<(Party, PathBuf)>,
    workload: Workload,
    _dir: tempfile::TempDir,
}

impl World {
    async fn start() -> Result<Self> {
        let (services, dir, mut banks) =
            (Deployment::start().await?, tempfile::tempdir()?, Vec::new());
        for (place, bank) in BANKS.into_iter().enumerate() {
            let row = |row: usize| {
                format!("{},{},{}\n", row % 17, (row + place) % 29, u8::from(row % 17 > 9))
            };
            let file = dir.path().join(bank);
            std::fs::write(&file, format!("a,b,y\n{}", String::from_iter((0..120).map(row))))?;
            banks.push((services.party(bank).await?, file));
        }
        let column = |name: &str| Column {
            name: name.into(),
            kind: ColumnKind::Numeric { offset: 0.0, scale_log2: 5 },
        };
        let schema = Schema {
            columns: ["a", "b"].map(column).into(),
            target: "y".into(),
            classes: vec!["0".into(), "1".into()],
        };
        let trees = BoostSpec::default_for(schema).with_sealed_defaults();
        let workload = Workload::Boost(BoostSpec { trees: 1, depth: 1, sketch: false, ..trees });
        Ok(Self { services, banks, workload, _dir: dir })
    }

    async fn train(&self, place: Option<Place>) -> Result<Ending> {
        let (title, traffic) = (
            format!("{} {place:?}", self.services.aggregator.url()),
            Arc::new(Mutex::new(Traffic::new())),
        );
        let seen = Arc::clone(&traffic);
        deviate(&title, move |server, kind, bytes| {
            let mut seen = seen.lock().unwrap();
            let count = seen.entry((server as usize, kind)).or_default();
            if let Some((.., bit)) =
                place.filter(|own| (own.0, own.1, own.2) == (server, kind, *count))
            {
                bytes[bit / 8 % bytes.len()] ^= 1 << (bit % 8);
            }
            *count += 1;
        });
        let job =
            self.services.create(&JobSpec::of_workload(&title, 3, self.workload.clone())).await?;
        let runs = self.banks.iter().zip(BANKS).map(|((party, file), bank)| {
            party.run(job, TableTrainer::new(name(bank), file.clone()))
        });
        let (mut models, mut failure) = (Vec::new(), None);
        for finished in join_all(runs).await {
            if let Ok(Outcome::Failed(why)) = finished.as_ref().map(|own| &own.outcome) {
                failure = Some(why.code);
            }
            models.push(finished.ok().filter(|own| own.rounds > 0).map(|own| own.model.hash()));
        }
        let traffic = traffic.lock().unwrap().clone();
        Ok(Ending { traffic, models, failure, job })
    }

    /// Checks that each model is that of a training in the clear, with the servers' noise.
    async fn compare(self, models: Vec<(Hash, Hash)>) -> Result<()> {
        let mut tables = BTreeMap::new();
        for ((_, file), bank) in self.banks.iter().zip(BANKS) {
            let table = Table::read(file)?;
            let rows = Dataset::of_job(&table, &self.workload, &Vec::from_iter(0..table.rows()))?.0;
            tables.insert(bank.to_owned(), rows);
        }
        let (services, mut courses) = (&self.services, Vec::new());
        let aggregator = AggregatorClient::at(&services.aggregator.url())?;
        for (job, model) in models {
            courses.push((SealedCourse::fetch(&aggregator, job.into()).await?, model));
        }
        for service in services.authorities.iter().chain([&services.aggregator]) {
            service.stop().await?;
        }
        let stores = [
            services.aggregator_folder(),
            services.authority_folder(0),
            services.authority_folder(1),
        ];
        for (course, model) in courses {
            ensure!(
                course.replay(stores.clone(), &tables).await?.hash() == model,
                "a bank has a false tree"
            );
        }
        Ok(())
    }
}

/// Alters one bit in each of so many jobs. Every kind of message of every server has its turn.
async fn alter_places(count: usize, seed: u64) -> Result<()> {
    let (world, mut rng) = (World::start().await?, ChaCha20Rng::seed_from_u64(seed));
    let honest = world.train(None).await?;
    ensure!(
        honest.traffic.len() == 32 && honest.models.iter().all(Option::is_some),
        "{:?}",
        honest.traffic
    );
    let mut draw = || rng.next_u32() as usize;
    let places = honest.traffic.iter().cycle().take(count);
    let places = Vec::from_iter(
        places.map(|(&(server, kind), sent)| (Server::ALL[server], kind, draw() % sent, draw())),
    );
    let train = async |place| Ok::<_, anyhow::Error>((place, world.train(Some(place)).await?));
    let endings: Vec<_> = stream::iter(places).map(train).buffered(3).try_collect().await?;
    let (mut models, mut failures) =
        (Vec::from_iter(honest.models[0].map(|own| (honest.job, own))), BTreeMap::new());
    for (place, ending) in endings {
        let taken = Vec::from_iter(ending.models.iter().flatten());
        let has_opened = ending.traffic.contains_key(&(Server::Searcher as usize, Sent::Opening));
        if matches!(place.1, Sent::Opening | Sent::Result) {
            ensure!(taken.is_empty(), "{place:?}: a bank has taken an altered result");
        } else {
            ensure!(
                taken.len() == if has_opened { 3 } else { 0 },
                "{place:?}: {:?}",
                ending.failure
            );
        }
        ensure!(taken.iter().all(|own| *own == taken[0]), "{place:?}: the banks' trees differ");
        models.extend(taken.first().map(|own| (ending.job, **own)));
        *failures.entry((ending.failure, taken.len())).or_insert(0) += 1;
    }
    println!("jobs by their failure and the banks with a tree: {failures:?}");
    world.compare(models).await
}

#[tokio::test(flavor = "multi_thread")]
async fn an_altered_bit_gives_the_honest_tree_or_none() -> Result<()> {
    alter_places(32, 96).await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "takes minutes; `make soak` runs it"]
async fn so_it_is_at_a_thousand_places() -> Result<()> {
    for seed in 0..8 {
        alter_places(128, seed).await?;
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_failed_check_ends_the_job_and_is_logged_at_all_servers() -> Result<()> {
    // The searcher judges the aggregator, and the aggregator the searcher.
    for cheater in [Server::Aggregator, Server::Searcher] {
        let world = World::start().await?;
        let ending = world.train(Some((cheater, Sent::Gates, 7, 0))).await?;
        assert_eq!((ending.failure, ending.models), (Some(Code::CheckFailed), vec![None; 3]));
        for service in world.services.authorities.iter().chain([&world.services.aggregator]) {
            assert!(logged(&service.url(), "CHECK_FAILED").await?);
        }
    }
    Ok(())
}
