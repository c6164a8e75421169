//! What bank and network share: a stored machine, an outbox, and a box of letters at the aggregator.

use std::collections::BTreeMap;
use std::time::Duration;

use quorate_crypto::merkle::Hash;
use quorate_protocols::machine::{Output, Peer};
use quorate_protocols::pv4fad::aggregator::PaymentsAggregatorJob;
use quorate_protocols::pv4fad::bank::BankJob;
use quorate_protocols::pv4fad::messages::RelayedMessage;
use quorate_protocols::pv4fad::network::NetworkJob;
use quorate_protocols::pv4fad::relay::{PaymentsMessage, RelayDelivery};
use quorate_protocols::pv4fad::{Envelope, Keep, PaymentsJob, blob_hash};
use quorate_protocols::rejection::{Code, Rejection};
use quorate_protocols::round::messages::Message as Control;
use quorate_protocols::stored::Stored;
use quorate_protocols::wire::{Name, Signed, decode, encode};
use quorate_runtime::kept::JobBlobs;
use serde::{Deserialize, Serialize};

use super::mailbox::Mailbox;
use crate::accountant::BudgetError;
use crate::api::Hex32;
use crate::error::PartyError;
use crate::event::PartyEvent;
use crate::host::{Host, HostStep};
use crate::peers::{AGGREGATOR, CallReply, Peers};
use crate::policy::Policy;
use crate::records::{OUT, PIECE};
use crate::store::{Batch, StoreError};
use crate::transport::CallError;
use crate::work::Compiled;

/// What is not taken now is sent again after so long.
pub(super) const AGAIN: Duration = Duration::from_millis(300);

/// An output of a bank's or the network's machine.
pub(super) type PaymentsOutput = Output<RelayedMessage, Keep>;

/// The piece that every machine has.
const MACHINE: &str = "machine";
/// Before the number of a query, in the name of its piece.
const QUERY: &str = "query-";

/// What is stored of a role with every letter; the pieces of its machine are, where they changed.
#[derive(Clone, Copy, Default, Serialize, Deserialize)]
struct LetterCounters {
    /// Number of the last letter that was handled.
    handled: u64,
    /// Number of the next letter that is sent.
    next: u64,
}

/// These states have no format header.
impl Stored for LetterCounters {
    fn to_state(&self) -> Vec<u8> {
        encode(self)
    }

    fn from_state(state: &[u8]) -> Result<Self, Rejection> {
        decode(state)
    }
}

/// A machine that is stored in pieces.
pub(super) trait Pieces: Clone {
    /// The pieces, by name.
    fn pieces(&mut self) -> Result<BTreeMap<String, Vec<u8>>, StoreError>;

    /// The machine of these pieces.
    fn whole(pieces: BTreeMap<String, Vec<u8>>) -> Result<Self, StoreError>;
}

impl Pieces for BankJob {
    fn pieces(&mut self) -> Result<BTreeMap<String, Vec<u8>>, StoreError> {
        let machine = postcard::to_vec(self).map_err(|_| StoreError::BadNumber)?;
        Ok(BTreeMap::from([(MACHINE.to_owned(), machine)]))
    }

    fn whole(pieces: BTreeMap<String, Vec<u8>>) -> Result<Self, StoreError> {
        let machine =
            pieces.get(MACHINE).ok_or_else(|| StoreError::missing(MACHINE, "payments"))?;
        postcard::from_bytes(machine).map_err(|_| StoreError::BadNumber)
    }
}

impl Pieces for NetworkJob {
    fn pieces(&mut self) -> Result<BTreeMap<String, Vec<u8>>, StoreError> {
        let (training, queries) = self.to_pieces();
        let named = |(number, query)| (format!("{QUERY}{number:020}"), query);
        let mut pieces: BTreeMap<String, Vec<u8>> = queries.into_iter().map(named).collect();
        pieces.insert(MACHINE.to_owned(), training);
        Ok(pieces)
    }

    fn whole(mut pieces: BTreeMap<String, Vec<u8>>) -> Result<Self, StoreError> {
        let training =
            pieces.remove(MACHINE).ok_or_else(|| StoreError::missing(MACHINE, "payments"))?;
        let number = |name: &str| name.strip_prefix(QUERY).and_then(|number| number.parse().ok());
        let query = |(name, query): (String, _)| {
            number(&name).map(|number: u64| (number, query)).ok_or(StoreError::BadNumber)
        };
        let queries = pieces.into_iter().map(query).collect::<Result<Vec<_>, _>>()?;
        Self::from_pieces(&training, queries).map_err(|_| StoreError::BadNumber)
    }
}

