//! The key authority: it shares a key with every party, promises one frozen set per round, and
//! releases one functional key for it, without seeing a ciphertext. In a threshold job the first authority takes part
//! in the job's key instead, and its answer is a partial decryption of the ciphertexts of the frozen
//! set, which it fetches from the aggregator its operator names.
//!
//! Only Quorate's own crates may use this library; it can change in any release. `quorate-server` re-exports what is released.

mod abort_certificates;
mod about;
pub mod backup;
mod bounds;
mod budget;
mod charges;
pub mod commands;
mod companions;
mod computation_lock;
mod encapsulations;
#[cfg(feature = "backup")]
pub mod encrypted;
#[cfg(not(feature = "backup"))]
#[path = "no_encrypted.rs"]
pub mod encrypted;
mod endings;
mod enrollments;
pub mod epochs;
mod forests;
mod health;
mod invitations;
mod jobs;
mod kept_models;
#[doc(hidden)]
pub mod key_chunks;
mod key_posts;
mod keys;
mod known_jobs;
mod log_evidence;
mod losses;
mod members;
pub mod operations;
mod partial;
mod payments;
mod positions;
mod prepare_votes;
mod records;
pub mod recovery;
mod releases;
mod review;
mod revocations;
mod search;
mod services;
mod standby;
mod tag_keys;
mod vertical;

use std::collections::HashMap;
use std::future::Future;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, PoisonError, RwLock, Weak};

use anyhow::bail;
use axum::Router;
use axum::extract::{Request, State};
use axum::http::StatusCode;
use axum::middleware::{Next, from_fn_with_state};
use axum::response::Response;
use axum::routing::MethodFilter;
use futures_util::future::BoxFuture;
use quorate_crypto::keys::VerifyKey;
use quorate_crypto::merkle::Hash;
use quorate_protocols::continuity::keys_retired;
use quorate_protocols::fedv;
use quorate_protocols::job::{AcceptanceMinimums, AcceptancePolicy, Manifest};
use quorate_protocols::pv4fad;
use quorate_protocols::rejection::Rejection;
use quorate_protocols::round::authority::{AuthorityJob, Directory as _};
use quorate_protocols::stored::Stored;
use quorate_protocols::tlog::exchange::AGGREGATOR_LOG;
use quorate_protocols::wire::Name;
use quorate_runtime::accountant::Accountant;
use quorate_runtime::api::Finding;
use quorate_runtime::caller::Subject;
use quorate_runtime::connections::Connections;
use quorate_runtime::identity::{StoredIdentity, load_or_create_identity};
use quorate_runtime::internal::StoreOwner;
use quorate_runtime::internal::joining;
use quorate_runtime::internal::joining::Inheritance;
use quorate_runtime::internal::open_accountant;
use quorate_runtime::invitations::{KnownService, ServiceKind};
use quorate_runtime::store::{Batch, Store};
use quorate_service::access::health::routes as health_routes;
use quorate_service::access::reject_removed;
use quorate_service::access::rights::{Right, Routes};
use quorate_service::access::{
    AccessGuard, AccessSetup, PrincipalDirectory, ServiceAccess, superseded, token_routes,
};
use quorate_service::audit_log::log_routes;
use quorate_service::audit_log::service_log::ServiceLog;
use quorate_service::driver::Driver;
use quorate_service::http::problem::Answer;
use quorate_service::http::serve::run_until;
use quorate_service::http::{self, Access, Limits, Problem, Readiness, Server};
use quorate_service::retention::RetentionClock;
use quorate_service::{audit_log, openapi, routes};
use tokio::net::TcpListener;

use crate::records::{IDENTITY, JOB, NAME, TENANT};
use members::Members;

/// Settings of an authority.
#[derive(Clone, Debug)]
pub struct AuthorityConfig {
    /// Its id, as manifests name it.
    pub name: Name,
    /// Tenant of the deployment.
    pub tenant: Name,
    /// Folder of its store.
    pub store: PathBuf,
    /// The least it accepts in a manifest.
    pub minima: AcceptanceMinimums,
    /// Address of the aggregator whose ciphertexts it decrypts in threshold jobs; without it, it
    /// signs off none in which it is the first authority.
    pub aggregator: Option<String>,
    /// The most epsilon that any data set may spend here, whatever its jobs say. The store remembers it. In this run, it implies
    /// [`AcceptanceMinimums::require_noise`]; [`AcceptanceMinimums::data_sets`] says what it is a limit of.
    pub max_epsilon: Option<f64>,
    /// Who may call.
    pub access: Access,
    /// Limits of its HTTP side.
    pub limits: Limits,
}

