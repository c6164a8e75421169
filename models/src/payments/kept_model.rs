//! Implements the model that the network keeps: how it is stored, and applied to later files.

use std::collections::{HashMap, HashSet};
use std::path::Path;

use quorate_protocols::internal::lift_score;
use quorate_protocols::pv4fad::forest::{
    CLASSES, ForestError, ForestSpec, LeafScores, ONE, PaymentsForest,
};
use quorate_protocols::rejection::Rejection;
use quorate_protocols::wire::decode_own;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::account_lifts::SideLifts;
use super::bank::AccountBook;
use super::exchange::Rates;
use super::features::History;
use super::file::{PaymentFile, PaymentScore};
use super::model::stack;
use super::random_forest::RandomForest;
use super::record::Payment;
use super::rules::PaymentRules;
use crate::learn::LearnError;
use crate::packed_model::{pack_model, read_packed_model};
use crate::score::input_check::InputCheck;
use crate::score::misreading::Misreading;

/// The key `kind` of the file.
const KIND: &str = "payments";

/// The weight of the base rate in the network's own score. A score of exactly 0 would stay 0 whatever the flags.
const BASE_WEIGHT: f64 = 0.03;

/// The factor between the typical amounts of a file and of the training from which their units probably differ.
const OTHER_UNIT: f64 = 20.0;
/// The amounts of fewer payers say nothing about the unit, because one payer's can all be unusual.
const LEAST_PAYERS: usize = 3;

/// What the network knows of a payment's score without the banks.
#[derive(Clone, Copy)]
pub struct PaymentRating {
    /// The score of its own model.
    pub alone: f64,
    /// The joint score for each severity of the payer, and within it for each of the payee.
    pub by_pair: [u64; CLASSES * CLASSES],
}

/// Returns the scores of a forest for each pair of severities, which are those of the greater one.
#[must_use]
pub fn spread_classes(by_class: [u64; CLASSES]) -> [u64; CLASSES * CLASSES] {
    std::array::from_fn(|pair| by_class[(pair / CLASSES).max(pair % CLASSES)])
}

/// How the banks' severities change a score.
#[derive(Clone, Serialize, Deserialize)]
pub(super) enum Scorer {
    Forest {
        forest: ForestSpec,
        leaves: LeafScores,
    },
    /// The lift of each severity of a payer, and of a payee, in format 2.
    Unfaded {
        base_rate: f64,
        lifts: [[f64; CLASSES]; 2],
    },
    Accounts {
        base_rate: f64,
        sides: [SideLifts; 2],
    },
}

/// Returns the rating of a payment whose accounts have these lifts, from the score of the network's forest.
fn lift_rating(forest_score: f64, base_rate: f64, lifts: [[f64; CLASSES]; 2]) -> PaymentRating {
    let [payer, payee] = lifts;
    #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "from 0 to 2^32")]
    let alone = ((forest_score + BASE_WEIGHT * (base_rate - forest_score)) * ONE as f64) as u64;
    let lift_pair = |pair: usize| lift_score(alone, payer[pair / CLASSES] * payee[pair % CLASSES]);
    PaymentRating { alone: alone as f64 / ONE as f64, by_pair: std::array::from_fn(lift_pair) }
}

/// A trained model, with all that the network needs to score later payments.
///
/// # Security
/// It holds the training's account numbers, and who has paid whom.
#[derive(Clone, Serialize, Deserialize)]
pub struct PaymentsModel {
    /// The banks' parties.
    pub banks: Vec<String>,
    /// The text of the network's schema file and of each bank's, if `quorate train` was given any.
    pub schemas: Vec<String>,
    /// The time of the newest training payment.
    pub(super) newest: u64,
    pub(super) history: History,
    pub(super) alone: RandomForest,
    pub rules: PaymentRules,
    pub(super) rates: Rates,
    pub(super) scorer: Scorer,
}

/// The fields of a model of 0.7.0.
type EarlierModel = (Vec<String>, Vec<String>, u64, History, RandomForest, ForestSpec, LeafScores);

impl PaymentsModel {
    /// The format that this version writes. 0.7.0 wrote format 1, and 0.8.0 format 2.
    pub const FORMAT: u32 = 3;

