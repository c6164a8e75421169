//! Several results of a consortium that changes: each is exact, and none singles out a bank without its consent.

use std::path::PathBuf;
use std::sync::{Arc, Mutex};

use anyhow::{Context as _, Result, ensure};
use quorate_client::api::{JobOutcome, JobSpec, JobStatus};
use quorate_client::learn::stats;
use quorate_client::party::{DataSource, Finished, PartyData, PartyError, PartyEvent};
use quorate_client::rows::data::Dataset;
use quorate_client::table::{Table, TableOrigin};
use quorate_client::trainer::TableTrainer;
use quorate_crypto::merkle::Hash;
use quorate_protocols::rejection::Code;
use quorate_protocols::round::aggregator::Outcome;
use quorate_protocols::workload::{
    BayesSpec, Column, ColumnKind, DEFAULT_CODE, EvaluateSpec, Schema, ScoredModel, StatsSpec,
    Workload,
};

use crate::clock::{run_alone, skip};
use crate::harness::{Deployment, PATIENCE, name, until};

const HEADER: &str = "amount,region,fraud";
const THREE: [usize; 3] = [0, 1, 2];
const FOUR: [usize; 4] = [0, 1, 2, 3];

type CustomerRow = (u32, &'static str, &'static str);

/// Customers of a bank: those of one month and bank are no others'.
fn customers(bank: u32, month: u32, count: u32) -> Vec<CustomerRow> {
    let one = |number: u32| {
        let mixed = (number + 1).wrapping_mul(2_654_435_761) ^ (bank * 7919 + month * 104_729);
        let mixed = mixed.wrapping_mul(2_246_822_519);
        let region = ["north", "south", "east"][(mixed >> 9) as usize % 3];
        (mixed >> 12 & 1023, region, if (mixed >> 24).is_multiple_of(10) { "yes" } else { "no" })
    };
    (0..count).map(one).collect()
}

struct Consortium {
    world: Deployment,
    dir: tempfile::TempDir,
    /// The tables as their banks have them.
    tables: Vec<Vec<CustomerRow>>,
    header: &'static str,
    spec: StatsSpec,
    most_lost: f64,
    /// Makes the banks mutants, which leave a job if they have this amount.
    refused_amount: Option<u32>,
}

/// What became of a bank in a job, and what its owner was told.
struct BankOutcome {
    bank: usize,
    finished: Result<Finished, PartyError>,
    notes: Vec<String>,
}

impl Consortium {
    async fn of(banks: u32) -> Result<Self> {
        let levels = ["north", "south", "east"].map(str::to_owned).to_vec();
        let columns = vec![
            Column {
                name: "amount".to_owned(),
                kind: ColumnKind::Numeric { offset: 512.0, scale_log2: 9 },
            },
            Column { name: "region".to_owned(), kind: ColumnKind::Category { levels } },
        ];
        let classes = vec!["no".to_owned(), "yes".to_owned()];
        let schema = Schema { columns, target: "fraud".to_owned(), classes };
        Ok(Self {
            world: Deployment::start().await?,
            dir: tempfile::tempdir()?,
            tables: (0..banks).map(|bank| customers(bank, 0, 400)).collect(),
            header: HEADER,
            spec: StatsSpec { schema, by: Vec::new(), max_rows: 10_000 },
            most_lost: 1.0,
            refused_amount: None,
        })
    }

    fn text(&self, rows: &[CustomerRow]) -> String {
        let lines =
            rows.iter().map(|(amount, region, fraud)| format!("{amount},{region},{fraud}\n"));
        std::iter::once(format!("{}\n", self.header)).chain(lines).collect()
    }

    /// The statistics of some tables on one pile.
    fn pooled(&self, tables: &[&Vec<CustomerRow>]) -> Result<Vec<i64>> {
        let all: Vec<CustomerRow> = tables.iter().flat_map(|rows| rows.iter().copied()).collect();
        let table = Table::parse(self.text(&all).as_bytes())?;
        let rows: Vec<usize> = (0..table.rows()).collect();
        Ok(stats::sums(&self.spec, &Dataset::new(&table, &self.spec.schema, &rows)?)?)
    }

