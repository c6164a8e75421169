//! The aggregator: it collects ciphertexts, freezes sets, asks the authorities for one functional
//! key per round, and opens the sums. In a threshold job it first calls for the key, and asks the
//! authority and holders for partial decryptions.

mod abort_certificates;
mod about;
mod accounts;
mod at_hand;
mod authorities;
mod backup;
mod bounds;
mod companions;
mod console;
mod cosigning;
mod directory;
mod endings;
mod evaluations;
mod forgotten;
mod frame;
mod jobs;
mod kept_models;
mod key_posts;
mod kinds;
mod lost_files;
mod offers;
mod opening;
mod operations;
mod outcomes;
mod package;
mod page_query;
mod parties;
mod payments;
mod positions;
mod records;
mod result_entry;
mod results;
mod retention;
pub mod rotation;
mod rounds;
mod running;
mod search;
mod shares;
mod spent_uploads;
mod states;
mod submission_queue;
mod submissions;
mod sum_erasure;
mod suspension;
mod tags;
mod tasks;
mod vertical;
mod view;

use std::collections::{BTreeSet, HashMap, HashSet};
use std::future::Future;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, PoisonError, RwLock, Weak};

use anyhow::bail;
use axum::Router;
use axum::extract::{Request, State};
use axum::middleware::{Next, from_fn_with_state};
use axum::response::{IntoResponse as _, Response};
use axum::routing::MethodFilter;
use futures_util::future::BoxFuture;
use quorate_authority::backup::BackupReaders;
use quorate_crypto::merkle::Hash;
use quorate_crypto::sum::Label;
use quorate_protocols::fedv;
use quorate_protocols::round::aggregator::AggregatorJob;
use quorate_protocols::wire::Name;
use quorate_runtime::blob::PartialUpload;
use quorate_runtime::clock::os_rng;
use quorate_runtime::identity::load_or_create_identity;
use quorate_runtime::internal::StoreOwner;
use quorate_runtime::invitations::ServiceKind;
use quorate_runtime::store::Store;
use quorate_service::access::health::routes as health_routes;
use quorate_service::access::rights::{Right, Routes};
use quorate_service::access::{
    AccessGuard, AccessSetup, PrincipalDirectory, ServiceAccess, superseded, token_routes,
};
use quorate_service::audit_log::log_routes;
use quorate_service::audit_log::service_log::ServiceLog;
use quorate_service::driver::{Driver, Failure, TICK, parse_hash};
use quorate_service::http::observe::{Asker, Unmeasured};
use quorate_service::http::serve::run_until;
use quorate_service::http::{self, Access, Limits, Readiness, Server};
use quorate_service::retention::RetentionClock;
use quorate_service::{audit_log, openapi, routes};
use rand_core::Rng as _;
use tokio::net::TcpListener;
use tokio::sync::{mpsc, watch};

use authorities::AuthorityClients;
use frame::ServedMachine as _;
use kinds::{MachineKind, with_machine};
use records::{
    IDENTITY, ROUNDS_JOB, VERTICAL_JOB, key_space, result_space, state_space, upload_space,
    uploads_space,
};

/// Settings of an aggregator.
#[derive(Clone, Debug)]
pub struct AggregatorConfig {
    /// Tenant of the deployment.
    pub tenant: Name,
    /// Folder of its store.
    pub store: PathBuf,
    /// Addresses of the authorities of its jobs, 1 to 4.
    pub authorities: Vec<String>,
    /// Who may call.
    pub access: Access,
    /// Limits of its HTTP side.
    pub limits: Limits,
}

/// Submissions by job.
type SubmissionQueues = Mutex<HashMap<Hash, Arc<submission_queue::SubmissionQueue>>>;

