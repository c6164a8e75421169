//! The rows of a network's file in a job with a kept forest, and the line that each of them gets.

use quorate_crypto::merkle::{Hash, hash_parts};
use quorate_protocols::wire::encode;
use serde::Serialize;

use super::record::Payment;
use crate::learn::compare::{JointAndOwn, LEAST_ROWS, ModelQuality};
use crate::table::spreadsheet_text;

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
}

/// All rows of the network's table.
#[derive(Clone, Default)]
pub struct PaymentFile {
    pub training: Vec<Payment>,
    pub new: Vec<NewPayment>,
}

impl PaymentFile {
    /// Returns the file whose last `scored` payments are new, and whose others train.
    #[must_use]
    pub fn split(mut payments: Vec<Payment>, scored: usize) -> Self {
        let first = payments.len().saturating_sub(scored);
        let new = (first..).zip(payments.split_off(first)).map(|(row, payment)| NewPayment {
            line: None,
            row: Some(row),
            id: payment.message_id.clone(),
            label: None,
            payment: Ok(payment),
        });
        Self { new: new.collect(), training: payments }.name_banks()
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

    /// Returns the new payments that can be read, each with its position in `new`.
    pub fn list_readable(&self) -> impl Iterator<Item = (usize, &Payment)> {
        let all = self.new.iter().enumerate();
        all.filter_map(|(place, new)| Some((place, new.payment.as_ref().ok()?)))
    }

    /// Returns a hash of all payments and their positions, by which a resumed job knows its file.
    #[must_use]
    pub fn digest(&self) -> Hash {
        let training = self.training.iter().map(|payment| (usize::MAX, payment));
        training.chain(self.list_readable()).fold(Hash([0; 32]), |before, (place, payment)| {
            let banks = (&payment.sender_bank, &payment.receiver_bank);
            let payee = (&payment.beneficiary_account, &payment.beneficiary_name);
            let amounts = [payment.settled, payment.instructed];
            let amounts = amounts.map(|amount| (amount.cents, amount.currency.index()));
            let facts = (payment.timestamp, payment.settlement_date, amounts, payment.anomalous);
            let row = encode(&(place as u64, banks, &payment.ordering_account, payee, facts));
            hash_parts("quorate/pv-file/1", &[&before.0, &row])
        })
    }

    /// Returns a line for each new payment. Only unreadable ones have a note, and none a score.
    #[must_use]
    pub fn list_lines(&self) -> Vec<PaymentScore> {
        let line = |new: &NewPayment| PaymentScore {
            line: new.line,
            row: new.row,
            id: new.id.clone(),
            label: new.label,
            score: None,
            alone: None,
            note: new.payment.as_ref().err().cloned().unwrap_or_default(),
        };
        self.new.iter().map(line).collect()
    }
}

/// The result for a row that does not train.
#[derive(Clone, Serialize)]
pub struct PaymentScore {
    pub line: Option<u64>,
    pub row: Option<usize>,
    pub id: String,
    pub label: Option<bool>,
    pub score: Option<f64>,
    /// The score of the network's own model.
    pub alone: Option<f64>,
    /// Why the payment has no score.
    pub note: String,
}

impl PaymentScore {
    /// Returns `lines` as CSV, with their scores under the name `column`.
    ///
    /// # Errors
    /// None in practice, because it writes to memory.
    pub fn to_csv(lines: &[Self], column: &str) -> csv::Result<Vec<u8>> {
        let mut writer = csv::Writer::from_writer(Vec::new());
        writer.write_record(["line", "message_id", column, "alone", "note"])?;
        for line in lines {
            let number = line.line.map(|number| number.to_string()).unwrap_or_default();
            let [score, alone] = [line.score, line.alone]
                .map(|value| value.map(|value| value.to_string()).unwrap_or_default());
            let [id, note] = [&line.id, &line.note].map(|text| spreadsheet_text(text));
            writer.write_record([&number, id.as_ref(), &score, &alone, note.as_ref()])?;
        }
        writer.into_inner().map_err(|error| error.into_error().into())
    }
}

/// Returns a warning if some `lines` have no score.
#[must_use]
pub fn count_unscored(lines: &[PaymentScore]) -> Option<String> {
    let mut unscored = lines.iter().filter(|line| line.score.is_none());
    let first = &unscored.next()?.note;
    let (count, all) = (1 + unscored.count(), lines.len());
    Some(format!(
        "{count} of {all} payments have no score, and their `note` says why. The first: {first}"
    ))
}

/// Compares both scores of the `lines` that have a label, if there are enough of each label.
#[must_use]
pub fn compare_scores(lines: &[PaymentScore]) -> Option<JointAndOwn> {
    let known = lines.iter().filter_map(|line| Some((line.label?, [line.score?, line.alone?])));
    let (labels, scores): (Vec<usize>, Vec<[f64; 2]>) =
        known.map(|(label, scores)| (usize::from(label), scores)).unzip();
    let (rows, cases) = (labels.len(), labels.iter().sum::<usize>());
    if cases.min(rows - cases) < LEAST_ROWS {
        return None;
    }
    let [joint, own] = [0, 1].map(|model| {
        let chances =
            Vec::from_iter(scores.iter().map(|both| vec![1.0 - both[model], both[model]]));
        ModelQuality::of(&chances, &labels, true)
    });
    Some(JointAndOwn { rows, positives: Some(cases), joint, own })
}
