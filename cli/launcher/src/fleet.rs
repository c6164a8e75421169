//! The processes of a deployment on this machine: authorities, one aggregator, banks. The services admit only these roles.

use std::ffi::{OsStr, OsString};
use std::io::Write as _;
use std::net::{SocketAddr, TcpListener};
use std::path::{Path, PathBuf};
use std::process::Stdio;

use anyhow::{Context, bail, ensure};
use quorate_client::api::Hex32;
use quorate_client::invitations::InvitationLine;
use quorate_client::service::Service;
use serde::Deserialize;

use super::supervisor::{ServiceProcess, any_port, isolate_command};

/// The fewest honest contributors that the authorities accept.
pub const K_MIN: u32 = 2;
/// The colluders that a demo's job tolerates.
pub const COLLUDERS: u32 = 1;

/// Key authorities.
pub const AUTHORITIES: usize = 2;

const AGGREGATOR: &str = "aggregator";

/// The flags of an authority whose jobs may spend any epsilon.
const NO_BUDGET: [&str; 3] = ["--max-epsilon", "inf", "--any-data-set"];

/// Tenant of deployments on loopback.
const TENANT: &str = "demo";

/// The processes. All are killed when this value is dropped.
#[derive(Debug)]
pub struct Fleet {
    program: PathBuf,
    folder: PathBuf,
    /// Key authorities.
    pub authorities: Vec<ServiceProcess>,
    /// The aggregator.
    pub aggregator: ServiceProcess,
    /// The banks that were added, in order.
    pub banks: Vec<ServiceProcess>,
    /// `None` if the services are open.
    credentials: Option<FleetCredentials>,
}

/// What the roles of a fleet need to reach its aggregator.
struct FleetCredentials {
    /// The aggregator's invitation, which is the same for everybody.
    invitation: String,
    /// The token that creates and follows jobs.
    creator: InvitationLine,
}

impl std::fmt::Debug for FleetCredentials {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("FleetCredentials").finish_non_exhaustive()
    }
}

impl Fleet {
    /// A free address of the loopback interface, for an aggregator that its authorities have to know
    /// before it runs.
    ///
    /// # Errors
    /// When the system has none.
    pub fn reserve() -> anyhow::Result<SocketAddr> {
        Ok(TcpListener::bind(any_port())?.local_addr()?)
    }

    /// Starts key authorities of `program` with further `flags`, and with stores and logs under `folder`. They fetch the replies
    /// of threshold jobs from an `aggregator`, which need not run yet.
    ///
    /// # Errors
    /// When one does not start.
    pub async fn start_authorities(
        program: &Path,
        folder: &Path,
        authorities: usize,
        aggregator: Option<SocketAddr>,
        flags: &[&str],
    ) -> anyhow::Result<Vec<ServiceProcess>> {
        let mut services = Vec::with_capacity(authorities);
        for letter in ('a'..='z').take(authorities) {
            let name = format!("authority-{letter}");
            let mut args = words(&["authority", "--name", &name, "--tenant", TENANT]);
            args.extend(words(flags));
            if let Some(aggregator) = aggregator {
                args.extend(words(&["--aggregator", &format!("http://{aggregator}")]));
            }
            let log = own_folder(folder, &name, &mut args)?;
            let mut service = ServiceProcess::listening(program, &name, args, log);
            service.start().await?;
            services.push(service);
        }
        Ok(services)
    }

    /// Starts two authorities and an aggregator.
    ///
    /// # Errors
    /// When one does not start.
    pub async fn start_usual(program: &Path, folder: &Path) -> anyhow::Result<Self> {
        Self::start_invited(program, folder, AUTHORITIES).await
    }

    /// Starts what a threshold job needs: one authority, which fetches ciphertexts at its aggregator,
    /// and that aggregator.
    ///
    /// # Errors
    /// When one does not start.
    pub async fn threshold(program: &Path, folder: &Path) -> anyhow::Result<Self> {
        let fleet = Self::start_invited(program, folder, 1).await?;
        if let (Some(own), [authority]) = (&fleet.credentials, &fleet.authorities[..]) {
            let store = locate_store(folder, authority.name());
            run_on_store(program, &["join"], &store, &own.invitation)?;
        }
        Ok(fleet)
    }

    async fn start_invited(
        program: &Path,
        folder: &Path,
        authorities: usize,
    ) -> anyhow::Result<Self> {
        let authorities =
            Self::start_authorities(program, folder, authorities, None, &NO_BUDGET).await?;
        let store = locate_store(folder, AGGREGATOR);
        let invitations = invite(program, folder, &authorities, "--aggregator")?;
        run_on_store(program, &["join"], &store, &invitations)?;
        let mut fleet = Self::start_at(program, folder, authorities, &[], None).await?;
        let invitation = run_on_store(program, &["invite"], &store, "")?;
        let creator = create_token(program, &store, "creator")?;
        fleet.credentials = Some(FleetCredentials { invitation, creator });
        Ok(fleet)
    }