/// What all routes share.
pub(crate) struct Aggregator {
    tenant: Name,
    driver: Arc<Driver<AggregatorJob>>,
    vertical: Arc<Driver<fedv::aggregator::VerticalAggregatorJob>>,
    /// By what name the leases of its jobs are known.
    lease_owner: String,
    /// Which machine runs each job, once that was read: it is asked for every request of every job.
    kinds: RwLock<HashMap<Hash, MachineKind>>,
    /// Jobs that this process runs.
    unfinished: RwLock<HashSet<Hash>>,
    /// Jobs that had a record of suspension when this process started.
    restored: BTreeSet<Hash>,
    authorities: AuthorityClients,
    /// Letters of payments jobs.
    mail: payments::RelayQueues,
    /// Parties that look for work.
    offers: offers::Offers,
    /// Keys in the making, as parties see them.
    shown_keys: view::ShownKeys,
    newest_tags: tags::NewestTags,
    search_keys: search::SearchKeys,
    awaited: search::AwaitedAuthorities,
    /// Jobs whose parties are ahead of the store.
    forgotten: forgotten::ForgottenRounds,
    positions: positions::PositionSignals,
    /// When jobs were created and ended.
    times: jobs::JobTimes,
    /// Uploads under way; rebuilt from records and chunks after a restart.
    spools: Mutex<HashMap<(Hash, Label, Name), PartialUpload>>,
    /// Submissions that wait for their turn.
    arriving: SubmissionQueues,
    /// Ciphertexts of live attempts, and each job's newest sum.
    at_hand: at_hand::AtHand,
    spent_uploads: spent_uploads::SpentUploads,
    /// Models in the middle of a tree.
    passing: states::Passing,
    sum_readers: sum_erasure::SumReaders,
    /// Jobs that are to be run.
    starting: mpsc::UnboundedSender<Hash>,
    guard: Arc<AccessGuard>,
    backup_readers: BackupReaders,
    log: Arc<ServiceLog>,
    /// True once the service is stopping: long polls end early.
    stopping: watch::Sender<bool>,
}

pub use kept_models::list_kept_models;
pub use lost_files::{count_jobs, find_lost_file, find_lost_file_in};
pub(crate) use page_query::PageQuery;
pub use result_entry::ResultEntry;

pub(crate) type SharedAggregator = Arc<Aggregator>;

impl Aggregator {
    /// The store of all jobs.
    fn store(&self) -> &Store {
        self.driver.store()
    }

    /// The machine that runs a job; where there is no such job, one that says so.
    ///
    /// # Errors
    /// Failures of the store.
    async fn of(&self, job: &Hash) -> Result<MachineKind, Failure> {
        let known = self.known(job);
        if known.is_some() || !self.store().is_shared() {
            return Ok(known.unwrap_or(MachineKind::Rounds));
        }
        // Another process may have made it.
        for kind in MachineKind::ALL {
            match kind.standing(self, job).await {
                Err(error) if error.is_unknown_job() => {}
                found => {
                    found?;
                    self.kinds.write().unwrap_or_else(PoisonError::into_inner).insert(*job, kind);
                    return Ok(kind);
                }
            }
        }
        Ok(MachineKind::Rounds)
    }

    fn known(&self, job: &Hash) -> Option<MachineKind> {
        self.kinds.read().unwrap_or_else(PoisonError::into_inner).get(job).copied()
    }

    /// Resolves when other processes on the store may have left something; never where there are none.
    async fn others(&self) {
        match self.store().is_shared() {
            true => tokio::time::sleep(TICK).await,
            false => std::future::pending().await,
        }
    }

    /// Runs a job from now on.
    fn start(&self, job: Hash, kind: MachineKind) {
        self.kinds.write().unwrap_or_else(PoisonError::into_inner).insert(job, kind);
        self.unfinished.write().unwrap_or_else(PoisonError::into_inner).insert(job);
        // Without a receiver the service is stopping; the next start takes the job up.
        let _ = self.starting.send(job);
    }

    /// The jobs that are not over. However many have ended, this takes no longer.
    async fn unfinished(&self) -> Result<Vec<Hash>, Failure> {
        if self.store().is_shared() {
            let leased = self.store().leased().await?;
            return Ok(leased.iter().filter_map(|job| parse_hash(job)).collect());
        }
        let unfinished = self.unfinished.read().unwrap_or_else(PoisonError::into_inner);
        Ok(unfinished.iter().copied().collect())
    }

