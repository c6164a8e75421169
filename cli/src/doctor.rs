//! `quorate doctor`: what is wrong with a service or a party, and what to do about it.

use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::bail;
use clap::Args;
use quorate_client::api::{Checkup, Finding, Weight};
use quorate_client::internal::{Decision, OwnerRules, check_month, count_trainings, name_month};
use quorate_client::joining;
use quorate_client::party::{Party, PartyConfig, PartyError};
use quorate_client::table_memory::list_copies;
use quorate_protocols::policy::OWNER_DELTA;
use quorate_protocols::rejection::Code;
use quorate_protocols::round::authority::CLOCK_SKEW_MS;
use quorate_protocols::wire::Name;
use quorate_runtime::accountant::Accountant;
use quorate_runtime::clock::now_ms;
use quorate_runtime::internal::joining::peek_services;
use quorate_runtime::internal::{
    CertificateFiles, find_client_certificate, has_shared_rows, has_terms, inspect_store,
    is_behind, is_claimed, is_standing_by, is_unclaimed_copy, peek_is_behind,
};
use quorate_runtime::invitations::{InvitationLine, KnownService, ServiceKind};
use quorate_runtime::service::Service;
use quorate_runtime::store::{DATABASE, Store, StoreError};
use quorate_runtime::transport::CallError;
use quorate_service::access::OPERATOR_TOKEN;
use quorate_service::audit_log::service_log::ServiceLog;
use quorate_service::commands::client::service;
use quorate_service::commands::operator_args::{Operator, operator_of};
use quorate_service::commands::store_args::StoreArgs;
use quorate_service::say;
use quorate_service::tls_dates::{choose_remedy, judge_certificates};
use serde_json::json;

use super::party::month::name_last_month;

/// How far a clock may be off without a word.
const CLOCK: Duration = Duration::from_secs(30);
const STANDBY_REMEDY: &str = "this process is neither active nor a standby; check that it is started, and that its database answers";
const IN_USE: &str = "STORE_IN_USE";

/// Arguments of `quorate doctor`.
#[derive(Debug, Args)]
pub(super) struct DoctorArgs {
    /// Settings file of a service or party, which names the store to check.
    // Replaced by its content before this is read.
    #[arg(long, value_name = "FILE.toml")]
    config: Option<PathBuf>,
    #[command(flatten)]
    whose: Operator,
    #[command(flatten)]
    store_args: StoreArgs,
    /// Output as JSON.
    #[arg(long)]
    json: bool,
}

pub(super) async fn run(args: DoctorArgs) -> anyhow::Result<()> {
    let mut findings = match args.whose.folder() {
        Some(store) if is_standing_by(store) => vec![Finding::advice(
            "STANDING_BY",
            "this process is a standby, and reaches its database",
            "for the other checks, run `quorate doctor` at the active process",
        )],
        Some(store) if has_terms(store) && !store.join(OPERATOR_TOKEN).is_file() => {
            let what = format!("the authority of {} has not been active yet", store.display());
            vec![Finding::problem("NOT_RUNNING", &what, STANDBY_REMEDY)]
        }
        Some(store) if !store.join(OPERATOR_TOKEN).is_file() => {
            of_party(store, &args.store_args).await?
        }
        // Its token leads to the service of the original.
        Some(store) if is_unclaimed_copy(store) && operator_of(store).is_err() => {
            let closed = of_store(store, &args.store_args).await?.err();
            [not_started(store)].into_iter().chain(closed).collect()
        }
        _ => of_service(&args).await?,
    };
    // A service on this machine reports the same about its own files.
    let own = judge_certificates(
        find_client_certificate().map(CertificateFiles::describe).as_slice(),
        "",
    );
    let own = Vec::from_iter(
        own.into_iter().filter(|own| findings.iter().all(|other| other.what != own.what)),
    );
    findings.extend(own);
    let problems = findings.iter().filter(|found| found.weight == Weight::Problem).count();
    if args.json {
        say!("{}", json!({ "problems": problems, "findings": findings }));
    } else {
        for Finding { weight, code, what, remedy } in &findings {
            let weight = if *weight == Weight::Problem { "problem" } else { "advice" };
            say!("{weight:7}  {code}: {what}\n         {remedy}");
        }
        if findings.is_empty() {
            say!("no problems found");
        }
    }
    match problems {
        0 => Ok(()),
        1 => bail!("1 problem"),
        more => bail!("{more} problems"),
    }
}

