//! Services that run as tasks of the test's own process.

use std::future::pending;
use std::path::PathBuf;

use quorate_protocols::job::AcceptanceMinimums;
use quorate_protocols::wire::Name;
use quorate_server::service::access::{AccessSetup, Enrolment};
use quorate_server::service::http::{Access, Limits};
use quorate_server::{aggregator, authority};
use tokio::net::TcpListener;

/// The tenant of all services in tests.
pub const TENANT: &str = "t";

/// The settings of a service that tests choose.
#[derive(Clone, Debug)]
pub enum ServiceRole {
    Authority {
        name: Name,
        minimums: AcceptanceMinimums,
        max_epsilon: Option<f64>,
        aggregator: Option<String>,
    },
    Aggregator {
        authorities: Vec<String>,
    },
}

impl ServiceRole {
    /// Runs the service until it fails or its task is aborted. It accepts every local caller.
    pub async fn run(self, store: PathBuf, listener: TcpListener) -> anyhow::Result<()> {
        self.run_with(Enrolment::Open, store, listener).await
    }

    /// As [`ServiceRole::run`], for the callers that `enrolment` admits.
    pub async fn run_with(
        self,
        enrolment: Enrolment,
        store: PathBuf,
        listener: TcpListener,
    ) -> anyhow::Result<()> {
        let mut setup = AccessSetup::default();
        setup.enrolment = Some(enrolment);
        let (tenant, access) = (Name::new(TENANT)?, Access::Loopback);
        match self {
            Self::Authority { name, minimums, max_epsilon, aggregator } => {
                let config = authority::AuthorityConfig {
                    name,
                    tenant,
                    store,
                    minima: minimums,
                    aggregator,
                    max_epsilon,
                    access,
                    limits: Limits::default(),
                };
                authority::serve(config, setup, listener, pending()).await
            }
            Self::Aggregator { authorities } => {
                let limits = aggregator::limits();
                let config =
                    aggregator::AggregatorConfig { tenant, store, authorities, access, limits };
                aggregator::serve(config, setup, listener, pending()).await
            }
        }
    }
}
