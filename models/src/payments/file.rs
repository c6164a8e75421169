//! The rows of a network's file in a job with a kept forest, and the line that each of them gets.

use quorate_crypto::merkle::{Hash, hash_parts};
use quorate_protocols::pv4fad::QueryAnswer;
use quorate_protocols::pv4fad::messages::{MAX_ACCOUNT_BYTES, MAX_NAME_BYTES};
use quorate_protocols::wire::{Name, encode};
use serde::Serialize;

use super::bank_name;
use super::exchange::{Rates, StatedAmounts};
use super::record::Payment;
use crate::judge::choice::gain::PairedScores;
use crate::score::input_check::InputCheck;
use crate::table::keys::undo_float;
use crate::table::{code_key, spreadsheet_text};

/// A row that does not train.
#[derive(Clone)]
pub struct NewPayment {
    /// Its line in the file, if that is known.
    pub line: Option<u64>,
    /// Its position among the table's rows. A broken line has none.
    pub row: Option<usize>,
    pub id: String,
    pub label: Option<bool>,
    /// The payment, or why it gets no score.
    pub payment: Result<Payment, String>,
    pub(super) purpose: Purpose,
    pub(super) stated: Stated,
}

/// The amounts of a row with a currency that is not built in.
pub(super) type Stated = Option<Box<StatedAmounts>>;

/// Why a new payment is in the file. Those without a score still inform later ones.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Purpose {
    Score,
    History,
    BeyondLimit,
}

impl NewPayment {
    pub(super) fn of(row: usize, payment: Payment, stated: Stated) -> Self {
        let (id, purpose) = (payment.message_id.clone(), Purpose::Score);
        Self { line: None, row: Some(row), id, label: None, payment: Ok(payment), purpose, stated }
    }
}

/// All rows of the network's table.
#[derive(Clone, Default)]
pub struct PaymentFile {
    pub training: Vec<Payment>,
    pub new: Vec<NewPayment>,
    /// One for each training payment, unless the file has no table.
    pub(super) stated: Vec<Stated>,
    /// Whether the table has no column of instructed amounts.
    pub(super) lacks_instructed: bool,
}

impl PaymentFile {
    /// Returns the file whose last `scored` payments are new, and whose others train.
    #[must_use]
    pub fn split(mut payments: Vec<Payment>, scored: usize) -> Self {
        let first = payments.len().saturating_sub(scored);
        let new = (first..).zip(payments.split_off(first));
        let new = new.map(|(row, payment)| NewPayment::of(row, payment, None)).collect();
        Self { new, training: payments, ..Self::default() }.name_banks()
    }

    /// Returns the file of some `payments` to score, followed by `earlier` ones that only inform their scores.
    #[must_use]
    pub fn of_request(payments: &[Payment], earlier: &[Payment], banks: &[Name]) -> Self {
        let mut file = Self::split([payments, earlier].concat(), usize::MAX);
        file.new.iter_mut().skip(payments.len()).for_each(|new| new.purpose = Purpose::History);
        for new in &mut file.new {
            if let Some(fault) =
                new.payment.as_ref().ok().and_then(|found| find_fault(found, banks))
            {
                new.payment = Err(fault);
            }
        }
        file
    }

