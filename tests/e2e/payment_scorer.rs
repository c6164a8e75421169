//! A network's standing scorer through real services, on the simulated clock.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use quorate_client::api::JobOutcome;
use quorate_client::clock::now_ms;
use quorate_client::party::{
    Party, PartyError, PaymentScore, PaymentScorer, PaymentsPart, QueryAnswer,
};
use quorate_client::ports::world;
use quorate_crypto::merkle::Hash;
use quorate_models::payments::bank::AccountBook;
use quorate_models::payments::record::{AccountRow, Payment};
use quorate_protocols::job::Outcome;
use quorate_protocols::workload::PaymentsJobSpec;
use tokio::task::JoinHandle;
use tokio::time::{Instant, interval, sleep};

use crate::at_rest::list_remains;
use crate::clock::{simulate, spawn_role};
use crate::harness::{Deployment, name, unlocked, until};
use crate::payments::PaymentsData;

const TIMEOUT: Duration = Duration::from_secs(2);

/// Does what `quorate party --auto-join --keep-running --jobs 2` does.
async fn answer_all_jobs(bank: Party, accounts: Vec<AccountRow>) {
    let mut taken = BTreeSet::new();
    let mut running = FuturesUnordered::new();
    let mut looks = interval(Duration::from_secs(1));
    loop {
        let has_room = running.len() < 2;
        let look = async {
            looks.tick().await;
            bank.running_jobs().await.unwrap_or_default()
        };
        tokio::select! {
            biased;
            Some(_) = running.next() => {}
            jobs = look, if has_room => {
                if let Some(status) = jobs.iter().find(|status| taken.insert(status.job)) {
                    let part = PaymentsPart::Bank(AccountBook::new(&accounts));
                    running.push(bank.run_payments(status.job.into(), part));
                }
            }
        }
    }
}

/// A trained model, whose banks wait for scoring jobs.
struct Consortium {
    world: Deployment,
    data: PaymentsData,
    training: Hash,
    /// The scores of one file with all payments.
    expected: BTreeMap<usize, f64>,
    banks: BTreeMap<String, JoinHandle<()>>,
}

impl Consortium {
    async fn train(banks: u32, change: impl FnOnce(&mut PaymentsJobSpec)) -> Result<Self> {
        let data = PaymentsData::new(banks, 60)?;
        let world = Deployment::one(None).await?;
        let mut spec = data.spec().count_by_accounts();
        change(&mut spec);
        let training = world.create(&data.job(spec.clone())).await?;
        data.run(&world, training, data.accounts.len()).await?;
        let scoring = world.create(&data.job(spec.to_scoring(training.into()))).await?;
        let file = data.run(&world, scoring, data.accounts.len()).await?;
        world.party("network").await?.erase_rows(scoring, &Outcome::Done).await?;
        world.party("network").await?.erase_rows(training, &Outcome::Done).await?;
        let expected = file.scores.into_iter().collect();
        let mut all = Self { world, data, training, expected, banks: BTreeMap::new() };
        for number in 1..=banks {
            all.start_bank(&format!("bank{number:02}")).await?;
        }
        Ok(all)
    }

    async fn start_bank(&mut self, bank: &str) -> Result<()> {
        let party = self.world.party(bank).await?;
        let accounts = self.data.accounts[&name(bank)].clone();
        self.banks.insert(bank.to_owned(), spawn_role(bank, answer_all_jobs(party, accounts)));
        Ok(())
    }

    async fn stop_bank(&mut self, bank: &str) -> Result<()> {
        self.banks.remove(bank).context("no such bank")?.abort();
        unlocked(&self.world.config(bank)?.store).await
    }

    async fn open_scorer(&self) -> Result<PaymentScorer> {
        let party = self.world.party("network").await?;
        Ok(party.scorer_with(self.training, None, QueryAnswer::Score).await?)
    }

    /// Scores one payment, and checks that it gets the file's score or a note in time.
    async fn score(&self, scorer: &PaymentScorer, row: usize) -> Result<PaymentScore> {
        let payments = &self.data.payments;
        let mut earlier = payments.clone();
        earlier.retain(|other| other.timestamp < payments[row].timestamp);
        let start = Instant::now();
        let line = scorer.score(&payments[row..=row], &earlier, TIMEOUT).await?.remove(0);
        ensure!(start.elapsed() <= TIMEOUT + Duration::from_millis(1), "late: {line:?}");
        ensure!(
            line.alone.is_some() && line.answer().is_some() == line.note.is_empty(),
            "{line:?}"
        );
        ensure!(line.score.is_none_or(|score| score == self.expected[&row]), "wrong: {line:?}");
        let is_alert = self.expected[&row] >= 0.2;
        ensure!(line.alert.is_none_or(|alert| alert == is_alert), "wrong: {line:?}");
        Ok(line)
    }