/// A role's machine in its store.
pub(super) struct StoredRole<'a, M> {
    pub(super) peers: &'a Peers,
    pub(super) policy: &'a Policy,
    pub(super) kept: JobBlobs,
    kind: &'static str,
    id: String,
    job: PaymentsJob,
    machine: M,
    /// `None` until the first step is stored.
    host: Option<Host<LetterCounters>>,
    /// Hashes of the pieces as they are stored.
    pieces: BTreeMap<String, Hash>,
}

/// How sending went.
pub(super) enum SendOutcome {
    /// Everything left.
    All,
    /// The aggregator takes no more now.
    Later,
    /// An answer, which is handled in the commit that `also` joins.
    Answer(Box<RelayedMessage>, Batch),
}

/// How a commit went.
pub(super) enum Committed {
    /// It is stored.
    Done,
    /// A ledger refuses: nothing is stored.
    Spent(Rejection),
}

impl<'a, M: Pieces> StoredRole<'a, M> {
    /// Takes up what is stored, or stores the state that `fresh` makes with what it says.
    pub(super) async fn open(
        peers: &'a Peers,
        policy: &'a Policy,
        (kind, id): (&'static str, &str),
        job: PaymentsJob,
        fresh: impl FnOnce() -> Result<(M, Vec<PaymentsOutput>), PartyError>,
    ) -> Result<Self, PartyError> {
        let kept = JobBlobs::new(&peers.store, id);
        let id = id.to_owned();
        let host = Host::load(&peers.store, kind, &id).await?;
        if host.is_some() {
            let prefix = format!("{id}/");
            let known = peers.store.list_records(PIECE, &prefix).await?.into_iter();
            let known = known.filter_map(|(key, bytes)| {
                key.strip_prefix(&prefix).map(|name| (name.to_owned(), bytes))
            });
            let known: BTreeMap<String, Vec<u8>> = known.collect();
            let hashes = known.iter().map(|(name, bytes)| (name.clone(), blob_hash(bytes)));
            let pieces = hashes.collect();
            let machine = M::whole(known)?;
            return Ok(Self { peers, policy, kept, kind, id, job, machine, host, pieces });
        }
        let (machine, said) = fresh()?;
        let (pieces, first) = (BTreeMap::new(), machine.clone());
        let mut role = Self { peers, policy, kept, kind, id, job, machine: first, host, pieces };
        role.commit(machine, said, None, Batch::new()).await?;
        Ok(role)
    }

    pub(super) const fn machine(&self) -> &M {
        &self.machine
    }

    fn counters(&self) -> LetterCounters {
        self.host.as_deref().copied().unwrap_or_default()
    }

    /// Stores a step: the new state, what it keeps and says, and the letter it handled.
    pub(super) async fn commit(
        &mut self,
        mut machine: M,
        said: Vec<PaymentsOutput>,
        letter: Option<u64>,
        also: Batch,
    ) -> Result<Committed, PartyError> {
        let mut batch = also;
        let mut next = self.counters().next;
        let (mut booked, mut refused) = (Vec::new(), Vec::new());
        for output in said {
            match output {
                Output::Send { to, message } => {
                    let out = self.address(&to, message)?.to_wire();
                    batch = batch.put_record(OUT, &self.out_key(next), out);
                    next += 1;
                }
                Output::Work(keep) => batch = self.kept.put(batch, &keep),
                Output::Reject(rejection) => refused.push(rejection),
                Output::Log(_) | Output::Charge(_) | Output::Refund(_) => booked.push(output),
            }
        }
        let mut pieces = BTreeMap::new();
        for (name, bytes) in machine.pieces()? {
            let hash = blob_hash(&bytes);
            if self.pieces.get(&name) != Some(&hash) {
                batch = batch.put_record(PIECE, &format!("{}/{name}", self.id), bytes);
            }
            pieces.insert(name, hash);
        }
        for gone in self.pieces.keys().filter(|name| !pieces.contains_key(*name)) {
            batch = batch.del_record(PIECE, &format!("{}/{gone}", self.id));
        }
        let counters = LetterCounters { handled: letter.unwrap_or(self.counters().handled), next };
        let recorder = self.policy.ledger.recorder(&self.id);
        let stored = match &mut self.host {
            Some(host) => {
                host.apply(recorder, HostStep::new(counters, booked, batch)).await.map(drop)
            }
            None => {
                let created = Host::create(recorder, self.kind, counters, &booked, batch).await;
                created.map(|host| self.host = Some(host))
            }
        };
        match stored {
            Ok(()) => {}
            Err(BudgetError::Refused(rejection)) => return Ok(Committed::Spent(rejection)),
            Err(BudgetError::Store(error)) => return Err(error.into()),
        }
        (self.machine, self.pieces) = (machine, pieces);
        for Rejection { code, detail, .. } in refused {
            self.peers.report(&PartyEvent::Refused { code: code.as_str().to_owned(), detail });
        }
        Ok(Committed::Done)
    }

    fn out_key(&self, number: u64) -> String {
        format!("{}/{number:012}", self.id)
    }

    /// A message as it travels.
    fn address(&self, to: &Peer, message: RelayedMessage) -> Result<Control, Rejection> {
        match (to, message) {
            (Peer::Aggregator, RelayedMessage::Assigned(assigned)) => {
                Ok(Control::Payments(PaymentsMessage::Assigned(assigned)))
            }
            (Peer::Aggregator, _) => {
                Err(Rejection::new(Code::WrongState, "nothing for the aggregator"))
            }
            (Peer::Authority(name), message) => {
                self.seal((&self.job.authority.exchange, name), &message)
            }
            (Peer::Party(name), message) => {
                let network = &self.job.network;
                let entry = if *name == network.party { network } else { self.job.bank(name)? };
                self.seal((&entry.exchange, name), &message)
            }
        }
    }

    fn seal(
        &self,
        to: (&quorate_crypto::keys::ExchangeKey, &Name),
        message: &RelayedMessage,
    ) -> Result<Control, Rejection> {
        let me = (self.peers.keys.identity.as_ref(), &self.peers.name);
        let letter = Envelope::seal(self.job.manifest, me, to, message)?;
        Ok(Control::Payments(PaymentsMessage::Letter(letter.signed().clone())))
    }

    /// Sends what the outbox holds, in order.
    pub(super) async fn send(&self) -> Result<SendOutcome, PartyError> {
        let store = &self.peers.store;
        let mut gone = Batch::new();
        let mut sent = SendOutcome::All;
        for key in store.list_keys(OUT, &format!("{}/", self.id)).await? {
            let Some(out) = store.get_record(OUT, &key).await? else { continue };
            match self.peers.tell(&self.job_id(), "payments", out).await? {
                CallReply::Taken(answer) if answer.is_empty() => gone = gone.del_record(OUT, &key),
                CallReply::Taken(answer) => {
                    let Control::Payments(PaymentsMessage::Logged(logged)) =
                        Control::from_wire(&answer)?
                    else {
                        let why = "no answer to this message".to_owned();
                        return Err(CallError::BadAnswer { peer: AGGREGATOR.into(), why }.into());
                    };
                    let also = Batch::new().del_record(OUT, &key);
                    sent = SendOutcome::Answer(Box::new(RelayedMessage::Logged(logged)), also);
                    break;
                }
                // The job is over, as the next look at the box says.
                CallReply::Refused => gone = gone.del_record(OUT, &key),
                CallReply::Later => {
                    sent = SendOutcome::Later;
                    break;
                }
            }
        }
        if !gone.is_empty() {
            store.commit(gone).await?;
        }
        Ok(sent)
    }

    /// Looks into the box, waiting for a letter for a while; what was handled is erased there.
    pub(super) async fn collect(
        &self,
        wait: Duration,
        sent: &SendOutcome,
    ) -> Result<RelayDelivery, PartyError> {
        let wait = if matches!(sent, SendOutcome::Later) { wait.min(AGAIN) } else { wait };
        self.listen(wait).await
    }

    /// As [`StoredRole::collect`], but the role can go on sending while the request waits.
    pub(super) fn listen(&self, wait: Duration) -> Compiled<'a, RelayDelivery> {
        Box::pin(self.mailbox().collect(self.counters().handled, wait))
    }

