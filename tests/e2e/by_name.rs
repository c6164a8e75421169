//! Jobs with `match_names`, in which parties of the Rust SDK send plain vectors.

use anyhow::{Result, ensure};
use quorate_client::api::JobSpec;
use quorate_client::values::VectorLayout;

use crate::harness::{Deployment, PATIENCE};

fn job(table: &str) -> Result<JobSpec> {
    Ok(toml::from_str(&format!(
        "title = 't'\nmax_parties = 3\nquorum = 3\nmatch_names = true\n{table}"
    ))?)
}

#[tokio::test(flavor = "multi_thread")]
async fn plain_vectors_keep_their_length() -> Result<()> {
    let world = Deployment::start().await?;
    let job = world.create(&job("[sum]\ndim = 2\nmax_abs = 3")?).await?;
    let mut running = Vec::new();
    for number in 1..=3 {
        let party = world.connect(world.config(&format!("p{number}"))?).await?;
        let vector = move |_| Ok(vec![number, -1]);
        running.push(tokio::spawn(async move { party.sum(job, vector).await }));
    }
    for task in running {
        let sums = tokio::time::timeout(PATIENCE, task).await???;
        assert_eq!(sums[0].values, [6, -3]);
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_mean_is_rejected_only_in_the_round_with_different_layouts() -> Result<()> {
    let world = Deployment::start().await?;
    let job = world.create(&job("[average]\ndim = 1\nrounds = 2")?).await?;
    let mut running = Vec::new();
    for number in 1..=3u32 {
        let party = world.connect(world.config(&format!("p{number}"))?).await?;
        running.push(tokio::spawn(async move {
            let (mut rounds, mut values) = (party.rounds(job).await?, [f64::from(number)]);
            if number == 1 {
                rounds.set_layout(VectorLayout::new(1 << 31, None));
            }
            let error = rounds.average(&mut values, 5).await.err().map(|error| error.to_string());
            ensure!(error.as_ref().is_some_and(|why| why.contains("different names")), "{error:?}");
            values[0] *= 2.0;
            rounds.set_layout(VectorLayout::new(7, None));
            rounds.average(&mut values, 5).await?;
            Ok(values)
        }));
    }
    for task in running {
        assert_eq!(tokio::time::timeout(PATIENCE, task).await???, [4.0]);
    }
    Ok(())
}