    /// Runs a job of statistics with some banks, of which `agreed` say that they may be seen alone.
    async fn job(
        &self,
        title: &str,
        banks: &[usize],
        quorum: u32,
        agreed: &[usize],
    ) -> Result<(Hash, Vec<BankOutcome>)> {
        self.run(title, Workload::Stats(self.spec.clone()), (banks, quorum), agreed).await
    }

    /// The same with any workload over these tables.
    async fn run(
        &self,
        title: &str,
        workload: Workload,
        (banks, quorum): (&[usize], u32),
        agreed: &[usize],
    ) -> Result<(Hash, Vec<BankOutcome>)> {
        let parties = u32::try_from(banks.len())?;
        let job = JobSpec::of_workload(title, parties, workload);
        let job = self.world.create(&JobSpec { quorum, ..job }).await?;
        Ok((job, self.take_part(job, banks, agreed).await?))
    }

    /// Creates a job of statistics with `prove_bound`.
    async fn create_proved_job(&self, parties: u32, quorum: u32) -> Result<Hash> {
        let job = JobSpec::of_workload("proved", parties, Workload::Stats(self.spec.clone()));
        self.world.create(&JobSpec { quorum, prove_bound: Some(true), ..job }).await
    }

    /// Runs some banks in an existing job until it ends.
    async fn take_part(
        &self,
        job: Hash,
        banks: &[usize],
        agreed: &[usize],
    ) -> Result<Vec<BankOutcome>> {
        let mut running = Vec::new();
        for bank in banks {
            let (id, file) = (format!("bank-{bank}"), self.file(*bank)?);
            let notes = Arc::new(Mutex::new(Vec::new()));
            let heard = Arc::clone(&notes);
            let config = self.world.config(&id)?.on_event(move |event| {
                if let PartyEvent::DataNote { detail } = event {
                    heard.lock().unwrap().push(detail.clone());
                }
            });
            let party = self.world.connect(config).await?;
            party.set_seen_alone(agreed.contains(bank));
            let (bank, most_lost) = (*bank, self.most_lost);
            let refuses = self.tables[bank].iter().any(|row| Some(row.0) == self.refused_amount);
            running.push(tokio::spawn(async move {
                let source = DataSource { most_lost, ..TableOrigin::File(file).into() };
                let finished = match party.bring(job, source).await {
                    Ok(_) if refuses => {
                        party.leave(job, Code::PartyLeft).await?;
                        Err(PartyError::Config("the mutant refuses".to_owned()))
                    }
                    Ok(PartyData::Rounds(trainer)) => party.run(job, *trainer).await,
                    Ok(_) => anyhow::bail!("a table is expected"),
                    Err(error) => Err(error.downcast().unwrap_or_else(PartyError::Training)),
                };
                party.close().await;
                let notes = notes.lock().unwrap().clone();
                Ok(BankOutcome { bank, finished, notes })
            }));
        }
        let mut ends = Vec::new();
        for task in running {
            ends.push(tokio::time::timeout(PATIENCE, task).await???);
        }
        Ok(ends)
    }

    /// Runs a job that leaves one of its banks out, and so begins only after its grace.
    async fn take_part_after_grace(&self, job: Hash, banks: &[usize]) -> Result<Vec<BankOutcome>> {
        let end_grace = async {
            let is_complete =
                |status: JobStatus| status.joined.len() + status.left.len() >= banks.len();
            until(async || self.world.status(job).await.is_ok_and(is_complete)).await?;
            skip(PATIENCE);
            anyhow::Ok(())
        };
        Ok(tokio::try_join!(self.take_part(job, banks, &[]), end_grace)?.0)
    }

    /// Appends a month of `rows` customers to these banks' tables.
    fn grow(&mut self, banks: &[u32], month: u32, rows: u32) {
        for bank in banks {
            self.tables[*bank as usize].extend(customers(*bank, month, rows));
        }
    }

    /// Runs a job of statistics, which must count exactly the tables of `banks`.
    async fn counts(&self, banks: &[usize], agreed: &[usize]) -> Result<()> {
        let (_, ends) = self.job("counts", banks, u32::try_from(banks.len())?, agreed).await?;
        let tables: Vec<_> = banks.iter().map(|bank| &self.tables[*bank]).collect();
        agree(&ends, banks, &self.pooled(&tables)?)
    }