/// A service says itself how it is, and is then looked at as others see it.
async fn of_service(args: &DoctorArgs) -> anyhow::Result<Vec<Finding>> {
    let (asked, known) = args.whose.service()?;
    let Checkup { address, mut findings } = match asked.json("/v1/doctor").await {
        Ok(checkup) => checkup,
        Err(CallError::Unreachable { why, .. }) => {
            let what = format!("{} {} does not answer: {why}", known.kind.as_str(), known.name);
            if args.whose.folder().is_some_and(has_terms) {
                return Ok(vec![Finding::problem("NOT_RUNNING", &what, STANDBY_REMEDY)]);
            }
            let mut findings = vec![Finding::problem(
                "NOT_RUNNING",
                &what,
                choose_remedy(
                    &why,
                    "start the service; if it stops again, read the end of its log",
                ),
            )];
            if let Some(store) = args.whose.folder().filter(|store| !has_shared_rows(store)) {
                findings.extend(of_store(store, &args.store_args).await?.err());
            }
            return Ok(findings);
        }
        Err(error) => return Err(error.into()),
    };
    let line: InvitationLine = address.parse()?;
    let known = line.service();
    if known.url != asked.url("") {
        // A remote operator's own clock has no effect on jobs.
        findings.extend(reached(known, args.whose.folder().is_some()).await?);
    }
    Ok(findings)
}

fn not_started(dir: &Path) -> Finding {
    let what = format!(
        "no process has started on {} since it was copied, restored or created",
        dir.display()
    );
    Finding::problem(
        "NOT_RUNNING",
        &what,
        "start it, or check the original; for an older copy, see docs/recovery.md first",
    )
}

fn in_use(dir: &Path) -> Finding {
    Finding::advice(
        IN_USE,
        &format!("a process is running on {}, so some checks were left out", dir.display()),
        "read the end of its log; for all checks, stop it first",
    )
}

fn behind() -> Finding {
    let what = "an authority has proved that this store is an older copy";
    let remedy = "use the newest copy, or run `quorate key rotate --store DIR`";
    Finding::problem("STORE_ROLLED_BACK", what, remedy)
}

/// Runs the checks of a party that do not need its store for themselves.
async fn of_running_party(dir: &Path) -> anyhow::Result<Vec<Finding>> {
    let mut findings = vec![in_use(dir)];
    findings.extend(peek_is_behind(dir).await?.then(behind));
    for known in &peek_services(dir).await? {
        findings.extend(reached(known, false).await?);
    }
    Ok(findings)
}

/// The store, opened, or why it does not open.
async fn of_store(dir: &Path, store_args: &StoreArgs) -> anyhow::Result<Result<Store, Finding>> {
    let opened = match inspect_store(dir, &store_args.options_to_read()?).await {
        Ok(store) => ServiceLog::reject_behind(&store).await.map(|()| store),
        failed => failed,
    };
    Ok(match opened {
        Ok(store) => Ok(store),
        Err(error @ (StoreError::RolledBack(..) | StoreError::TwoCopies(_))) => {
            Err(Finding::problem(
                "STORE_ROLLED_BACK",
                &error.to_string(),
                "start the newest copy, or give this copy new keys: start a party on it, or run `quorate authority recover`",
            ))
        }
        Err(StoreError::Locked(_)) => Err(in_use(dir)),
        Err(error)
            if rustix::fs::statvfs(dir)
                .is_ok_and(|disk| disk.f_bavail.saturating_mul(disk.f_frsize) < 1 << 20) =>
        {
            Err(Finding::problem(
                "DISK_FULL",
                &error.to_string(),
                "free space on the store's disk, and start the process",
            ))
        }
        Err(error) => {
            let remedy =
                "pass the same --store-key, --key-command and --rollback-guard as the service uses";
            Err(Finding::problem("STORE_CLOSED", &error.to_string(), remedy))
        }
    })
}

