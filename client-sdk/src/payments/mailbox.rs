//! A party's calls to the aggregator's relay of one payments job.

use std::time::Duration;

use quorate_crypto::merkle::Hash;
use quorate_protocols::pv4fad::relay::{Close, Collect, PaymentsMessage, RelayDelivery};
use quorate_protocols::rejection::{Code, Rejection};
use quorate_protocols::round::messages::Message;
use quorate_protocols::wire::{MAX_MESSAGE_BYTES, Signed};

use crate::error::PartyError;
use crate::peers::{AGGREGATOR, Peers};
use crate::transport::{Ask, CallError};

#[derive(Clone, Copy)]
pub(super) struct Mailbox<'a> {
    pub(super) peers: &'a Peers,
    pub(super) job: Hash,
}

impl Mailbox<'_> {
    fn post(self, message: PaymentsMessage) -> Ask {
        let url = format!("{}/payments", self.peers.job_url(&self.job.into()));
        Ask::post(url, Message::Payments(message).to_wire())
    }

    /// Waits for the letters that follow the number `after`, and erases the others.
    pub(super) async fn collect(
        self,
        after: u64,
        wait: Duration,
    ) -> Result<RelayDelivery, PartyError> {
        let wait_ms = u64::try_from(wait.as_millis()).unwrap_or(u64::MAX);
        let collect = Collect { job: self.job, party: self.peers.name.clone(), after, wait_ms };
        let collect = Signed::sign(collect, &self.peers.keys.identity).signed().clone();
        let ask = self.post(PaymentsMessage::Collect(collect)).allow_wait(wait);
        let answer = self.peers.http.insist(AGGREGATOR, &ask, MAX_MESSAGE_BYTES + 64).await?;
        let Message::Payments(PaymentsMessage::Mail(mut mail)) = Message::from_wire(&answer)?
        else {
            let why = "no mail".to_owned();
            return Err(CallError::BadAnswer { peer: AGGREGATOR.into(), why }.into());
        };
        mail.letters.retain(|(number, _)| *number > after);
        Ok(mail)
    }

    /// Sends a message until it is answered. A job that is over takes none, which is no error.
    pub(super) async fn tell(self, message: PaymentsMessage) -> Result<(), PartyError> {
        match self.peers.http.insist(AGGREGATOR, &self.post(message), MAX_MESSAGE_BYTES).await {
            Err(error) if error.is(Code::WrongState) => Ok(()),
            done => Ok(done.map(drop)?),
        }
    }

    /// Ends the job, as its network.
    pub(super) async fn close(self, failure: Option<Rejection>) -> Result<(), PartyError> {
        let close = Signed::sign(Close { job: self.job, failure }, &self.peers.keys.identity);
        self.tell(PaymentsMessage::Close(close.signed().clone())).await
    }
}