    /// Nothing of a job is left to run.
    fn finished(&self, job: &Hash) {
        self.forgotten.forget(job);
        self.unfinished.write().unwrap_or_else(PoisonError::into_inner).remove(job);
    }

    /// Lets go of an erased job.
    fn forget(&self, job: &Hash) {
        let kind = self.kinds.write().unwrap_or_else(PoisonError::into_inner).remove(job);
        if let Some(kind) = kind {
            with_machine!(kind, M => M::driver(self).forget(job));
        }
        self.shown_keys.forget(job);
        self.newest_tags.forget(job);
        self.at_hand.forget(&job.to_string());
        self.spent_uploads.forget(job);
        submission_queue::forget(&self.arriving, job);
    }
}

/// Runs an aggregator until `shutdown`; every unfinished job goes on where it was.
///
/// # Errors
/// Failures of the store, among them that another process uses it; keys of an authority that are
/// not those pinned before.
pub async fn run(
    config: AggregatorConfig,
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
    config: AggregatorConfig,
    setup: AccessSetup,
    listener: TcpListener,
    shutdown: impl Future<Output = ()>,
) -> anyhow::Result<()> {
    run_until(shutdown, |stop| start(config, setup, listener, stop)).await
}

fn start(
    config: AggregatorConfig,
    setup: AccessSetup,
    listener: TcpListener,
    shutdown: BoxFuture<'static, ()>,
) -> BoxFuture<'static, anyhow::Result<()>> {
    Box::pin(open_and_serve(config, setup, listener, shutdown))
}