    /// Starts an aggregator with further `flags`, at an `address` that [`Fleet::reserve`] chose.
    ///
    /// # Errors
    /// When it does not start.
    pub async fn start_at(
        program: &Path,
        folder: &Path,
        authorities: Vec<ServiceProcess>,
        flags: &[&str],
        address: Option<SocketAddr>,
    ) -> anyhow::Result<Self> {
        let mut args = words(&[AGGREGATOR, "--tenant", TENANT]);
        let log = own_folder(folder, AGGREGATOR, &mut args)?;
        args.extend(words(flags));
        let mut aggregator = ServiceProcess::listening(program, AGGREGATOR, args, log);
        if let Some(address) = address {
            aggregator = aggregator.at(address);
        }
        aggregator.start().await?;
        let (program, folder) = (program.to_owned(), folder.to_owned());
        Ok(Self { program, folder, authorities, aggregator, banks: Vec::new(), credentials: None })
    }

    /// Returns the aggregator as the creator of jobs reaches it.
    ///
    /// # Errors
    /// When no HTTP client can be made.
    pub fn reach_aggregator(&self) -> anyhow::Result<Service> {
        let service = Service::at(&self.aggregator.url()?)?;
        Ok(match &self.credentials {
            Some(own) => service.showing(&own.creator)?,
            None => service,
        })
    }

    /// Returns one of the services as an observer reaches it. Each service has only one observer.
    ///
    /// # Errors
    /// When it issues no token.
    pub fn observe(&self, service: &ServiceProcess) -> anyhow::Result<Service> {
        let store = locate_store(&self.folder, service.name());
        let token = create_token(&self.program, &store, "observer")?;
        Ok(Service::at(&service.url()?)?.showing(&token)?)
    }

    /// Adds a bank that takes part in `job` with the rows of `data` and `options` beside; it is not
    /// started yet.
    ///
    /// # Errors
    /// When its folder cannot be made, or it cannot join the services.
    pub fn add_bank<S: AsRef<OsStr>>(
        &mut self,
        name: &str,
        data: &Path,
        job: Hex32,
        options: &[S],
    ) -> anyhow::Result<()> {
        let mut args = words(&["party", "--json", "--name", name, "--job", &job.to_string()]);
        // Banks of a demo are killed and left out, and have nothing to hide.
        args.extend(words(&["--seen-alone", "--aggregator", &self.aggregator.url()?, "--data"]));
        args.push(data.into());
        args.extend(options.iter().map(OsString::from));
        for authority in &self.authorities {
            args.extend(words(&["--authority", &authority.url()?]));
        }
        let log = own_folder(&self.folder, name, &mut args)?;
        let store = locate_store(&self.folder, name);
        run_on_store(&self.program, &["party", "decide", "--insecure-any-job"], &store, "")?;
        if let Some(own) = &self.credentials {
            let invitations =
                invite(&self.program, &self.folder, &self.authorities, name)? + &own.invitation;
            run_on_store(&self.program, &["join"], &store, &invitations)?;
        }
        self.banks.push(ServiceProcess::connecting(&self.program, name, args, log));
        Ok(())
    }

    /// All processes.
    pub fn services(&mut self) -> impl Iterator<Item = &mut ServiceProcess> {
        self.authorities.iter_mut().chain([&mut self.aggregator]).chain(&mut self.banks)
    }

    /// Milliseconds that the slowest bank spent in `round` on training, and on encrypting and
    /// sending, as the banks themselves report.
    #[must_use]
    pub fn spent(&self, round: u32) -> (f64, f64) {
        let (mut train, mut send) = (0.0f64, 0.0f64);
        for bank in &self.banks {
            // A restarted bank reports some things twice: the last report counts.
            let (mut trained, mut sealed, mut sent) = (0.0, 0.0, 0.0);
            for event in events(bank, round) {
                match event.event.as_str() {
                    "trained" => trained = event.ms,
                    "sealed" => sealed = event.ms,
                    "receipt" => sent = event.ms,
                    _ => {}
                }
            }
            train = train.max(trained);
            send = send.max(sealed + sent);
        }
        (train, send)
    }

    /// Name and bytes of each partial decryption that banks made in `round`, as they report.
    #[must_use]
    pub fn shares(&self, round: u32) -> Vec<(String, u64)> {
        let share = |bank: &ServiceProcess| {
            let shared = events(bank, round).into_iter().rfind(|event| event.event == "shared")?;
            Some((bank.name().to_owned(), shared.bytes))
        };
        self.banks.iter().filter_map(share).collect()
    }

