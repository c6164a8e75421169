//! Tests trainings in the clear, on our generator and on scams to mules who also send payments.

use std::collections::HashMap;
use std::path::Path;

use rand_chacha::ChaCha20Rng;
use rand_core::{Rng as _, SeedableRng as _};

use super::account_rows::{CellRule, assign_cells, list_accounts};
use super::bank::AccountBook;
use super::civil::DAY_SECONDS;
use super::file::{PaymentFile, PaymentScore, pair_scores};
use super::generate::{FIRST_DAY, PaymentsSpec, SyntheticPayments};
use super::kept_model::PaymentsModel;
use super::money::{Amount, Currency};
use super::reader::PaymentsSource;
use super::record::{ACCOUNT_COLUMNS, AccountRow, NETWORK_COLUMNS, Payment};
use super::rules::PaymentRules;
use super::training::{ForestSeeds, PaymentsTraining, plan_in_clear};
use crate::judge::choice::gain::GainFigures;
use crate::table::{OwnColumns, ReadOptions};

struct World {
    payments: Vec<Payment>,
    banks: Vec<(String, Vec<AccountRow>)>,
}

impl World {
    fn generate(rows: u64, seed: u64) -> Self {
        let source =
            SyntheticPayments::new(PaymentsSpec { rows, banks: 5, seed, anomaly_rate: 0.005 })
                .unwrap();
        let banks = source.banks().map(|(bank, rows)| (bank.to_lowercase(), rows)).collect();
        Self { payments: source.days().flatten().map(|(payment, _)| payment).collect(), banks }
    }

    /// Returns 30 days in which every account sends and receives. One account in `mules` takes larger scams for a few
    /// days. Most mules have a flag, and so do some other accounts.
    fn with_mules([rows, accounts, mules]: [usize; 3], seed: u64) -> Self {
        let mut rng = ChaCha20Rng::seed_from_u64(seed);
        let mut unit = move || (rng.next_u64() >> 11) as f64 / (1u64 << 53) as f64;
        #[expect(
            clippy::cast_possible_truncation,
            clippy::cast_sign_loss,
            reason = "a part of a count"
        )]
        let below = |unit: f64, count: usize| (unit * count as f64) as usize;
        let bank = |account: usize| format!("bank{}", 1 + account % 3);
        let mut banks = Vec::from_iter((0..3).map(|number| (bank(number), Vec::new())));
        for account in 0..accounts {
            let [hard, soft] = if account % mules == 0 { [0.5, 0.8] } else { [0.003, 0.04] };
            let drawn = unit();
            let flag = if drawn < hard { 6 } else { 5 * u8::from(drawn < soft) };
            let row = AccountRow {
                account: (1000 + account).to_string(),
                name: format!("Firm {account}"),
                address: String::new(),
                flag,
            };
            banks[account % 3].1.push(row);
        }
        let payment = |row: usize| {
            let (time, payer) = (row as f64 / rows as f64, below(unit(), accounts));
            let anomalous = unit() < 3.0 * (accounts / mules) as f64 / rows as f64;
            let payee = match anomalous {
                true => mules * below((time + 0.1 * unit()) % 1.0, accounts / mules),
                // Most payments go to one of the payer's three regular payees.
                false if unit() < 0.7 => (payer * 31 + 1 + 97 * below(unit(), 3)) % accounts,
                false => below(unit(), accounts),
            };
            let spread = (0..12).map(|_| unit()).sum::<f64>() - 6.0;
            let amount = Amount::worth(if anomalous { 6.5 } else { 5.0 } + spread, Currency::Eur);
            let timestamp = FIRST_DAY * DAY_SECONDS + below(time, 30 * 86_400) as u64;
            Payment {
                message_id: format!("m{row}"),
                timestamp,
                sender_bank: bank(payer),
                receiver_bank: bank(payee),
                ordering_account: (1000 + payer).to_string(),
                beneficiary_account: (1000 + payee).to_string(),
                beneficiary_name: format!("Firm {payee}"),
                settlement_date: timestamp / DAY_SECONDS,
                settled: amount,
                instructed: amount,
                anomalous,
            }
        };
        Self { payments: (0..rows).map(payment).collect(), banks }
    }

    /// Returns the books, in which each account has the flag of the one `shift` rows later.
    fn open_books(&self, shift: usize) -> HashMap<String, AccountBook> {
        let book = |rows: &[AccountRow]| {
            let flags = rows.iter().cycle().skip(shift).map(|row| row.flag);
            AccountBook::new(&Vec::from_iter(
                rows.iter().zip(flags).map(|(row, flag)| AccountRow { flag, ..row.clone() }),
            ))
        };
        self.banks.iter().map(|(bank, rows)| (bank.clone(), book(rows))).collect()
    }

    /// Trains at epsilon 4 on the oldest four fifths, once for each shift of the flags, and returns the rest too.
    fn train<const N: usize>(
        &self,
        is_forest: bool,
        seed: u8,
        shifts: [usize; N],
    ) -> ([PaymentsModel; N], PaymentFile) {
        let (mut oldest, newest) = PaymentFile::split(self.payments.clone(), 0).hold_out(0.2);
        let (spec, job) =
            plan_in_clear(self.banks.iter().map(|bank| &bank.0), is_forest, Some((4.0, 1e-6)))
                .unwrap();
        let seeds = ForestSeeds { joint: [seed; 32], alone: 0 };
        let (training, rows) = PaymentsTraining::new(
            &mut oldest,
            (&spec, &job),
            seeds,
            PaymentRules::Current,
            CellRule::Sampled,
        )
        .unwrap();
        let finish = |shift| {
            training.finish_in_clear(&rows, &self.open_books(shift), &job, [!seed; 32]).unwrap()
        };
        (shifts.map(finish), newest)
    }

    /// Returns the average precision of the network alone, with its banks, and with shuffled flags.
    fn measure(&self, is_forest: bool, seed: u8) -> [f64; 3] {
        let ([right, shuffled], newest) = self.train(is_forest, seed, [0, 7]);
        let [right, shuffled] = [(right, 0), (shuffled, 7)].map(|(model, shift)| {
            compare_scores(&model.score_in_clear(&newest, &self.open_books(shift)).unwrap())
                .unwrap()
        });
        [right.own, right.joint, shuffled.joint].map(|quality| quality.average_precision.unwrap())
    }
}

