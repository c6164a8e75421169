//! The network's process: it takes its payments through the banks and the key holder, one key at a time.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::time::Instant;

use anyhow::{Context as _, bail, ensure};
use quorate_client::clock::os_rng;
use quorate_client::internal::{
    Arrival, LabelJob, PaymentFile, PaymentScore, count_unscored, name_accounts,
};
use quorate_client::party::PartyError;
use quorate_client::result_file::replace_file;
use quorate_models::payments::record::Payment;
use quorate_protocols::job::Outcome;
use quorate_protocols::pv4fad::Side;
use quorate_protocols::pv4fad::forest::ONE;
use quorate_protocols::rejection::Code;
use quorate_protocols::wire::{Name, Signed, decode, decode_own, encode};
use rand_core::Rng as _;
use tokio::task::block_in_place;

use super::Progress;
use super::letters::{Content, KeyOffer, LABELS_PER_KEY, LIMIT_REACHED, Letter, send};
use crate::network::{EncryptedRow, Network, RowSide, TfheQuery};
use crate::table::AnswerTable;
use crate::wire::{AskedAccount, MAX_TEXT, QueryId};

/// How often a batch is asked, if the key holder restarts in its middle.
const ATTEMPTS: usize = 3;
/// More bytes than an evaluation key has.
const MOST_KEY_BYTES: usize = 64 << 20;

/// A payment's label, or why it has none.
type Verdict = Result<bool, String>;

/// A payment and its label for each pair of classes.
type Row<'a> = (&'a Payment, AnswerTable);

struct LabelRun<'a> {
    job: LabelJob<'a>,
    holder: Name,
    /// The banks that have not answered in time. They are not asked again.
    absent: BTreeSet<Name>,
}

