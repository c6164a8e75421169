//! Tests through real services that an alert far below its threshold hides the flags that a score shows.

use anyhow::Result;
use quorate_client::api::JobSpec;
use quorate_client::party::{NetworkFinished, QueryAnswer};
use quorate_models::payments::record::Payment;
use quorate_protocols::workload::PaymentsJobSpec;

use crate::clock::simulate;
use crate::harness::{Deployment, name};
use crate::payments::PaymentsData;

const SUSPENDED: u8 = 6;
/// The payments that each scoring job queries.
const QUERIED: usize = 45;

fn is_large(payment: &Payment) -> bool {
    payment.settled.cents > 100_000
}

/// Returns tables in which a payment is anomalous if it is large and goes to one of the suspended accounts, a third of all.
fn make_tables() -> Result<PaymentsData> {
    let mut data = PaymentsData::new(3, 450)?;
    for (bank, accounts) in &mut data.accounts {
        let template = accounts[0].clone();
        accounts.clear();
        for number in 0..300 {
            let mut row = template.clone();
            row.account = format!("{bank}x{number}");
            row.flag = if number % 3 == 0 { SUSPENDED } else { 0 };
            accounts.push(row);
        }
    }
    let currency = data.payments[0].settled.currency;
    for (row, payment) in data.payments.iter_mut().enumerate() {
        let receiver = payment.receiver_bank.to_lowercase();
        let payee = &data.accounts[&name(&receiver)][row % 300];
        payment.beneficiary_account.clone_from(&payee.account);
        payment.beneficiary_name.clone_from(&payee.name);
        payment.ordering_account = format!("{}x1", payment.sender_bank.to_lowercase());
        payment.settled.currency = currency;
        payment.settled.cents = if row % 5 < 2 { 900_000 } else { 3_000 };
        payment.instructed = payment.settled;
        payment.anomalous = is_large(payment) && payee.flag == SUSPENDED;
    }
    Ok(data)
}

/// Returns the first payments, with every payee's flag set to `flag`.
fn set_flags(data: &PaymentsData, flag: u8) -> PaymentsData {
    let mut accounts = data.accounts.clone();
    for row in accounts.values_mut().flatten().filter(|row| !row.account.ends_with("x1")) {
        row.flag = flag;
    }
    let payments = data.payments.iter().filter(|own| !own.beneficiary_account.ends_with("x1"));
    PaymentsData { payments: payments.take(QUERIED).cloned().collect(), accounts }
}

fn list_answers(finished: &NetworkFinished) -> Vec<f64> {
    finished.scores.iter().map(|(_, answer)| *answer).collect()
}

#[test]
fn no_alert_far_below_the_threshold_depends_on_a_flag_but_every_exact_score_does() -> Result<()> {
    simulate(async {
        let data = make_tables()?;
        let world = Deployment::one(None).await?;
        let spec = PaymentsJobSpec { trees: 20, depth: 6, ..data.spec() }.count_by_accounts();
        let training = world.create(&data.job(spec.clone())).await?;
        data.run(&world, training, 3).await?;

        let exact = data.job(spec.to_scoring(training.into()));
        let default = JobSpec { exact: Some(false), ..exact.clone() };
        let mut alerts = Vec::new();
        let mut scores = Vec::new();
        let mut alone = Vec::new();
        for flag in [0, SUSPENDED] {
            let later = set_flags(&data, flag);
            let alerted = later.run(&world, world.create(&default).await?, 3).await?;
            let scored = later.run(&world, world.create(&exact).await?, 3).await?;
            assert_eq!(alerted.answer, QueryAnswer::AlertAt(0.2));
            assert_eq!(alerted.alone, scored.alone);
            let reached = list_answers(&scored).into_iter().map(|score| f64::from(score >= 0.2));
            assert_eq!(list_answers(&alerted), Vec::from_iter(reached));
            alerts.push(list_answers(&alerted));
            scores.push(list_answers(&scored));
            alone = alerted.alone;
        }

        let far_below = Vec::from_iter((0..QUERIED).filter(|row| alone[*row] < 0.01));
        assert!(far_below.len() >= 5, "{alone:?}");
        for row in far_below {
            assert_eq!([alerts[0][row], alerts[1][row]], [0.0; 2], "payment {row}");
            assert!(scores[1][row] > 2.0 * scores[0][row], "payment {row}: {scores:?}");
        }
        assert_ne!(alerts[0], alerts[1], "the flags decide no alert");
        Ok(())
    })
}

/// Such jobs fill their tables before any scoring job exists.
#[test]
fn a_training_returns_alerts_for_the_payments_that_it_scores() -> Result<()> {
    simulate(async {
        let data = PaymentsData::new(3, 100)?;
        for spec in [data.spec(), data.spec().count_by_accounts()] {
            let world = Deployment::one(None).await?;
            let job = JobSpec { exact: Some(false), ..data.job(spec) };
            let finished = data.run_scoring(&world, world.create(&job).await?, 3, 10).await?;
            let answers = list_answers(&finished);
            assert_eq!([answers.len(), finished.alone.len()], [10; 2]);
            assert!(answers.iter().all(|answer| [0.0, 1.0].contains(answer)), "{answers:?}");
        }
        Ok(())
    })
}