/// What all routes share.
pub(crate) struct Authority {
    config: AuthorityConfig,
    driver: Arc<Driver<AuthorityJob>>,
    vertical: Arc<Driver<fedv::authority::VerticalAuthorityJob>>,
    /// Payments jobs whose key is made, by the side of the machine that made it.
    payments: Arc<Driver<pv4fad::authority::PaymentsAuthorityJob>>,
    /// Their keys, parsed.
    prepared: payments::Recent<payments::PreparedPaymentsJob>,
    /// What data sets have spent here, for all three drivers.
    ledgers: Arc<Accountant>,
    /// The tables behind the sums of all jobs.
    companions: Arc<companions::DifferencingGuard>,
    /// Who is enrolled; changed under `enrolling`.
    parties: Arc<RwLock<Arc<Members>>>,
    enrolling: Arc<tokio::sync::Mutex<()>>,
    /// One lock per label or key call whose answer is being computed.
    computing: Mutex<HashMap<Hash, Arc<tokio::sync::Mutex<()>>>>,
    searches: search::SearcherRuns,
    /// For ciphertexts.
    http: Connections,
    /// Where the aggregator is.
    aggregator: Arc<RwLock<Option<String>>>,
    guard: Arc<AccessGuard>,
    log: Arc<ServiceLog>,
    /// Who can read its backups.
    readers: Arc<backup::BackupReaders>,
    /// This authority with earlier keys, for the jobs that run under them.
    earlier: Vec<SharedAuthority>,
    /// Whether jobs with noise wait until the accounts are compared.
    accounts_closed: bool,
    /// What it has taken over, if it succeeds another authority.
    inheritance: Option<Inheritance>,
    /// Whether the differencing guard may lack sums, because the authority was recovered.
    is_history_incomplete: bool,
}

impl AuthorityConfig {
    /// Returns what the authority accepts of new jobs.
    fn policy(&self) -> AcceptancePolicy {
        AcceptancePolicy::with_limit(
            self.minima.clone(),
            self.max_epsilon.filter(|limit| limit.is_finite()),
        )
    }
}

pub(crate) type SharedAuthority = Arc<Authority>;

impl Authority {
    /// Who is enrolled now.
    fn parties(&self) -> Arc<Members> {
        Arc::clone(&self.parties.read().unwrap_or_else(PoisonError::into_inner))
    }

    /// Where the aggregator is, if that is known.
    fn aggregator(&self) -> Option<String> {
        self.aggregator.read().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// The authority with the keys under which it signed a job off.
    async fn of(self: SharedAuthority, job: &Hash) -> SharedAuthority {
        if self.earlier.is_empty() {
            return self;
        }
        let me = &self.config.name;
        let epoch = |manifest: &Manifest| manifest.authority(me).map(|key| key.epoch);
        let epoch = match self.driver.read(job, |machine| epoch(machine.manifest())).await {
            Ok(epoch) => epoch,
            Err(_) => {
                self.vertical.read(job, |machine| epoch(machine.manifest())).await.ok().flatten()
            }
        };
        let earlier = self.earlier.iter().find(|earlier| Some(earlier.driver.epoch()) == epoch);
        earlier.cloned().unwrap_or(self)
    }
}

impl PrincipalDirectory for Authority {
    fn key<'a>(
        &'a self,
        subject: &'a Subject,
        _: bool,
    ) -> BoxFuture<'a, Result<Option<VerifyKey>, Problem>> {
        let members = self.parties();
        if let Subject::Party(party) = subject
            && members.is_removed(party)
        {
            return Box::pin(std::future::ready(Err(reject_removed(party, &self.config.name))));
        }
        Box::pin(std::future::ready(Ok(match subject {
            Subject::Party(party) => members.enrolled(party).map(|entry| entry.verify),
            Subject::Aggregator => members.aggregator,
            Subject::Authority(_) => None,
        })))
    }

    fn owner<'a>(&'a self, _: &'a str) -> BoxFuture<'a, Result<Option<String>, Problem>> {
        Box::pin(std::future::ready(Ok(None)))
    }

    fn is_unowned<'a>(&'a self, _: &'a str) -> BoxFuture<'a, Result<bool, Problem>> {
        Box::pin(std::future::ready(Ok(false)))
    }

    fn give_unowned<'a>(&'a self, _: &'a Name) -> BoxFuture<'a, Result<Batch, Problem>> {
        let why = "jobs and their results are stored at the aggregator; create the token there";
        let refused = Problem::new(StatusCode::BAD_REQUEST, "BAD_REQUEST", why);
        Box::pin(std::future::ready(Err(refused)))
    }

    fn has_joined<'a>(&'a self, _: &'a str, _: &'a Name) -> BoxFuture<'a, Result<bool, Problem>> {
        Box::pin(std::future::ready(Ok(false)))
    }

    fn findings(&self) -> BoxFuture<'_, Result<Vec<Finding>, Problem>> {
        Box::pin(async { Ok(health::findings(self).await?) })
    }

    fn measure(&self) -> BoxFuture<'_, Result<(), Problem>> {
        Box::pin(async { Ok(health::measure(self).await?) })
    }
}