    /// The message in a letter; a letter that is none is stored as handled, so that it is erased.
    pub(super) async fn read(
        &mut self,
        number: u64,
        letter: &Signed<Envelope>,
    ) -> Result<Option<RelayedMessage>, PartyError> {
        let opened =
            PaymentsAggregatorJob::new(self.job.clone()).route(letter).and_then(|(_, letter)| {
                match letter.to == self.peers.name {
                    true => letter.open(&self.peers.keys.identity),
                    false => Err(Rejection::new(
                        Code::UnknownParty,
                        "a relayed message for another receiver",
                    )),
                }
            });
        match opened {
            Ok(message) => Ok(Some(message)),
            Err(rejection) => {
                let machine = self.machine.clone();
                self.commit(machine, vec![Output::Reject(rejection)], Some(number), Batch::new())
                    .await?;
                Ok(None)
            }
        }
    }

    pub(super) fn mailbox(&self) -> Mailbox<'a> {
        Mailbox { peers: self.peers, job: self.job.manifest }
    }

    /// The write that erases what the job leaves here but its machine.
    pub(super) fn erase(&self, batch: Batch) -> Batch {
        self.kept.erase(batch).del_records(OUT, &format!("{}/", self.id))
    }

    /// The job's id.
    pub(super) fn manifest(&self) -> Hash {
        self.job.manifest
    }

    fn job_id(&self) -> Hex32 {
        Hex32::from(self.job.manifest)
    }
}
