//! Stalls, kills and promotions of the authorities' PostgreSQL, which has a synchronous replica.

use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use quorate_launcher::job::WatchedRound;
use quorate_tests::Postgres;
use quorate_tests::testbed::{PATIENCE, Testbed};
use tokio::time::sleep;

use super::{AuthorityPair, ReplicaWorld, check_logs, draw, sealed_trees, test_program};

const OUTAGES: usize = 50;

/// Causes a random outage, and returns its name.
async fn cause_outage(primary: &Postgres, replica: &mut Postgres) -> &'static str {
    let kind = ["stall", "kill", "promotion", "stall and promotion"][draw(4)];
    if kind.starts_with("stall") {
        replica.stop();
        // A standby tries to take over after five seconds.
        sleep(Duration::from_secs(1 + draw(15) as u64)).await;
    }
    match kind {
        "stall" => replica.resume(),
        "kill" => {
            primary.stop();
            primary.resume();
        }
        _ => {
            primary.fail_over(replica);
            *replica = primary.replicate();
        }
    }
    kind
}

/// Stalls the replica until each process has seen an unacknowledged term of the other, and promotes
/// it. Returns whether both processes run on.
async fn survives_lost_terms(mutant: Option<&str>) -> Result<bool> {
    let (mut testbed, primary) = (Testbed::new(test_program()), Postgres::start());
    let replica = primary.replicate();
    let mut pair = AuthorityPair::new("auth-1", &primary.database()).await;
    pair.declare_synchronous();
    for copy in 0..2 {
        let mut command = pair.command(&testbed, copy);
        command.envs(mutant.map(|name| ("QUORATE_MUTANT", name)));
        testbed.start_command(&pair.process(copy), command.args(pair.store_flags(copy).split(' ')));
    }
    let count = |text: &str| -> usize {
        (0..2).map(|copy| testbed.log(&pair.process(copy)).matches(text).count()).sum()
    };
    let has_stopped = || count("STORE_ROLLED_BACK") > 0;
    let wait_for = async |text: &str, least: usize| {
        let begun = Instant::now();
        while count(text) < least && !has_stopped() {
            ensure!(begun.elapsed() < PATIENCE, "no process says {text:?}");
            sleep(Duration::from_millis(100)).await;
        }
        Ok(())
    };
    pair.find_ready(&[0, 1]).await?;
    wait_for("standing by, because", 1).await?;
    replica.stop();
    wait_for("is silent", count("is silent") + 3).await?;
    primary.stop();
    let before = count("standing by, because");
    primary.fail_over(&replica);
    let _replica = primary.replicate();
    wait_for("standing by, because", before + 1).await?;
    tokio::select! {
        ready = pair.find_ready(&[0, 1]) => ready.map(drop)?,
        stopped = wait_for("STORE_ROLLED_BACK", 1) => stopped?,
    }
    Ok(!has_stopped())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_failover_after_a_stall_needs_no_recovery() -> Result<()> {
    ensure!(survives_lost_terms(None).await?);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_standby_that_keeps_unacknowledged_positions_is_found() -> Result<()> {
    ensure!(!survives_lost_terms(Some("AcknowledgedCommit")).await?);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "takes a quarter of an hour; `make soak` runs it"]
async fn sealed_trees_need_no_recovery_after_fifty_outages() -> Result<()> {
    let mut outages = 0;
    while outages < OUTAGES {
        let (mut testbed, primary, mut pairs) =
            (Testbed::new(test_program()), Postgres::start(), Vec::new());
        let mut replica = primary.replicate();
        for name in ["auth-1", "auth-2"] {
            let mut pair = AuthorityPair::new(name, &primary.database()).await;
            pair.declare_synchronous();
            (0..2).for_each(|copy| pair.start(&mut testbed, copy));
            pair.find_ready(&[0, 1]).await?;
            pairs.push(pair);
        }
        let urls = pairs.iter().map(|pair| pair.url.clone()).collect();
        let (mut world, mut next) = (ReplicaWorld::around(testbed, primary, urls), 2);
        let meanwhile = async |world: &mut ReplicaWorld, opened: &[WatchedRound]| {
            if (next..8).contains(&opened.len()) && outages < OUTAGES {
                sleep(Duration::from_millis(draw(300) as u64)).await;
                let kind = cause_outage(&world.postgres, &mut replica).await;
                (outages, next) = (outages + 1, opened.len() + 1);
                println!("{outages} of {OUTAGES}: {kind} in round {}", opened.len());
            }
            Ok(())
        };
        // A panic prints the logs of all processes.
        sealed_trees(&mut world, meanwhile).await.unwrap();
        check_logs(&world, &pairs, "north").await.unwrap();
        for process in pairs.iter().flat_map(|pair| [0, 1].map(|copy| pair.process(copy))) {
            assert!(!world.testbed.log(&process).contains("STORE_ROLLED_BACK"), "{process}");
        }
    }
    Ok(())
}
