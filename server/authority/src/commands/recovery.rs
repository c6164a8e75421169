//! `quorate authority recover | succeed | review | accounts | rotate`: restores, successions and new keys for an authority that is stopped.

use std::collections::BTreeSet;
use std::path::PathBuf;

use anyhow::{Context as _, bail, ensure};
use clap::{Args, Subcommand};
use quorate_protocols::json::Hex32;
use quorate_protocols::wire::Name;
use quorate_runtime::accountant::Books;
use quorate_runtime::api::AuthorityInfo;
use quorate_runtime::clock::now_ms;
use quorate_runtime::internal::joining::{Inheritance, InheritanceAnswer};
use quorate_runtime::internal::{
    KeptModel, LossReport, Standby, StoreOwner, find_orphaned_token, has_terms,
};
use quorate_runtime::service::Service;
use quorate_runtime::store::{DATABASE, Store, StoreError, StoreOptions};
use quorate_service::commands::operator_args::{at, token_in};
use quorate_service::commands::serve::parse_name;
use quorate_service::commands::store_args::StoreArgs;
use quorate_service::say;
use quorate_service::warning;

use super::DatabaseArgs;
use crate::encrypted;
use crate::losses::{HistoryGap, LossSource};
use crate::recovery::{
    AggregatorCharges, Renewed, become_successor, check_free_folder, count_parties, find_uncharged,
    identify_backup, name_of, open_accounts, recover, replace_tls_root, rotate,
};
use crate::review::{ReviewDecisions, ReviewOutcome, check_source, load_inheritance, review};

/// The store of an authority that is stopped.
#[derive(Debug, Args)]
pub(super) struct Stopped {
    /// Folder of the authority's store.
    #[arg(long, value_name = "DIR")]
    store: PathBuf,
    #[command(flatten)]
    store_args: StoreArgs,
    #[command(flatten)]
    database: DatabaseArgs,
}

