//! A bank's process: it counts the accounts of each query in the forest's ledger, and encrypts their classes.

use anyhow::Context as _;
use quorate_client::internal::{Arrival, LabelJob, RequestedAccounts};
use quorate_crypto::keys::VerifyKey;
use quorate_crypto::merkle::{Hash, hash_parts};
use quorate_models::payments::bank::AccountBook;
use quorate_protocols::pv4fad::Side;
use quorate_protocols::rejection::{Code, Rejection};
use quorate_protocols::wire::{Signed, decode, decode_own, encode};

use super::Progress;
use super::letters::{Content, KeyOffer, LABELS_PER_KEY, LIMIT_REACHED, Letter, send};
use crate::bank::{TfhePublicKey, encrypt_classes};
use crate::table::Answers;
use crate::wire::{AskedAccount, Header, MessageKind, asked_accounts, side_byte};

/// A question under a key that the key holder has made for it.
struct Question {
    key: TfhePublicKey,
    header: Header,
    rows: Vec<AskedAccount>,
}

impl Question {
    /// # Security
    /// Under a key of its own, the network could read the answer.
    fn check(
        job: Hash,
        holder: &VerifyKey,
        offer: &Signed<KeyOffer>,
        ask: &[u8],
    ) -> Result<Self, Rejection> {
        let offer = offer.verify(holder)?;
        let key = TfhePublicKey::from_bytes(&offer.public)?;
        let (header, payload) = Header::parse(ask, MessageKind::FlagAsk, Some(key.id()))?;
        if offer.job != job || offer.query != header.query.0 || key.answers() != Answers::Labels {
            return Err(Rejection::new(
                Code::WrongLabel,
                "the key is not for the labels of this query",
            ));
        }
        if header.len() > LABELS_PER_KEY {
            return Err(Rejection::new(Code::WrongLength, "too many accounts for one key"));
        }
        Ok(Self { key, header, rows: asked_accounts(&header, payload)? })
    }

    /// Returns the answer once its accounts are counted. A repeated question gets the stored bytes.
    async fn answer(
        &self,
        job: &LabelJob<'_>,
        book: &AccountBook,
        asked: Hash,
    ) -> anyhow::Result<Result<Vec<u8>, Rejection>> {
        let record = format!("answer-{}", self.header.detail);
        let stored = job.load(&record).await?.map(|stored| decode_own(&stored)).transpose()?;
        let (before, answer, count): (Option<Hash>, Vec<u8>, u64) = stored.unwrap_or_default();
        if before == Some(asked) {
            return Ok(Ok(answer));
        }
        // The authority has booked no more than the job's total.
        let count = count.saturating_add(self.header.rows.into());
        if count > job.spec().queries.total {
            return Ok(Err(Rejection::new(Code::BudgetSpent, LIMIT_REACHED)));
        }
        let answer = encrypt_classes(&self.key, book, self.header, &self.rows)?;
        let accounts =
            Vec::from_iter(self.rows.iter().map(|row| job.rules.identify_account(&row.account)));
        let stored = encode(&(Some(asked), &answer, count));
        Ok(job.save(&record, stored, &accounts).await?.map(|()| answer))
    }
}

pub(super) async fn run(
    mut job: LabelJob<'_>,
    book: AccountBook,
    progress: Progress,
) -> anyhow::Result<()> {
    let (book, mut asked) = (&book.under(job.rules), RequestedAccounts::default());
    let network = job.spec().network.clone();
    let holder = job.find_keys(job.spec().find_key_holder().context("no key holder")?)?.verify;
    progress.say("progress", "answering the network's queries");
    loop {
        let letter = match job.receive(job.patience()).await? {
            Arrival::Ended(outcome) => {
                asked
                    .count()
                    .list_warnings()
                    .iter()
                    .for_each(|doubt| progress.say("warning", doubt));
                return Ok(job.end(&outcome).await?);
            }
            Arrival::Letter(from, bytes) if from == network => decode::<Letter>(&bytes).ok(),
            Arrival::Letter(..) | Arrival::Nothing => None,
        };
        let Some(Letter { query, content: Content::FlagAsk(offer, ask) }) = letter else {
            continue;
        };
        let answer = match Question::check(job.id(), &holder, &offer, &ask) {
            Ok(question) => {
                let side = if question.header.detail == side_byte(Side::Ordering) {
                    Side::Ordering
                } else {
                    Side::Beneficiary
                };
                question.rows.iter().for_each(|row| asked.add(book, side, &row.account, &row.name));
                question.answer(&job, book, hash_parts("quorate/tfhe-ask/1", &[&ask])).await?
            }
            Err(rejection) => Err(rejection),
        };
        let answer = answer.inspect_err(|why| progress.say("refused", &why.to_string()));
        let content = answer.map_or_else(Content::Refused, |flags| Content::Flags(flags.into()));
        send(&job, &network, query, content).await?;
    }
}

#[cfg(test)]
mod tests {
    use quorate_crypto::keys::Identity;

    use super::*;
    use crate::parameters::DIMENSION;
    use crate::wire::{QueryId, flag_ask};

    #[test]
    fn a_bank_encrypts_only_under_the_key_holders_key_for_the_labels_of_this_query() {
        let [holder, network] = [1, 2].map(|byte| Identity::from_bytes(&[byte; 64]));
        let check = |signer: &Identity, job: u8, query: u8, answers: Answers| {
            let (key, public) = TfhePublicKey::message(answers, &[0; 2 * DIMENSION], [0; 32]);
            let offer =
                KeyOffer { job: Hash([job; 32]), query: [query; 16], public: public.into() };
            let row = AskedAccount { account: "A".into(), name: String::new() };
            let ask = flag_ask(key, QueryId([1; 16]), Side::Ordering, &[&row]).unwrap();
            let offer = Signed::sign(offer, signer).signed().clone();
            Question::check(Hash([1; 32]), &holder.verify_key(), &offer, &ask)
                .err()
                .map(|why| why.code)
        };
        assert_eq!(check(&holder, 1, 1, Answers::Labels), None);
        assert_eq!(check(&network, 1, 1, Answers::Labels), Some(Code::BadSignature));
        for (job, query, answers) in
            [(2, 1, Answers::Labels), (1, 2, Answers::Labels), (1, 1, Answers::Scores)]
        {
            assert_eq!(check(&holder, job, query, answers), Some(Code::WrongLabel));
        }
    }
}
