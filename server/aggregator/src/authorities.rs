//! The authorities an aggregator works with: their keys, pinned by their lines or at first sight; the
//! parties that they know; and requests to them.

mod delays;
mod party_lists;

use std::collections::{BTreeMap, HashMap};
use std::sync::{Arc, PoisonError, RwLock};
use std::time::Duration;

use anyhow::{Context as _, bail};
use quorate_client::api::{AuthorityInfo, Finding, ListedParty, ProblemBody, from_json};
use quorate_client::joining;
use quorate_client::keys;
use quorate_client::vectors::bulk_info;
use quorate_crypto::keys::{Identity, VerifyKey};
use quorate_crypto::merkle::Hash;
use quorate_protocols::continuity::{SignedSuccession, follow};
use quorate_protocols::machine::AuditEvent;
use quorate_protocols::policy::Spent;
use quorate_protocols::rejection::{Code, Rejection};
use quorate_protocols::round::authority::CLOCK_SKEW_MS;
use quorate_protocols::round::messages::Message;
use quorate_protocols::wire::{Name, decode, encode};
use quorate_runtime::blob::{BlobReader, BlobStream, WHOLE_BYTES};
use quorate_runtime::caller::Subject;
use quorate_runtime::connections::{Connections, Requests as _};
use quorate_runtime::internal::joining::{follow_moves, list_moves, list_retired};
use quorate_runtime::invitations::KnownService;
use quorate_runtime::machine::log_line;
use quorate_runtime::store::{Batch, Store};
use quorate_service::access::{AccessGuard, POSITION_HEADER};
use quorate_service::http::limits::bounded;
use quorate_service::routes::MESSAGE_BYTES;
use quorate_service::tls_dates::choose_remedy;
use reqwest::{Method, RequestBuilder, Response};

use crate::records::{AUTHORITY, AUTHORITY_LINE, REMOVED_PARTY};
use delays::RoundTrips;
use party_lists::PartyLists;

/// Longest time for a request; a functional key of a long vector, or a threshold key, is computed
/// within it, or asked for again.
const TIMEOUT: Duration = Duration::from_secs(55);
/// Longest answer of the dealer for one part of a search.
const MOST_DEALT_BYTES: usize = 32 << 20;
/// The delta at which epsilons are shown.
pub(super) const DELTA: f64 = 1e-6;
/// How often authorities are asked for news.
const NEWS: Duration = Duration::from_secs(60);
/// First and longest wait between attempts.
pub(crate) const FIRST_DELAY: Duration = Duration::from_millis(100);
pub(crate) const MAX_DELAY: Duration = Duration::from_secs(5);

/// An authority whose keys are pinned.
#[derive(Clone, Debug)]
pub(crate) struct PinnedEndpoint {
    /// Where it is reached.
    pub(crate) url: String,
    /// Its name and keys.
    pub(crate) info: AuthorityInfo,
}

/// How an authority answered.
pub(crate) enum AuthorityAnswer {
    /// With a message.
    Message(Message),
    /// It refuses for good.
    Refused(Rejection),
    /// Not now: unreachable, overloaded, or a failure of its own.
    Later(String),
}

/// All authorities of one aggregator.
pub(crate) struct AuthorityClients {
    store: Store,
    tenant: Name,
    urls: Vec<String>,
    /// The authorities that the operator has taken off the list.
    retired: Vec<Name>,
    known: RwLock<Vec<PinnedEndpoint>>,
    /// The value of [`POSITION_HEADER`], by address.
    positions: RwLock<HashMap<String, String>>,
    /// The authorities that did not answer when they were last asked for their keys, by address.
    absent: RwLock<BTreeMap<String, Name>>,
    round_trips: RoundTrips,
    lists: PartyLists,
    guard: Arc<AccessGuard>,
    http: Connections,
}

/// Notes for the metrics whether an authority answers.
fn told(url: &str, met: anyhow::Result<()>) -> anyhow::Result<()> {
    let up = f64::from(u8::from(met.is_ok()));
    metrics::gauge!("quorate_authority_up", "authority" => url.to_owned()).set(up);
    met
}