#[derive(Debug, Subcommand)]
pub(super) enum Recovery {
    /// Recover the authority from a backup, or from an older copy of its store.
    ///
    /// The authority gets new keys, which parties and the aggregator accept automatically. All jobs that it
    /// approved earlier end, because its votes in them are lost. Afterwards, decide about the parties and the
    /// history of sums with `quorate authority review`, and restore the privacy accounts with `quorate authority accounts`.
    Recover {
        #[command(flatten)]
        of: Stopped,
        /// Backup file. --store must then be a new folder.
        #[arg(long, value_name = "FILE.age", requires = "identity")]
        backup: Option<PathBuf>,
        /// File with the secret key of `age` that decrypts the backup.
        #[arg(long, value_name = "FILE", requires = "backup")]
        identity: Option<PathBuf>,
        /// Key that must have made the backup: as `quorate backup` printed it, or a file with a token of the authority.
        #[arg(long, value_name = "KEY|FILE", requires = "backup")]
        signer: Option<String>,
        /// Tenant, for a store of an early version that did not record it.
        #[arg(long, value_parser = parse_name)]
        tenant: Option<Name>,
    },
    /// Make a new authority the successor of one that is retired.
    ///
    /// Parties that had jobs with the retired authority require this step. The command takes over the spent privacy budgets and
    /// the history of sums. Parties reject a successor that lacks one of their jobs, so repeat the command in that case.
    /// It first names the kept models that the retirement would end.
    /// Without --as-at, both stay closed until you run `quorate authority review` and `quorate authority accounts --in-full`.
    Succeed {
        #[command(flatten)]
        of: Stopped,
        /// Authority that took part in the earlier jobs: a file with a token (role observer), or its address if it needs none.
        /// Can be repeated.
        #[arg(long = "as-at", value_name = "TOKEN|URL")]
        as_at: Vec<String>,
        /// Party that the sums of the other authority may leave without an anonymity group, because its owner agreed to be seen alone.
        /// Later sums can reveal its figures. Can be repeated.
        #[arg(long, value_name = "NAME", value_parser = parse_name, requires = "as_at")]
        accept_exposed: Vec<Name>,
    },
    /// Decide about the parties and the history of sums after a recovery.
    ///
    /// A backup lacks all later sums, removals of parties and replacements of keys. The authority rejects the jobs that depend
    /// on them until you have decided. Without further flags, the command lists the open decisions.
    Review {
        #[command(flatten)]
        of: Stopped,
        /// Another authority of the same jobs: a file with a token (role observer), or its address if it needs none. Its sums
        /// are added, and parties whose keys it does not accept are removed. Can be repeated.
        #[arg(long = "as-at", value_name = "TOKEN|URL")]
        as_at: Vec<String>,
        /// Party that was removed after the backup, or whose keys were replaced or rotated. Can be repeated.
        #[arg(long, value_name = "NAME", value_parser = parse_name)]
        remove: Vec<Name>,
        /// Confirmation that the keys of all parties without --remove are still valid.
        #[arg(long, conflicts_with = "as_at")]
        keep_parties: bool,
        /// Acceptance of the risk that a new sum, subtracted from a sum since the backup, reveals a party's figures. With
        /// --as-at, the sums of those authorities are still added.
        #[arg(long)]
        accept_forgotten_sums: bool,
        /// Party that the sums of the other authority may leave without an anonymity group, because its owner agreed to be seen alone.
        /// Later sums can reveal its figures. Can be repeated.
        #[arg(long, value_name = "NAME", value_parser = parse_name, requires = "as_at")]
        accept_exposed: Vec<Name>,
    },
    /// Replace the authority's keys. Parties and the aggregator accept the new keys automatically.
    ///
    /// Running jobs finish under the old keys, which are erased after 90 days. If the store or a backup was
    /// stolen, add --new-tls-root, and give every party a new invitation: `quorate invite --all`.
    Rotate {
        #[command(flatten)]
        of: Stopped,
        /// Replacement of the root of the authority's own TLS certificates. All parties and the aggregator then need a new
        /// invitation, and all tokens must be created again.
        #[arg(long)]
        new_tls_root: bool,
        /// Tenant, for a store of an early version that did not record it.
        #[arg(long, value_parser = parse_name)]
        tenant: Option<Name>,
    },
    /// Open the privacy accounts after a recovery.
    Accounts {
        #[command(flatten)]
        of: Stopped,
        /// Another authority of the same jobs, whose charges are taken over: a file with a token (role
        /// observer), or its address where it needs none. May be given several times.
        #[arg(long = "as-at", value_name = "TOKEN|URL", required_unless_present = "in_full")]
        as_at: Vec<String>,
        /// Token or address of the aggregator, if no other authority knows all jobs. All rounds are charged for every job that
        /// may have been running, and for every job of the aggregator that these accounts lack, unless --as-at knows it.
        #[arg(long, value_name = "TOKEN|URL")]
        in_full: Option<String>,
        /// Acceptance of the risk that the aggregator does not know the cost of every job, so that parties spend more epsilon
        /// than their budgets allow.
        #[arg(long, requires = "in_full")]
        accept_missing_jobs: bool,
    },
}

impl Stopped {
    async fn open(&self, options: StoreOptions, older: bool) -> anyhow::Result<Store> {
        let options = StoreOptions { older, ..options };
        let url = self.database.url(&options)?;
        let open = async {
            match url {
                Some(url) => {
                    Standby::connect(&self.store, &options, url).await?.take_stopped().await
                }
                None => StoreOwner::Authority.open(&self.store, &options).await,
            }
        };
        match open.await {
            Err(StoreError::Locked(dir)) => {
                bail!("{} is in use: stop the authority first", dir.display())
            }
            opened => Ok(opened?),
        }
    }

    /// The same of a store that is there.
    async fn known(&self, options: StoreOptions, older: bool) -> anyhow::Result<Store> {
        if self.database.database.is_none() && !self.store.join(DATABASE).is_file() {
            bail!(
                "{} is not a store; add its --database, or recover the authority from a backup with --backup",
                self.store.display()
            );
        }
        self.open(options, older).await
    }
}