/// A party has what its services say of themselves.
async fn of_party(dir: &Path, store_args: &StoreArgs) -> anyhow::Result<Vec<Finding>> {
    if !dir.join(DATABASE).is_file() {
        bail!(
            "{} is not a store; a service or party creates its store when it first starts",
            dir.display()
        );
    }
    let store = match of_store(dir, store_args).await? {
        Ok(store) => store,
        Err(finding) if finding.code == IN_USE => return of_running_party(dir).await,
        Err(finding) => return Ok(vec![finding]),
    };
    let (services, sealed) = (joining::services(&store).await?, store.is_sealed());
    let is_party = quorate_client::keys::party_of(&store).await?.is_some();
    let is_service = !is_party
        && store
            .list_keys("identity", "")
            .await?
            .iter()
            .any(|own| own == "authority" || own == "aggregator");
    // Connecting as a copy would take the rollback guard from the original.
    if is_service || is_unclaimed_copy(dir) {
        store.close().await;
        return Ok(vec![not_started(dir)]);
    }
    if is_behind(&store).await? {
        return Ok(vec![behind()]);
    }
    let probed = store.probe().await;
    // The party's name only decides which unfinished jobs are listed.
    let copies = list_copies(&store, &Name::new("party")?).await?.len();
    let mut findings = Vec::from_iter(find_spent_budget(&store).await?);
    store.close().await;
    if let Err(error) = probed {
        findings.push(Finding::problem(
            "STORE_UNAVAILABLE",
            &format!("the store does not accept writes: {error}"),
            "check the free space, the quotas and the permissions of the store and of its rollback guard",
        ));
    }
    if copies > 0 {
        findings.push(Finding::advice(
            "TABLE_COPIES",
            &format!("the store holds {copies} unencrypted table copies of an earlier version, which new jobs do not need"),
            "run `quorate party erase-copies --store DIR --all` once the jobs of that version have ended",
        ));
    }
    if services.is_empty() {
        findings.push(Finding::advice(
            "NOTHING_JOINED",
            "this store has not joined any service by invitation",
            "ask the operators for invitations and pass them to `quorate join`",
        ));
    }
    if !sealed {
        findings.push(Finding::advice(
            "STORE_NOT_SEALED",
            "anybody who copies the store can read its keys",
            "run the party with --store-key FILE or --key-command; `openssl rand -hex 32` generates a key",
        ));
    }
    for known in &services {
        findings.extend(reached(known, false).await?);
    }
    if is_party
        && !services.is_empty()
        && findings.iter().all(|finding| finding.weight != Weight::Problem)
    {
        findings.extend(admitted(dir, store_args).await?);
    }
    Ok(findings)
}

/// Returns why the owner's policy would refuse the next job: that of this month, or of the last one if that is still to come.
async fn find_spent_budget(store: &Store) -> anyhow::Result<Option<Finding>> {
    let Some(decision) = Decision::peek(store.dir()).await? else { return Ok(None) };
    let (last, spent) = (name_last_month(), Accountant::spent(store, OWNER_DELTA).await?);
    let has_run = count_trainings(store).await?.contains_key(&last)
        || spent.iter().any(|own| own.data_set.as_str() == last);
    let mut rules = OwnerRules::default().under(Some(decision))?;
    for month in (!has_run).then_some(last).into_iter().chain([name_month(now_ms())]) {
        rules.data_set = Some(Name::new(&month)?);
        match check_month(&rules, store).await {
            Err(PartyError::Refused(why)) => {
                let what = format!("the party would refuse the job of {month}");
                return Ok(Some(Finding::problem(why.code.as_str(), &what, &why.detail)));
            }
            checked => checked?,
        }
    }
    Ok(None)
}