    /// Returns the note of each of the first payments, which arrive one second after another.
    async fn list_notes(&self, scorer: &PaymentScorer, count: usize) -> Result<Vec<String>> {
        let mut notes = Vec::new();
        for row in 0..count {
            notes.push(self.score(scorer, row).await?.note);
            sleep(Duration::from_secs(1)).await;
        }
        Ok(notes)
    }

    fn involves(&self, row: usize, bank: &str) -> bool {
        let Payment { sender_bank, receiver_bank, .. } = &self.data.payments[row];
        sender_bank.eq_ignore_ascii_case(bank) || receiver_bank.eq_ignore_ascii_case(bank)
    }

    /// Checks that the payments of `bank` get the `expected` note, and all others a score.
    async fn check_without(
        &self,
        scorer: &PaymentScorer,
        bank: &str,
        expected: &str,
    ) -> Result<()> {
        let (its_own, others): (Vec<_>, Vec<_>) =
            (0..60).partition(|row| self.involves(*row, bank));
        ensure!(its_own.len() >= 6 && others.len() >= 2, "the payments lack a case");
        for (row, other) in its_own.iter().zip(others.iter().cycle()).take(6) {
            assert_eq!(self.score(scorer, *row).await?.note, expected);
            assert_eq!(self.score(scorer, *other).await?.note, "");
        }
        Ok(())
    }

    /// Lets payments of `bank` arrive until one has a score, and checks that all do from then on.
    async fn check_resumes(&self, scorer: &PaymentScorer, bank: &str) -> Result<()> {
        let row = (0..60).find(|row| self.involves(*row, bank)).context("no payment")?;
        let start = Instant::now();
        while self.score(scorer, row).await?.answer().is_none() {
            ensure!(start.elapsed() < Duration::from_secs(330), "scoring does not resume");
            sleep(Duration::from_secs(5)).await;
        }
        assert_eq!(self.list_notes(scorer, 4).await?, [""; 4]);
        Ok(())
    }
}

/// The short form of `benches/peers/scorer.py`.
#[test]
fn single_payments_get_a_files_scores_across_replaced_jobs_which_leave_nothing() -> Result<()> {
    simulate(async {
        let all = Consortium::train(3, |_| {}).await?;
        let party = all.world.party("network").await?;
        let scorer = party.scorer_with(all.training, None, QueryAnswer::Score).await?;
        // Payments arrive without a pause while each job is replaced.
        for _ in 0..2 {
            sleep(Duration::from_secs(295)).await;
            let jobs = all.world.count("letters.carried").await?;
            let mut row = 0;
            while party.running_jobs().await?.len() > 1
                || all.world.count("letters.carried").await? == jobs
            {
                assert_eq!(all.score(&scorer, row).await?.note, "");
                sleep(Duration::from_millis(300)).await;
                row += 1;
            }
        }
        let lines = scorer.score(&all.data.payments, &[], Duration::from_secs(60)).await?;
        assert!(lines.iter().map(|line| line.score).eq(all.expected.values().copied().map(Some)));

        scorer.close().await;
        let outcomes = Vec::from_iter(party.jobs().await?.into_iter().map(|job| job.outcome));
        assert_eq!(outcomes, vec![Some(JobOutcome::Done); 5]);
        for party in ["network", "bank01"] {
            let store = all.world.config(party)?.store;
            until(async || list_remains(&store).await.is_ok_and(|kinds| kinds.is_empty())).await?;
        }
        Ok(())
    })
}

#[test]
fn every_payment_gets_its_score_or_a_note_while_each_role_stops_in_turn() -> Result<()> {
    const WAITED: &str = "the timeout passed while the query waited for";
    simulate(async {
        let mut all = Consortium::train(3, |_| {}).await?;
        let scorer = all.open_scorer().await?;
        assert_eq!(all.list_notes(&scorer, 2).await?, [""; 2]);

        // A file's job would ask this bank to decrypt every query.
        all.stop_bank("bank01").await?;
        all.check_without(&scorer, "bank01", &format!("{WAITED} bank01")).await?;
        all.start_bank("bank01").await?;
        all.check_resumes(&scorer, "bank01").await?;

        all.world.authorities[0].stop().await?;
        assert_eq!(all.list_notes(&scorer, 2).await?, vec![format!("{WAITED} the authority"); 2]);
        all.world.authorities[0].restart().await?;
        all.check_resumes(&scorer, "bank01").await?;

        // The second outage outlasts the job.
        for seconds in [0, 400] {
            all.world.aggregator.stop().await?;
            sleep(Duration::from_secs(seconds)).await;
            let notes = all.list_notes(&scorer, 2).await?;
            ensure!(notes.iter().all(|note| note.contains("the aggregator")), "{notes:?}");
            all.world.aggregator.restart().await?;
            all.check_resumes(&scorer, "bank01").await?;
        }
        Ok(())
    })
}

