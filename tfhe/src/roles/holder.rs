//! The key holder's process: it makes a key for each query, decrypts once, and forgets the key.

use std::io::Write as _;
use std::process::{Command, Stdio};

use anyhow::{Context as _, ensure};
use quorate_client::internal::{Arrival, LabelJob};
use quorate_crypto::secret::Secret;
use quorate_protocols::rejection::{Code, Rejection};
use quorate_protocols::wire::{decode, decode_own, encode};
use zeroize::Zeroizing;

use super::Progress;
use super::letters::{Content, KeyOffer, LABELS_PER_KEY, LIMIT_REACHED, Letter, send};
use crate::bank::TfhePublicKey;
use crate::holder::{FreshKey, decrypt, unpack};
use crate::parameters::DIMENSION;
use crate::table::Answers;
use crate::wire::{HEADER, Header, KeyId, MessageKind, OPEN_ROW_BYTES, exact};

/// The bytes of the evaluation key in one letter.
const PART_BYTES: usize = 3 << 20;
const PUBLIC_BYTES: usize = HEADER + 8 * 2 * DIMENSION + 32;
/// The record with the number of labels that this job has decrypted.
const DECRYPTED: &str = "decrypted";

/// A secret key that exists only in memory, until its one question.
struct OneTimeKey {
    id: KeyId,
    secret: Secret<Vec<u32>>,
}

impl OneTimeKey {
    /// Returns the number of labels in a question and its answer, unless it asks for more than are `left`.
    fn decrypt(self, ask: &[u8], left: u64) -> Result<(u64, Vec<u8>), Rejection> {
        let (header, payload) = Header::parse(ask, MessageKind::OpenAsk, Some(self.id))?;
        exact(payload, header.len() * OPEN_ROW_BYTES)?;
        if header.len() > LABELS_PER_KEY {
            let why = format!("one key decrypts at most {LABELS_PER_KEY} labels");
            return Err(Rejection::new(Code::WrongLength, why));
        }
        if u64::from(header.rows) > left {
            return Err(Rejection::new(Code::BudgetSpent, LIMIT_REACHED));
        }
        Ok((header.rows.into(), decrypt(&self.secret, Answers::Labels, header, payload)))
    }
}

/// Writes a new key: the public key, the evaluation key and the secret.
pub(super) fn print_key() -> anyhow::Result<()> {
    let FreshKey { public, evaluation, bits, .. } = FreshKey::generate(Answers::Labels)?;
    let mut output = std::io::stdout().lock();
    [&public, &evaluation, &*bits].into_iter().try_for_each(|bytes| output.write_all(bytes))?;
    Ok(output.flush()?)
}

/// Returns a key with its public and its evaluation key. A child process makes them, because `tfhe` wipes no memory.
fn make_key() -> anyhow::Result<(OneTimeKey, Vec<u8>, Vec<u8>)> {
    let mut child = Command::new(std::env::current_exe()?);
    let output = child.arg("make-key").stdin(Stdio::null()).stderr(Stdio::inherit()).output()?;
    ensure!(output.status.success(), "the key generation ended with {}", output.status);
    let printed = Zeroizing::new(output.stdout);
    let (public, rest) = printed.split_at_checked(PUBLIC_BYTES).context("a short key")?;
    let (evaluation, bits) = rest.split_last_chunk::<{ DIMENSION / 8 }>().context("a short key")?;
    let key = OneTimeKey { id: TfhePublicKey::from_bytes(public)?.id(), secret: unpack(bits) };
    Ok((key, public.to_vec(), evaluation.to_vec()))
}

pub(super) async fn run(mut job: LabelJob<'_>, progress: Progress) -> anyhow::Result<()> {
    let (network, total) = (job.spec().network.clone(), job.spec().queries.total);
    let stored = job.load(DECRYPTED).await?;
    let mut decrypted: u64 = stored.map_or(Ok(0), |bytes| decode_own(&bytes))?;
    let mut key: Option<([u8; 16], OneTimeKey)> = None;
    loop {
        let letter = match job.receive(job.patience()).await? {
            Arrival::Ended(outcome) => return Ok(job.end(&outcome).await?),
            Arrival::Letter(from, bytes) if from == network => decode::<Letter>(&bytes).ok(),
            Arrival::Letter(..) | Arrival::Nothing => None,
        };
        let Some(Letter { query, content }) = letter else { continue };
        let answer = match content {
            Content::WantKey => {
                let (secret, public, evaluation) = tokio::task::block_in_place(make_key)?;
                key = Some((query, secret));
                for (offset, part) in (0..).step_by(PART_BYTES).zip(evaluation.chunks(PART_BYTES)) {
                    send(&job, &network, query, Content::KeyPart(offset, part.to_vec().into()))
                        .await?;
                }
                Content::Key(job.sign(KeyOffer { job: job.id(), query, public: public.into() }))
            }
            Content::OpenAsk(ask) => {
                let gone = || Rejection::new(Code::KeysRetired, "the key of this query is gone");
                let key = key.take_if(|(of, _)| *of == query).ok_or_else(gone);
                match key.and_then(|(_, key)| key.decrypt(&ask, total.saturating_sub(decrypted))) {
                    Ok((labels, opened)) => {
                        decrypted += labels;
                        job.save(DECRYPTED, encode(&decrypted), &[]).await??;
                        let detail =
                            format!("decrypted {decrypted} of at most {total} masked labels");
                        progress.say("progress", &detail);
                        Content::Opened(opened.into())
                    }
                    Err(rejection) => Content::Refused(rejection),
                }
            }
            _ => continue,
        };
        send(&job, &network, query, answer).await?;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::wire::QueryId;

    #[test]
    fn a_key_decrypts_only_its_own_question_and_only_within_both_limits() {
        let answer = |key: u8, rows: usize, left: u64| {
            let header =
                Header::of_query(MessageKind::OpenAsk, 0, KeyId([key; 16]), QueryId([0; 16]), rows);
            let ask = [header.unwrap().begin(0), vec![0; rows * OPEN_ROW_BYTES]].concat();
            let key = OneTimeKey { id: KeyId([1; 16]), secret: unpack(&[0; DIMENSION / 8]) };
            key.decrypt(&ask, left).map(|(labels, _)| labels).map_err(|rejection| rejection.code)
        };
        assert_eq!(answer(1, 128, 128), Ok(128));
        assert_eq!(answer(1, 129, 1000), Err(Code::WrongLength));
        assert_eq!(answer(1, 128, 127), Err(Code::BudgetSpent));
        assert_eq!(answer(2, 1, 1000), Err(Code::WrongLabel));
    }
}