async fn open_and_serve(
    config: AggregatorConfig,
    mut setup: AccessSetup,
    listener: TcpListener,
    shutdown: BoxFuture<'static, ()>,
) -> anyhow::Result<()> {
    let backup_readers = BackupReaders::new(std::mem::take(&mut setup.backup_to))?;
    let store = StoreOwner::Aggregator.open(&config.store, &setup.store).await?;
    let keys = load_or_create_identity(&store, IDENTITY).await?;
    let (own, actor) = (Arc::clone(&keys.identity), Name::new("aggregator")?);
    let retention = RetentionClock::open(&store, &actor, setup.retain).await?;
    setup.earlier = rotation::load_earlier_keys(&store).await?;
    let principal = (ServiceKind::Aggregator, &actor, &config.tenant);
    let place = (config.access, listener.local_addr()?);
    let positions = positions::PositionSignals::load(&store).await?;
    let service_access =
        ServiceAccess::open((&store, &setup), principal, own.verify_key(), place).await?;
    let guard = Arc::clone(&service_access.guard);
    // After the access checks, which record a restore.
    let log =
        ServiceLog::open(&store, (&config.tenant, &actor), Arc::clone(&own), Vec::new()).await?;
    let vertical = Arc::new(Driver::new(store.clone(), keys.clone(), VERTICAL_JOB, actor.clone()));
    let driver = Arc::new(Driver::new(store.clone(), keys, ROUNDS_JOB, actor));
    let (tenant, urls) = (config.tenant.clone(), &config.authorities);
    let authorities = AuthorityClients::open(store.clone(), tenant, urls, (&own, &guard)).await?;
    let (starting, started) = mpsc::unbounded_channel();
    let mut owner = [0; 8];
    os_rng().fill_bytes(&mut owner);
    let aggregator = Arc::new(Aggregator {
        tenant: config.tenant,
        driver,
        vertical,
        lease_owner: hex::encode(owner),
        kinds: RwLock::default(),
        unfinished: RwLock::default(),
        restored: suspension::load(&guard).await?,
        authorities,
        mail: payments::RelayQueues::default(),
        offers: offers::Offers::default(),
        shown_keys: view::ShownKeys::default(),
        newest_tags: tags::NewestTags::default(),
        search_keys: search::SearchKeys::default(),
        awaited: search::AwaitedAuthorities::default(),
        forgotten: forgotten::ForgottenRounds::default(),
        positions,
        times: jobs::JobTimes::default(),
        spools: Mutex::default(),
        arriving: SubmissionQueues::default(),
        at_hand: at_hand::AtHand::default(),
        spent_uploads: spent_uploads::SpentUploads::default(),
        passing: states::Passing::default(),
        sum_readers: sum_erasure::SumReaders::default(),
        starting,
        guard: Arc::clone(&guard),
        backup_readers,
        log,
        stopping: watch::Sender::new(false),
    });
    let people: Weak<dyn PrincipalDirectory> = Arc::<Aggregator>::downgrade(&aggregator);
    guard.asks(people);
    guard.set_confirmed(false);
    if !store.is_shared() {
        for kind in MachineKind::ALL {
            for job in kind.list(&aggregator).await? {
                aggregator.start(job, kind);
            }
        }
    }
    // Every authority has to be known as well.
    let own = Arc::clone(&aggregator);
    let ready = Readiness::of_store(store.clone(), move || {
        let missing = own.authorities.all().err().map(|rejection| rejection.detail);
        async { missing }
    });
    let app = http::guarded_app(
        (router(&aggregator, setup.is_log_public), health_routes(&guard)),
        &config.limits,
        service_access.door.clone(),
        ready,
    );
    let server = Server::new(listener, app, config.limits);
    let server = server.behind(service_access.door, service_access.tls.config()?);
    let stop = async {
        shutdown.await;
        aggregator.stopping.send_replace(true);
    };
    let meeting = async {
        aggregator.authorities.meet().await;
        std::future::pending::<()>().await;
    };
    tokio::select! {
        () = server.run(stop) => {}
        () = running::run(&aggregator, started) => {}
        () = aggregator.driver.follow() => {}
        () = aggregator.vertical.follow() => {}
        () = meeting => {}
        () = retention::keep(&aggregator, retention) => {}
        () = service_access.tls.keep() => {}
        () = store.superseded() => bail!(superseded(&store)),
        error = Box::pin(positions::keep(&aggregator)) => return Err(error),
        error = aggregator.log.stop_after_rollback() => return Err(error),
        // The tokens, secrets and jobs in memory belong to the old timeline.
        () = store.wait_for_failover() => bail!(
            "PostgreSQL was promoted or restored, so it may lack recent revocations and cancellations; start the aggregator \
             again, and review the suspended tokens and jobs with `quorate doctor --store DIR`"
        ),
    }
    // Others go on with its jobs at once.
    if let Err(error) = store.end_lease(&aggregator.lease_owner, None).await {
        tracing::warn!(%error, "cannot release the leases, so other processes take over the jobs only after a few seconds");
    }
    store.close().await;
    Ok(())
}