impl LabelRun<'_> {
    /// Returns the next letter about a `query`, unless none arrives before the `deadline`.
    async fn receive(
        &mut self,
        query: [u8; 16],
        deadline: Instant,
    ) -> anyhow::Result<Option<(Name, Content)>> {
        while let Some(wait) = deadline.checked_duration_since(Instant::now()) {
            match self.job.receive(wait).await? {
                Arrival::Ended(outcome) => return Err(PartyError::Ended((&outcome).into()).into()),
                Arrival::Letter(from, bytes) => {
                    if let Some(letter) = decode::<Letter>(&bytes).ok().filter(|l| l.query == query)
                    {
                        return Ok(Some((from, letter.content)));
                    }
                }
                Arrival::Nothing => {}
            }
        }
        Ok(None)
    }

    async fn hear_holder(&mut self, query: [u8; 16]) -> anyhow::Result<Content> {
        let deadline = Instant::now() + self.job.patience();
        while let Some((from, content)) = self.receive(query, deadline).await? {
            if from == self.holder {
                return Ok(content);
            }
        }
        bail!("{} did not answer in time; once it runs, the same command continues", self.holder)
    }

    async fn fetch_key(&mut self, query: [u8; 16]) -> anyhow::Result<(Signed<KeyOffer>, Network)> {
        send(&self.job, &self.holder, query, Content::WantKey).await?;
        let mut evaluation = Vec::new();
        loop {
            match self.hear_holder(query).await? {
                Content::KeyPart(offset, part) => {
                    // A key holder that has restarted begins with another key.
                    evaluation.truncate(usize::try_from(offset)?);
                    evaluation.extend_from_slice(&part);
                    ensure!(evaluation.len() <= MOST_KEY_BYTES, "the key holder's key is too long");
                }
                Content::Key(offer) => {
                    let public = offer.peek()?.public;
                    return Ok((offer, block_in_place(|| Network::new(&public, &evaluation))?));
                }
                _ => {}
            }
        }
    }

    /// Collects the banks' flags, and returns why each bank that has sent none has not.
    async fn ask_banks(
        &mut self,
        query: &mut TfheQuery<'_>,
        offer: &Signed<KeyOffer>,
    ) -> anyhow::Result<BTreeMap<String, String>> {
        let (id, banks) = (offer.peek()?.query, self.job.spec().banks.clone());
        let mut waiting: BTreeMap<Name, (u32, usize)> = BTreeMap::new();
        for (number, _, ask) in query.asks()? {
            let bank = banks.get(number as usize).context("no such bank")?;
            send(&self.job, bank, id, Content::FlagAsk(offer.clone(), ask.into())).await?;
            waiting.entry(bank.clone()).or_insert((number, 0)).1 += 1;
        }
        let (mut faults, deadline) = (BTreeMap::new(), Instant::now() + self.job.patience());
        let mut seen = BTreeSet::new();
        while !waiting.is_empty() {
            let Some((bank, content)) = self.receive(id, deadline).await? else { break };
            let Some((number, open)) = waiting.get_mut(&bank) else { continue };
            let fault = match content {
                // A bank that has restarted repeats its answers.
                Content::Flags(flags) if !seen.insert((*number, flags.clone())) => continue,
                Content::Flags(flags) => {
                    let is_taken = |side| query.accept(*number, side, &flags).is_ok();
                    (!Side::BOTH.into_iter().any(is_taken))
                        .then(|| "sent unusable flags".to_owned())
                }
                Content::Refused(why) => Some(format!("refused the query: {}", why.code.as_str())),
                _ => continue,
            };
            faults.extend(fault.map(|fault| (bank.to_string(), format!("{bank} {fault}"))));
            *open -= 1;
            waiting.retain(|_, (_, open)| *open > 0);
        }
        self.absent.extend(waiting.into_keys());
        Ok(faults)
    }

    fn find_absence(&self, payment: &Payment) -> Option<String> {
        let banks = [&payment.sender_bank, &payment.receiver_bank].map(String::as_str);
        let absent = self.absent.iter().find(|bank| banks.contains(&bank.as_str()))?;
        Some(format!("{absent} did not answer in time"))
    }

    /// Asks one query under a fresh key. Returns `None` if the key holder has lost that key.
    async fn ask(&mut self, rows: &[&Row<'_>]) -> anyhow::Result<Option<Vec<Verdict>>> {
        let mut id = [0; 16];
        os_rng().fill_bytes(&mut id);
        let (offer, network) = self.fetch_key(id).await?;
        let accounts = Vec::from_iter(
            rows.iter().flat_map(|(payment, _)| name_accounts(payment, self.job.rules)),
        );
        self.job.save("asked", id.to_vec(), &accounts).await??;
        let side = |bank: &str, account: &str, name: &str| RowSide {
            bank: (0..)
                .zip(&self.job.spec().banks)
                .find(|(_, b)| b.as_str() == bank)
                .map_or(u32::MAX, |b| b.0),
            account: AskedAccount { account: account.to_owned(), name: name.to_owned() },
        };
        let encrypted = rows.iter().map(|(payment, table)| EncryptedRow {
            table: table.clone(),
            sides: [
                side(&payment.sender_bank, &payment.ordering_account, ""),
                side(
                    &payment.receiver_bank,
                    &payment.beneficiary_account,
                    &payment.beneficiary_name,
                ),
            ],
        });
        let mut query = TfheQuery::new(&network, QueryId(id), encrypted.collect())?;
        let faults = self.ask_banks(&mut query, &offer).await?;
        let mut labels = vec![None; rows.len()];
        // It fails if no payment has the flags of both banks.
        if let Ok((ask, pending)) = block_in_place(|| query.evaluate(&mut os_rng())) {
            send(&self.job, &self.holder, id, Content::OpenAsk(ask.into())).await?;
            labels = loop {
                match self.hear_holder(id).await? {
                    Content::Opened(opened) => break pending.finish(&opened)?,
                    Content::Refused(why) if why.code == Code::BudgetSpent => {
                        return Ok(Some(vec![Err(LIMIT_REACHED.to_owned()); rows.len()]));
                    }
                    Content::Refused(_) => return Ok(None),
                    _ => {}
                }
            };
        }
        let judge = |payment: &Payment, label: Option<u8>| {
            label.map(|label| label == 1).ok_or_else(|| {
                let fault = faults.get(&payment.sender_bank).or(faults.get(&payment.receiver_bank));
                fault.cloned().or_else(|| self.find_absence(payment)).unwrap_or_default()
            })
        };
        Ok(Some(rows.iter().zip(labels).map(|(row, label)| judge(row.0, label)).collect()))
    }

    /// Returns the verdicts of a batch, without asking for those that the limits or absent banks rule out.
    async fn judge(&mut self, rows: &[Row<'_>]) -> anyhow::Result<Vec<Verdict>> {
        for _ in 0..ATTEMPTS {
            let payments = Vec::from_iter(rows.iter().map(|(payment, _)| *payment));
            let mut faults = self.job.find_excess(&payments).await?;
            for (fault, payment) in faults.iter_mut().zip(payments) {
                let is_long = payment.beneficiary_name.len() > MAX_TEXT;
                let long = is_long.then(|| format!("the payee's name has over {MAX_TEXT} bytes"));
                *fault = long.or_else(|| self.find_absence(payment)).or(fault.take());
            }
            let asked = rows.iter().zip(&faults).filter(|(_, fault)| fault.is_none());
            let asked = Vec::from_iter(asked.map(|(row, _)| row));
            let verdicts =
                if asked.is_empty() { Some(Vec::new()) } else { self.ask(&asked).await? };
            if let Some(verdicts) = verdicts {
                let mut verdicts = verdicts.into_iter();
                let merged = faults
                    .into_iter()
                    .filter_map(|fault| fault.map(Err).or_else(|| verdicts.next()));
                return Ok(merged.collect());
            }
        }
        bail!(
            "{} has refused {ATTEMPTS} queries; ask its operator, and run the same command again",
            self.holder
        )
    }
}

/// Writes a line for every payment of the `file` to `output`. Each batch is stored, so that a restart continues.
pub(super) async fn run(
    job: LabelJob<'_>,
    file: &PaymentFile,
    threshold: f64,
    output: &Path,
    progress: Progress,
) -> anyhow::Result<()> {
    let begun = job.load("threshold").await?.unwrap_or_else(|| encode(&threshold));
    ensure!(begun == encode(&threshold), "this job began with another --threshold; use that");
    job.save("threshold", begun, &[]).await??;
    #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "from 0 to 2^32")]
    let least = (threshold * ONE as f64).ceil() as u64;
    let (mut lines, ratings) = job.plan(file).await?;
    let (mut open, mut rows): (Vec<&mut PaymentScore>, Vec<Row<'_>>) = (Vec::new(), Vec::new());
    for ((line, new), rating) in lines.iter_mut().zip(&file.new).zip(ratings) {
        line.alone = rating.map(|rating| rating.alone);
        if let (Ok(payment), Some(rating), true) = (&new.payment, rating, line.note.is_empty()) {
            rows.push((payment, AnswerTable::labels(&rating.by_pair, least)));
            open.push(line);
        }
    }
    let holder = job.spec().find_key_holder().context("no key holder")?.clone();
    let absent =
        job.spec().banks.iter().filter(|bank| job.find_keys(bank).is_err()).cloned().collect();
    let mut run = LabelRun { job, holder, absent };
    let batches = rows.chunks(LABELS_PER_KEY).zip(open.chunks_mut(LABELS_PER_KEY));
    for (number, (batch, lines)) in batches.enumerate() {
        let record = format!("labels-{number}");
        let verdicts: Vec<Verdict> = match run.job.load(&record).await? {
            Some(stored) => decode_own(&stored)?,
            None => {
                let verdicts = run.judge(batch).await?;
                run.job.save(&record, encode(&verdicts), &[]).await??;
                verdicts
            }
        };
        for (line, verdict) in lines.iter_mut().zip(verdicts) {
            match verdict {
                Ok(label) => line.score = Some(u8::from(label).into()),
                Err(why) => line.note = why,
            }
        }
        let done = number * LABELS_PER_KEY + batch.len();
        progress.say("progress", &format!("{done} of {} payments", rows.len()));
    }
    replace_file(output, &PaymentScore::to_csv(&lines, "label")?)
        .with_context(|| format!("cannot write {}", output.display()))?;
    run.job.close().await?;
    run.job.end(&Outcome::Done).await?;
    count_unscored(&lines).inspect(|warning| progress.say("warning", warning));
    ensure!(
        lines.iter().any(|line| line.score.is_some()),
        "no payment has a label; read the warning above"
    );
    Ok(())
}