impl AuthorityClients {
    /// Reads what is pinned for these addresses.
    pub(crate) async fn open(
        store: Store,
        tenant: Name,
        urls: &[String],
        (keys, guard): (&Arc<Identity>, &Arc<AccessGuard>),
    ) -> anyhow::Result<Self> {
        let urls = Vec::from_iter(urls.iter().map(|url| url.trim_end_matches('/').to_owned()));
        let mut urls = follow_moves(&store, &urls).await?;
        let retired = list_retired(&store).await?.into_keys().collect();
        move_removals(&store).await?;
        let http = Connections::new()?;
        http.identify(Subject::Aggregator, keys);
        for service in joining::services(&store).await? {
            http.trust(&service)?;
            take_line(&store, &service).await?;
            match urls.iter().position(|url| service.is_at(url)) {
                Some(named) => urls[named] = service.url,
                None if urls.len() < quorate_protocols::job::MAX_AUTHORITIES => {
                    urls.push(service.url)
                }
                None => {}
            }
        }
        if urls.is_empty() || urls.len() > quorate_protocols::job::MAX_AUTHORITIES {
            bail!(
                "an aggregator requires 1 to 4 authorities, but has {}; specify them with --authority, or pass their \
                 invitations to `quorate join`",
                urls.len()
            );
        }
        let mut known = Vec::new();
        for url in &urls {
            if let Some(record) = store.get_record(AUTHORITY, url).await? {
                known.push(PinnedEndpoint { url: url.clone(), info: from_json(&record)? });
            }
        }
        let (known, lists, guard) = (RwLock::new(known), PartyLists::default(), Arc::clone(guard));
        Ok(Self {
            positions: RwLock::default(),
            absent: RwLock::default(),
            round_trips: RoundTrips::default(),
            store,
            tenant,
            urls,
            retired,
            known,
            lists,
            guard,
            http,
        })
    }

