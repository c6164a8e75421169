//! Calls to the aggregator's routes of one job.

use bytes::Bytes;
use quorate_protocols::round::messages::{Message, Receipt, SubmitHeader};
use quorate_protocols::wire::{MAX_MESSAGE_BYTES, Signed};

use super::state::AGGREGATOR;
use super::{PartyCore, PartyError, PartyEvent};
use crate::api::Hex32;
use crate::blob::{BlobReader, Transfer, upload};
use crate::transport::{Ask, CallError};

/// Few attempts per request: between them the run looks whether the attempt is still open.
pub(super) fn quick() -> Transfer {
    Transfer { attempts: 3, ..Transfer::default() }
}

/// What became of a call; whoever made it decides whether to make it again.
pub(super) enum CallReply<T> {
    /// It was answered.
    Taken(T),
    /// It is refused, and will be: the next view tells more.
    Refused,
    /// Nobody answered.
    Later,
}

impl PartyCore {
    /// Sends a message to a route of a job, once.
    pub(super) async fn tell(
        &self,
        job: &Hex32,
        route: &str,
        message: Vec<u8>,
    ) -> Result<CallReply<Bytes>, PartyError> {
        let ask = Ask::post(format!("{}/{route}", self.job_url(job)), message);
        self.reply(self.http.once(AGGREGATOR, &ask, MAX_MESSAGE_BYTES).await)
    }

    /// As [`PartyCore::tell`], and again for as long as nobody answers and this party is patient.
    pub(super) async fn insist(
        &self,
        job: &Hex32,
        route: &str,
        message: Vec<u8>,
    ) -> Result<CallReply<Bytes>, PartyError> {
        let ask = Ask::post(format!("{}/{route}", self.job_url(job)), message);
        self.reply(self.http.insist(AGGREGATOR, &ask, MAX_MESSAGE_BYTES).await)
    }

    /// Uploads an object under its signed header, and returns the receipt.
    pub(super) async fn upload(
        &self,
        job: &Hex32,
        header: &Signed<SubmitHeader>,
        object: &BlobReader,
    ) -> Result<CallReply<Signed<Receipt>>, PartyError> {
        let fields = header.peek()?;
        let (label, party) = (Hex32::from(fields.label), &fields.party);
        let url = format!("{}/submissions/{label}/{party}", self.job_url(job));
        let sent = upload(self.http.connections(), &url, &header.to_wire(), object, &quick()).await;
        let sent = match sent {
            Ok(answer) => Ok(answer),
            Err(error) => Err(CallError::of_bulk(AGGREGATOR, error)?),
        };
        match self.reply(sent)? {
            CallReply::Taken(answer) => match Message::from_wire(&answer)? {
                Message::Receipt(receipt) => Ok(CallReply::Taken(receipt)),
                _ => {
                    let why = "no receipt".to_owned();
                    Err(CallError::BadAnswer { peer: AGGREGATOR.to_owned(), why }.into())
                }
            },
            CallReply::Refused => Ok(CallReply::Refused),
            CallReply::Later => Ok(CallReply::Later),
        }
    }

    /// Reports why a call was not taken.
    fn reply<T>(&self, sent: Result<T, CallError>) -> Result<CallReply<T>, PartyError> {
        match sent {
            Ok(answer) => Ok(CallReply::Taken(answer)),
            Err(CallError::Refused { problem, .. }) => {
                let (code, detail) = (problem.code, problem.detail);
                self.report(&PartyEvent::Refused { code, detail });
                Ok(CallReply::Refused)
            }
            Err(error) if error.is_transient() => {
                self.report(&PartyEvent::Waiting { why: error.to_string() });
                Ok(CallReply::Later)
            }
            Err(error) => Err(error.into()),
        }
    }
}
