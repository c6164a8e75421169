//! Jobs that name customers, as an aggregator can still have stored them.

use anyhow::Result;
use quorate_client::api::{AggregatorInfo, AuthorityInfo, JobSpec};
use quorate_client::party::PartyError;
use quorate_protocols::job::JobPackage;
use quorate_protocols::rejection::Code;
use quorate_protocols::wire::encode;
use quorate_protocols::workload::{Column, ColumnKind, Schema, StatsSpec, Workload};
use quorate_runtime::services::wire_version::{WIRE_HEADER, WIRE_VERSION};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpListener;

use crate::harness::{Deployment, get, name};

const IBAN: &str = "DE89370400440532013000";

fn stats(level: &str) -> Workload {
    let kind = ColumnKind::Category { levels: vec![level.to_owned()] };
    let columns = vec![Column { name: "payee".to_owned(), kind }];
    let classes = vec!["no".to_owned(), "yes".to_owned()];
    let schema = Schema { columns, target: "late".to_owned(), classes };
    Workload::Stats(StatsSpec { schema, by: Vec::new(), max_rows: 9 })
}

/// Answers requests whose first line has one of these words with the bytes behind it.
async fn answering(answers: Vec<(&'static str, Vec<u8>)>) -> Result<String> {
    let listener = TcpListener::bind(("127.0.0.1", 0)).await?;
    let url = format!("http://{}", listener.local_addr()?);
    tokio::spawn(async move {
        while let Ok((mut client, _)) = listener.accept().await {
            let mut asked = vec![0; 16 << 10];
            let Ok(count @ 1..) = client.read(&mut asked).await else { continue };
            let asked = String::from_utf8_lossy(&asked[..count]).into_owned();
            let line = asked.lines().next().unwrap_or_default();
            let found = answers.iter().find(|(word, _)| line.contains(word));
            let (status, body) =
                found.map_or(("404 Not Found", &[][..]), |(_, body)| ("200 OK", body));
            let head = format!(
                "HTTP/1.1 {status}\r\n{WIRE_HEADER}: {WIRE_VERSION}\r\ncontent-length: {}\r\nconnection: close\r\n\r\n",
                body.len()
            );
            let _ = client.write_all(&[head.as_bytes(), body].concat()).await;
            let _ = client.shutdown().await;
        }
    });
    Ok(url)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_party_joins_no_job_that_names_a_customer() -> Result<()> {
    let world = Deployment::start().await?;
    let info = get(format!("{}/v1/aggregator", world.aggregator.url())).await?.bytes().await?;
    let known: AggregatorInfo = serde_json::from_slice(&info)?;
    let mut authorities = Vec::new();
    for authority in &world.authorities {
        let url = format!("{}/v1/authority", authority.url());
        authorities.push(get(url).await?.json::<AuthorityInfo>().await?.key());
    }
    // A new version makes no such manifest.
    let spec = JobSpec { exact: Some(true), ..JobSpec::of_workload("statistics", 3, stats("web")) };
    let mut manifest = spec.into_manifest(name("t"), known.verify.into(), authorities, [3; 16])?;
    manifest.workload = stats(IBAN);
    let job = manifest.hash();
    let package = encode(&JobPackage { manifest: manifest.clone(), approvals: Vec::new() });
    let mut config = world.config("bank-1")?;
    config.aggregator =
        answering(vec![("/v1/aggregator", info.to_vec()), ("/package", package)]).await?;
    let party = world.connect(config).await?;
    // Its owner may look at it.
    assert_eq!(party.manifest(job).await?, manifest);
    for refused in [party.join(job).await, party.enter(job).await, party.may_join(&manifest).await]
    {
        let Err(PartyError::Refused(rejection)) = refused else { panic!("{refused:?}") };
        assert_eq!(rejection.code, Code::BadManifest);
        assert!(
            rejection.detail.contains("column \"payee\": value 1 of 1 in the schema is an IBAN")
        );
        assert!(!rejection.detail.contains(IBAN));
    }
    Ok(())
}