/// Runs an authority until `shutdown`.
///
/// # Errors
/// Failures of the store, among them that another process uses it or that it belongs to an authority
/// of another name.
pub async fn run(
    config: AuthorityConfig,
    listener: TcpListener,
    shutdown: impl Future<Output = ()>,
) -> anyhow::Result<()> {
    serve(config, AccessSetup::default(), listener, shutdown).await
}

/// As [`run`], with all that says how it meets the world.
///
/// # Errors
/// As [`run`]; certificates that cannot be used.
pub async fn serve(
    config: AuthorityConfig,
    setup: AccessSetup,
    listener: TcpListener,
    shutdown: impl Future<Output = ()>,
) -> anyhow::Result<()> {
    run_until(shutdown, |stop| start(config, setup, listener, stop)).await
}

fn start(
    config: AuthorityConfig,
    setup: AccessSetup,
    listener: TcpListener,
    shutdown: BoxFuture<'static, ()>,
) -> BoxFuture<'static, anyhow::Result<()>> {
    Box::pin(async {
        let store = StoreOwner::Authority.open(&config.store, &setup.store).await?;
        serve_store(config, setup, store, listener, shutdown).await
    })
}

async fn serve_store(
    mut config: AuthorityConfig,
    mut setup: AccessSetup,
    store: Store,
    listener: TcpListener,
    shutdown: BoxFuture<'static, ()>,
) -> anyhow::Result<()> {
    // No epsilon bounds exact sums. Where the operator sets one, it bounds each job as well.
    config.minima.require_noise |= config.max_epsilon.is_some_and(f64::is_finite);
    let readers = Arc::new(backup::BackupReaders::new(std::mem::take(&mut setup.backup_to))?);
    pin_name(&store, &config.name, &config.tenant).await?;
    // A store keeps its name for good, so rejecting this one would stop existing authorities.
    if config.name.as_str() == AGGREGATOR_LOG {
        tracing::warn!(
            "--name {AGGREGATOR_LOG} is also the name of the aggregator's log, so `quorate verify` \
             cannot prove this authority's jobs; start a new store with another name"
        );
    }
    let retention = RetentionClock::open(&store, &config.name, setup.retain).await?;
    let keys = load_or_create_identity(&store, IDENTITY).await?;
    setup.earlier = epochs::keys(&store).await?;
    let principal = (ServiceKind::Authority, &config.name, &config.tenant);
    let place = (config.access, listener.local_addr()?);
    let service_access =
        ServiceAccess::open((&store, &setup), principal, keys.identity.verify_key(), place).await?;
    let http = Connections::new()?;
    http.identify(Subject::Authority(config.name.clone()), &keys.identity);
    let joined = joining::services(&store).await?;
    let joined = joined.into_iter().find(|service| service.kind == ServiceKind::Aggregator);
    // Another aggregator that the operator gives at the start stands above the one that was joined before.
    let is_named = |own: &KnownService| config.aggregator.as_ref().is_none_or(|url| own.is_at(url));
    let named = setup.aggregator.clone().or_else(|| joined.filter(is_named));
    if let Some(aggregator) = &named {
        http.trust(aggregator)?;
    }
    let aggregator = named.map(|service| service.url).or_else(|| config.aggregator.clone());
    let aggregator = Arc::new(RwLock::new(aggregator));
    let accounts_closed = recovery::accounts_closed(&store).await?;
    if accounts_closed {
        tracing::warn!("jobs with noise are rejected until you run `quorate authority accounts`");
    }
    losses::KnownLosses::fix(&store).await?;
    let inheritance = review::load_inheritance(&store).await?;
    let is_history_incomplete = review::is_history_incomplete(&store).await?;
    let first_epoch = epochs::first(&store).await?;
    let earlier = epochs::earlier(&store, IDENTITY).await?;
    let mut members = Members::load(&store, first_epoch).await?;
    let all_keys: Vec<_> = earlier.iter().chain([&keys]).collect();
    encapsulations::load(&store, &mut members, &all_keys).await?;
    let parties = Arc::new(RwLock::new(Arc::new(members)));
    let requires_noise = config.minima.require_noise;
    let accountant =
        Arc::new(open_accountant(&store, config.max_epsilon, None, requires_noise).await?);
    let companions = Arc::new(companions::DifferencingGuard::open(&store).await?);
    let enrolling = Arc::new(tokio::sync::Mutex::default());
    let limits = config.limits.clone();
    let guard = Arc::clone(&service_access.guard);
    let signers = earlier.iter().map(|keys| Arc::clone(&keys.identity)).collect();
    // After the access checks, which record a restore.
    let owner = (&config.tenant, &config.name);
    let log = ServiceLog::open(&store, owner, Arc::clone(&keys.identity), signers).await?;
    let with = |keys: StoredIdentity, earlier: Vec<SharedAuthority>| {
        let unknown = (first_epoch > 0).then(|| keys_retired(&config.name));
        let driver =
            |kind| (store.clone(), keys.clone(), kind, config.name.clone(), unknown.clone());
        Arc::new(Authority {
            config: config.clone(),
            driver: driver_of(driver(JOB), &accountant),
            vertical: driver_of(driver(records::VERTICAL_JOB), &accountant),
            payments: driver_of(driver(records::PAYMENTS_JOB), &accountant),
            prepared: payments::Recent::default(),
            ledgers: Arc::clone(&accountant),
            companions: Arc::clone(&companions),
            parties: Arc::clone(&parties),
            enrolling: Arc::clone(&enrolling),
            computing: Mutex::default(),
            searches: search::SearcherRuns::default(),
            http: http.clone(),
            aggregator: Arc::clone(&aggregator),
            guard: Arc::clone(&guard),
            log: Arc::clone(&log),
            readers: Arc::clone(&readers),
            earlier,
            accounts_closed,
            inheritance: inheritance.clone(),
            is_history_incomplete,
        })
    };
    let earlier = earlier.into_iter().map(|keys| with(keys, Vec::new())).collect();
    let authority = with(keys, earlier);
    for Finding { what, remedy, .. } in authority.review_findings() {
        tracing::warn!("{what}; {remedy}");
    }
    let people: Weak<dyn PrincipalDirectory> = Arc::<Authority>::downgrade(&authority);
    guard.asks(people);
    let ready = Readiness::of_store(store.clone(), || async { None });
    let mut routes = router(&authority, &guard, setup.is_log_public);
    if store.is_fenced() {
        routes = routes.layer(from_fn_with_state(store.clone(), standby::fence));
    }
    let app = http::guarded_app(
        (routes, health_routes(&guard)),
        &limits,
        service_access.door.clone(),
        ready,
    );
    let server = Server::new(listener, app, limits)
        .behind(service_access.door, service_access.tls.config()?);
    tokio::select! {
        () = server.run(shutdown) => {}
        () = service_access.tls.keep() => {}
        () = epochs::erase_old(&store, IDENTITY) => {}
        () = keys::keep(&store, retention) => {}
        () = store.superseded() => bail!(superseded(&store)),
        error = log.stop_after_rollback() => return Err(error),
    }
    drop(authority);
    store.close().await;
    Ok(())
}

