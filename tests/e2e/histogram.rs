//! Histograms of one column, exact and with noise.

use anyhow::{Context as _, Result};
use quorate_client::api::JobSpec;
use quorate_crypto::keys::{ExchangeKey, VerifyKey};
use quorate_protocols::job::{AuthorityKey, Manifest};
use quorate_protocols::policy::noise::sensitivity;

use crate::clock::run_alone;
use crate::endings::train;
use crate::harness::{Deployment, PATIENCE, name};

const AGES: &str = "column = 'age'\nedges = [-0.5, 18, 30.1]";
const PRIVACY: &str = "[privacy]\ndata_set = 'd'\nepsilon = 1.0";

fn job(parties: u32, tables: &str) -> Result<JobSpec> {
    Ok(toml::from_str(&format!(
        "title = 't'\nmax_parties = {parties}\nquorum = 2\n[histogram]\n{tables}"
    ))?)
}

fn manifest(parties: u32, tables: &str) -> Result<Manifest> {
    let (verify, exchange) = (VerifyKey([1; 32]), ExchangeKey([1; 32]));
    let authority = AuthorityKey { name: name("a"), verify, exchange, epoch: 0 };
    let job = crate::protection::name_protection(&job(parties, tables)?, 1);
    Ok(job.into_manifest(name("t"), verify, vec![authority], [0; 16])?)
}

/// Runs a job with one file per party, and returns its counts.
async fn counts(tables: &str, files: [&str; 3]) -> Result<Vec<i64>> {
    let (world, dir) = (Deployment::start().await?, tempfile::tempdir()?);
    let paths = [0, 1, 2].map(|party| dir.path().join(format!("{party}.csv")));
    paths.iter().zip(files).try_for_each(|(path, text)| std::fs::write(path, text))?;
    let job = world.create(&JobSpec { quorum: 3, ..job(3, tables)? }).await?;
    let mut counts = Vec::new();
    for task in train(&world, job, &paths).await? {
        counts = tokio::time::timeout(PATIENCE, task).await???.model.params.clone();
    }
    Ok(counts)
}

#[tokio::test(flavor = "multi_thread")]
async fn exact_counts_put_every_row_into_one_bin() -> Result<()> {
    let files = [
        "id,age\n1,-3\n2,-0.5\n3,17.999\n4,18\n5,\n",
        "age;id\n30,1;1\n30,09;2\n",
        "age\n1e300\n18.0\nNaN\n29\n",
    ];
    assert_eq!(counts(AGES, files).await?, [1, 2, 4, 2, 2]);
    let files = ["c\nde\nFR\n", "c,x\nit,1\n,2\nde,3\n", "c\n"];
    assert_eq!(counts("column = 'c'\nlevels = ['de', 'fr']", files).await?, [2, 1, 2]);
    Ok(())
}

#[test]
fn noisy_counts_are_near_the_exact_counts() -> Result<()> {
    run_alone(async {
        let edges: Vec<u32> = (1..40).collect();
        let file =
            (0..4000).fold("age\n".to_owned(), |text, row| text + &format!("{}\n", row % 40));
        let found =
            counts(&format!("column = 'age'\nedges = {edges:?}\n{PRIVACY}"), [file.as_str(); 3])
                .await?;
        let errors: Vec<i64> = found.iter().take(40).map(|count| (count - 300).abs()).collect();
        // The noise has a standard deviation of about 6.
        assert!(found.len() == 41 && errors.iter().all(|error| *error < 80), "{found:?}");
        assert!(errors.iter().sum::<i64>() > 40, "{found:?}");
        Ok(())
    })
}

#[test]
fn exact_counts_have_the_guards_of_statistics_and_noise_hides_one_row() -> Result<()> {
    assert!(manifest(2, AGES)?.shows_lone_party());
    let exact = manifest(5, &format!("{AGES}\nmax_rows = 1"))?;
    assert!(exact.counts_exactly() && exact.needs_companions() && exact.shows_changes());
    assert_eq!((exact.floor(), exact.workload.max_table_rows()), (3, 1000));
    for mechanism in ["gaussian", "laplace"] {
        let noisy =
            manifest(2, &format!("{AGES}\n{PRIVACY}\nmechanism = '{mechanism}'\nclip = 0.01"))?;
        assert_eq!(sensitivity(&noisy.workload, noisy.privacy.noise().context("noise")?, 0), 1.0);
        assert!(!noisy.shows_lone_party() && noisy.needs_companions());
    }
    Ok(())
}

#[test]
fn invalid_bins_are_rejected() {
    for (tables, why) in [
        ("column = 'a'", "either edges or levels"),
        ("column = 'a'\nedges = [1]\nlevels = ['x']", "either edges or levels"),
        ("column = 'a'\nedges = [2, 2]", "larger than the previous"),
        ("column = 'a'\nedges = [nan]", "an edge"),
        ("column = 'a'\nlevels = ['x', 'x']", "twice"),
        ("column = 'a'\nlevels = ['jane.doe@example.com']", "e-mail"),
        ("column = ''\nedges = [1]", "column"),
        (&format!("{AGES}\n{PRIVACY}\nunit = 'party'"), "not parties"),
    ] {
        let error = manifest(3, tables).unwrap_err().to_string();
        assert!(error.contains(why), "{tables}: {error}");
    }
}