    /// Runs a job of statistics that must fail without a sum, and returns the banks that stop with an error.
    async fn stops(&self, banks: &[usize], agreed: &[usize]) -> Result<Vec<usize>> {
        let (job, ends) = self.job("stops", banks, u32::try_from(banks.len())?, agreed).await?;
        let outcome = self.world.status(job).await?.outcome;
        let is_refused =
            matches!(&outcome, Some(JobOutcome::Failed { code, .. }) if code == "NO_COMPANIONS");
        ensure!(is_refused, "{outcome:?}");
        ensure!(ends.iter().all(|end| !end.finished.as_ref().is_ok_and(|done| done.rounds > 0)));
        Ok(stopped(&ends))
    }

    /// Runs a histogram of the amounts with three banks. `privacy` are the keys of that table.
    async fn histogram(&self, edge: u32, privacy: &str) -> Result<(Hash, Vec<BankOutcome>)> {
        let privacy = if privacy.is_empty() {
            String::new()
        } else {
            format!("[privacy]\ndata_set = 'd'\n{privacy}")
        };
        let job = format!(
            "title = 'h'\nmax_parties = 3\nquorum = 3\n[histogram]\ncolumn = 'amount'\nedges = [{edge}]\n{privacy}"
        );
        let job = self.world.create(&JobSpec::read(&job)?).await?;
        Ok((job, self.take_part(job, &THREE, &[]).await?))
    }