#[test]
fn a_restarted_network_cancels_its_old_job_and_an_absent_bank_returns_with_a_later_one()
-> Result<()> {
    simulate(async {
        let mut all = Consortium::train(3, |_| {}).await?;
        let party = all.world.party("network").await?;
        let (training, process) = (all.training, world::add_process("network"));
        let crashing = world::spawn_in(process, async move {
            let _scorer = party.scorer(training, None).await;
            std::future::pending::<()>().await;
        });
        until(async || all.world.count("letters.carried").await.is_ok_and(|count| count == 3))
            .await?;
        world::crash(process);
        crashing.abort();
        all.stop_bank("bank02").await?;

        let party = all.world.party("network").await?;
        let scorer = party.scorer(training, None).await?;
        assert_eq!(party.jobs().await?[2].outcome, Some(JobOutcome::Cancelled));
        all.check_without(&scorer, "bank02", "bank02 did not answer in time").await?;
        all.start_bank("bank02").await?;
        all.check_resumes(&scorer, "bank02").await
    })
}

#[test]
fn limits_and_strange_banks_give_notes_and_only_a_training_gives_a_scorer() -> Result<()> {
    simulate(async {
        let all = Consortium::train(3, |spec| spec.queries.total = 62).await?;
        let party = all.world.party("network").await?;
        let scoring = party.jobs().await?[1].job;
        for job in [scoring.into(), Hash([1; 32])] {
            assert!(matches!(party.scorer(job, None).await, Err(PartyError::Config(_))));
        }
        let scorer = party.scorer(all.training, None).await?;
        let stranger = Payment { sender_bank: "other".to_owned(), ..all.data.payments[0].clone() };
        let lines = scorer.score(&[stranger], &[], TIMEOUT).await?;
        assert_eq!(
            lines[0].note,
            "\"other\" is not a bank of the job; write the name of its party"
        );
        let notes = all.list_notes(&scorer, 3).await?;
        assert_eq!(notes, ["", "", "the limit of queried payments is reached"]);
        Ok(())
    })
}

#[test]
fn a_scorer_returns_only_alerts_at_its_threshold() -> Result<()> {
    simulate(async {
        let all = Consortium::train(3, |_| {}).await?;
        let party = all.world.party("network").await?;
        let mut sorted = Vec::from_iter(all.expected.values().copied());
        sorted.sort_by(f64::total_cmp);
        let median = sorted[sorted.len() / 2];
        for threshold in [0.2, median] {
            let scorer = match threshold == median {
                true => party.scorer_with(all.training, None, QueryAnswer::AlertAt(median)).await?,
                false => party.scorer(all.training, None).await?,
            };
            let lines = scorer.score(&all.data.payments, &[], Duration::from_secs(60)).await?;
            for (line, score) in lines.iter().zip(all.expected.values()) {
                assert_eq!((line.alert, line.score), (Some(*score >= threshold), None));
            }
            scorer.close().await;
        }
        let unfit = party.scorer_with(all.training, None, QueryAnswer::AlertAt(f64::NAN)).await;
        assert!(matches!(unfit, Err(PartyError::Config(_))));
        Ok(())
    })
}

/// Two scorers fill both places at the banks, so no successor can begin while they run.
#[test]
fn a_job_without_a_successor_ends_and_a_closed_scorer_leaves_nothing_without_the_aggregator()
-> Result<()> {
    simulate(async {
        let all = Consortium::train(3, |_| {}).await?;
        let party = all.world.party("network").await?;
        let first = party.scorer(all.training, None).await?;
        let second = party.scorer(all.training, None).await?;
        sleep(Duration::from_secs(400)).await;
        let jobs = party.jobs().await?;
        assert!(jobs[2..4].iter().all(|job| job.outcome == Some(JobOutcome::Done)), "{jobs:?}");
        all.check_resumes(&first, "bank01").await?;
        second.close().await;

        all.world.aggregator.stop().await?;
        assert_eq!(all.score(&first, 0).await?.answer(), None);
        first.close().await;
        assert_eq!(list_remains(&all.world.config("network")?.store).await?, [""; 0]);
        Ok(())
    })
}

#[test]
fn after_the_authoritys_refusal_no_bank_is_asked_until_the_next_window() -> Result<()> {
    simulate(async {
        let all = Consortium::train(3, |spec| spec.queries.per_window = 60).await?;
        let scorer = all.open_scorer().await?;
        let minute = Duration::from_secs(60);
        sleep(minute - Duration::from_millis(now_ms() % 60_000)).await;
        scorer.score(&all.data.payments, &[], minute).await?;
        assert!(all.score(&scorer, 0).await?.note.contains("ask again in the next window"));
        let start = Instant::now();
        assert!(all.score(&scorer, 1).await?.note.contains("ask again in the next window"));
        let refusals = all.world.facts(&all.world.authorities[0]).await?;
        assert_eq!(refusals.iter().filter(|event| event["predicate"] == "refused").count(), 1);
        sleep(minute - start.elapsed()).await;
        assert_eq!(all.list_notes(&scorer, 2).await?, [""; 2]);
        Ok(())
    })
}
