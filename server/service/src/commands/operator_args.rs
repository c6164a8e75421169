//! Whom a command asks, and by whose right.

use std::convert::Infallible;
use std::fmt;
use std::io::Read as _;
use std::ops::Deref;
use std::path::{Path, PathBuf};
use std::str::FromStr;
use std::time::{Duration, Instant};

use anyhow::{Context as _, bail};
use clap::Args;
use quorate_runtime::internal::is_unclaimed_copy;
use quorate_runtime::invitations::{InvitationLine, KnownService, MAX_LINE_BYTES, ServiceKind};
use quorate_runtime::service::Service;
use quorate_runtime::transport::stay_here;
use zeroize::Zeroizing;

use super::client::service;
use crate::access::OPERATOR_TOKEN;

/// Where services are by default.
pub const AGGREGATOR: &str = "http://127.0.0.1:7100";
pub const AUTHORITY: &str = "http://127.0.0.1:7101";

/// An argument that may be a secret.
#[derive(Clone)]
pub struct SecretArgument(Zeroizing<String>);

impl fmt::Debug for SecretArgument {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Word")
    }
}

impl Deref for SecretArgument {
    type Target = str;

    fn deref(&self) -> &str {
        &self.0
    }
}

impl FromStr for SecretArgument {
    type Err = Infallible;

    fn from_str(text: &str) -> Result<Self, Infallible> {
        Ok(Self(Zeroizing::new(text.to_owned())))
    }
}

/// The flags that select a service and authenticate its operator.
#[derive(Clone, Debug, Args)]
pub struct Operator {
    /// Store folder of a service that runs on this machine. The command reads the operator's token from it.
    #[arg(long, value_name = "DIR")]
    store: Option<PathBuf>,
    /// File with a token for a remote service, or - for standard input.
    #[arg(long, value_name = "FILE", env = "QUORATE_TOKEN", hide_env_values = true)]
    token: Option<SecretArgument>,
}

impl Operator {
    /// Returns the operator of the service whose store is in `dir`.
    pub fn of_store(dir: &Path) -> Self {
        Self { store: Some(dir.to_owned()), token: None }
    }

    /// The folder of a store on this machine, if one was given.
    pub fn folder(&self) -> Option<&Path> {
        self.store.as_deref()
    }

    /// The service, and what is known of it.
    pub fn service(&self) -> anyhow::Result<(Service, KnownService)> {
        let line = match (&self.store, &self.token) {
            (Some(store), _) => {
                stay_here();
                operator_of(store)?
            }
            (None, Some(token)) => token_in(token)?,
            (None, None) => bail!(
                "specify the service: --store DIR for one on this machine, or --token FILE for a remote one \
                 (`quorate token create`)"
            ),
        };
        Ok((with(&line, None)?, line.service().clone()))
    }

    /// Returns the service, which must be an aggregator.
    pub fn aggregator(&self) -> anyhow::Result<Service> {
        let (service, known) = self.service()?;
        if known.kind != ServiceKind::Aggregator {
            bail!("this store or token belongs to an authority; only an aggregator manages jobs");
        }
        Ok(service)
    }

    /// The same, where it has to be an authority.
    pub fn authority(&self) -> anyhow::Result<Service> {
        let (service, known) = self.service()?;
        match known.kind {
            ServiceKind::Authority => Ok(service),
            ServiceKind::Aggregator => {
                bail!(
                    "this store or token belongs to an aggregator; only an authority manages parties"
                )
            }
        }
    }
}

/// How long a service that was started just now may take to write its operator's token, on a busy machine too.
const START: Duration = Duration::from_secs(30);
/// The same for a copied folder, on which more often no service starts.
const RESTART: Duration = Duration::from_secs(10);