    /// Returns the oldest training payments, and the newest `share` of them as a labelled file to score.
    #[must_use]
    pub fn hold_out(mut self, share: f64) -> (Self, Self) {
        self.stated.resize(self.training.len(), None);
        let mut rows = Vec::from_iter(self.training.into_iter().zip(self.stated));
        rows.sort_by_key(|(payment, _)| payment.timestamp);
        #[expect(
            clippy::cast_possible_truncation,
            clippy::cast_sign_loss,
            reason = "a share of a count"
        )]
        let newest = rows.split_off(rows.len() - (rows.len() as f64 * share) as usize);
        let new = newest.into_iter().enumerate().map(|(row, (payment, stated))| NewPayment {
            label: Some(payment.anomalous),
            ..NewPayment::of(row, payment, stated)
        });
        let (training, stated) = rows.into_iter().unzip();
        (
            Self { training, stated, ..Self::default() },
            Self { new: new.collect(), ..Self::default() },
        )
    }

    /// Converts the training payments at the rates that they show, so that no other row changes them.
    pub(super) fn convert_training(&mut self) -> Rates {
        let rates = Rates::learn(self.stated.iter().flatten().map(AsRef::as_ref));
        for (payment, stated) in self.training.iter_mut().zip(&self.stated) {
            stated.iter().for_each(|stated| rates.convert(payment, stated));
        }
        rates
    }

    /// Leaves only the first `most` new payments to be scored.
    pub fn limit_scores(&mut self, most: usize) {
        let asked =
            self.new.iter_mut().filter(|new| new.payment.is_ok() && new.purpose == Purpose::Score);
        asked.skip(most).for_each(|new| new.purpose = Purpose::BeyondLimit);
    }

    /// Spells each bank as its party, so that later files may use other capitals.
    pub(super) fn name_banks(mut self) -> Self {
        let new = self.new.iter_mut().flat_map(|new| &mut new.payment);
        for payment in self.training.iter_mut().chain(new) {
            payment.sender_bank.make_ascii_lowercase();
            payment.receiver_bank.make_ascii_lowercase();
        }
        self
    }

    /// Returns the new payments that are to be scored, each with its position in `new`.
    pub fn list_asked(&self) -> impl Iterator<Item = (usize, &Payment)> {
        self.list_readable().filter(|(place, _)| self.new[*place].purpose == Purpose::Score)
    }

    pub(super) fn list_readable(&self) -> impl Iterator<Item = (usize, &Payment)> {
        let all = self.new.iter().enumerate();
        all.filter_map(|(place, new)| Some((place, new.payment.as_ref().ok()?)))
    }

    /// Returns the check of the rows that are to be scored, without a model.
    #[must_use]
    pub fn check_rows(&self) -> InputCheck {
        let asked = || self.new.iter().filter(|new| new.purpose != Purpose::History);
        let (mut faults, mut check) =
            (asked().filter_map(|new| new.payment.as_ref().err()), InputCheck::default());
        let first = faults.next().cloned();
        check.count_unusable(1 + faults.count(), asked().count(), first);
        check
    }

    /// Returns a hash of all payments and their positions, by which a resumed job knows its file.
    #[must_use]
    pub fn digest(&self) -> Hash {
        let training = self.training.iter().map(|payment| (usize::MAX, payment));
        training.chain(self.list_asked()).fold(Hash([0; 32]), |before, (place, payment)| {
            let banks = (&payment.sender_bank, &payment.receiver_bank);
            let payee = (spell_as_before(&payment.beneficiary_account), &payment.beneficiary_name);
            let amounts = [payment.settled, payment.instructed];
            let amounts = amounts.map(|amount| (amount.cents, amount.currency.index()));
            let facts = (payment.timestamp, payment.settlement_date, amounts, payment.anomalous);
            let row = encode(&(
                place as u64,
                banks,
                spell_as_before(&payment.ordering_account),
                payee,
                facts,
            ));
            hash_parts("quorate/pv-file/1", &[&before.0, &row])
        })
    }

    /// Returns a line for each new payment. Those that are not to be scored have a note, and none has an answer.
    #[must_use]
    pub fn list_lines(&self) -> Vec<PaymentScore> {
        let line = |new: &NewPayment| PaymentScore {
            line: new.line,
            row: new.row,
            id: new.id.clone(),
            label: new.label,
            alert: None,
            score: None,
            alone: None,
            note: match (&new.payment, new.purpose) {
                (Err(why), _) => why.clone(),
                (_, Purpose::History) => "the payment is only history".to_owned(),
                (_, Purpose::BeyondLimit) => "the payment is beyond --score-rows".to_owned(),
                (_, Purpose::Score) => String::new(),
            },
            is_history: new.purpose == Purpose::History,
            alert_at: None,
        };
        self.new.iter().map(line).collect()
    }
}

/// Returns why no job among these `banks` can query a payment.
fn find_fault(payment: &Payment, banks: &[Name]) -> Option<String> {
    let is_member = |bank: &str| bank_name(bank).is_ok_and(|name| banks.contains(&name));
    let stranger =
        [&payment.sender_bank, &payment.receiver_bank].into_iter().find(|bank| !is_member(bank));
    if let Some(bank) = stranger {
        return Some(format!("{bank:?} is not a bank of the job; write the name of its party"));
    }
    let is_long = payment.ordering_account.len().max(payment.beneficiary_account.len())
        > MAX_ACCOUNT_BYTES
        || payment.beneficiary_name.len() > MAX_NAME_BYTES;
    is_long.then(|| {
        format!("an account has over {MAX_ACCOUNT_BYTES} bytes, or the name over {MAX_NAME_BYTES}; shorten it")
    })
}

