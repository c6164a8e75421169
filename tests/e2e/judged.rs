//! An evaluation of scores that three banks have, through real services.

use std::time::Duration;

use anyhow::{Result, ensure};
use quorate_client::api::JobSpec;
use quorate_client::learn::evaluate::counts;
use quorate_client::learn::evaluate::wanted::GroupingRule;
use quorate_client::rows::data::Dataset;
use quorate_client::table::Table;
use quorate_client::trainer::TableTrainer;
use quorate_protocols::model::ModelState;
use quorate_protocols::round::aggregator::Outcome;
use quorate_protocols::workload::{Column, ColumnKind, Schema, Workload};

use crate::endings::{PARTIES, ended};
use crate::harness::{Deployment, name};
use crate::sight::{bytes_under, holds, tapped};

/// Rows of a bank, with another share of each group and class.
fn rows(bank: u32) -> String {
    let row = |row: u32| {
        let (sex, late) = (row.is_multiple_of(2 + bank), row.is_multiple_of(3 + bank));
        let score = f64::from(row * 7919 % 1000) / 1000.0;
        format!("{score},{},{}\n", ["m", "f"][usize::from(sex)], u8::from(late))
    };
    (0..300 + 40 * bank).map(row).collect()
}

/// The counts are those of all rows in one place, and no service sees those of one bank.
#[tokio::test(flavor = "multi_thread")]
async fn banks_judge_a_model_and_show_no_count_of_theirs() -> Result<()> {
    let world = Deployment::start().await?;
    let dir = tempfile::tempdir()?;
    let column = |name: &str, kind| Column { name: name.into(), kind };
    let columns = vec![
        column("score", ColumnKind::Numeric { offset: 0.5, scale_log2: -1 }),
        column("sex", ColumnKind::Category { levels: vec!["f".into(), "m".into()] }),
    ];
    let schema = Schema { columns, target: "late".into(), classes: vec!["0".into(), "1".into()] };
    let apart = GroupingRule { by: Vec::new(), groups: vec!["sex".into()] };
    let workload = apart.of_scores(schema, "score")?;
    let Workload::Evaluate(spec) = &workload else { unreachable!() };
    let counted = |text: &str| -> Result<Vec<i64>> {
        let table = Table::parse(format!("score,sex,late\n{text}").as_bytes())?;
        let all: Vec<usize> = (0..table.rows()).collect();
        Ok(counts(spec, &Dataset::of_job(&table, &workload, &all)?.0)?)
    };

    let job = world.create(&JobSpec::of_workload("scores", 3, workload.clone())).await?;
    let (via, tape) = tapped(world.aggregator.addr()).await?;
    let (mut running, mut canaries, mut all) = (Vec::new(), Vec::new(), String::new());
    // The decisions for both groups stand last but one.
    let of_groups = |body: &[i64]| -> Vec<u8> {
        let last = body.len() - 4;
        body[last - 8..last].iter().flat_map(|word| word.to_le_bytes()).collect()
    };
    for (party, bank) in PARTIES.iter().zip(0..) {
        let file = dir.path().join(format!("{party}.csv"));
        std::fs::write(&file, format!("score,sex,late\n{}", rows(bank)))?;
        canaries.push(of_groups(&counted(&rows(bank))?));
        all += &rows(bank);
        let mut config = world.config(party)?;
        via.clone_into(&mut config.aggregator);
        let (party, trainer) = (world.connect(config).await?, TableTrainer::new(name(party), file));
        running.push(tokio::spawn(async move { party.run(job, trainer).await }));
    }
    let (outcome, rounds, model) = ended(running).await?;
    ensure!((outcome, rounds) == (Outcome::Done, 1), "{rounds} rounds");
    let params = counted(&all)?;
    let sum = of_groups(&params);
    assert_eq!(ModelState { params, ..ModelState::default() }.hash(), model);

    // What is written last.
    tokio::time::sleep(Duration::from_millis(50)).await;
    let mut seen = vec![tape.lock().unwrap().clone(), bytes_under(&world.aggregator_folder())?];
    for authority in 0..2 {
        seen.push(bytes_under(&world.authority_folder(authority))?);
    }
    for (place, seen) in seen.iter().enumerate() {
        ensure!(!canaries.iter().any(|canary| holds(seen, canary)), "in sight of service {place}");
    }
    ensure!(holds(&seen[0], &sum), "a search that finds nothing");
    Ok(())
}
