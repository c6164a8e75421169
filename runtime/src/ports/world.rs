//! A simulated world: processes, their network and their crashes, on one thread and from one seed.
//!
//! A test begins a world ([`begin`]) inside a tokio runtime of one thread whose clock is paused, adds processes, and runs the shipped
//! services and parties in them. Requests go to the axum application of a service without a socket. A process can crash before
//! and after each of its transactions: its tasks end, and its files stay.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::future::{Future, pending};
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, Wake, Waker};
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use http::{Request, Response};
use object_store::ObjectStore;
use object_store::memory::InMemory;
use reqwest::RequestBuilder;
use tokio::sync::oneshot;
use tokio::task::{AbortHandle, JoinHandle};
use tokio::time::{Instant, sleep};

/// The axum application of a simulated service.
pub type Application =
    Arc<dyn Fn(Request<Bytes>) -> BoxFuture<'static, Response<Bytes>> + Send + Sync>;

/// The number of a process; 0 is the test itself.
pub type ProcessId = usize;

/// When every simulated world begins, in seconds since 1970.
const BEGINNING: Duration = Duration::from_secs(1_800_000_000);
/// Time that a request may take if it sets no limit.
const LONGEST_REQUEST: Duration = Duration::from_secs(3600);

/// What happens in a world.
#[derive(Clone, Debug, Default)]
pub struct WorldPlan {
    /// The seed of all delays and losses.
    pub seed: u64,
    /// Longest delay of a message, a computation or a write, in microseconds.
    pub latency_us: u64,
    /// One of so many requests is lost, or its answer; 0 for none.
    pub loss: u64,
    /// The process that crashes, and when: 2n - 1 is before its transaction n, and 2n after it.
    pub crash: Option<(String, u64)>,
    /// A mutant: transactions are reported as durable before they are written.
    pub reports_early: bool,
    /// A mutant: a step that logs the audit event of this name waits for the job's next write.
    pub deferred_event: Option<&'static str>,
    /// Whether computations read the store. On one thread they cannot wait for a write, so they begin between writes.
    pub computations_read: bool,
}

struct WorldProcess {
    name: String,
    /// Counts crashes: futures that began before the last one are never polled again.
    life: u32,
    tasks: Vec<AbortHandle>,
    writes: u64,
    /// Since when its store is free; `None` during a write.
    free_since: Option<Instant>,
}

struct WorldState {
    plan: WorldPlan,
    random: u64,
    begun: Instant,
    processes: Vec<WorldProcess>,
    services: BTreeMap<SocketAddr, (ProcessId, Application)>,
    /// Blobs by the folder of their store.
    blobs: BTreeMap<PathBuf, Arc<dyn ObjectStore>>,
    crashed: Vec<ProcessId>,
    computation_delay: Option<BoxFuture<'static, ()>>,
    log: String,
}

thread_local! {
    static WORLD: RefCell<Option<WorldState>> = const { RefCell::new(None) };
    static CURRENT: Cell<ProcessId> = const { Cell::new(0) };
    static IS_ASKED: Cell<bool> = const { Cell::new(false) };
}

fn with<T>(use_it: impl FnOnce(&mut WorldState) -> T) -> Option<T> {
    WORLD.with_borrow_mut(|world| world.as_mut().map(use_it))
}

/// Whether this thread runs a world.
#[must_use]
pub fn is_running() -> bool {
    WORLD.with_borrow(Option::is_some)
}

impl WorldState {
    /// Returns the next number of SplitMix64, which is no source of keys.
    const fn next(&mut self) -> u64 {
        self.random = self.random.wrapping_add(0x9E37_79B9_7F4A_7C15);
        let mut z = self.random;
        z = (z ^ (z >> 30)).wrapping_mul(0xBF58_476D_1CE4_E5B9);
        z = (z ^ (z >> 27)).wrapping_mul(0x94D0_49BB_1331_11EB);
        z ^ (z >> 31)
    }