    /// Returns the authorities that were reached at any time.
    pub(super) fn list_pinned(&self) -> Vec<PinnedEndpoint> {
        self.known.read().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// All authorities.
    ///
    /// # Errors
    /// [`Code::Unavailable`] while one was never reached.
    pub(crate) fn all(&self) -> Result<Vec<PinnedEndpoint>, Rejection> {
        let known = self.list_pinned();
        let missing: Vec<&str> = self
            .urls
            .iter()
            .filter(|url| !known.iter().any(|k| k.url == **url))
            .map(String::as_str)
            .collect();
        if missing.is_empty() {
            return Ok(known);
        }
        let why = format!("waiting for the first connection to {}", missing.join(", "));
        Err(Rejection::new(Code::Unavailable, why))
    }

    /// The connections to authorities.
    pub(crate) const fn http(&self) -> &Connections {
        &self.http
    }

    /// Where the authority of this name is reached.
    pub(crate) fn url(&self, name: &Name) -> Option<String> {
        let known = self.known.read().unwrap_or_else(PoisonError::into_inner);
        known.iter().find(|known| known.info.name == *name).map(|known| known.url.clone())
    }

    /// Returns the answer that stands for that of a retired authority.
    pub(super) fn find_retirement(&self, name: &Name) -> Option<Rejection> {
        let why = || format!("authority {name} was retired; create the job again");
        self.retired.contains(name).then(|| Rejection::new(Code::KeysRetired, why()))
    }

    /// Updates the metric of the authorities' clocks.
    pub(super) fn measure_clocks(&self) {
        for url in &self.urls {
            metrics::gauge!("quorate_authority_clock_offset_seconds", "authority" => url.clone())
                .set(self.http.ahead_ms(url) as f64 / 1000.0);
        }
    }

    /// The key of the authority of this name.
    pub(crate) fn key(&self, name: &Name) -> Option<VerifyKey> {
        let known = self.known.read().unwrap_or_else(PoisonError::into_inner);
        known.iter().find(|known| known.info.name == *name).map(|known| known.info.verify.into())
    }

    /// Fetches and pins the keys of every authority until all are known, and asks for news from then on.
    pub(crate) async fn meet(&self) {
        for url in &self.urls {
            let mut delay = FIRST_DELAY;
            loop {
                match told(url, self.meet_one(url).await) {
                    Ok(()) => break,
                    Err(error) => tracing::warn!(
                        url,
                        "the first contact with an authority failed, retrying: {error:#}"
                    ),
                }
                tokio::time::sleep(delay).await;
                delay = (delay * 2).min(MAX_DELAY);
            }
        }
        loop {
            self.renew().await;
            tokio::time::sleep(NEWS).await;
        }
    }

    /// Reads the parties and the keys of all authorities again.
    pub(crate) async fn renew(&self) {
        for url in &self.urls {
            if let Err(error) = told(url, self.meet_one(url).await) {
                tracing::warn!(url, "cannot refresh an authority's keys and parties: {error:#}");
            } else if !self.guard.is_open() {
                self.list(url).await;
            }
        }
    }

    /// Returns the body of an answer, which is at most one control message.
    async fn get(&self, url: &str) -> anyhow::Result<Vec<u8>> {
        let ahead_ms = self.http.ahead_ms(url);
        match self.get_once(url).await {
            // The token was dated by an old reading of the authority's clock, which the answer has corrected.
            Err(_) if self.http.ahead_ms(url) != ahead_ms => self.get_once(url).await,
            answer => answer,
        }
    }

    async fn get_once(&self, url: &str) -> anyhow::Result<Vec<u8>> {
        let answer =
            quorate_runtime::ports::send(self.http.request(Method::GET, url).timeout(TIMEOUT))
                .await;
        let answer = answer.map_err(reqwest::Error::without_url)?;
        self.http.heard(url, answer.headers());
        let status = answer.status();
        let body = bounded(answer, MESSAGE_BYTES).await?;
        if !status.is_success() {
            let problem: ProblemBody = serde_json::from_slice(&body).unwrap_or_default();
            bail!("status {status} {} {}", problem.code, problem.detail);
        }
        Ok(body)
    }

    /// What was spent on each data set at each authority, or why one does not say.
    pub(super) async fn budgets(&self) -> Vec<(String, anyhow::Result<Vec<Spent>>)> {
        let mut all = Vec::new();
        for url in &self.urls {
            let name = {
                let known = self.known.read().unwrap_or_else(PoisonError::into_inner);
                let known = known.iter().find(|known| known.url == *url);
                known.map_or_else(|| url.clone(), |known| known.info.name.to_string())
            };
            let spent = self.get(&format!("{url}/v1/budget?delta={DELTA:e}")).await;
            all.push((name, spent.and_then(|spent| Ok(from_json(&spent)?))));
        }
        all
    }

    /// Asks an authority who it is, and learns its clock.
    pub(super) async fn meet_one(&self, url: &str) -> anyhow::Result<()> {
        let sent = tokio::time::Instant::now();
        let answer = self.get(&format!("{url}/v1/authority")).await?;
        self.round_trips.note(url, sent.elapsed());
        let mut info: AuthorityInfo = from_json(&answer)?;
        self.absent.write().unwrap_or_else(PoisonError::into_inner).remove(url);
        let its_now_ms = info.now_ms.take();
        if info.tenant != self.tenant {
            bail!(
                "it serves tenant {}, but this aggregator serves tenant {}",
                info.tenant,
                self.tenant
            );
        }
        let known = self.list_pinned();
        let pinned = known.iter().find(|known| known.url == url).map(|known| known.info.clone());
        let pinned = self.pinned(url, pinned, &info).await?;
        if pinned.as_ref() == Some(&info) {
            self.http.meet(url, info.verify.into(), its_now_ms);
            return Ok(());
        }
        let mut batch = Batch::new();
        if let Some(pinned) = &pinned {
            let chain = self.get(&format!("{url}/v1/authority/successions")).await?;
            let chain: Vec<SignedSuccession> = decode(&chain)?;
            follow(&self.tenant, &pinned.key(), &chain, &info.key()).context(
                "its keys differ from the pinned keys, which jobs continue to use; if its operator confirms the new keys, pass \
                 a new invitation to `quorate join`",
            )?;
            let audit_event = AuditEvent::job(
                "authority.succeeded",
                format!("{} epoch {}", info.name, info.epoch),
            );
            batch = batch.fact(log_line("", "aggregator", &audit_event));
        }
        if known.iter().any(|other| other.info.name == info.name && other.url != url) {
            bail!("another authority is already named {}", info.name);
        }
        let record = serde_json::to_vec(&info)?;
        let batch = match pinned {
            Some(_) => batch.put_record(AUTHORITY, url, record),
            None => batch.insert_new_record(AUTHORITY, url, record),
        };
        self.store.commit(batch).await?;
        tracing::info!(url, name = %info.name, epoch = info.epoch, "authority pinned");
        // Not before: a token for the key that it shows would else go to whoever shows it.
        self.http.meet(url, info.verify.into(), its_now_ms);
        self.know(url, info);
        Ok(())
    }

    fn know(&self, url: &str, info: AuthorityInfo) {
        let mut known = self.known.write().unwrap_or_else(PoisonError::into_inner);
        known.retain(|known| known.url != url);
        known.push(PinnedEndpoint { url: url.to_owned(), info });
    }

    /// The keys that are pinned for an authority that shows `shown`. Another process on the store may have met it,
    /// or followed it, before this one.
    async fn pinned(
        &self,
        url: &str,
        known: Option<AuthorityInfo>,
        shown: &AuthorityInfo,
    ) -> anyhow::Result<Option<AuthorityInfo>> {
        if known.as_ref() == Some(shown) || !self.store.is_shared() {
            return Ok(known);
        }
        let Some(record) = self.store.get_record(AUTHORITY, url).await? else { return Ok(known) };
        let stored: AuthorityInfo = from_json(&record)?;
        self.know(url, stored.clone());
        Ok(Some(stored))
    }

    /// Follows authorities that have new keys, so that the next job names those.
    pub(crate) async fn follow(&self) {
        for url in &self.urls {
            // One that is away is asked when the job is signed off.
            if let Err(error) = self.meet_one(url).await {
                tracing::debug!(url, "cannot refresh an authority's keys: {error:#}");
            }
        }
    }

    /// How far an authority's clock is ahead of this one, if that is too far: its labels end by that clock, so
    /// it would break off a job that it signs off.
    fn wrong_clock(&self, url: &str) -> Option<i64> {
        Some(self.http.ahead_ms(url)).filter(|ahead| ahead.unsigned_abs() > CLOCK_SKEW_MS)
    }

    /// Returns a finding if an authority reports that its recovery is incomplete.
    async fn find_unreviewed(&self, url: &str) -> Option<Finding> {
        let body = self.get(&format!("{url}/v1/authority")).await.ok()?;
        let about: serde_json::Value = serde_json::from_slice(&body).ok()?;
        about["needs_review"].as_bool()?.then(|| {
            Finding::problem(
                "AUTHORITY_UNREVIEWED",
                &format!("the authority at {url} was recovered or succeeds another, and rejects some or all jobs"),
                "ask its operator to run `quorate doctor`, which names the missing step: `quorate authority review` or \
                 `quorate authority accounts`",
            )
        })
    }

    /// What is wrong between this aggregator and its authorities.
    pub(super) async fn findings(&self) -> Vec<Finding> {
        let mut all = Vec::new();
        for url in &self.urls {
            match self.meet_one(url).await {
                Err(error) => all.push(Finding::problem(
                    "AUTHORITY_AWAY",
                    &format!("cannot query the authority at {url}: {error:#}"),
                    choose_remedy(
                        &format!("{error:#}"),
                        "check that the authority is running and reachable from this machine; if its keys or its address have \
                         changed, pass a new invitation to `quorate join`, and if it is gone for good, add --retire",
                    ),
                )),
                Ok(()) => {
                    all.extend(self.wrong_clock(url).map(|ahead| {
                        let by = spoken(ahead.unsigned_abs());
                        Finding::problem(
                            "CLOCKS_DIFFER",
                            &format!("the clock of the authority at {url} differs by {by}"),
                            "correct the clock that is wrong; new jobs are rejected until then",
                        )
                    }));
                    all.extend(self.find_unreviewed(url).await);
                    // Only services that an authority has admitted may read its parties, and have jobs signed off.
                    if let Err(error) = self.get(&format!("{url}/v1/parties")).await {
                        all.push(Finding::problem(
                            "NOT_ADMITTED",
                            &format!("the authority at {url} does not admit this aggregator, so no job can begin: {error:#}"),
                            "ask its operator for an invitation (`quorate invite --aggregator`), stop this aggregator, pass the \
                             invitation to `quorate join --store DIR`, and restart the aggregator",
                        ));
                    }
                }
            }
        }
        // An authority that is away would let each probe wait.
        if all.is_empty() {
            all.extend(self.check_lines().await);
        }
        all
    }

    /// Returns the parties of an authority. A removal is stored, and lasts until the party enrols again, because an authority
    /// that is recovered from a backup forgets it.
    async fn fetch_parties(&self, url: &str) -> anyhow::Result<Vec<ListedParty>> {
        let mut listed: Vec<ListedParty> =
            from_json(&self.get(&format!("{url}/v1/parties")).await?)?;
        let known = self.store.list_records(REMOVED_PARTY, &format!("{url}/")).await?;
        let (known, mut batch) = (HashMap::<_, _>::from_iter(known), Batch::new());
        for party in &mut listed {
            let (key, enrolled_ms) =
                (format!("{url}/{}", party.party), party.enrolled_ms.unwrap_or(0));
            let removed_ms = known.get(&key).map(|record| decode::<u64>(record)).transpose()?;
            if removed_ms.is_some_and(|removed_ms| enrolled_ms <= removed_ms) {
                party.removed = true;
            } else if party.removed {
                batch = batch.put_record(REMOVED_PARTY, &key, encode(&enrolled_ms));
            }
        }
        // The removal must take effect even if the disk is full.
        if !batch.is_empty()
            && let Err(error) = self.store.commit(batch).await
        {
            tracing::warn!(url, %error, "cannot store the removal of a party yet");
        }
        Ok(listed)
    }

    /// Sends one request of a job to an authority.
    pub(crate) async fn ask(&self, to: &Name, job: &Hash, request: &Message) -> AuthorityAnswer {
        if let Some(refusal) = self.find_retirement(to) {
            return AuthorityAnswer::Refused(refusal);
        }
        let Some(url) = self.url(to) else {
            return AuthorityAnswer::Later("its address is not known".to_owned());
        };
        // The last reading may be old, and the clock may have been corrected since.
        if matches!(request, Message::Register(_))
            && self.wrong_clock(&url).is_some()
            && let Err(error) = self.meet_one(&url).await
        {
            return AuthorityAnswer::Later(format!("{error:#}"));
        }
        if matches!(request, Message::Register(_))
            && let Some(ahead) = self.wrong_clock(&url)
        {
            let by = spoken(ahead.unsigned_abs());
            let side = if ahead > 0 { "ahead of" } else { "behind" };
            let why = format!(
                "the clock of authority {to} is {by} {side} this aggregator's; correct the clock that is wrong"
            );
            return AuthorityAnswer::Refused(Rejection::new(Code::Expired, why));
        }
        let path = match request {
            Message::Register(_) => format!("{url}/v1/jobs"),
            Message::PromiseRequest(_) => format!("{url}/v1/jobs/{job}/promises"),
            Message::KeyRequest(_) => format!("{url}/v1/jobs/{job}/keys"),
            Message::KeyAsk(_) => format!("{url}/v1/jobs/{job}/key-posts"),
            Message::TombstoneRequest(_) => format!("{url}/v1/jobs/{job}/tombstones"),
            Message::Vertical(_) => format!("{url}/v1/jobs/{job}/vertical"),
            Message::Payments(_) => format!("{url}/v1/jobs/{job}/payments"),
            _ => {
                return AuthorityAnswer::Later(
                    "the message is not a request for an authority".to_owned(),
                );
            }
        };
        match self
            .exchange(
                &url,
                self.http.request(Method::POST, &path).body(request.to_wire()),
                MESSAGE_BYTES,
            )
            .await
        {
            Ok(Ok(body)) => match Message::from_wire(&body) {
                Ok(message) => AuthorityAnswer::Message(message),
                Err(rejection) => AuthorityAnswer::Later(rejection.to_string()),
            },
            Ok(Err(rejection)) => AuthorityAnswer::Refused(rejection),
            Err(why) => AuthorityAnswer::Later(why.to_string()),
        }
    }

    /// Sends one request of a search to an authority, as [`Self::exchange`] does.
    pub(super) async fn search(
        &self,
        to: &Name,
        job: &Hash,
        request: Vec<u8>,
    ) -> Result<Result<Vec<u8>, Rejection>, String> {
        let url = self.url(to).ok_or("its address is not known")?;
        let asked = self.http.request_apart(Method::POST, &format!("{url}/v1/jobs/{job}/search"));
        self.exchange(&url, asked.body(request), MOST_DEALT_BYTES).await
    }

    /// Sends an authority the notice that a job has ended, as [`Self::exchange`] does.
    pub(super) async fn end(
        &self,
        to: &Name,
        job: &Hash,
        notice: Vec<u8>,
    ) -> Result<Result<Vec<u8>, Rejection>, String> {
        if let Some(refusal) = self.find_retirement(to) {
            return Ok(Err(refusal));
        }
        let url = self.url(to).ok_or_else(|| "its address is not known".to_owned())?;
        let asked = self.http.request(Method::POST, &format!("{url}/v1/jobs/{job}/end"));
        self.exchange(&url, asked.body(notice), MESSAGE_BYTES).await
    }

    pub(super) fn note_absent(&self, authority: &PinnedEndpoint) {
        let mut absent = self.absent.write().unwrap_or_else(PoisonError::into_inner);
        absent.insert(authority.url.clone(), authority.info.name.clone());
    }

    pub(super) fn list_absent(&self) -> Vec<Name> {
        self.absent.read().unwrap_or_else(PoisonError::into_inner).values().cloned().collect()
    }

    /// Makes later requests present this checkpoint to the authority at `url`.
    pub(super) fn hold_position(&self, url: &str, checkpoint: &str) {
        let mut positions = self.positions.write().unwrap_or_else(PoisonError::into_inner);
        positions.insert(url.to_owned(), hex::encode(checkpoint));
    }

    /// Adds what every post to the authority at `url` has.
    fn complete_post(&self, url: &str, request: RequestBuilder) -> RequestBuilder {
        let request = request.timeout(TIMEOUT);
        match self.positions.read().unwrap_or_else(PoisonError::into_inner).get(url) {
            Some(position) => request.header(POSITION_HEADER, position),
            None => request,
        }
    }

    /// Posts a request once, and returns an answer of at most `most` bytes or a refusal for good. The outer error may pass.
    async fn exchange(
        &self,
        url: &str,
        request: RequestBuilder,
        most: usize,
    ) -> Result<Result<Vec<u8>, Rejection>, String> {
        let answer = quorate_runtime::ports::send(self.complete_post(url, request)).await;
        let answer = answer.map_err(|error| error.without_url().to_string())?;
        self.http.heard(url, answer.headers());
        let status = answer.status();
        self.note_revocations(url, answer.headers()).await.map_err(|error| error.to_string())?;
        let body = bounded(answer, most).await.map_err(|error| error.to_string())?;
        if status.is_success() {
            return Ok(Ok(body));
        }
        // Only a code of the protocol is an answer for good; anything else, such as a proxy's own
        // error, may pass.
        let problem: ProblemBody = serde_json::from_slice(&body).unwrap_or_default();
        match Code::parse(&problem.code) {
            Some(code) if code != Code::Unavailable && status.is_client_error() => {
                let rejection = Rejection::new(code, problem.detail);
                Ok(Err(problem.concerns.into_iter().fold(rejection, Rejection::concerning)))
            }
            _ => Err(format!("status {status} {} {}", problem.code, problem.detail)),
        }
    }
}

impl AuthorityClients {
    /// Asks a job's only authority for its promise of a frozen set and the functional key at once: both messages, and the
    /// key of `len` bytes, which does not outlive its reader.
    pub(super) async fn release(
        &self,
        to: &Name,
        job: &Hash,
        request: &Message,
        (len, namespace): (u64, &str),
    ) -> anyhow::Result<([Message; 2], BlobReader)> {
        let answer = self
            .post(
                to,
                job,
                if len > WHOLE_BYTES as u64 { "releases/long" } else { "releases" },
                request,
            )
            .await?;
        let mut stream = BlobStream::of_response(answer);
        let header = stream.read_header(MESSAGE_BYTES).await?;
        let (promise, key): (Vec<u8>, Vec<u8>) = decode(&header)?;
        let (promise, key) = (Message::from_wire(&promise)?, Message::from_wire(&key)?);
        let Message::FuncKey(signed) = &key else { bail!("no functional key") };
        let info = bulk_info(&signed.peek()?.key);
        if info.len != len {
            bail!("the functional key has {} bytes; the job requires {len}", info.len);
        }
        let reader = stream.into_transient(info, (self.store.blobs(), namespace)).await?;
        Ok(([promise, key], reader))
    }

