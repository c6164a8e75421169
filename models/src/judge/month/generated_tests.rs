//! Generated card payments of many banks and months, and their joint models.

use std::fmt::Write as _;

use quorate_crypto::dp::account::sigma_for_zcdp;
use quorate_crypto::keys::Identity;
use quorate_protocols::job::{Manifest, Privacy};
use quorate_protocols::policy::{Mechanism, NoiseSpec, Unit};
use quorate_protocols::sealed::checked::PROTOCOL_ID;
use quorate_protocols::workload::{BoostSpec, JobTerms, Workload};

use crate::draw::RandomDraws;
use crate::judge::choice::trial::train_in_clear;
use crate::learn::model_file::{ModelFile, OpenedRound};
use crate::rows::fit::FittedBlocks;
use crate::sample_jobs::name;
use crate::schema_file::SchemaDocument;
use crate::schema_file::inference::infer::Hints;
use crate::table::{ReadOptions, Reading, Table};

const HEADER: &str = "id,date,amount,hour,age,limit,merchant,refund,note,fraud";
const CARDS: usize = 600;

#[derive(Clone)]
pub(crate) struct Payment {
    pub(crate) id: u64,
    pub(crate) month: u64,
    pub(crate) day: usize,
    pub(crate) amount: f64,
    pub(crate) hour: usize,
    pub(crate) age: Option<usize>,
    /// With the age, it nearly identifies the card.
    pub(crate) limit: usize,
    pub(crate) merchant: u64,
    pub(crate) refund: f64,
    pub(crate) note: &'static str,
    pub(crate) is_fraud: bool,
}

impl Payment {
    /// Returns whether this is one of the rarer kind of fraud: large amounts by day.
    pub(crate) fn is_large_fraud(&self) -> bool {
        self.is_fraud && self.amount > 3000.0
    }
}

/// Returns the factors of a day's payments and stolen cards. A third of the banks close on weekends and holidays.
fn weigh_day(bank: u64, month: u64, day: usize) -> (f64, f64) {
    let is_weekend = (day as u64 + 2 * month) % 7 < 2;
    let is_holiday = matches!((month % 12, day), (11, 23..) | (0, ..=2) | (2, 26..) | (4, ..=5));
    match (is_holiday || is_weekend, bank % 3) {
        (true, 1) => (0.0, 0.0),
        (true, 2) if is_holiday && month % 12 == 11 => (0.0, 0.0),
        (true, _) => (0.5, 1.0),
        // The sales at the end of November.
        _ if month % 12 == 10 && day >= 26 => (5.0, 1.0),
        _ => (1.2, 1.0),
    }
}

/// Returns month number `month` of a bank. Banks differ in size, growth, season, holidays and stolen cards.
pub(crate) fn draw_month(bank: u64, month: u64) -> Vec<Payment> {
    let mut own = RandomDraws::new(bank, "bank", 0);
    let (size, growth) = (own.uniform(1000.0, 3000.0), own.uniform(-0.02, 0.08));
    let (thefts, peak) = (libm::exp(own.uniform(2.7, 4.6)), own.uniform(1.2, 2.0));
    let cards = Vec::from_iter((0..CARDS).map(|_| (18 + own.below(60), 500 + own.below(9000))));
    // Its thieves prefer their own hours, which move slowly.
    let night = own.below(8) + usize::try_from(month / 6).unwrap();
    let mut draws = RandomDraws::new(bank, "month", month);
    let season = if month % 12 == 11 { peak } else { 1.0 + 0.15 * libm::sin(month as f64 / 2.0) };
    let volume = season * libm::exp(growth * month as f64);
    let (prices, risk) = (season.sqrt(), volume * libm::exp(draws.normal(0.0, 0.3)));
    let (days, wave) = (if month % 12 == 1 { 28 } else { 30 }, draws.below(150));
    let mut payments = Vec::new();
    for day in 1..=days {
        let (traffic, danger) = weigh_day(bank, month, day);
        let attacks = danger * if (wave..wave + 3).contains(&day) { 5.0 } else { 1.0 };
        let stolen = (0..100).filter(|_| draws.chance(attacks * thefts * risk / 3000.0)).count();
        let honest = (0..2000).filter(|_| draws.chance(traffic * size * volume / 60_000.0)).count();
        for event in 0..honest + stolen {
            let (is_fraud, (age, limit)) = (event >= honest, cards[draws.below(CARDS)]);
            // A stolen card gives ten frauds on average.
            for _ in 0..if is_fraud { 1 + draws.below(19) } else { 1 } {
                // Most merchants are rare, and new ones replace them.
                let rank = libm::exp(draws.uniform(0.0, 9.0));
                #[expect(
                    clippy::cast_possible_truncation,
                    clippy::cast_sign_loss,
                    reason = "a rank"
                )]
                let merchant = rank as u64 + if rank > 10.0 { month * 4 } else { 0 };
                let (amount, hour) = match (is_fraud, draws.unit()) {
                    (true, ..0.1) => (draws.uniform(3100.0, 4000.0) / prices, 12 + draws.below(8)),
                    (true, ..0.6) => (libm::exp(draws.normal(4.5, 1.0)), night + draws.below(4)),
                    (true, _) => (libm::exp(draws.normal(4.5, 1.0)), draws.below(24)),
                    (false, _) => {
                        (libm::exp(draws.normal(3.5, 1.2)), draws.below(24).max(draws.below(24)))
                    }
                };
                payments.push(Payment {
                    id: 1_000_000 * (month + 1) + payments.len() as u64,
                    month,
                    day,
                    amount: prices * amount,
                    hour,
                    age: (!draws.chance(0.05)).then_some(age),
                    limit,
                    merchant,
                    refund: if draws.chance(0.02) {
                        libm::exp(draws.normal(4.0, 2.5))
                    } else {
                        0.0
                    },
                    note: "",
                    is_fraud,
                });
            }
        }
    }
    payments
}