    fn delay(&mut self) -> Duration {
        let longest = self.plan.latency_us.max(1);
        Duration::from_micros(self.next() % longest)
    }

    fn note(&mut self, process: ProcessId, what: &str) {
        let at = self.begun.elapsed().as_micros();
        let name = self.processes.get(process).map_or("", |process| &process.name);
        let _ = writeln!(self.log, "{at:>10} {name:<6} {what}");
    }

    /// Crashes a process if the plan says so. `point` is a moment as [`WorldPlan::crash`] numbers them.
    fn crashes(&mut self, process: ProcessId, point: u64) -> bool {
        let planned = self.plan.crash.as_ref();
        let name = self.processes.get(process).map_or("", |process| &process.name);
        if !planned.is_some_and(|(who, when)| who == name && *when == point) {
            return false;
        }
        let when = if point % 2 == 1 { "before" } else { "after" };
        self.note(process, &format!("CRASH {when} transaction {}", point.div_ceil(2)));
        self.kill(process);
        true
    }

    fn kill(&mut self, process: ProcessId) {
        self.services.retain(|_, (of, _)| *of != process);
        if let Some(crashed) = self.processes.get_mut(process) {
            crashed.life += 1;
            crashed.free_since = Some(Instant::now());
            crashed.tasks.drain(..).for_each(|task| task.abort());
        }
        if !self.crashed.contains(&process) {
            self.crashed.push(process);
        }
    }

    /// Whether nobody has the store of the calling process. Tasks that waited for a write have run before the clock moves on.
    fn is_store_free(&self) -> bool {
        let since = self.processes.get(CURRENT.get()).and_then(|process| process.free_since);
        since.is_some_and(|since| since < Instant::now())
    }

    fn set_store_free(&mut self, since: Option<Instant>) {
        if let Some(process) = self.processes.get_mut(CURRENT.get()) {
            process.free_since = since;
        }
    }

    fn writes(&mut self, process: ProcessId) -> u64 {
        self.processes.get(process).map_or(0, |process| process.writes)
    }
}

/// Begins a world on this thread, inside a runtime whose clock is paused.
pub fn begin(plan: WorldPlan) {
    WORLD.set(Some(WorldState {
        random: plan.seed,
        plan,
        begun: Instant::now(),
        processes: Vec::new(),
        services: BTreeMap::new(),
        blobs: BTreeMap::new(),
        crashed: Vec::new(),
        computation_delay: None,
        log: String::new(),
    }));
    add_process("test");
}

/// Ends the world, and returns its log.
pub fn end() -> String {
    WORLD.take().map(|world| world.log).unwrap_or_default()
}

/// Adds a process.
pub fn add_process(name: &str) -> ProcessId {
    let process = WorldProcess {
        name: name.to_owned(),
        life: 0,
        tasks: Vec::new(),
        writes: 0,
        free_since: Some(Instant::now()),
    };
    let added = with(|world| {
        world.processes.push(process);
        world.processes.len() - 1
    });
    added.unwrap_or(0)
}

/// Crashes a process now, whatever the plan says.
pub fn crash(process: ProcessId) {
    with(|world| {
        world.note(process, "CRASH on request");
        world.kill(process);
    });
}

/// Returns the processes that have crashed since the last call.
#[must_use]
pub fn take_crashed() -> Vec<ProcessId> {
    with(|world| std::mem::take(&mut world.crashed)).unwrap_or_default()
}

/// Adds a line to the log.
pub fn note(what: &str) {
    with(|world| world.note(CURRENT.get(), what));
}

/// A future that runs in one process, and ends with it.
struct InProcess<T> {
    process: ProcessId,
    life: u32,
    future: Pin<Box<dyn Future<Output = T> + Send>>,
}

impl<T> Future for InProcess<T> {
    type Output = T;

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<T> {
        if life_of(self.process) != self.life {
            return Poll::Pending;
        }
        let before = CURRENT.replace(self.process);
        let polled = self.future.as_mut().poll(cx);
        CURRENT.set(before);
        polled
    }
}