/// Returns an account's number as the reader of 0.7.0 gave it, which dropped the point of `123.0`.
pub(super) fn spell_as_before(number: &str) -> String {
    if undo_float(number).is_some() { code_key(number) } else { number.to_owned() }
}

/// The result for a payment that does not train.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[non_exhaustive]
pub struct PaymentScore {
    /// Its line in a file.
    pub line: Option<u64>,
    /// Its position among the rows, from 0. A broken line has none.
    pub row: Option<usize>,
    /// Its `message_id`.
    pub id: String,
    /// Its label, if the table has one.
    pub label: Option<bool>,
    /// Whether its joint score reaches the job's threshold. Rank the alerts by `alone`.
    pub alert: Option<bool>,
    /// The joint probability that it is anomalous, which an exact job returns instead of `alert`.
    pub score: Option<f64>,
    /// The score of the network's own model.
    pub alone: Option<f64>,
    /// Why the payment has neither `alert` nor `score`.
    pub note: String,
    #[serde(skip)]
    is_history: bool,
    #[serde(skip)]
    alert_at: Option<f64>,
}

impl PaymentScore {
    /// Returns the score, or 1 for an alert and 0 for none. Without either, the line has a note.
    #[must_use]
    pub fn answer(&self) -> Option<f64> {
        self.score.or(self.alert.map(f64::from))
    }

    /// Stores the `entry` of the payment's table that a query has opened.
    #[doc(hidden)]
    pub fn set_answer(&mut self, kind: QueryAnswer, entry: f64) {
        match kind {
            QueryAnswer::AlertAt(threshold) => {
                self.alert = Some(entry > 0.0);
                self.alert_at = Some(threshold);
            }
            QueryAnswer::Score => self.score = Some(entry),
        }
    }

    /// Replaces a score from one machine by what a deployment's query returns.
    #[doc(hidden)]
    pub fn reduce_to(&mut self, kind: QueryAnswer) {
        if let Some(score) = self.score.take() {
            self.set_answer(kind, kind.to_entry(score));
        }
    }

    /// Returns the score, or else `alone` moved to the side of the threshold that `alert` names. That orders lines by
    /// `alert` and then by `alone`.
    #[doc(hidden)]
    #[must_use]
    pub fn rank(&self) -> Option<f64> {
        let Some(threshold) = self.alert_at else { return self.score };
        let alone = self.alone?;
        Some(match self.alert? {
            true => threshold + (1.0 - threshold) * alone,
            false => threshold * alone / (threshold + alone),
        })
    }

    /// Returns `lines` as CSV, with their answers under the name `column`.
    ///
    /// # Errors
    /// None in practice, because it writes to memory.
    #[doc(hidden)]
    pub fn to_csv(lines: &[Self], column: &str) -> csv::Result<Vec<u8>> {
        let mut writer = csv::Writer::from_writer(Vec::new());
        writer.write_record(["line", "message_id", column, "alone", "note"])?;
        for line in lines {
            let number = line.line.map(|number| number.to_string()).unwrap_or_default();
            let [answer, alone] = [line.answer(), line.alone]
                .map(|value| value.map(|value| value.to_string()).unwrap_or_default());
            let [id, note] = [&line.id, &line.note].map(|text| spreadsheet_text(text));
            writer.write_record([&number, id.as_ref(), &answer, &alone, note.as_ref()])?;
        }
        writer.into_inner().map_err(|error| error.into_error().into())
    }
}

/// Returns a warning if some `lines` have no score.
#[must_use]
pub fn count_unscored(lines: &[PaymentScore]) -> Option<String> {
    let asked = lines.iter().filter(|line| !line.is_history);
    let mut unscored = asked.clone().filter(|line| line.answer().is_none());
    let first = &unscored.next()?.note;
    let (count, all) = (1 + unscored.count(), asked.count());
    Some(format!(
        "{count} of {all} payments have no score, and their `note` says why. The first: {first}"
    ))
}

/// Returns the own score and the joint rank of the `lines` that have a label.
#[must_use]
pub fn pair_scores(lines: &[PaymentScore]) -> PairedScores {
    let known = lines.iter().filter_map(|line| Some((line.label?, [line.alone?, line.rank()?])));
    PairedScores::of_two_classes(known)
}