    /// Decodes a model of any format.
    ///
    /// # Errors
    /// If it is damaged.
    pub fn decode(format: u32, packed: &[u8]) -> Result<Self, Rejection> {
        if format != 1 {
            return decode_own(packed);
        }
        let (banks, schemas, newest, history, alone, forest, leaves): EarlierModel =
            decode_own(packed)?;
        let (rules, rates, scorer) =
            (PaymentRules::Earlier, Rates::default(), Scorer::Forest { forest, leaves });
        Ok(Self { banks, schemas, newest, history, alone, rules, rates, scorer })
    }

    /// Returns the new payments of a `file` that inform a score, with their positions, at the model's rates.
    fn convert(&self, file: &PaymentFile) -> Vec<(usize, Payment)> {
        if self.rules == PaymentRules::Earlier {
            return file.list_asked().map(|(place, payment)| (place, payment.clone())).collect();
        }
        let convert = |(place, payment): (usize, &Payment)| {
            let mut payment = payment.clone();
            file.new[place]
                .stated
                .iter()
                .for_each(|stated| self.rates.convert(&mut payment, stated));
            (place, payment)
        };
        file.list_readable().map(convert).collect()
    }

    /// Returns the rating of each new payment of a `file` that is to be scored.
    ///
    /// # Errors
    /// If the model is damaged.
    pub fn rate(&self, file: &PaymentFile) -> Result<Vec<Option<PaymentRating>>, ForestError> {
        let mut ratings = vec![None; file.new.len()];
        if file.list_asked().next().is_none() {
            return Ok(ratings);
        }
        let new = self.convert(file);
        let labelled = file.training.iter().filter(|_| self.rules == PaymentRules::Current);
        let all = new.iter().map(|(_, payment)| payment).chain(labelled);
        let columns = self.history.describe(all, new.len(), self.rules);
        let alone = Vec::from_iter((0..new.len()).map(|row| self.alone.score(columns.row(row))));
        let rated: Vec<PaymentRating> = match &self.scorer {
            Scorer::Forest { forest, leaves } => {
                let (forest, columns) = (PaymentsForest::draw(forest)?, stack(&columns, &alone));
                let by_pair = |row| spread_classes(leaves.of(&forest, columns.row(row)));
                alone
                    .iter()
                    .enumerate()
                    .map(|(row, &alone)| PaymentRating { alone, by_pair: by_pair(row) })
                    .collect()
            }
            Scorer::Unfaded { base_rate, lifts } => {
                alone.iter().map(|score| lift_rating(*score, *base_rate, *lifts)).collect()
            }
            Scorer::Accounts { base_rate, sides: [payer, payee] } => {
                let rate = |((_, payment), score): (&(usize, Payment), &f64)| {
                    let [sent, received] = self.history.count_payments(payment, self.rules);
                    lift_rating(*score, *base_rate, [payer.fade(sent), payee.fade(received)])
                };
                new.iter().zip(&alone).map(rate).collect()
            }
        };
        let rated = HashMap::<_, _>::from_iter(new.iter().map(|(place, _)| *place).zip(rated));
        file.list_asked().for_each(|(place, _)| ratings[place] = rated.get(&place).copied());
        Ok(ratings)
    }