fn life_of(process: ProcessId) -> u32 {
    with(|world| world.processes.get(process).map_or(0, |process| process.life)).unwrap_or(0)
}

/// The future as a part of the process that calls.
pub(super) fn here<T: 'static>(
    future: impl Future<Output = T> + Send + 'static,
) -> impl Future<Output = T> + Send + 'static {
    let process = CURRENT.get();
    InProcess { process, life: life_of(process), future: Box::pin(future) }
}

pub(super) fn spawn<T: Send + 'static>(
    future: impl Future<Output = T> + Send + 'static,
) -> JoinHandle<T> {
    spawn_in(CURRENT.get(), future)
}

/// Spawns a task of a process.
pub fn spawn_in<T: Send + 'static>(
    process: ProcessId,
    future: impl Future<Output = T> + Send + 'static,
) -> JoinHandle<T> {
    let task =
        tokio::spawn(InProcess { process, life: life_of(process), future: Box::pin(future) });
    with(|world| {
        let Some(process) = world.processes.get_mut(process) else { return };
        process.tasks.retain(|task| !task.is_finished());
        process.tasks.push(task.abort_handle());
    });
    task
}

/// Computes on this thread, after a delay.
pub(super) fn compute<T: Send + 'static>(
    work: impl FnOnce() -> T + Send + 'static,
) -> JoinHandle<T> {
    let delay = with(WorldState::delay).unwrap_or_default();
    spawn(async move {
        sleep(delay).await;
        while with(|world| world.plan.computations_read && !world.is_store_free()) == Some(true) {
            sleep(Duration::from_millis(1)).await;
        }
        let result = work();
        if let Some(delay) = with(|world| world.computation_delay.take()).flatten() {
            delay.await;
        }
        result
    })
}

/// Holds back the result of the calling computation until `delay` ends. Blocking would stop the world.
///
/// # Panics
/// Outside a world.
#[doc(hidden)]
pub fn delay_computation(delay: BoxFuture<'static, ()>) {
    with(|world| world.computation_delay = Some(delay)).expect("a simulated world");
}

/// Returns the time since 1970 by the clock of this thread's world, if it has one. Tests give it to libc's callers.
#[must_use]
pub fn now() -> Option<Duration> {
    // Tokio's clock can ask the system's, which asks here.
    if IS_ASKED.try_with(|asked| asked.replace(true)).unwrap_or(true) {
        return None;
    }
    let now = WORLD.try_with(|world| {
        let world = world.try_borrow().ok()?;
        world.as_ref().map(|world| BEGINNING + world.begun.elapsed())
    });
    IS_ASKED.set(false);
    now.ok().flatten()
}

/// Waits for other threads while the clock of the world stands still.
pub(crate) fn block_on<T>(future: impl Future<Output = T>) -> T {
    struct Thread(std::thread::Thread);
    impl Wake for Thread {
        fn wake(self: Arc<Self>) {
            self.0.unpark();
        }
    }
    let waker = Waker::from(Arc::new(Thread(std::thread::current())));
    let mut cx = Context::from_waker(&waker);
    let mut future = std::pin::pin!(tokio::task::unconstrained(future));
    loop {
        if let Poll::Ready(done) = future.as_mut().poll(&mut cx) {
            return done;
        }
        std::thread::park();
    }
}

/// Whether transactions are reported before they are written, which is a mutant.
pub(crate) fn reports_early() -> bool {
    with(|world| world.plan.reports_early).unwrap_or(false)
}

/// Returns whether a step that logs the audit event `what` waits for the next write, which is a mutant.
pub(crate) fn is_deferred(what: &str) -> bool {
    with(|world| world.plan.deferred_event == Some(what)).unwrap_or(false)
}