type DriverParts = (Store, StoredIdentity, &'static str, Name, Option<Rejection>);

fn driver_of<M: Stored + Send + 'static>(
    (store, keys, kind, name, unknown): DriverParts,
    accountant: &Arc<Accountant>,
) -> Arc<Driver<M>> {
    let driver = Driver::new(store, keys, kind, name).with_ledgers(Arc::clone(accountant));
    Arc::new(driver.with_unknown(unknown))
}

fn router(authority: &SharedAuthority, guard: &Arc<AccessGuard>, is_log_public: bool) -> Router {
    use MethodFilter as M;
    let (all, operator, service) = (&[Right::Everyone], &[Right::Operator], &[Right::Service]);
    let watching = &[Right::Operator, Right::Observer];
    let checking = &[Right::Operator, Right::Observer, Right::Party];
    let budget = &[Right::Operator, Right::Observer, Right::Party, Right::Service];
    let job = |rest: &str| format!("/v1/jobs/{{job}}/{rest}");
    Routes::new(guard)
        .on(M::GET, "/v1/authority", all, about::about)
        .on(M::GET, "/v1/authority/successions", all, about::successions)
        .on(M::GET, "/v1/authority/jobs", checking, known_jobs::list)
        .on(M::GET, "/v1/authority/losses", checking, losses::report)
        .on(M::GET, "/v1/authority/models", watching, kept_models::list)
        // The request proves itself: by an invitation, or by the keys before.
        .on(M::POST, "/v1/enrollments", all, enrollments::enroll)
        .on(M::GET, "/v1/authority/encapsulation-key", all, encapsulations::key)
        // It is signed by the party, which may not have finished joining or rotating.
        .on(M::POST, "/v1/encapsulations", all, encapsulations::receive)
        .on(M::POST, "/v1/invitations", operator, invitations::invite)
        .on(
            M::GET,
            "/v1/parties",
            &[Right::Operator, Right::Observer, Right::Service],
            members::list,
        )
        .on(M::DELETE, "/v1/parties/{party}", operator, members::remove)
        .on(M::GET, "/v1/parties/{party}/data-sets", budget, companions::data_sets)
        // It is signed by the party, which may not be enrolled any more.
        .on(M::POST, "/v1/consents", all, companions::consent)
        .on(M::POST, "/v1/services", operator, services::join)
        .long(M::POST, "/v1/jobs", service, jobs::register)
        .on(M::POST, &job("bounds"), service, bounds::answer)
        .on(M::GET, &job("tag-keys/{party}"), &[Right::Party], tag_keys::share)
        .long(M::POST, &job("search"), service, search::answer)
        .long(M::POST, &job("promises"), service, prepare_votes::promise)
        .long(M::POST, &job("key-posts"), service, key_posts::post)
        .long(M::POST, &job("keys"), service, keys::release)
        .long(M::POST, &job("releases"), service, releases::release)
        .long(M::POST, &job("releases/long"), service, releases::release)
        .on(M::GET, &job("keys/{label}/leaves"), service, keys::leaves)
        .on(M::GET, &job("keys/{label}/chunks/{index}"), service, keys::chunk)
        // Parties have their identifiers evaluated here.
        .long(M::POST, &job("vertical"), &[Right::Service, Right::Party], vertical::ask)
        .long(M::POST, &job("payments"), service, payments::letter)
        .on(M::POST, &job("charges"), &[Right::Party], charges::charge)
        .on(M::POST, &job("retirement"), &[Right::Party], forests::take_notice)
        .long(M::POST, &job("end"), service, endings::end)
        .on(M::POST, &job("tombstones"), service, abort_certificates::bury)
        .on(M::DELETE, "/v1/forests/{job}", operator, forests::retire)
        .on(M::GET, "/v1/budget", budget, budget::budget)
        .on(M::GET, "/v1/accounts", watching, budget::accounts)
        .on(M::GET, "/v1/history", watching, review::history)
        .long(M::POST, "/v1/log/updates", service, log_evidence::update)
        .on(M::POST, "/v1/positions", &[Right::Service, Right::Party], positions::exchange)
        .on(M::POST, "/v1/log/cosignatures", service, log_evidence::keep_cosignatures)
        .on(M::GET, "/v1/log/jobs/{job}", watching, log_evidence::package)
        .on(M::GET, "/v1/log/sets/{set}", operator, log_evidence::set)
        .on(M::POST, "/v1/backup", operator, backup::backup)
        .done()
        .with_state(Arc::clone(authority))
        .merge(audit_log::routes(guard, watching))
        .merge(log_routes::routes(guard, &authority.log, is_log_public))
        .merge(token_routes(guard))
        .merge(openapi::routes(guard, operations::list))
        .layer(from_fn_with_state(Arc::clone(authority), wrap_route))
}

/// Runs the steps that all routes share.
async fn wrap_route(
    State(authority): State<SharedAuthority>,
    request: Request,
    next: Next,
) -> Answer<Response> {
    routes::check_length(&request)?;
    authority.log.check_presented(&authority.guard, request.headers()).await?;
    Ok(revocations::report(&authority, request, next).await)
}

/// One store holds the keys and promises of one authority: under a second name the same keys would
/// count as two.
async fn pin_name(store: &Store, name: &Name, tenant: &Name) -> anyhow::Result<()> {
    check_name(store, name).await?;
    let batch = Batch::new().put_record(NAME, TENANT, tenant.as_str().into());
    Ok(store.commit(batch.put_record(NAME, "", name.as_str().into())).await?)
}

async fn check_name(store: &Store, name: &Name) -> anyhow::Result<()> {
    let flag = if store.is_fenced() { "--database" } else { "--store" };
    match recovery::name_of(store).await? {
        Some(known) if known != *name => {
            bail!("this store belongs to authority {known}: choose another {flag}")
        }
        _ => Ok(()),
    }
}