pub(super) async fn run(action: Recovery) -> anyhow::Result<()> {
    match action {
        Recovery::Recover { of, backup, identity, signer, tenant } => {
            let backup = match backup.zip(identity) {
                Some((backup, identity)) => Some(encrypted::open(&backup, &identity)?),
                None => None,
            };
            check_free_folder(&of.store)?;
            if let Some(backup) = &backup {
                check_signer(backup, signer.as_deref())?;
                // The token marks a folder whose database is lost, which no other command may replace.
                let token = find_orphaned_token(&of.store);
                if let Some(token) = token.filter(|_| !has_terms(&of.store)) {
                    std::fs::remove_file(token)?;
                }
            }
            let store = match backup {
                Some(_) => of.open(of.store_args.options()?, false).await?,
                None => of.known(of.store_args.options()?, true).await?,
            };
            let Renewed { name, epoch, parties, .. } =
                recover(&store, backup.as_ref().map(|bytes| bytes.as_slice()), tenant).await?;
            store.close().await;
            say!(
                "{name}: new keys of epoch {epoch}; jobs that it approved earlier cannot continue, and \
                 vertical models and the payments models whose first authority it is need a new training"
            );
            say!(
                "{parties} parties are enrolled as in the copy, which lacks later removals, replaced or rotated keys, and sums"
            );
            say!(
                "jobs that depend on these are rejected until you decide: quorate authority review --store {}",
                of.store.display()
            );
            say!("create tokens and invitations again");
            say!(
                "make a new backup once the authority is running, because parties reject keys recovered from older backups"
            );
            say!(
                "it rejects jobs with noise until its accounts are compared: quorate authority accounts --store {}",
                of.store.display()
            );
        }
        Recovery::Succeed { of, as_at, accept_exposed } => {
            let store = of.known(of.store_args.options_as_stored(&of.store).await?, false).await?;
            succeed(&store, &as_at, accept_exposed).await?;
            store.close().await;
        }
        Recovery::Review {
            of,
            as_at,
            remove,
            keep_parties,
            accept_forgotten_sums,
            accept_exposed,
        } => {
            let decisions = ReviewDecisions {
                remove,
                keeps_parties: keep_parties,
                accepts_forgotten_sums: accept_forgotten_sums,
                accept_exposed,
                ..fetch_histories(&as_at).await?
            };
            let store = of.known(of.store_args.options_as_stored(&of.store).await?, false).await?;
            let outcome = review(&store, &decisions).await?;
            store.close().await;
            print_review(&outcome);
        }
        Recovery::Rotate { of, tenant, new_tls_root } => {
            let store = of.known(of.store_args.options()?, false).await?;
            let Renewed { name, epoch, .. } = rotate(&store, tenant).await?;
            if new_tls_root {
                replace_tls_root(&store).await?;
            }
            store.close().await;
            say!("{name}: new keys of epoch {epoch}; running jobs finish with the old keys");
            if new_tls_root {
                say!(
                    "the next start creates a new TLS root; then run `quorate invite --all` and `quorate invite --aggregator`, \
                     and create all tokens again"
                );
            } else {
                say!(
                    "the TLS root is unchanged, so earlier copies of the store still pass TLS; after a theft, run this command \
                     with --new-tls-root"
                );
            }
            say!(
                "make a new backup once the authority is running, because parties reject keys recovered from older backups"
            );
        }
        Recovery::Accounts { of, as_at, in_full, accept_missing_jobs } => {
            let store = of.known(of.store_args.options_as_stored(&of.store).await?, false).await?;
            let is_new =
                load_inheritance(&store).await?.is_some_and(|known| known.sources.is_empty());
            ensure!(
                as_at.is_empty() || !is_new,
                "parties check from whom a successor has its budgets, so run `quorate authority succeed --as-at` instead"
            );
            let others = fetch_accounts(&store, &as_at).await?;
            let created = match in_full {
                Some(place) => fetch_charges(&at(&place)?, accept_missing_jobs).await?,
                None => {
                    check_charges_known(&store, &fetch_losses(&as_at).await?).await?;
                    AggregatorCharges::default()
                }
            };
            let unknown = find_uncharged(&store, &created.unknown).await?;
            if let Some(first) = unknown.first() {
                let count = unknown.len();
                let gap = format!(
                    "the aggregator has deleted {count} jobs without keeping their cost, among them {first}"
                );
                check_accepted(&gap, accept_missing_jobs)?;
            }
            open_accounts(&store, &others, &created.books).await?;
            store.close().await;
            say!(
                "the accounts are open; the authority's `/v1/budget` shows the spent privacy budget"
            );
        }
    }
    Ok(())
}

