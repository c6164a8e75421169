//! Several results of a consortium that changes: each is exact, and none singles out a bank without its consent.

use std::path::PathBuf;
use std::sync::{Arc, Mutex};

use anyhow::{Context as _, Result, ensure};
use quorate_client::api::{JobFile, JobSpec};
use quorate_client::learn::data::{Dataset, Table};
use quorate_client::learn::stats;
use quorate_client::party::{DataSource, Finished, PartyData, PartyError, PartyEvent};
use quorate_client::table::TableOrigin;
use quorate_crypto::merkle::Hash;
use quorate_protocols::rejection::Code;
use quorate_protocols::round::aggregator::Outcome;
use quorate_protocols::workload::{
    BayesSpec, BoostSpec, Column, ColumnKind, DEFAULT_CODE, EvaluateSpec, Schema, ScoredModel,
    StatsSpec, Workload,
};

use crate::harness::{Deployment, PATIENCE, name};

const HEADER: &str = "amount,region,fraud";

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
        self.world.create(&JobSpec { quorum, ..job }.with_proved_bound()?).await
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
            let bank = *bank;
            running.push(tokio::spawn(async move {
                let data = party.bring(job, DataSource::from(TableOrigin::File(file))).await?;
                let PartyData::Rounds(trainer) = data else { anyhow::bail!("a table is expected") };
                let finished = party.run(job, *trainer).await;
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

    fn file(&self, bank: usize) -> Result<PathBuf> {
        let file = self.dir.path().join(format!("{bank}.csv"));
        std::fs::write(&file, self.text(&self.tables[bank]))?;
        Ok(file)
    }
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

fn notes(ends: &[BankOutcome]) -> Vec<usize> {
    let told = ends.iter().filter(|end| end.notes.iter().any(|note| note.contains("three")));
    told.map(|end| end.bank).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn three_months_of_a_consortium_run_through() -> Result<()> {
    let mut banks = Consortium::of(7).await?;
    let (five, all) = ([0, 1, 2, 3, 4], |banks: &Consortium, of: &[usize]| {
        banks.pooled(&of.iter().map(|bank| &banks.tables[*bank]).collect::<Vec<_>>())
    });
    let (_, ends) = banks.job("April", &five, 5, &[]).await?;
    agree(&ends, &five, &all(&banks, &five)?)?;

    // In May everybody has new rows, and bank 3 exports its labels the wrong way round.
    for bank in five {
        let new = customers(u32::try_from(bank)?, 1, 350);
        banks.tables[bank].extend(new);
    }
    let right = banks.tables[3].clone();
    banks.tables[3].iter_mut().for_each(|row| row.2 = if row.2 == "yes" { "no" } else { "yes" });
    let turned = all(&banks, &five)?;
    let (_, ends) = banks.job("May", &five, 5, &[]).await?;
    agree(&ends, &five, &turned)?;
    ensure!(notes(&ends).is_empty());
    // It corrects the file. Only this bank is asked, and until it agrees nobody can subtract its table.
    banks.tables[3] = right;
    let (_, ends) = banks.job("May, corrected", &five, 5, &[]).await?;
    agree(&ends, &five, &turned)?;
    assert_eq!(notes(&ends), [3]);
    let (_, ends) = banks.job("May, corrected and agreed", &five, 5, &[3]).await?;
    let may = all(&banks, &five)?;
    agree(&ends, &five, &may)?;

    // In June a customer of bank 0 is erased. The result does not tell whose row it was.
    let erased = banks.tables[0].remove(17);
    let (_, ends) = banks.job("June", &five, 5, &[]).await?;
    agree(&ends, &five, &may)?;
    assert_eq!(notes(&ends), [0]);
    banks.tables[0].insert(17, erased);

    // Bank 5 joins: the others continue without it until it agrees.
    let six = [0, 1, 2, 3, 4, 5];
    let (job, ends) = banks.job("with bank 5", &six, 5, &[]).await?;
    agree(&ends, &five, &may)?;
    ensure!(matches!(&ends[5].finished, Err(PartyError::LeftOut { .. })), "{:?}", ends[5].finished);
    let status = banks.world.status(job).await?;
    ensure!(status.left.len() == 1 && status.left[0].party == name("bank-5"), "{status:?}");
    let (_, ends) = banks.job("with bank 5, which agrees", &six, 6, &[5]).await?;
    agree(&ends, &six, &all(&banks, &six)?)?;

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
    let (_, ends) = banks.job("without bank 4, which agrees", &left, 5, &[]).await?;
    agree(&ends, &left, &all(&banks, &left)?).context("after the leaver has agreed")
}

/// New laptops, old tables: a party that lost its store finds the version of its table at the authorities.
#[tokio::test(flavor = "multi_thread")]
async fn a_party_without_its_copies_cannot_show_a_change() -> Result<()> {
    let mut banks = Consortium::of(4).await?;
    let four = [0, 1, 2, 3];
    let (_, ends) = banks.job("before", &four, 4, &[]).await?;
    let before = banks.pooled(&banks.tables.iter().collect::<Vec<_>>())?;
    agree(&ends, &four, &before)?;
    let store = quorate_client::store::Store::open(&banks.world.config("bank-2")?.store).await?;
    let forget = quorate_client::store::Batch::new().del_records("tables", "");
    store.commit(forget).await?;
    store.close().await;
    banks.tables[2].truncate(399);
    // It has no earlier table to give, so it is asked.
    let (_, ends) = banks.job("after", &four, 3, &[]).await?;
    agree(&ends, &[], &before)?;
    ensure!(ends[2].notes.iter().any(|note| note.contains("no copy")), "{:?}", ends[2].notes);
    let (_, ends) = banks.job("agreed", &four, 4, &[2]).await?;
    agree(&ends, &four, &banks.pooled(&banks.tables.iter().collect::<Vec<_>>())?)
}

/// Consent to show one change is no consent to show the next one.
#[tokio::test(flavor = "multi_thread")]
async fn consent_in_one_job_does_not_open_a_change_in_the_next() -> Result<()> {
    let mut banks = Consortium::of(4).await?;
    let four = [0, 1, 2, 3];
    banks.job("first", &four, 4, &[]).await?;
    banks.tables[0] = customers(0, 1, 400);
    let shown = banks.pooled(&banks.tables.iter().collect::<Vec<_>>())?;
    agree(&banks.job("agreed", &four, 4, &[0]).await?.1, &four, &shown)?;
    banks.tables[0] = customers(0, 2, 400);
    let (_, ends) = banks.job("not agreed", &four, 4, &[]).await?;
    assert_eq!(notes(&ends), [0]);
    agree(&ends, &four, &shown)
}

/// A bank erases customers from its table of April after all banks gave those of May. It learns beforehand what counts.
#[tokio::test(flavor = "multi_thread")]
async fn an_agreed_erasure_from_an_earlier_table_stops_nobody() -> Result<()> {
    let mut banks = Consortium::of(3).await?;
    let (three, april) = ([0, 1, 2], banks.tables.clone());
    banks.job("April", &three, 3, &[]).await?;
    banks.tables = (0..3).map(|bank| customers(bank, 1, 400)).collect();
    banks.job("May", &three, 3, &[]).await?;
    banks.tables = april;
    banks.tables[0].drain(..7);

    let spec = JobSpec::of_workload("asked", 3, Workload::Stats(banks.spec.clone()));
    let party = banks.world.party("bank-0").await?;
    let manifest = party.manifest(banks.world.create(&spec).await?).await?;
    let told = party.preview(&manifest, TableOrigin::File(banks.file(0)?).into()).await?;
    ensure!(format!("{told:?}").contains("still counts 7 rows"), "{told:?}");
    party.close().await;

    let erased = banks.pooled(&banks.tables.iter().collect::<Vec<_>>())?;
    let (_, ends) = banks.job("April, erased", &three, 3, &[0]).await?;
    ensure!(ends[0].notes.iter().any(|note| note.starts_with("7 rows")), "{:?}", ends[0].notes);
    agree(&ends, &three, &erased)?;
    agree(&banks.job("April again", &three, 3, &[]).await?.1, &three, &erased)
}

/// A change that waits can bring the rows of the training back into an evaluation.
#[tokio::test(flavor = "multi_thread")]
async fn a_bank_hears_that_its_earlier_table_is_that_of_the_training() -> Result<()> {
    let mut banks = Consortium::of(3).await?;
    let training = Workload::Bayes(BayesSpec::default_for(banks.spec.schema.clone()));
    let all = (&[0, 1, 2][..], 3);
    let (_, ends) = banks.run("training", training.clone(), all, &[]).await?;
    let model = &ends[0].finished.as_ref().map_err(|error| anyhow::anyhow!("{error}"))?.model;
    let evaluation = EvaluateSpec::of_model(ScoredModel::new(&training, DEFAULT_CODE, model))?;
    banks.tables[0] = customers(0, 1, 400);
    let (_, ends) = banks.run("one new table", Workload::Evaluate(evaluation), all, &[]).await?;
    let notes = &ends[0].notes;
    ensure!(notes.iter().any(|note| note.contains("trained with that earlier table")), "{notes:?}");
    Ok(())
}

/// Returns the error with which bank 0 rejects this job, while the aggregator claims to be old.
async fn reject_old_aggregator(banks: &Consortium, spec: &JobSpec) -> Result<String> {
    let claim_old = |bytes: &mut [u8]| {
        let current = br#""submit_header":2"#;
        if let Some(at) = bytes.windows(current.len()).position(|window| window == current) {
            bytes[at + current.len() - 1] = b'1';
        }
    };
    let (url, _) = crate::sight::altered(banks.world.aggregator.addr(), claim_old).await?;
    let mut config = banks.world.config("bank-0")?;
    config.aggregator = url;
    let party = banks.world.connect(config).await?;
    let job = banks.world.create(spec).await?;
    let brought = party.bring(job, DataSource::from(TableOrigin::File(banks.file(0)?))).await;
    Ok(brought.err().context("the party takes part")?.to_string())
}

/// The aggregator reports its own version, so a party that has used the differencing guard must not drop it on that word.
#[tokio::test(flavor = "multi_thread")]
async fn a_party_rejects_an_aggregator_that_turns_old() -> Result<()> {
    let banks = Consortium::of(3).await?;
    banks.job("first", &[0, 1, 2], 3, &[]).await?;
    let spec = JobSpec::of_workload("second", 3, Workload::Stats(banks.spec.clone()));
    let error = reject_old_aggregator(&banks, &spec).await?;
    ensure!(error.contains("reports an older version"), "{error}");
    Ok(())
}

/// No old aggregator knows the proof, so even a party without earlier jobs can tell that the claim is false.
#[tokio::test(flavor = "multi_thread")]
async fn a_new_party_rejects_an_old_aggregator_in_a_job_with_a_proved_bound() -> Result<()> {
    let banks = Consortium::of(3).await?;
    let spec = JobSpec::of_workload("first", 3, Workload::Stats(banks.spec.clone()));
    let error = reject_old_aggregator(&banks, &spec.with_proved_bound()?).await?;
    ensure!(error.contains("cannot run a job with prove_bound"), "{error}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_party_rejects_an_old_aggregator_in_a_job_with_a_declared_scaling() -> Result<()> {
    let banks = Consortium::of(3).await?;
    // Without the proof, only the scaling contradicts the claim.
    let job = JobFile::read(
        "title = 't'\nmax_parties = 3\nquorum = 3\nrobust = {}\nprove_bound = false\n\
         scaling.amount = { mean = 512.0, deviation = 256.0 }\n[train]\nrounds = 2\nmodel.logistic.l2 = 0.0\n\
         [train.schema]\ntarget = 'fraud'\nclasses = ['no', 'yes']\n\
         columns = [{ name = 'amount', kind.numeric = { offset = 512.0, scale_log2 = 9 } }]\n",
    )?;
    let error = reject_old_aggregator(&banks, &job.into_spec()?).await?;
    ensure!(error.contains("cannot run a job with prove_bound, scaling"), "{error}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_party_rejects_an_old_aggregator_in_a_job_with_staggered_trees() -> Result<()> {
    let banks = Consortium::of(3).await?;
    let defaults = BoostSpec::default_for(banks.spec.schema.clone());
    let workload = Workload::Boost(BoostSpec { trees: 3, depth: 3, bins: 16, ..defaults });
    let error = reject_old_aggregator(&banks, &JobSpec::of_workload("trees", 3, workload)).await?;
    ensure!(error.contains("boosted trees of edition 3"), "{error}");
    Ok(())
}

/// Consent to show a small change lasts only if a sum has shown the change.
#[tokio::test(flavor = "multi_thread")]
async fn a_change_that_no_sum_has_shown_waits_again() -> Result<()> {
    let mut banks = Consortium::of(4).await?;
    let four = [0, 1, 2, 3];
    let before = banks.pooled(&banks.tables.iter().collect::<Vec<_>>())?;
    banks.job("first", &four, 4, &[]).await?;
    banks.tables[0][5].0 += 1;
    // This job fails, because it would expose bank 3.
    agree(&banks.job("agreed", &[0, 1, 2], 3, &[0]).await?.1, &[], &before)?;
    let (_, ends) = banks.job("not agreed", &four, 4, &[]).await?;
    assert_eq!(notes(&ends), [0]);
    agree(&ends, &four, &before)
}

/// A job with `prove_bound` never adopts an earlier sum, but that does not mean that it has opened one.
#[tokio::test(flavor = "multi_thread")]
async fn a_change_that_no_proved_sum_has_shown_waits_again() -> Result<()> {
    let mut banks = Consortium::of(4).await?;
    let four = [0, 1, 2, 3];
    let before = banks.pooled(&banks.tables.iter().collect::<Vec<_>>())?;
    banks.job("first", &four, 4, &[]).await?;
    banks.tables[0][5].0 += 1;
    // This job fails, because it would expose bank 3.
    let job = banks.create_proved_job(3, 3).await?;
    agree(&banks.take_part(job, &[0, 1, 2], &[0]).await?, &[], &before)?;
    let (_, ends) = banks.job("not agreed", &four, 4, &[]).await?;
    assert_eq!(notes(&ends), [0]);
    agree(&ends, &four, &before)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_lone_newcomer_hears_that_a_proved_job_leaves_it_out() -> Result<()> {
    let banks = Consortium::of(4).await?;
    let three = [0, 1, 2];
    let before = banks.pooled(&banks.tables.iter().take(3).collect::<Vec<_>>())?;
    banks.job("first", &three, 3, &[]).await?;
    let job = banks.create_proved_job(4, 3).await?;
    let ends = banks.take_part(job, &[0, 1, 2, 3], &[]).await?;
    ensure!(matches!(&ends[3].finished, Err(PartyError::LeftOut { .. })), "{:?}", ends[3].finished);
    agree(&ends, &three, &before)
}

/// A column that takes the place of another one must enter the copy, or its changes would never be noticed.
#[tokio::test(flavor = "multi_thread")]
async fn a_change_in_a_swapped_column_waits() -> Result<()> {
    let mut banks = Consortium::of(3).await?;
    let (three, mut narrow) = ([0, 1, 2], banks.spec.clone());
    narrow.schema.columns.remove(0);
    banks.header = "note,region,fraud";
    banks.run("narrow", Workload::Stats(narrow), (&three, 3), &[]).await?;
    banks.header = HEADER;
    let before = banks.pooled(&banks.tables.iter().collect::<Vec<_>>())?;
    agree(&banks.job("first", &three, 3, &[]).await?.1, &three, &before)?;
    banks.tables[0][5].0 += 1;
    agree(&banks.job("second", &three, 3, &[]).await?.1, &three, &before)
}

/// Consent to show a change in a file without some column is no consent to show later changes in that column.
#[tokio::test(flavor = "multi_thread")]
async fn a_change_in_a_column_that_an_agreed_table_lacked_waits() -> Result<()> {
    let mut banks = Consortium::of(3).await?;
    let (three, mut narrow) = ([0, 1, 2], banks.spec.clone());
    narrow.schema.columns.remove(0);
    let before = banks.pooled(&banks.tables.iter().collect::<Vec<_>>())?;
    agree(&banks.job("first", &three, 3, &[]).await?.1, &three, &before)?;
    banks.header = "note,region,fraud";
    let row = &mut banks.tables[0][5];
    row.1 = if row.1 == "north" { "south" } else { "north" };
    let (_, ends) = banks.run("agreed", Workload::Stats(narrow), (&three, 3), &[0]).await?;
    ensure!(matches!(&ends[0].finished, Ok(Finished { outcome: Outcome::Done, .. })));
    banks.header = HEADER;
    banks.tables[0][99].0 += 1;
    agree(&banks.job("not agreed", &three, 3, &[]).await?.1, &three, &before)
}

/// A bank agrees to show a change, and restarts without agreeing before it has submitted anything.
#[tokio::test(flavor = "multi_thread")]
async fn a_change_that_was_agreed_but_never_submitted_waits() -> Result<()> {
    let mut banks = Consortium::of(3).await?;
    let three = [0, 1, 2];
    let before = banks.pooled(&banks.tables.iter().collect::<Vec<_>>())?;
    banks.job("first", &three, 3, &[]).await?;
    banks.tables[0][5].0 += 1;
    let spec = JobSpec::of_workload("second", 3, Workload::Stats(banks.spec.clone()));
    let job = banks.world.create(&spec).await?;
    let party = banks.world.party("bank-0").await?;
    party.set_seen_alone(true);
    party.bring(job, DataSource::from(TableOrigin::File(banks.file(0)?))).await?;
    party.close().await;
    agree(&banks.take_part(job, &three, &[]).await?, &three, &before)?;
    agree(&banks.job("third", &three, 3, &[]).await?.1, &three, &before)
}