    /// Requests a functional key, and returns the authority's message and the key's bytes that follow it. No bytes follow if the
    /// authority has stored the key.
    pub(super) async fn request_key(
        &self,
        to: &Name,
        job: &Hash,
        request: &Message,
    ) -> anyhow::Result<(Message, Option<BlobStream>)> {
        let answer = self.post(to, job, "keys?chunks=true", request).await?;
        let Some(len) = BlobStream::read_message_len(&answer).filter(|len| *len <= MESSAGE_BYTES)
        else {
            return Ok((Message::from_wire(&bounded(answer, MESSAGE_BYTES).await?)?, None));
        };
        let mut stream = BlobStream::of_response(answer);
        Ok((Message::from_wire(&stream.read(len).await?)?, Some(stream)))
    }

    /// Sends a request to a route of a job once, and returns the response if it reports success.
    async fn post(
        &self,
        to: &Name,
        job: &Hash,
        route: &str,
        request: &Message,
    ) -> anyhow::Result<Response> {
        let url = self.url(to).context("its address is not known")?;
        let path = format!("{url}/v1/jobs/{job}/{route}");
        let asked = self.complete_post(&url, self.http.request(Method::POST, &path));
        let answer = quorate_runtime::ports::send(asked.body(request.to_wire())).await;
        let answer = answer.map_err(reqwest::Error::without_url)?;
        self.http.heard(&path, answer.headers());
        let status = answer.status();
        self.note_revocations(&url, answer.headers()).await?;
        if !status.is_success() {
            // The connection stays open for the next request once the body is read.
            bounded(answer, MESSAGE_BYTES).await?;
            bail!("status {status}");
        }
        Ok(answer)
    }
}

/// Files the removals of parties under the new address of each authority that has moved.
async fn move_removals(store: &Store) -> anyhow::Result<()> {
    let mut batch = Batch::new();
    for (old, new) in list_moves(store).await? {
        for (key, record) in store.list_records(REMOVED_PARTY, &format!("{old}/")).await? {
            batch = batch.del_record(REMOVED_PARTY, &key);
            if let Some(new) = &new {
                batch = batch.put_record(REMOVED_PARTY, &key.replacen(&old, new, 1), record);
            }
        }
    }
    if !batch.is_empty() {
        store.commit(batch).await?;
    }
    Ok(())
}

/// Pins an authority as its line said, when that line is newer than what is pinned.
async fn take_line(store: &Store, service: &KnownService) -> anyhow::Result<()> {
    let Some(key) = keys::pinned(store, &service.name).await? else { return Ok(()) };
    let taken = encode(&key);
    if store.get_record(AUTHORITY_LINE, &service.url).await?.as_ref() == Some(&taken) {
        return Ok(());
    }
    let info = AuthorityInfo::new(&service.tenant, &key);
    let batch = Batch::new().put_record(AUTHORITY, &service.url, serde_json::to_vec(&info)?);
    Ok(store.commit(batch.put_record(AUTHORITY_LINE, &service.url, taken)).await?)
}

/// A span of time as people say it.
fn spoken(ms: u64) -> String {
    let seconds = (ms + 500) / 1000;
    let rounded = |unit: u64| (seconds + unit / 2) / unit;
    match seconds {
        0..=119 => format!("{seconds} seconds"),
        120..=7199 => format!("{} minutes", rounded(60)),
        7200..=172_799 => format!("{} hours", rounded(3600)),
        _ => format!("{} days", rounded(86_400)),
    }
}