/// Returns the means of [`World::measure`] by accounts, and with the forest.
fn compare_methods(seeds: u8, make: impl Fn(u64) -> World) -> [[f64; 3]; 2] {
    let mut means = [[0.0; 3]; 2];
    for seed in 1..=seeds {
        let world = make(seed.into());
        for (mean, is_forest) in means.iter_mut().zip([false, true]) {
            let figures = world.measure(is_forest, seed);
            println!("seed {seed}, forest {is_forest}: alone, joint and shuffled {figures:.3?}");
            mean.iter_mut()
                .zip(figures)
                .for_each(|(mean, figure)| *mean += figure / f64::from(seeds));
        }
    }
    println!("means by accounts, and with the forest: {means:.3?}");
    means
}

#[test]
fn flags_of_mules_who_also_send_payments_help_and_shuffled_ones_change_nothing() {
    let [[alone, joint, shuffled], forest] =
        compare_methods(1, |seed| World::with_mules([8000, 2000, 20], seed));
    assert!(joint > alone + 0.1 && joint > forest[1] - 0.01 && (shuffled - alone).abs() < 0.02);
}

/// No account has a flag, but the banks know the busy payees by another name than the payers do.
#[test]
fn a_trait_of_busy_payees_gets_no_lift() {
    let mut world = World::with_mules([8000, 2000, 20], 1);
    for (row, payment) in world.payments.iter_mut().enumerate() {
        payment.anomalous = row % 47 == 0;
        if row % 5 < 3 {
            let shop = row / 5 % 50;
            payment.receiver_bank = format!("bank{}", 1 + shop % 3);
            payment.beneficiary_account = (1000 + shop).to_string();
            payment.beneficiary_name = "Trade name".to_owned();
        }
    }
    world.banks.iter_mut().flat_map(|(_, rows)| rows).for_each(|row| row.flag = 0);
    let ([model], newest) = world.train(false, 1, [0]);
    let lines = model.score_in_clear(&newest, &world.open_books(0)).unwrap();
    let joint: f64 = lines.iter().filter_map(|line| line.score).sum();
    let alone: f64 = lines.iter().filter_map(|line| line.alone).sum();
    assert!((joint / alone - 1.0).abs() < 0.1, "{joint} {alone}");
}