/// The token that a running service left for its operator.
pub fn operator_of(store: &Path) -> anyhow::Result<InvitationLine> {
    let file = store.join(OPERATOR_TOKEN);
    let asked = Instant::now();
    let is_ready = || file.exists() && !is_unclaimed_copy(store);
    let patience = if file.exists() { RESTART } else { START };
    if !is_ready() {
        eprintln!("waiting for {}", file.display());
    }
    while !is_ready() && asked.elapsed() < patience {
        std::thread::sleep(Duration::from_millis(50));
    }
    if is_unclaimed_copy(store) {
        bail!(
            "{} is a copy, and its token leads to the service of the original; start a service on the copy, or correct --store",
            store.display()
        );
    }
    let text = read(&file).with_context(|| {
        format!(
            "cannot read the operator token in {}; a service writes it at startup, readable only by the user \
             that runs the service",
            store.display()
        )
    })?;
    text.parse().with_context(|| file.display().to_string())
}

/// The text of a token in an argument: the token itself, a file, or - for standard input.
fn text_in(argument: &str) -> anyhow::Result<Zeroizing<String>> {
    Ok(match argument {
        "-" => limited(std::io::stdin().lock()).context("no token on standard input")?,
        line if line.starts_with("quorate-") || is_login(line) => Zeroizing::new(line.to_owned()),
        file => read(Path::new(file)).with_context(|| format!("--token {file}"))?,
    })
}

/// Whether a token is one of an organisation's logins: a JSON web token, whose first part is an object.
fn is_login(text: &str) -> bool {
    text.starts_with("eyJ") && text.trim().split('.').count() == 3
}

/// The line of a service's own token.
pub fn token_in(argument: &str) -> anyhow::Result<InvitationLine> {
    let text = text_in(argument)?;
    if is_login(&text) {
        bail!("--token: expected a token from `quorate token create`");
    }
    line_in(&text)
}

fn line_in(text: &str) -> anyhow::Result<InvitationLine> {
    match text.parse().context("--token")? {
        line @ InvitationLine::Token(..) => Ok(line),
        _ => {
            bail!(
                "--token: this is an invitation for `quorate join`; `quorate token create` prints a token"
            )
        }
    }
}

fn read(file: &Path) -> std::io::Result<Zeroizing<String>> {
    limited(std::fs::File::open(file)?)
}

fn limited(from: impl std::io::Read) -> std::io::Result<Zeroizing<String>> {
    let mut text = Zeroizing::new(String::with_capacity(MAX_LINE_BYTES + 1));
    from.take(MAX_LINE_BYTES as u64 + 1).read_to_string(&mut text)?;
    Ok(text)
}

/// A service in one argument: its address where everybody may ask it, or a token for it.
pub fn at(place: &str) -> anyhow::Result<Service> {
    match place.contains("://") {
        true => service(place),
        false => asked(None, Some(place), ""),
    }
}

/// The service of a token, at another address if one is given.
fn with(line: &InvitationLine, address: Option<&str>) -> anyhow::Result<Service> {
    Ok(service(address.unwrap_or(&line.service().url))?.showing(line)?)
}

/// The service at an address, which a token may give as well as the right to ask.
pub fn asked(address: Option<&str>, token: Option<&str>, default: &str) -> anyhow::Result<Service> {
    match token.filter(|token| !token.is_empty()) {
        Some(token) => {
            let text = text_in(token)?;
            match is_login(&text) {
                true => Ok(service(address.unwrap_or(default))?.bearing(text.trim())?),
                false => with(&line_in(&text)?, address),
            }
        }
        None => service(address.unwrap_or(default)),
    }
}

/// Returns either kind of service, as [`asked`] does. The address `aggregator` does not apply to the token of an authority.
pub fn either_service(
    (address, aggregator): (Option<&str>, Option<&str>),
    token: Option<&str>,
) -> anyhow::Result<Service> {
    let text = token.filter(|token| !token.is_empty()).map(text_in).transpose()?;
    match text.as_deref() {
        Some(text) if !is_login(text) => {
            let line = line_in(text)?;
            let is_aggregator = line.service().kind == ServiceKind::Aggregator;
            with(&line, address.or(aggregator.filter(|_| is_aggregator)))
        }
        login => asked(address.or(aggregator), login.map(String::as_str), AGGREGATOR),
    }
}