async fn succeed(
    store: &Store,
    sources: &[String],
    accept_exposed: Vec<Name>,
) -> anyhow::Result<()> {
    let inheritance = fetch_inheritance(sources).await?;
    let decisions =
        ReviewDecisions { inheritance, accept_exposed, ..fetch_histories(sources).await? };
    let accounts = fetch_accounts(store, sources).await?;
    warn_of_kept_models(sources).await?;
    become_successor(store).await?;
    if sources.is_empty() {
        say!(
            "the budgets and the history of sums are closed; repeat this command with --as-at, or if no other \
             authority is left, run `quorate authority accounts --in-full` and `quorate authority review`"
        );
        return Ok(());
    }
    let closed = "the budgets and the history of sums stay closed";
    let outcome = review(store, &decisions).await.context(closed)?;
    outcome.shortfall.into_iter().for_each(print_shortfall);
    check_charges_known(store, &decisions.losses).await?;
    open_accounts(store, &accounts, &Books::default()).await?;
    say!(
        "this authority now knows the budgets and sums that --as-at knows; each party checks that its own jobs are \
         among them. Only a party that had consented repeats `quorate party agree`"
    );
    Ok(())
}

/// Fails if jobs since the backup may have spent what none of the `sources` has charged.
async fn check_charges_known(store: &Store, sources: &[LossSource]) -> anyhow::Result<()> {
    let name = name_of(store).await?.context("this is not an authority's store")?;
    // A deployment that has no party yet has spent nothing.
    let is_in_use = count_parties(store).await? > 0
        || sources.iter().any(|source| source.report.has_had_parties());
    let gap = HistoryGap::load_of_accounts(store).await?.filter(|_| is_in_use);
    if let Some(shortfall) = gap.and_then(|gap| gap.find_shortfall(&name, sources)) {
        bail!(
            "the accounts stay closed, because spent epsilon may be missing: {shortfall}; run `quorate authority accounts` \
             with --as-at at an authority that knows these jobs, or add --in-full AGGREGATOR.token"
        );
    }
    Ok(())
}

/// Names the models that the retirement of an authority would end, while the operators can still postpone it.
async fn warn_of_kept_models(places: &[String]) -> anyhow::Result<()> {
    let mut models = BTreeSet::new();
    for place in places {
        let listed: Vec<KeptModel> = at(place)?.packed("/v1/authority/models").await?;
        models.extend(listed);
    }
    for model in &models {
        warning!("{}", model.warn());
    }
    if models.is_empty() {
        say!(
            "a kept model needs its training's authorities; `quorate join --retire` names any that it ends"
        );
    }
    Ok(())
}

/// Returns up to when the authorities at these `places` know whose jobs. Parties that retired an authority with version 0.7.0 go by that.
async fn fetch_inheritance(places: &[String]) -> anyhow::Result<Inheritance> {
    let mut times = Inheritance::default();
    for place in places {
        let source = at(place)?;
        let InheritanceAnswer { name, inheritance, .. } = source.json("/v1/authority").await?;
        times.merge(&inheritance.unwrap_or_default());
        times.sources.insert(name, now_ms());
    }
    Ok(times)
}

/// Returns a review that only compares with the authorities at these `places`.
async fn fetch_histories(places: &[String]) -> anyhow::Result<ReviewDecisions> {
    let losses = fetch_losses(places).await?;
    let mut decisions = ReviewDecisions { losses, ..ReviewDecisions::default() };
    for place in places {
        let other = at(place)?;
        // The jobs come first, so that they name no round which the history lacks.
        decisions.jobs.merge(&other.packed("/v1/authority/jobs").await?);
        decisions.others.push(other.packed("/v1/history").await?);
        decisions.listed.append(&mut other.json("/v1/parties").await?);
    }
    Ok(decisions)
}

/// Returns what the authorities at these `places` may lack.
async fn fetch_losses(places: &[String]) -> anyhow::Result<Vec<LossSource>> {
    let mut sources = Vec::new();
    for place in places {
        let other = at(place)?;
        let AuthorityInfo { name, .. } = other.json("/v1/authority").await?;
        let report = other.packed::<LossReport>("/v1/authority/losses").await?.to_clock(now_ms());
        sources.push(LossSource { name, report });
    }
    Ok(sources)
}