    /// Hash of the final model, or of its own part of it, that each bank reported at its end.
    #[must_use]
    pub fn states(&self) -> Vec<Option<Hex32>> {
        let state = |bank: &ServiceProcess| {
            let log = bank.log();
            let mut ends =
                log.lines().filter_map(|line| serde_json::from_str::<FinalReport>(line).ok());
            ends.rfind(|end| end.event == "finished").map(|end| end.state)
        };
        self.banks.iter().map(state).collect()
    }

    /// Refuses to go on after a process that failed by itself.
    ///
    /// # Errors
    /// Its name, status and the end of its log.
    pub fn check(&mut self) -> anyhow::Result<()> {
        for service in self.services() {
            if let Some(status) = service.ended()?
                && !status.success()
                && !was_late(service)
            {
                bail!("{} ended with {status}\n{}", service.name(), service.log_tail());
            }
        }
        Ok(())
    }
}

/// Returns whether a bank saw a job end without being in any sum, which the demo's own faults can cause.
fn was_late(bank: &ServiceProcess) -> bool {
    let log = bank.log();
    let events: Vec<PresenceReport> =
        log.lines().filter_map(|line| serde_json::from_str(line).ok()).collect();
    events.contains(&PresenceReport::Finished {})
        && events.contains(&PresenceReport::Result { included: false })
        && !events.contains(&PresenceReport::Result { included: true })
}

/// The events of a bank that show whether it came too late.
#[derive(Debug, PartialEq, Eq, Deserialize)]
#[serde(tag = "event", rename_all = "kebab-case")]
enum PresenceReport {
    Result { included: bool },
    Finished {},
}

/// What is read of a bank's report.
#[derive(Debug, Deserialize)]
struct BankReport {
    event: String,
    round: u32,
    ms: f64,
    #[serde(default)]
    bytes: u64,
}

/// What is read of a bank's last report.
#[derive(Debug, Deserialize)]
struct FinalReport {
    event: String,
    state: Hex32,
}

/// What a bank reported of `round`, in order.
fn events(bank: &ServiceProcess, round: u32) -> Vec<BankReport> {
    let log = bank.log();
    let all = log.lines().filter_map(|line| serde_json::from_str::<BankReport>(line).ok());
    all.filter(|event| event.round == round).collect()
}

fn words(words: &[&str]) -> Vec<OsString> {
    words.iter().map(OsString::from).collect()
}

fn locate_store(folder: &Path, name: &str) -> PathBuf {
    folder.join(name).join("store")
}

/// Returns the invitations of all `authorities` for a party, or for `--aggregator`.
fn invite(
    program: &Path,
    folder: &Path,
    authorities: &[ServiceProcess],
    whom: &str,
) -> anyhow::Result<String> {
    let ask = |own: &ServiceProcess| {
        run_on_store(program, &["invite", whom], &locate_store(folder, own.name()), "")
    };
    authorities.iter().map(ask).collect()
}

/// Returns a new token that has the name of its `role`.
fn create_token(program: &Path, store: &Path, role: &str) -> anyhow::Result<InvitationLine> {
    let line = run_on_store(program, &["token", "create", role, "--role", role], store, "")?;
    line.trim().parse().context("the new token is damaged")
}

/// Runs a short command, and returns its output. Other users can read its `words`, so credentials belong in its `input`.
fn run_on_store(
    program: &Path,
    words: &[&str],
    store: &Path,
    input: &str,
) -> anyhow::Result<String> {
    let mut command = isolate_command(program);
    command.args(words).arg("--store").arg(store);
    command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut child = command.spawn().with_context(|| format!("cannot run {}", program.display()))?;
    // If the command has ended already, its status says why.
    let _ = child.stdin.take().map(|mut pipe| pipe.write_all(input.as_bytes()));
    let done = child.wait_with_output()?;
    let said = String::from_utf8_lossy(&done.stderr);
    ensure!(done.status.success(), "`quorate {}` failed: {}", words.join(" "), said.trim());
    Ok(String::from_utf8(done.stdout)?)
}

/// Makes the folder of a process, names its store in `args` and returns the path of its log.
fn own_folder(folder: &Path, name: &str, args: &mut Vec<OsString>) -> anyhow::Result<PathBuf> {
    let own = folder.join(name);
    std::fs::create_dir_all(&own).with_context(|| format!("cannot create {}", own.display()))?;
    args.extend([OsString::from("--store"), locate_store(folder, name).into()]);
    Ok(own.join("log.txt"))
}