pub(super) async fn before_write() {
    let Some(delay) = with(WorldState::delay) else { return };
    with(|world| world.set_store_free(None));
    sleep(delay).await;
    let crashes = with(|world| {
        let process = CURRENT.get();
        if let Some(process) = world.processes.get_mut(process) {
            process.writes += 1;
        }
        let number = world.writes(process);
        let crashes = world.crashes(process, 2 * number - 1);
        if !crashes {
            world.note(process, &format!("transaction {number}"));
        }
        crashes
    });
    if crashes == Some(true) {
        pending().await
    }
}

pub(super) async fn after_write() {
    let crashes = with(|world| {
        let process = CURRENT.get();
        let number = world.writes(process);
        world.set_store_free(Some(Instant::now()));
        world.crashes(process, 2 * number)
    });
    if crashes == Some(true) {
        pending().await
    }
}

/// Returns the blobs of a store, which survive a crash of its process.
pub(crate) fn blobs(folder: &Path) -> Option<Arc<dyn ObjectStore>> {
    let new = || Arc::new(InMemory::new()) as Arc<dyn ObjectStore>;
    with(|world| Arc::clone(world.blobs.entry(folder.to_owned()).or_insert_with(new)))
}

/// Serves an application at an address until the returned value is dropped.
#[must_use]
pub fn serve(address: SocketAddr, application: Application) -> SimulatedService {
    let process = CURRENT.get();
    with(|world| {
        world.note(process, "serves");
        world.services.insert(address, (process, application))
    });
    SimulatedService(address)
}

/// A simulated service that takes requests.
pub struct SimulatedService(SocketAddr);

impl Drop for SimulatedService {
    fn drop(&mut self) {
        with(|world| world.services.remove(&self.0));
    }
}

struct AbortOnDrop(AbortHandle);

impl Drop for AbortOnDrop {
    fn drop(&mut self) {
        self.0.abort();
    }
}

pub(super) async fn send(request: RequestBuilder) -> reqwest::Result<reqwest::Response> {
    let request = request.build()?;
    let limit = request.timeout().copied().unwrap_or(LONGEST_REQUEST);
    let what = format!("{} {}", request.method(), request.url().path());
    let answer = tokio::time::timeout(limit, deliver(request)).await.unwrap_or(None);
    let result = answer.as_ref().map_or("lost".to_owned(), |answer| {
        format!("{} {}", answer.status().as_u16(), answer.body().len())
    });
    note(&format!("{what} -> {result}"));
    match answer {
        Some(answer) => Ok(reqwest::Response::from(answer)),
        // Reqwest has no constructor for its errors, so this one is provoked.
        None => Err(reqwest::Proxy::all("http://[").err().unwrap_or_else(|| unreachable!())),
    }
}

/// Delivers a request and its answer; `None` if one of them is lost, or nobody serves the address.
async fn deliver(request: reqwest::Request) -> Option<Response<Bytes>> {
    let url = request.url();
    let host = format!("{}:{}", url.host_str()?, url.port_or_known_default()?);
    let address: SocketAddr = host.parse().ok()?;
    let path = url.query().map_or(url.path().to_owned(), |query| format!("{}?{query}", url.path()));
    let mut sent = Request::builder().method(request.method()).uri(path);
    *sent.headers_mut()? = request.headers().clone();
    sent.headers_mut()?.insert("host", host.parse().ok()?);
    let body = request.body().and_then(reqwest::Body::as_bytes).map(Bytes::copy_from_slice);
    let sent = sent.body(body.unwrap_or_default()).ok()?;
    let (there, back, draw) = with(|world| {
        let loss = world.plan.loss;
        let draw = if loss == 0 { 2 } else { world.next() % (2 * loss) };
        (world.delay(), world.delay(), draw)
    })?;
    sleep(there).await;
    if draw == 0 {
        return None;
    }
    let (process, application) = with(|world| world.services.get(&address).cloned())??;
    let (tell, answered) = oneshot::channel();
    let task = spawn_in(process, async move { drop(tell.send(application(sent).await)) });
    let _request_ends = AbortOnDrop(task.abort_handle());
    let answer = answered.await.ok()?;
    sleep(back).await;
    if draw == 1 { None } else { Some(answer) }
}