mod long {
    use super::*;

    #[test]
    fn the_default_is_as_good_as_the_forest_on_both_generators() {
        let mules = compare_methods(3, |seed| World::with_mules([37_500, 4000, 20], seed));
        for [alone, _, shuffled] in mules {
            assert!((shuffled - alone).abs() < 0.02, "{mules:?}");
        }
        for [accounts, forest] in [mules, compare_methods(3, |seed| World::generate(100_000, seed))]
        {
            assert!(
                accounts[1] >= forest[1] - 0.01 && forest[1] > forest[0] + 0.05,
                "{accounts:?} {forest:?}"
            );
        }
    }
}

#[test]
fn the_list_has_each_payer_once_and_a_payees_two_most_frequent_names_whatever_the_labels() {
    let first = World::with_mules([1, 20, 20], 1).payments.remove(0);
    let names = ["Rare", "Ada Ito", "Typo", "ITO, ADA", "Typo", "Ada Ito"];
    let list = |anomalous: usize| {
        let payment = |(row, name): (usize, &str)| Payment {
            ordering_account: ["07", "7"][row % 2].to_owned(),
            beneficiary_name: name.to_owned(),
            anomalous: row == anomalous,
            ..first.clone()
        };
        let rows =
            list_accounts(&Vec::from_iter(names.into_iter().enumerate().map(payment))).unwrap();
        let cells = assign_cells(&rows, CellRule::AnyPayment, [0; 32]);
        let listed = rows
            .iter()
            .map(|row| &row.sides)
            .map(|own| (own.accounts[0].account.as_str(), own.accounts[1].name.as_str()));
        assert_eq!(Vec::from_iter(listed), [("07", ""), ("", "Ada Ito"), ("", "Typo")]);
        cells
    };
    assert_eq!([0, 3, 4, 9].map(list), [[1, 2, 2], [1, 3, 2], [1, 2, 3], [0, 2, 2]]);
}

fn write_csv<T>(
    columns: &[&str],
    rows: &[T],
    write: impl Fn(&T, &mut Vec<u8>) -> std::io::Result<()>,
) -> String {
    let mut text = (columns.join(",") + "\n").into_bytes();
    rows.iter().for_each(|row| write(row, &mut text).unwrap());
    String::from_utf8(text).unwrap()
}

fn read(text: &str) -> PaymentFile {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, text).unwrap();
    let (origin, options, mapping) =
        (&file.path().into(), &ReadOptions::default(), &OwnColumns::default());
    let banks = ["bank1", "bank2", "bank3"].map(|bank| super::bank_name(bank).unwrap());
    PaymentsSource { origin, options, mapping }.read_file(&banks, false).unwrap().0
}