    /// Returns a warning if the model is from an earlier version.
    #[must_use]
    pub fn warn_of_age(&self) -> Option<&'static str> {
        (self.rules == PaymentRules::Earlier).then_some(
            "this forest is from before 0.8.0, so its scores use the payer's later payments of the day, and it can miss \
             the flags of payees; it needs a new training",
        )
    }

    /// Returns what the network should know before it trusts the scores of a `file`.
    #[must_use]
    pub fn check_input(&self, file: &PaymentFile) -> InputCheck {
        let stated = || {
            file.stated
                .iter()
                .chain(file.new.iter().map(|new| &new.stated))
                .flatten()
                .map(AsRef::as_ref)
        };
        let rates =
            if self.rules == PaymentRules::Earlier { &Rates::learn(stated()) } else { &self.rates };
        let mut warnings = Vec::from_iter(rates.warn_of_unknown(stated()));
        let (new, (usual, deviation)) = (self.convert(file), self.history.find_usual_amount());
        let mut check = file.check_rows();
        let payers =
            new.iter().map(|(_, payment)| (&payment.sender_bank, &payment.ordering_account));
        let payers = HashSet::<_>::from_iter(payers).len();
        let mut doubt = |column: &str, amount: fn(&Payment) -> f64| {
            let mut logs = Vec::from_iter(new.iter().map(|(_, payment)| amount(payment) - usual));
            logs.sort_by(f64::total_cmp);
            let median = *logs.get(logs.len() / 2)?;
            let chance = 5.0 * deviation / libm::sqrt(payers as f64);
            let way = if median > 0.0 { "higher" } else { "lower" };
            (payers >= LEAST_PAYERS && median.abs() > libm::log(OTHER_UNIT).max(chance)).then(|| {
                let text = format!(
                    "{column} is typically {:.0} times {way} than in the training, so the scores would be wrong; give \
                     another unit in a schema file, such as units.{column} = 0.01 for cents",
                    libm::exp(median.abs())
                );
                let (column, rows) = (column.to_owned(), logs.len());
                check.misreadings.push(Misreading { column, rows, share: 1.0, text: text.clone() });
                text
            })
        };
        warnings.extend(doubt("settlement_amount", |payment| payment.settled.log_eur()));
        if !file.lacks_instructed {
            warnings.extend(doubt("instructed_amount", |payment| payment.instructed.log_eur()));
        } else if self.history.find_exchanged_share() > 0.0 {
            warnings.push(
                "the table has no column instructed_amount, although the training's payments exchanged currencies; add \
                 it, or rename it in a schema file".to_owned(),
            );
        }
        InputCheck { warnings, ..check }
    }

    /// Returns whether a payment is no newer than the training's.
    #[must_use]
    pub const fn covers(&self, payment: &Payment) -> bool {
        payment.timestamp <= self.newest
    }

    /// Scores a `file` on a machine that has the banks' `books`, which must follow the model's rules.
    ///
    /// # Errors
    /// As [`PaymentsModel::rate`].
    pub fn score_in_clear(
        &self,
        file: &PaymentFile,
        books: &HashMap<String, AccountBook>,
    ) -> Result<Vec<PaymentScore>, ForestError> {
        let (mut lines, ratings) = (file.list_lines(), self.rate(file)?);
        for (place, payment) in file.list_asked() {
            let banks = books.get(&payment.sender_bank).zip(books.get(&payment.receiver_bank));
            let (Some((ordering, beneficiary)), Some(rating)) = (banks, ratings[place]) else {
                "a bank's accounts are missing".clone_into(&mut lines[place].note);
                continue;
            };
            let payer = ordering.ordering(&payment.ordering_account);
            let payee =
                beneficiary.beneficiary(&payment.beneficiary_account, &payment.beneficiary_name);
            let pair = payer.severity().class() * CLASSES + payee.severity().class();
            lines[place].score = Some(rating.by_pair[pair] as f64 / ONE as f64);
            lines[place].alone = Some(rating.alone);
        }
        Ok(lines)
    }

    /// Returns the content of the model's file.
    #[must_use]
    pub fn to_json(&self) -> Value {
        let describe_lifts = |lifts: [[f64; CLASSES]; 2]| {
            let [payer, payee] = lifts
                .map(|[clean, soft, hard]| json!({ "clean": clean, "soft": soft, "hard": hard }));
            let (trees, depth) = self.alone.measure();
            json!({ "model": "accounts", "trees": trees, "depth": depth, "lifts": { "payer": payer, "payee": payee } })
        };
        let mut described = match &self.scorer {
            Scorer::Forest { forest, .. } => {
                json!({ "model": "forest", "trees": forest.trees, "depth": forest.depth })
            }
            Scorer::Unfaded { lifts, .. } => describe_lifts(*lifts),
            Scorer::Accounts { sides, .. } => describe_lifts(sides.map(|side| side.lifts)),
        };
        described["banks"] = json!(self.banks);
        pack_model((KIND, Self::FORMAT), self, described)
    }

    /// Reads a model file, unless it is of another kind.
    ///
    /// # Errors
    /// [`LearnError::Data`] if it is damaged, or of a later version.
    pub fn read(path: &Path) -> Result<Option<Self>, LearnError> {
        let is_whole = |model: &Self| match &model.scorer {
            Scorer::Forest { forest, .. } => forest.check().is_ok(),
            Scorer::Unfaded { .. } | Scorer::Accounts { .. } => true,
        };
        read_packed_model(path, (KIND, Self::FORMAT), |format, packed| {
            Self::decode(format, packed).ok().filter(is_whole)
        })
    }
}
