//! Several aggregators that share a store, behind one address, and small jobs of three parties at them.

use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::ensure;
use quorate_client::api::{JobSpec, SumTable};
use quorate_client::party::{Party, PartyConfig};
use quorate_client::transport::Transport;
use quorate_crypto::merkle::Hash;
use quorate_tests::testbed::LoggedService;
use quorate_tests::{Bucket, Postgres, balance};

use crate::process::start_service;

const PARTIES: u32 = 3;

/// The services, which end with this value.
pub(crate) struct Several {
    pub(crate) aggregators: Vec<LoggedService>,
    pub(crate) authority: LoggedService,
    /// The one address of all aggregators.
    pub(crate) url: String,
    _store: (Postgres, Bucket),
}

impl Several {
    /// Starts so many aggregators with one authority, and returns the address of their database, too. Logs lie beside the
    /// stores.
    pub(crate) fn start(
        binary: &Path,
        folder: &Path,
        count: usize,
    ) -> anyhow::Result<(Self, String)> {
        let (postgres, bucket) = (Postgres::start(), Bucket::start());
        let authority = ["authority", "--name", "auth-1", "--enrolment", "open"];
        let authority = start_service(binary, &folder.join("authority"), &authority, &[])?;
        let (mut variables, database) = (bucket.settings().to_vec(), postgres.database());
        variables.push(("QUORATE_DATABASE", database.clone()));
        variables.push(("QUORATE_VECTORS", bucket.url()));
        variables.push(("QUORATE_LOG", "info".to_owned()));
        let at = authority.url();
        let role = ["aggregator", "--authority", &at, "--enrolment", "open"];
        let aggregators = (0..count)
            .map(|at| start_service(binary, &folder.join(at.to_string()), &role, &variables));
        let aggregators = aggregators.collect::<anyhow::Result<Vec<_>>>()?;
        let url =
            format!("http://{}", balance(aggregators.iter().map(|one| one.address).collect()));
        Ok((Self { aggregators, authority, url, _store: (postgres, bucket) }, database))
    }

    /// The file of a job that sums `dim` values of three parties in each of so many rounds.
    pub(crate) fn spec(number: u32, dim: u32, rounds: u32) -> JobSpec {
        let table = SumTable { dim: dim.into(), rounds, max_abs: 1 << 40 };
        let spec = JobSpec::of_sum(&format!("job {number}"), PARTIES, table);
        JobSpec { quorum: PARTIES, round_timeout_seconds: 600.0, key_seconds: 600.0, ..spec }
    }

    /// One such job, from its creation to its checked sums; returns the seconds that its rounds take.
    pub(crate) async fn job(
        folder: &Path,
        number: u32,
        (url, authority): (&str, &str),
        (dim, rounds): (u32, u32),
    ) -> anyhow::Result<f64> {
        let http = Transport::new(Duration::from_secs(600))?;
        let spec = Self::spec(number, dim, rounds);
        let job: Hash = loop {
            match http.create_job(url, &spec).await {
                Err(error) if error.is_transient() => {
                    tokio::time::sleep(Duration::from_millis(50)).await;
                }
                created => break created?,
            }
        };
        let value = move |party: u32, at: u32, round: u32| i64::from(number + party * at + round);
        let mut parties = Vec::new();
        for party in 0..PARTIES {
            let name = format!("party-{number}-{party}");
            let config = PartyConfig::new(&name, url, folder.join(&name))?.authority(authority);
            parties.push(Party::connect(config).await?);
        }
        let begun = Instant::now();
        let parties = (0..PARTIES).zip(parties).map(|(party, connected)| {
            let vector = move |round: u32| {
                Ok((0..dim).map(|at| value(party, at, round)).collect::<Vec<_>>())
            };
            tokio::spawn(async move { connected.sum(job, vector).await })
        });
        for party in parties.collect::<Vec<_>>() {
            let sums = party.await??;
            ensure!(sums.len() == rounds as usize, "{} sums", sums.len());
            for sum in sums {
                let expected =
                    |at| (0..PARTIES).map(|party| value(party, at, sum.round)).sum::<i64>();
                ensure!(
                    (0..dim).zip(&sum.values).all(|(at, sum)| *sum == expected(at)),
                    "a wrong sum"
                );
            }
        }
        Ok(begun.elapsed().as_secs_f64())
    }
}