#[test]
fn a_score_uses_only_earlier_payments_however_the_file_is_cut() {
    // Few accounts, so that payers repeat within a day, and within a second.
    let mut world = World::with_mules([1500, 20, 2], 2);
    world.payments.iter_mut().for_each(|payment| payment.timestamp -= payment.timestamp % 7200);
    let text = write_csv(&NETWORK_COLUMNS, &world.payments[1400..], |row, out| row.write(out));
    // The afternoon shows a rate for a currency that the morning has too.
    let text = text.replacen(",EUR,", ",DKK,", 2)
        + "x,2027-01-01 00:00,bank1,bank1,1000,1003,A,2027-01-01,DKK,750,EUR,100,\n";
    let (header, rows) = text.split_once('\n').unwrap();
    let (rows, books) = (Vec::from_iter(rows.lines()), world.open_books(0));
    for is_forest in [false, true] {
        let ([model], _) = world.train(is_forest, 1, [0]);
        let score = |history: &[&str], asked: &[&str]| {
            let lines = asked
                .iter()
                .map(|row| format!("\n{row},0"))
                .chain(history.iter().map(|row| format!("\n{row},1")));
            let file = read(&format!("{header},history_only{}", String::from_iter(lines)));
            let scored = |line: PaymentScore| Some((line.id, [line.score?, line.alone?]));
            Vec::from_iter(
                model.score_in_clear(&file, &books).unwrap().into_iter().filter_map(scored),
            )
        };
        let whole = score(&[], &rows);
        assert_eq!(whole.len(), 101);
        for cut in [1, 25, 26, 77] {
            let (morning, afternoon) = rows.split_at(cut);
            assert_eq!([score(&[], morning), score(morning, afternoon)].concat(), whole, "{cut}");
        }
        assert_ne!(score(&[], &rows[25..]), whole[25..], "the history has no effect");
        let reversed = Vec::from_iter(rows.iter().rev().copied());
        assert!(score(&[], &reversed).iter().rev().eq(&whole));
    }
}

#[test]
fn only_amounts_in_another_unit_give_a_warning() {
    let world = World::with_mules([500, 100, 10], 3);
    let ([model], _) = world.train(false, 1, [0]);
    let warn = |rows: usize, factor: u64| {
        let mut payments = world.payments[..rows].to_vec();
        payments.iter_mut().for_each(|payment| payment.settled.cents *= factor);
        model.check_input(&PaymentFile::split(payments, rows)).warnings
    };
    assert!([warn(1, 1), warn(1, 100_000), warn(500, 1), warn(500, 8)].iter().all(Vec::is_empty));
    for found in [warn(3, 100), warn(500, 100)] {
        assert!(
            matches!(&found[..], [one] if one.contains("units.settlement_amount = 0.01")),
            "{found:?}"
        );
    }
}

#[test]
fn the_examples_of_the_manual_are_the_generators() {
    let mut world = World::with_mules([2100, 900, 10], 1);
    // With scams of nearly ordinary size, so few payments show the gain of the flags beyond chance.
    for scam in world.payments.iter_mut().filter(|payment| payment.anomalous) {
        scam.settled = Amount::worth(scam.settled.log_eur() - 1.0, Currency::Eur);
    }
    let cut = |text: String, kept: &[usize]| {
        let cells = |line: &str| {
            Vec::from_iter(kept.iter().filter_map(|at| line.split(',').nth(*at))).join(",") + "\n"
        };
        String::from_iter(text.lines().map(cells))
    };
    let network = |rows: &[Payment]| write_csv(&NETWORK_COLUMNS, rows, |row, out| row.write(out));
    let columns = [0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 12];
    let mut files = vec![
        ("network".to_owned(), cut(network(&world.payments[..2000]), &columns)),
        ("new".to_owned(), cut(network(&world.payments[2000..]), &columns[..10])),
    ];
    for (bank, rows) in &world.banks {
        files.push((
            bank.clone(),
            cut(write_csv(&ACCOUNT_COLUMNS, rows, |row, out| row.write(out)), &[0, 1, 3]),
        ));
    }
    for (name, text) in files {
        let path = Path::new(env!("CARGO_MANIFEST_DIR"))
            .join(format!("../docs/examples/payments/{name}.csv"));
        if std::env::var_os("QUORATE_BLESS").is_some() {
            std::fs::write(&path, &text).unwrap();
        }
        assert!(
            std::fs::read_to_string(&path).unwrap() == text,
            "{name}.csv differs; set QUORATE_BLESS=1"
        );
    }
}

fn compare_scores(lines: &[PaymentScore]) -> Option<crate::judge::compare::JointAndOwn> {
    match pair_scores(lines).list_figures()? {
        GainFigures::Classes(figures) => Some(figures),
        GainFigures::Number(_) => None,
    }
}