    fn file(&self, bank: usize) -> Result<PathBuf> {
        let file = self.dir.path().join(format!("{bank}.csv"));
        std::fs::write(&file, self.text(&self.tables[bank]))?;
        Ok(file)
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_change_of_scheme_evades_neither_companions_nor_a_budget() -> Result<()> {
    const THRESHOLD: &str = "scheme = 'elgamal'\nmodulus_bits = 32";
    for schemes in [["", THRESHOLD], [THRESHOLD, ""]] {
        let mut banks = Consortium::of(4).await?;
        let mut run = async |scheme: &str, parties: &[usize], privacy: &str| {
            let count = parties.len();
            let job = format!(
                "format = 2\ntitle = 'h'\nmax_parties = {count}\nquorum = {count}\n{scheme}\n[histogram]\ncolumn = 'amount'\n\
                 edges = [500]\nmax_rows = 1000\n{privacy}"
            );
            if !privacy.is_empty() && scheme == schemes[0] {
                banks.world =
                    Deployment::of(&[Default::default(), Default::default()], Some(3.0), true)
                        .await?;
            }
            let job = banks.world.create(&JobSpec::read(&job)?).await?;
            banks.take_part(job, parties, &[]).await?;
            anyhow::Ok(match banks.world.status(job).await?.outcome {
                Some(JobOutcome::Failed { code, .. }) => code,
                other => format!("{other:?}"),
            })
        };
        assert_eq!(run(schemes[0], &FOUR, "").await?, "Some(Done)");
        assert_eq!(run(schemes[1], &THREE, "").await?, "NO_COMPANIONS");
        let noise = "[privacy]\ndata_set = 'd'\nepsilon = 2.5";
        assert_eq!(run(schemes[0], &FOUR, noise).await?, "Some(Done)");
        assert_eq!(run(schemes[1], &FOUR, noise).await?, "BUDGET_SPENT");
    }
    Ok(())
}

/// Nothing proves that the rows of an evaluation are new, but each bank knows whether it trained with them.
#[tokio::test(flavor = "multi_thread")]
async fn a_bank_hears_that_it_evaluates_a_model_with_rows_of_its_training() -> Result<()> {
    let mut consortium = Consortium::of(3).await?;
    let training = Workload::Bayes(BayesSpec::default_for(consortium.spec.schema.clone()));
    let all = (&[0, 1, 2][..], 3);
    let (_, ends) = consortium.run("training", training.clone(), all, &[]).await?;
    let model =
        ends[0].finished.as_ref().map_err(|error| anyhow::anyhow!("{error}"))?.model.clone();
    let model = ScoredModel::new(&training, DEFAULT_CODE, &model);
    let evaluation = Workload::Evaluate(EvaluateSpec::of_model(model)?);
    let warned = |ends: &[BankOutcome]| -> Vec<usize> {
        let told =
            ends.iter().filter(|end| end.notes.iter().any(|note| note.contains("trained with")));
        told.map(|end| end.bank).collect()
    };
    let (_, ends) = consortium.run("old rows", evaluation.clone(), all, &[]).await?;
    ensure!(warned(&ends) == [0, 1, 2], "{:?}", warned(&ends));
    // One bank brings its old file among new ones.
    for bank in 0..2u32 {
        consortium.tables[bank as usize] = customers(bank, 1, 400);
    }
    let (_, ends) = consortium.run("new rows", evaluation, all, &[0, 1, 2]).await?;
    ensure!(warned(&ends) == [2], "{:?}", warned(&ends));
    Ok(())
}

/// Whether these banks, and no others, have the sums of `expected`.
fn agree(ends: &[BankOutcome], banks: &[usize], expected: &[i64]) -> Result<()> {
    for end in ends {
        let has_sums = matches!(&end.finished, Ok(Finished { outcome: Outcome::Done, model, .. })
            if model.params == expected);
        ensure!(has_sums == banks.contains(&end.bank), "bank {}: {:?}", end.bank, end.finished);
    }
    Ok(())
}

/// Returns the banks that have stopped, because the job would show their changes.
fn stopped(ends: &[BankOutcome]) -> Vec<usize> {
    let has_stopped = |end: &&BankOutcome| matches!(&end.finished, Err(PartyError::Refused(why)) if why.code == Code::NoCompanions);
    ends.iter().filter(has_stopped).map(|end| end.bank).collect()
}

fn is_done(ends: &[BankOutcome]) -> bool {
    ends.iter().all(|end| matches!(&end.finished, Ok(Finished { outcome: Outcome::Done, .. })))
}

#[test]
fn three_months_of_a_consortium_run_through() -> Result<()> {
    run_alone(async {
        let mut banks = Consortium::of(7).await?;
        let five = [0, 1, 2, 3, 4];
        banks.counts(&five, &[]).await.context("April")?;

        // In May everybody has new rows, and bank 3 exports its labels the wrong way round.
        banks.grow(&[0, 1, 2, 3, 4], 1, 350);
        let right = banks.tables[3].clone();
        banks.tables[3]
            .iter_mut()
            .for_each(|row| row.2 = if row.2 == "yes" { "no" } else { "yes" });
        banks.counts(&five, &[]).await.context("May")?;
        // It corrects the file. Until it agrees, nobody can subtract its table.
        banks.tables[3] = right;
        assert_eq!(banks.stops(&five, &[]).await?, [3]);
        banks.counts(&five, &[3]).await.context("May, corrected and agreed")?;

        // A customer of bank 0 is erased. That counts once three other banks have new rows.
        banks.tables[0].remove(17);
        assert_eq!(banks.stops(&five, &[]).await?, [0]);
        banks.grow(&[1, 2], 2, 300);
        assert_eq!(banks.stops(&five, &[]).await?, [0, 1, 2]);
        banks.grow(&[3], 2, 300);
        banks.counts(&five, &[]).await.context("June")?;

        // Bank 5 joins: the others continue without it until it agrees.
        let six = [0, 1, 2, 3, 4, 5];
        let spec = JobSpec::of_workload("with bank 5", 6, Workload::Stats(banks.spec.clone()));
        let job = banks.world.create(&JobSpec { quorum: 5, ..spec }).await?;
        let ends = banks.take_part_after_grace(job, &six).await?;
        agree(&ends, &five, &banks.pooled(&banks.tables.iter().take(5).collect::<Vec<_>>())?)?;
        ensure!(
            matches!(&ends[5].finished, Err(PartyError::LeftOut { .. })),
            "{:?}",
            ends[5].finished
        );
        let status = banks.world.status(job).await?;
        ensure!(status.left.len() == 1 && status.left[0].party == name("bank-5"), "{status:?}");
        banks.counts(&six, &[5]).await.context("with bank 5, which agrees")?;

        // Bank 4 leaves. Without its word no result of the others is opened.
        let left = [0, 1, 2, 3, 5];
        let (_, ends) = banks.job("without bank 4", &left, 5, &[]).await?;
        for end in &ends {
            let Ok(Finished { outcome: Outcome::Failed(why), .. }) = &end.finished else {
                anyhow::bail!("bank {}: {:?}", end.bank, end.finished)
            };
            ensure!(why.code == Code::NoCompanions && why.concerns == [name("bank-4")], "{why}");
        }
        let leaver = banks.world.party("bank-4").await?;
        leaver.decide_seen_alone(true).await?;
        leaver.close().await;
        banks.counts(&left, &[]).await.context("after the leaver has agreed")
    })
}

/// A table that no sum has shown is no earlier version, but every other one is.
#[tokio::test(flavor = "multi_thread")]
async fn a_change_must_be_large_against_every_table_that_a_sum_has_shown() -> Result<()> {
    let mut banks = Consortium::of(3).await?;
    let april = banks.tables.clone();
    banks.counts(&THREE, &[]).await?;
    banks.grow(&[0, 1, 2], 1, 200);
    assert_eq!(banks.stops(&THREE, &[]).await?, THREE);
    banks.grow(&[0, 1, 2], 2, 200);
    banks.counts(&THREE, &[]).await?;
    banks.tables = april;
    banks.tables.iter_mut().for_each(|table| table.truncate(399));
    assert_eq!(banks.stops(&THREE, &[]).await?, THREE);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn rows_without_a_label_change_nothing_and_hide_nothing() -> Result<()> {
    let mut banks = Consortium::of(3).await?;
    let before = banks.pooled(&banks.tables.iter().collect::<Vec<_>>())?;
    banks.counts(&THREE, &[]).await?;
    banks.grow(&[0, 1, 2], 1, 400);
    banks.tables.iter_mut().flat_map(|table| &mut table[400..]).for_each(|row| row.2 = "");
    agree(&banks.job("open labels", &THREE, 3, &[]).await?.1, &THREE, &before)?;
    banks.tables[0][400].2 = "yes";
    assert_eq!(banks.stops(&THREE, &[]).await?, [0]);
    banks.tables.iter_mut().flat_map(|table| &mut table[400..]).for_each(|row| row.2 = "no");
    banks.counts(&THREE, &[]).await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_job_that_selects_other_rows_is_refused_whatever_the_rows_are() -> Result<()> {
    let mut banks = Consortium::of(3).await?;
    banks.counts(&THREE, &[]).await?;
    banks.spec.max_rows = 9999;
    assert_eq!(banks.stops(&THREE, &[]).await?, THREE);
    banks.spec.max_rows = 20_000;
    banks.spec.schema.classes.reverse();
    banks.counts(&THREE, &[]).await?;
    banks.spec.schema.classes.push("open".to_owned());
    assert_eq!(banks.stops(&THREE, &[]).await?, THREE);
    banks.counts(&THREE, &THREE).await
}

/// A job's range decides which table has too many unusable values.
#[tokio::test(flavor = "multi_thread")]
async fn a_table_counts_in_all_exact_sums_or_in_none() -> Result<()> {
    for is_narrow_first in [false, true] {
        let mut banks = Consortium::of(3).await?;
        banks.most_lost = 0.1;
        banks.tables[1..].iter_mut().flatten().for_each(|row| row.0 /= 2);
        for is_narrow in [is_narrow_first, !is_narrow_first] {
            let (offset, scale_log2) = if is_narrow { (256.0, 8) } else { (512.0, 9) };
            banks.spec.schema.columns[0].kind = ColumnKind::Numeric { offset, scale_log2 };
            let counted: Vec<_> = banks.tables.iter().skip(usize::from(is_narrow_first)).collect();
            agree(&banks.job("range", &THREE, 3, &[]).await?.1, &THREE, &banks.pooled(&counted)?)?;
        }
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn noise_hides_a_small_change_within_a_total_epsilon_of_ten_and_never_a_month() -> Result<()>
{
    // One such job has an epsilon of 6.3, two have 9.4, and three 12.
    const NOISE: &str = "epsilon = 100.0\nnoise_multiplier = 0.85";
    let mut banks = Consortium::of(3).await?;
    ensure!(is_done(&banks.histogram(500, "").await?.1));
    banks.world.set_limits(&["bank-0", "bank-1", "bank-2"], 100.0).await?;
    let mut month = Consortium::of(3).await?;
    ensure!(is_done(&month.histogram(500, "").await?.1));
    month.grow(&[0], 1, 400);
    assert_eq!(stopped(&month.histogram(500, NOISE).await?.1), [0]);

    banks.tables[0].remove(17);
    for _ in 0..2 {
        ensure!(is_done(&banks.histogram(500, NOISE).await?.1));
    }
    assert_eq!(stopped(&banks.histogram(500, NOISE).await?.1), [0]);
    assert_eq!(stopped(&banks.histogram(500, "").await?.1), [0]);
    Ok(())
}

/// The creator chooses classes that fit one customer, whom a bank gains with a month of others.
#[tokio::test(flavor = "multi_thread")]
async fn the_classes_of_a_job_with_noise_do_not_decide_whose_table_has_changed() -> Result<()> {
    let mut banks = Consortium::of(3).await?;
    let job = "title = 'n'\nmax_parties = 3\nquorum = 3\n[privacy]\ndata_set = 'd'\nepsilon = 9.0\nnoise_multiplier = 5.0\n\
        [bayes.schema]\ntarget = 'amount'\nclasses = ['1500', '1501']\ncolumns = [{ name = 'region', kind.category.levels = ['east'] }]";
    for month in 1..3 {
        let job = banks.world.create(&JobSpec::read(job)?).await?;
        ensure!(is_done(&banks.take_part(job, &THREE, &[]).await?));
        banks.grow(&[0, 1, 2], month, 400);
        banks.tables[0].push((1500, "east", "yes"));
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn two_tables_that_are_near_a_noised_one_are_two_versions() -> Result<()> {
    let mut banks = Consortium::of(3).await?;
    banks.histogram(500, "epsilon = 1.0").await?;
    let whole = std::mem::replace(&mut banks.tables[0], customers(0, 0, 200));
    ensure!(is_done(&banks.histogram(500, "").await?.1));
    banks.tables[0] = whole;
    banks.grow(&[0], 1, 200);
    assert_eq!(stopped(&banks.histogram(500, "").await?.1), [0]);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_finished_job_rejects_other_rows() -> Result<()> {
    let mut banks = Consortium::of(3).await?;
    let (job, _) = banks.job("first", &THREE, 3, &[]).await?;
    banks.tables[0].reverse();
    ensure!(is_done(&banks.take_part(job, &[0], &[]).await?));
    banks.tables[0].pop();
    let party = banks.world.party("bank-0").await?;
    let ran = party.run(job, TableTrainer::new(name("bank-0"), banks.file(0)?)).await;
    ensure!(matches!(&ran, Err(PartyError::Config(why)) if why.contains("other rows")), "{ran:?}");
    Ok(())
}

/// Returns what everybody sees of a series of jobs that ask for one customer, whom `holder` has.
async fn watch_world(holder: usize, is_mutant: bool) -> Result<Vec<String>> {
    const WEAK: &str = "epsilon = 1000000.0\nmechanism = 'laplace'\nnoise_multiplier = 0.05";
    let mut banks = Consortium::of(3).await?;
    banks.world.set_limits(&["bank-0", "bank-1", "bank-2"], 1e6).await?;
    banks.tables[holder].push((1500, "east", "yes"));
    let mut seen = Vec::new();
    banks.refused_amount = is_mutant.then_some(1500);
    for step in 0..if is_mutant { 1 } else { 7 } {
        let (job, ends) = match step {
            0..3 => banks.histogram(1499 + step % 2 * 2, WEAK).await?,
            3 => banks.job("all", &THREE, 3, &[]).await?,
            4 => {
                banks.tables[2].remove(0);
                banks.job("one row less", &THREE, 3, &[]).await?
            }
            5 => {
                banks.grow(&[0, 1, 2], 1, 400);
                banks.histogram(1499, "").await?
            }
            _ => {
                let mut spec = banks.spec.clone();
                spec.schema.target = "amount".to_owned();
                spec.schema.classes = vec!["1500".to_owned(), "1501".to_owned()];
                spec.schema.columns.remove(0);
                banks.run("one class", Workload::Stats(spec), (&THREE, 3), &[]).await?
            }
        };
        for end in &ends {
            seen.push(match &end.finished {
                Ok(done) if step < 3 => format!("{:?}", done.outcome),
                Ok(done) => format!("{:?} {:?}", done.outcome, done.model.params),
                Err(error) => error.to_string(),
            });
        }
        // If all leave, the first one ends the job.
        if step != 6 {
            seen.push(format!("{:?}", banks.world.status(job).await?.left));
        }
        for service in banks.world.authorities.iter().filter(|_| is_done(&ends)) {
            let facts = banks.world.facts(service).await?.into_iter();
            let facts =
                facts.filter(|fact| fact["job"] == job.to_string() && fact["body"]["round"] == 0);
            seen.extend(facts.map(|fact| format!("{} {}", fact["actor"], fact["predicate"])));
        }
    }
    Ok(seen)
}

#[tokio::test(flavor = "multi_thread")]
async fn no_series_of_jobs_shows_which_bank_holds_a_row() -> Result<()> {
    let (one, other) = tokio::try_join!(watch_world(0, false), watch_world(1, false))?;
    assert_eq!(one, other);
    let (one, other) = tokio::try_join!(watch_world(0, true), watch_world(1, true))?;
    assert_ne!(one, other, "a refusal that depends on a value was not found");
    Ok(())
}

/// New laptops, old tables: a party that lost its store finds the version of its table at the authorities.
#[tokio::test(flavor = "multi_thread")]
async fn a_party_without_its_sketches_cannot_show_a_change() -> Result<()> {
    let mut banks = Consortium::of(4).await?;
    banks.counts(&FOUR, &[]).await?;
    let store = quorate_client::store::Store::open(&banks.world.config("bank-2")?.store).await?;
    store.commit(quorate_client::store::Batch::new().del_records("table-memory", "")).await?;
    store.close().await;
    banks.tables[2].truncate(399);
    // Three banks would be enough, but their sum would show the fourth.
    let (_, ends) = banks.job("after", &FOUR, 3, &[]).await?;
    ensure!(stopped(&ends) == [2] && !is_done(&ends[..1]));
    ensure!(ends[2].notes.iter().any(|note| note.contains("no sketch")), "{:?}", ends[2].notes);
    banks.counts(&FOUR, &[2]).await
}

/// Consent to show one change is no consent to show the next one.
#[tokio::test(flavor = "multi_thread")]
async fn consent_in_one_job_does_not_open_a_change_in_the_next() -> Result<()> {
    let mut banks = Consortium::of(4).await?;
    banks.counts(&FOUR, &[]).await?;
    banks.tables[0] = customers(0, 1, 400);
    banks.counts(&FOUR, &[0]).await?;
    let shown = std::mem::replace(&mut banks.tables[0], customers(0, 2, 400));
    assert_eq!(banks.stops(&FOUR, &[]).await?, [0]);
    banks.tables[0] = shown;
    banks.counts(&FOUR, &[]).await
}

/// A bank erases customers from its table of April after all banks gave those of May. It learns beforehand that it would stop.
#[tokio::test(flavor = "multi_thread")]
async fn an_agreed_erasure_from_an_earlier_table_stops_nobody() -> Result<()> {
    let mut banks = Consortium::of(3).await?;
    let april = banks.tables.clone();
    banks.counts(&THREE, &[]).await?;
    banks.tables = (0..3).map(|bank| customers(bank, 1, 400)).collect();
    banks.counts(&THREE, &[]).await?;
    banks.tables = april;
    banks.tables[0].drain(..7);

    let spec = JobSpec::of_workload("asked", 3, Workload::Stats(banks.spec.clone()));
    let party = banks.world.party("bank-0").await?;
    let manifest = party.manifest(banks.world.create(&spec).await?).await?;
    let told = party.preview(&manifest, TableOrigin::File(banks.file(0)?).into()).await?;
    ensure!(format!("{told:?}").contains("has a small change"), "{told:?}");
    party.close().await;

    banks.counts(&THREE, &[0]).await?;
    banks.counts(&THREE, &[]).await
}

/// Consent to show a small change lasts only if a sum has shown the change. A job with `prove_bound` never adopts an earlier sum, but
/// that does not mean that it has opened one.
#[tokio::test(flavor = "multi_thread")]
async fn a_change_that_no_sum_has_shown_needs_consent_again() -> Result<()> {
    let mut banks = Consortium::of(4).await?;
    banks.counts(&FOUR, &[]).await?;
    banks.tables[0][5].0 += 1;
    // These jobs fail, because they would expose bank 3.
    ensure!(banks.stops(&THREE, &[0]).await?.is_empty());
    assert_eq!(banks.stops(&FOUR, &[]).await?, [0]);
    let job = banks.create_proved_job(3, 3).await?;
    ensure!(!is_done(&banks.take_part(job, &THREE, &[0]).await?));
    assert_eq!(banks.stops(&FOUR, &[]).await?, [0]);
    Ok(())
}

#[test]
fn a_lone_newcomer_hears_that_a_proved_job_leaves_it_out() -> Result<()> {
    run_alone(async {
        let banks = Consortium::of(4).await?;
        let three = [0, 1, 2];
        let before = banks.pooled(&banks.tables.iter().take(3).collect::<Vec<_>>())?;
        banks.job("first", &three, 3, &[]).await?;
        let job = banks.create_proved_job(4, 3).await?;
        let ends = banks.take_part_after_grace(job, &[0, 1, 2, 3]).await?;
        ensure!(
            matches!(&ends[3].finished, Err(PartyError::LeftOut { .. })),
            "{:?}",
            ends[3].finished
        );
        agree(&ends, &three, &before)
    })
}

/// A new column is no change, but the party remembers it, or its changes would never be noticed.
#[tokio::test(flavor = "multi_thread")]
async fn a_change_in_a_swapped_column_stops_its_bank() -> Result<()> {
    let mut banks = Consortium::of(3).await?;
    let mut narrow = banks.spec.clone();
    narrow.schema.columns.remove(0);
    banks.header = "note,region,fraud";
    banks.run("narrow", Workload::Stats(narrow), (&THREE, 3), &[]).await?;
    banks.header = HEADER;
    banks.counts(&THREE, &[]).await?;
    banks.tables[0][5].0 += 1;
    assert_eq!(banks.stops(&THREE, &[]).await?, [0]);
    Ok(())
}

/// Consent to show a change in a file without some column is no consent to show later changes in that column.
#[tokio::test(flavor = "multi_thread")]
async fn a_change_in_a_column_that_an_agreed_table_lacked_stops_its_bank() -> Result<()> {
    let mut banks = Consortium::of(3).await?;
    let mut narrow = banks.spec.clone();
    narrow.schema.columns.remove(0);
    banks.counts(&THREE, &[]).await?;
    banks.header = "note,region,fraud";
    let row = &mut banks.tables[0][5];
    row.1 = if row.1 == "north" { "south" } else { "north" };
    ensure!(is_done(&banks.run("agreed", Workload::Stats(narrow), (&THREE, 3), &[0]).await?.1));
    banks.header = HEADER;
    banks.tables[0][99].0 += 1;
    assert_eq!(banks.stops(&THREE, &[]).await?, [0]);
    Ok(())
}

/// A bank agrees to show a change, and restarts without agreeing before it has submitted anything.
#[tokio::test(flavor = "multi_thread")]
async fn a_change_that_was_agreed_but_never_submitted_stops_its_bank() -> Result<()> {
    let mut banks = Consortium::of(3).await?;
    banks.counts(&THREE, &[]).await?;
    banks.tables[0][5].0 += 1;
    let spec = JobSpec::of_workload("second", 3, Workload::Stats(banks.spec.clone()));
    let job = banks.world.create(&spec).await?;
    let party = banks.world.party("bank-0").await?;
    party.set_seen_alone(true);
    party.bring(job, DataSource::from(TableOrigin::File(banks.file(0)?))).await?;
    party.close().await;
    assert_eq!(stopped(&banks.take_part(job, &THREE, &[]).await?), [0]);
    Ok(())
}