/// Returns the privacy accounts of the other authorities at these `places`.
async fn fetch_accounts(store: &Store, places: &[String]) -> anyhow::Result<Vec<Books>> {
    let mut all = Vec::new();
    for place in places {
        let other = at(place)?;
        let about: AuthorityInfo = other.json("/v1/authority").await?;
        check_source(store, &about.name, &about.tenant).await?;
        all.push(other.packed("/v1/accounts").await?);
    }
    Ok(all)
}

/// Fails unless the `expected` key made a backup. Without one it only warns.
fn check_signer(backup: &[u8], expected: Option<&str>) -> anyhow::Result<()> {
    let actual = Hex32::from(identify_backup(backup)?);
    let Some(expected) = expected else {
        warning!(
            "the backup was made with the key {actual}, which nothing confirms; compare it with the key that `quorate \
             backup` printed (--signer)"
        );
        return Ok(());
    };
    let expected = match expected.parse::<Hex32>() {
        Ok(key) => key,
        Err(_) => token_in(expected)?.service().verify.into(),
    };
    ensure!(
        actual == expected,
        "the backup was made with the key {actual}, but --signer is {expected}; it is forged, or the keys were rotated in \
         between; use another backup, or the key that `quorate backup` printed for this one"
    );
    Ok(())
}

fn print_review(outcome: &ReviewOutcome) {
    for party in &outcome.removed {
        say!(
            "{party} is removed; to admit its current keys, run `quorate invite {party} --replace`"
        );
    }
    if outcome.is_aggregator_removed {
        say!("the aggregator's key is outdated and removed; run `quorate invite --aggregator`");
    }
    if let Some(key) = outcome.unchecked_aggregator {
        say!(
            "the aggregator is admitted with the key {:.16}; if it has rotated since, run `quorate invite --aggregator`",
            hex::encode(key.0)
        );
    }
    for entry in &outcome.unconfirmed {
        let key = hex::encode(entry.verify.0);
        say!("unconfirmed  {:20}  epoch {}  key {key:.16}", entry.party.as_str(), entry.epoch);
    }
    if !outcome.unconfirmed.is_empty() {
        say!(
            "to confirm the parties, add --as-at with another authority; or add --keep-parties, with --remove NAME for each \
             party that was removed or has other keys (`quorate key show` at the party)"
        );
    }
    match outcome.shortfall {
        Some(shortfall) => print_shortfall(shortfall),
        None if !outcome.unconfirmed.is_empty() => {}
        None if outcome.may_lack_sums => say!(
            "nothing is left to decide, but the history may lack sums whose loss an operator has accepted; first rerun the \
             latest job over tables, with the same parties"
        ),
        None => say!("the review is complete"),
    }
}

fn print_shortfall(shortfall: &str) {
    say!(
        "jobs over tables are rejected, because a new sum minus a forgotten sum can reveal a party's figures: {shortfall}"
    );
    say!(
        "run `quorate authority review` with --as-at at an authority that knows these sums, or accept this risk with \
         --accept-forgotten-sums and give `quorate authority accounts` the flag --in-full"
    );
}

/// Fails because of a `gap` in the aggregator's charges, unless the operator has accepted it.
fn check_accepted(gap: &str, is_accepted: bool) -> anyhow::Result<()> {
    ensure!(
        is_accepted,
        "{gap}, so spent epsilon may be missing and the accounts stay closed; use --as-at with another authority, or accept \
         this risk with --accept-missing-jobs"
    );
    warning!("{gap}, so spent epsilon may be missing");
    Ok(())
}

/// Returns the most that the jobs of an aggregator may have cost.
async fn fetch_charges(
    aggregator: &Service,
    accepts_gaps: bool,
) -> anyhow::Result<AggregatorCharges> {
    // An authority answers the same route in another format.
    let _: serde_json::Value = aggregator.json("/v1/aggregator").await?;
    match aggregator.packed::<AggregatorCharges>("/v1/accounts").await {
        Ok(charges) if charges.is_restored => {
            check_accepted(
                "the aggregator was restored from a copy and may lack jobs",
                accepts_gaps,
            )?;
            Ok(charges)
        }
        answer => Ok(answer?),
    }
}