fn router(aggregator: &SharedAggregator, is_log_public: bool) -> Router {
    use MethodFilter as M;
    let guard = &aggregator.guard;
    let (operator, party, owner) =
        (&[Right::Operator], &[Right::Party], &[Right::Operator, Right::Owner]);
    let watching = &[Right::Operator, Right::Observer];
    let auditors = &[Right::Operator, Right::Owner, Right::Observer];
    let about_jobs = &[Right::Operator, Right::Owner, Right::Observer, Right::Party];
    let all_jobs =
        &[Right::Operator, Right::Creator, Right::Observer, Right::Party, Right::Service];
    // Opened sums are for those whose sums they are, and for who asked for them.
    let sums = &[Right::Owner, Right::Member];
    let ciphertexts = &[Right::Member, Right::Service];
    let job = |rest: &str| format!("/v1/jobs/{{job}}/{rest}");
    let upload = |rest: &str| job(&format!("submissions/{{label}}/{{party}}{rest}"));
    let routes = Routes::new(guard)
        .on(M::GET, "/v1/aggregator", &[Right::Everyone], about::about)
        .on(M::POST, "/v1/invitations", operator, directory::invite)
        .on(M::POST, "/v1/backup", operator, backup::back_up)
        .long(M::POST, "/v1/jobs", &[Right::Creator], jobs::create)
        .on(M::GET, "/v1/jobs", all_jobs, jobs::list)
        .on(M::POST, "/v1/offers", party, offers::offer)
        .on(M::POST, "/v1/packages", party, package::packages)
        .on(M::GET, "/v1/jobs/{job}", about_jobs, jobs::show)
        .on(M::DELETE, "/v1/jobs/{job}", owner, jobs::cancel)
        .on(M::DELETE, &job("data"), owner, jobs::delete)
        .on(M::POST, &job("resume"), operator, suspension::resume)
        .on(M::GET, "/v1/accounts", watching, accounts::accounts)
        .on(M::GET, &job("package"), about_jobs, package::package)
        .on(M::POST, &job("parties"), party, parties::join)
        .on(M::GET, &job("view"), sums, view::view)
        .on(M::GET, &job("tombstones"), about_jobs, abort_certificates::tombstones)
        .on(M::GET, &job("companions"), about_jobs, companions::companions)
        .long(M::POST, &job("key-posts"), party, key_posts::post)
        .long(M::POST, &job("bounds"), party, bounds::receive)
        .long(M::POST, &job("shares"), party, shares::share)
        .on(M::POST, &upload(""), party, submissions::open)
        .on(M::PUT, &upload(""), party, submissions::whole)
        .on(M::GET, &upload("/missing"), party, submissions::missing)
        .on(M::PUT, &upload("/chunks/{index}"), party, submissions::chunk)
        .on(M::GET, &upload("/chunks/{index}"), ciphertexts, submissions::read_chunk)
        .on(M::GET, &upload("/leaves"), ciphertexts, submissions::leaves)
        .on(M::POST, &upload("/complete"), party, submissions::complete)
        .on(M::GET, &job("results/{round}/leaves"), sums, results::leaves)
        .on(M::GET, &job("results/{round}/chunks/{index}"), sums, results::chunk)
        .on(M::GET, &job("model"), sums, sum_erasure::model)
        .on(M::GET, &job("model/tags"), sums, sum_erasure::model_tags)
        .long(M::POST, &job("checkpoints"), &[Right::Member], cosigning::checkpoints)
        .long(M::POST, &job("cosignatures"), &[Right::Member], cosigning::cosignatures)
        .on(M::GET, &job("entries"), auditors, cosigning::entries)
        .on(M::GET, &job("frozen"), about_jobs, outcomes::frozen)
        .on(M::GET, &job("report"), about_jobs, outcomes::report);
    payments::routes(vertical::routes(routes))
        .done()
        .with_state(Arc::clone(aggregator))
        .merge(audit_log::routes(guard, watching))
        .merge(log_routes::routes(guard, &aggregator.log, is_log_public))
        .merge(console::pages(aggregator))
        .merge(token_routes(guard))
        .merge(openapi::routes(guard, operations::list))
        .layer(from_fn_with_state(Arc::clone(aggregator), wrap_route))
}

/// Runs the steps that all routes share.
async fn wrap_route(
    State(aggregator): State<SharedAggregator>,
    request: Request,
    next: Next,
) -> Response {
    let job = routes::split_job_path(request.uri().path()).map(|(job, _)| job);
    let is_withdrawal = positions::is_withdrawal(&request);
    let mut answer = match routes::check_length(&request) {
        Ok(()) => {
            suspension::reject_contributions(&aggregator, request, next).await.into_response()
        }
        Err(problem) => problem.into_response(),
    };
    // The console answers with a redirect, also to a caller who has not logged in.
    let is_done = answer.status().is_success()
        || answer.status().is_redirection()
            && answer.extensions().get::<Asker>().is_some_and(|asker| asker.0.is_some());
    if is_withdrawal && is_done {
        Box::pin(positions::announce(&aggregator)).await;
    }
    // Sizes and times stay out of the metrics if they reveal how many rows a party has. By now, every process on a shared store
    // knows the job's kind.
    if job.and_then(|job| aggregator.known(&job)).is_some_and(MachineKind::tells_rows) {
        answer.extensions_mut().insert(Unmeasured);
    }
    answer
}

/// Limits that leave room for every party of a large job to wait for news.
#[must_use]
pub fn limits() -> Limits {
    Limits { connections: 4096, requests: 2048, ..Limits::default() }
}