/// Connects as the party does: only that shows whether its services take it, and whether it takes their keys.
async fn admitted(dir: &Path, store_args: &StoreArgs) -> anyhow::Result<Option<Finding>> {
    let how = store_args.options_as_stored(dir).await?;
    if how.witness.is_some() && is_claimed(dir).is_none() {
        let what = "this store may be a copy, so the check did not connect as the party";
        return Ok(Some(Finding::advice(
            "NOT_CONNECTED",
            what,
            "start the party once with this version",
        )));
    }
    let connected = async {
        let config = PartyConfig::joined(dir, &how).await?;
        let config = PartyConfig { patience: Duration::from_secs(5), ..config };
        let party = Party::connect_with(config, &how).await?;
        let admitted = party.check_admission().await;
        party.close().await;
        admitted
    };
    Ok(match connected.await {
        Ok(()) => None,
        Err(PartyError::Refused(why)) if why.code == Code::StoreRolledBack => Some(behind()),
        // Such a message has its own remedy.
        Err(PartyError::Config(why)) => {
            Some(Finding::problem("NOT_CONNECTED", "the party cannot take part", &why))
        }
        Err(error) => Some(Finding::problem(
            "NOT_CONNECTED",
            &format!("the party cannot take part: {error}"),
            "ask that service's operator whether this party was removed or the keys have changed; in both \
             cases, pass a new invitation (`quorate invite`) to `quorate join`",
        )),
    })
}

/// Looks at a service as others see it. If it `is_local`, a large difference between the clocks is a problem.
async fn reached(known: &KnownService, is_local: bool) -> anyhow::Result<Option<Finding>> {
    let KnownService { kind, name, url, .. } = known;
    let whom = format!("{} {name} at {url}", kind.as_str());
    let asked = service(url)?;
    asked.connections().trust(known)?;
    let path = match kind {
        ServiceKind::Authority => "/v1/authority",
        ServiceKind::Aggregator => "/v1/aggregator",
    };
    let about = match about(&asked, path).await {
        Ok(about) => about,
        // The handshake has succeeded, and commands with --store need no certificate.
        Err(CallError::Refused { problem, .. })
            if is_local && problem.code == "CERTIFICATE_REQUIRED" =>
        {
            return Ok(None);
        }
        Err(error) => {
            let remedy = choose_remedy(
                &error.to_string(),
                "check the host name, the port, the firewall and any proxy in front of the service; if it has moved or is \
                 gone for good, see `quorate join --help`",
            );
            return Ok(Some(Finding::problem("UNREACHABLE", &format!("{whom}: {error}"), remedy)));
        }
    };
    if about.verify != known.verify.into() {
        return Ok(Some(Finding::advice(
            "KEYS_CHANGED",
            &format!("the keys of {whom} differ from those in its invitation"),
            "if its operator has rotated the keys or restored it, no action is needed; otherwise ask for a new invitation",
        )));
    }
    let off = about.now_ms.map_or(0, |theirs| theirs.abs_diff(now_ms()));
    Ok((u128::from(off) > CLOCK.as_millis()).then(|| {
        let what = format!("the clocks of this machine and of {whom} differ by {} s", off / 1000);
        let finding =
            if is_local && off > CLOCK_SKEW_MS { Finding::problem } else { Finding::advice };
        finding("CLOCKS_DIFFER", &what, "correct the clock that is wrong")
    }))
}

/// What either service tells of itself, as far as it is looked at here.
#[derive(serde::Deserialize)]
struct ServiceSummary {
    verify: quorate_client::api::Hex32,
    #[serde(default)]
    now_ms: Option<u64>,
}

async fn about(asked: &Service, path: &str) -> Result<ServiceSummary, CallError> {
    asked.json(path).await
}