pub(crate) fn name_month(month: u64) -> String {
    format!("{}-{:02}", 2026 + month / 12, 1 + month % 12)
}

/// Reads the payments as a party does, which leaves out broken lines.
pub(crate) fn tabulate<'a>(payments: impl IntoIterator<Item = &'a Payment>) -> Table {
    let mut text = format!("{HEADER}\n");
    for Payment { id, month, day, amount, hour, age, limit, merchant, refund, note, is_fraud } in
        payments
    {
        let (month, age) = (name_month(*month), age.map_or(String::new(), |age| age.to_string()));
        let (date, fraud) = (format!("{month}-{day:02}"), u8::from(*is_fraud));
        writeln!(
            text,
            "p{id},{date},{amount:.2},{hour},{age},{limit},m{merchant},{refund:.0},{note},{fraud}"
        )
        .unwrap();
    }
    let by_row = || ReadOptions::default().expecting(Reading::ByRow, HEADER.split(','));
    Table::parse(text.as_bytes())
        .or_else(|_| Table::parse_with(text.as_bytes(), &by_row()))
        .unwrap()
}

pub(crate) fn infer(table: &Table) -> SchemaDocument {
    SchemaDocument::infer(table, Some("fraud"), &[], &Hints::default(), &[]).unwrap().0
}

/// How a consortium trains: private trees with an epsilon, or else sealed ones.
#[derive(Clone, Copy)]
pub(crate) struct Training {
    pub(crate) epsilon: Option<f64>,
    /// The default is the product's.
    pub(crate) trees: Option<u32>,
}

impl Training {
    /// Returns the joint model of some tables, with the servers' noise of this `seed`.
    pub(crate) fn run(self, schema: &SchemaDocument, tables: &[&Table], seed: u64) -> ModelFile {
        let plain = BoostSpec::default_for(schema.file.to_schema().unwrap().0);
        let spec = match self.epsilon {
            Some(_) => plain.with_rule_defaults(),
            None => plain.with_sealed_defaults().into_sealed(),
        };
        let terms = JobTerms { parties: tables.len().try_into().unwrap(), ..JobTerms::default() };
        let workload =
            Workload::Boost(BoostSpec { trees: self.trees.unwrap_or(spec.trees), ..spec })
                .settled(&terms);
        let (rounds, delta) = (workload.rounds().into(), 1e-6);
        let privacy = self.epsilon.map_or(Privacy::None, |epsilon| {
            Privacy::Noise(NoiseSpec {
                unit: Unit::Record,
                mechanism: Mechanism::Gaussian,
                multiplier: sigma_for_zcdp(epsilon, rounds, delta),
                clip: 1.0,
                epsilon,
                delta,
                data_set: name("t"),
            })
        });
        let mut draws = RandomDraws::new(seed, "servers", 0);
        let keys = [(); 3].map(|()| {
            Identity::from_bytes(&[(); 64].map(|()| draws.below(256).try_into().unwrap()))
        });
        let job = Manifest {
            privacy,
            ..Manifest::plain(name("t"), keys[0].verify_key(), Vec::new(), PROTOCOL_ID, workload)
        };
        let rows = Vec::from_iter(
            tables.iter().map(|table| FittedBlocks::of_job(table, &job, "bank").unwrap().rows),
        );
        let state =
            train_in_clear(&job, &Vec::from_iter(rows.iter().map(|rows| ("bank", rows))), &keys);
        let open = |round| OpenedRound { round, attempt: 0, members: Vec::new() };
        ModelFile::new(&job, state.unwrap(), (0..job.workload.rounds()).map(open).collect())
    }
}
