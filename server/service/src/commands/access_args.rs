//! How a service meets those who call it, as flags.

use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context as _, bail};
use clap::Args;
use clap::builder::{PossibleValuesParser, TypedValueParser as _};
use ipnet::IpNet;
use quorate_runtime::api::TokenRole;
use quorate_runtime::internal::CertificateFiles;

use super::client::address;
use super::store_args::StoreArgs;
use crate::access::{AccessSetup, ClientSecret, Enrolment, OidcSettings};
use crate::http::peer_filter::CONNECTIONS;
use crate::http::tls::{TlsFiles, certificates};

/// The flags that control access to a service.
#[derive(Clone, Debug, Args)]
pub struct AccessArgs {
    /// Access without an invitation or token: `open` admits everybody who reaches the service, and `invited`, the default,
    /// admits nobody. The tokens of an open service count only while it is open.
    #[arg(long, value_parser = enrolment())]
    enrolment: Option<Enrolment>,
    /// Address at which clients reach the service. Invitations and tokens contain it. The default is this machine's
    /// host name.
    #[arg(long, value_name = "URL", value_parser = address)]
    public_url: Option<String>,
    /// Certificate chain in PEM format, to use instead of the service's own certificate. The service reloads the file
    /// when it changes.
    #[arg(long, value_name = "FILE.pem", requires = "tls_key")]
    tls_cert: Option<PathBuf>,
    /// Private key for --tls-cert, in PEM format.
    #[arg(long, value_name = "FILE.pem", requires = "tls_cert")]
    tls_key: Option<PathBuf>,
    /// Root certificate in PEM format that invited clients must trust. Needed if the chain in --tls-cert does not end
    /// with the root.
    #[arg(long, value_name = "FILE.pem")]
    tls_root: Option<PathBuf>,
    /// Root certificates in PEM format, one of which must have issued each client's certificate (mutual TLS). Tokens and
    /// signatures are still required. Only probes of health, plain HTTP from this machine, and commands with --store need no
    /// certificate. The service reloads the file when it changes.
    #[arg(long, value_name = "FILE.pem")]
    tls_client_ca: Option<PathBuf>,
    /// Address or network of a trusted proxy that reports the addresses of callers. A proxy that terminates TLS uses
    /// `X-Forwarded-For`, and one that forwards connections uses the PROXY protocol. Can be repeated.
    #[arg(long, value_name = "ADDRESS", value_parser = network)]
    behind_proxy: Vec<IpNet>,
    /// TLS passthrough at the load balancer: invitations and tokens then contain the service's own root certificate.
    /// Needed only if the service cannot reach its own --public-url to detect passthrough.
    #[arg(long, requires = "behind_proxy", conflicts_with = "tls_root")]
    tls_passthrough: bool,
    /// Maximum number of connections from one address. Proxies and this machine are exempt.
    #[arg(
        long,
        value_name = "N",
        default_value_t = CONNECTIONS as u32,
        value_parser = clap::value_parser!(u32).range(1..)
    )]
    connections_per_address: u32,
    /// Retention period for ended jobs, such as `400 days`. The default is forever. After this period an aggregator
    /// erases the jobs and their sums. An authority erases their functional keys, after two months at the earliest.
    /// Prepare votes, privacy budgets and the audit log are never erased. Write `min` or `months`. A bare `m`, as in
    /// `3m`, means minutes, and the service warns about it.
    #[arg(long, value_name = "TIME", value_parser = RetentionPeriod::parse)]
    retain: Option<RetentionPeriod>,
    /// Access to the checkpoint and the entries of the verifiable log for everybody. An entry shows the time and the job of
    /// its audit event, but no name and no details.
    #[arg(long)]
    public_log: bool,
    /// OpenID Connect issuer of your organisation. Users log in to the console through it, and programs present its
    /// tokens.
    #[arg(long, value_name = "URL", requires_all = ["oidc_client", "oidc_role"])]
    oidc_issuer: Option<String>,
    /// Client id of this service at the issuer. Tokens must name it as their audience.
    #[arg(long, value_name = "ID", requires = "oidc_issuer")]
    oidc_client: Option<String>,
    /// File with the client secret, if the client has one.
    #[arg(long, value_name = "FILE", requires = "oidc_issuer")]
    oidc_secret: Option<PathBuf>,
    /// Space-separated scopes that the console requests at login. `openid` is always included.
    #[arg(long, value_name = "SCOPES", default_value = "openid profile email")]
    oidc_scope: String,
    /// Token claim that lists a user's groups or roles. A dot selects a nested claim, as in `realm_access.roles`.
    #[arg(long, value_name = "CLAIM", default_value = "groups")]
    oidc_claim: String,
    /// Mapping from a value of --oidc-claim to a role of `quorate token create`. Can be repeated; the first match
    /// applies.
    #[arg(long, value_name = "ROLE=VALUE", value_parser = role, requires = "oidc_issuer")]
    oidc_role: Vec<(TokenRole, String)>,
}

/// The value of `--retain`.
#[derive(Clone, Debug)]
struct RetentionPeriod {
    text: String,
    /// How long ended jobs are kept.
    period: Duration,
    /// Whether the text has a unit `m` that its author may have meant as months.
    is_ambiguous: bool,
}

impl RetentionPeriod {
    /// Parses a period. The unit `m` means minutes, as in released versions.
    fn parse(text: &str) -> Result<Self, humantime::DurationError> {
        let period = humantime::parse_duration(text)?;
        let is_separator = |c: char| !c.is_alphabetic();
        // Next to hours or seconds, as in `1h 30m`, the unit can only mean minutes.
        let is_ambiguous = text.split(is_separator).any(|unit| unit == "m")
            && !text.split(is_separator).any(|unit| unit.starts_with(['h', 's']));
        Ok(Self { text: text.to_owned(), period, is_ambiguous })
    }

    /// Logs what the period means, and returns it.
    fn announce(&self) -> Duration {
        let text = &self.text;
        if self.is_ambiguous {
            let (minutes, months) = (replace_minutes(text, "min"), replace_minutes(text, "months"));
            tracing::warn!(
                "--retain {text} is ambiguous: `m` means minutes, not months. Ended jobs are erased after \
                 {minutes}; write either `{minutes}` or `{months}`"
            );
        } else if self.period < Duration::from_secs(3600) {
            tracing::warn!(
                "--retain {text} erases ended jobs before their creators may have read the results; to keep all jobs, omit \
                 --retain"
            );
        } else {
            tracing::info!("ended jobs are kept for {text} (--retain)");
        }
        self.period
    }
}

/// Replaces each unit `m` in a period by `unit`.
fn replace_minutes(text: &str, unit: &str) -> String {
    let is_separator = |c: char| !c.is_alphabetic();
    let replace = |part: &str| {
        if part.trim_end_matches(is_separator) == "m" {
            part.replacen('m', unit, 1)
        } else {
            part.to_owned()
        }
    };
    text.split_inclusive(is_separator).map(replace).collect()
}

fn role(text: &str) -> Result<(TokenRole, String), String> {
    let (role, value) = text.split_once('=').unwrap_or((text, ""));
    let role = serde_json::from_value(role.into());
    let known = role.ok().filter(|_| !value.is_empty()).map(|role| (role, value.to_owned()));
    known.ok_or_else(|| {
        "expected operator=GROUP, creator=GROUP, observer=GROUP or metrics=GROUP".into()
    })
}

fn enrolment() -> impl clap::builder::TypedValueParser<Value = Enrolment> {
    PossibleValuesParser::new(["open", "invited"]).map(|name| match name.as_str() {
        "open" => Enrolment::Open,
        _ => Enrolment::Invited,
    })
}

fn network(text: &str) -> Result<IpNet, String> {
    let one = || text.parse::<IpAddr>().map(IpNet::from);
    text.parse::<IpNet>().or_else(|_| one()).map_err(|_| {
        "expected an address such as 10.0.0.5 or a network such as 10.0.0.0/24".to_owned()
    })
}

impl AccessArgs {
    pub fn setup(&self, store_args: &StoreArgs) -> anyhow::Result<AccessSetup> {
        let files = self.tls_cert.clone().zip(self.tls_key.clone());
        let secret = match &self.oidc_secret {
            None => None,
            Some(file) => {
                let text = std::fs::read_to_string(file);
                let text = text.with_context(|| format!("--oidc-secret {}", file.display()))?;
                Some(ClientSecret::from(text.trim().to_owned()))
            }
        };
        let provider = self.oidc_issuer.clone().zip(self.oidc_client.clone());
        let oidc = provider.map(|(issuer, client)| OidcSettings {
            issuer,
            client,
            secret,
            scope: self.oidc_scope.clone(),
            claim: self.oidc_claim.clone(),
            roles: self.oidc_role.clone(),
        });
        let client_roots = self.tls_client_ca.as_deref();
        let client_roots =
            client_roots.map(|file| CertificateFiles::open("--tls-client-ca", file, None));
        Ok(AccessSetup {
            enrolment: self.enrolment,
            public_url: self.public_url.clone(),
            proxies: self.behind_proxy.clone(),
            connections: usize::try_from(self.connections_per_address).ok(),
            tls: files.map(|(cert, key)| TlsFiles { cert, key }),
            oidc,
            root: self.tls_root.as_deref().map(root).transpose()?,
            store: store_args.options()?,
            aggregator: None,
            backup_to: Vec::new(),
            retain: self.retain.as_ref().map(RetentionPeriod::announce),
            earlier: Vec::new(),
            client_roots: client_roots.transpose().map_err(anyhow::Error::msg)?.map(Into::into),
            is_tls_passthrough: self.tls_passthrough,
            is_log_public: self.public_log,
        })
    }
}

/// The one certificate of a file.
fn root(file: &Path) -> anyhow::Result<Vec<u8>> {
    let all = certificates(file)?;
    match all.as_slice() {
        [one] => Ok(one.to_vec()),
        _ => bail!("--tls-root {} must hold one certificate, not {}", file.display(), all.len()),
    }
}

#[cfg(test)]
mod tests {
    use super::RetentionPeriod;

    #[test]
    fn only_a_bare_m_is_ambiguous() {
        let is_ambiguous = |text| RetentionPeriod::parse(text).unwrap().is_ambiguous;
        assert!(["3m", "3 m", "1y6m"].into_iter().all(is_ambiguous));
        assert!(!["3min", "1h 30m", "1ms", "3M"].into_iter().any(is_ambiguous));
        assert_eq!(RetentionPeriod::parse("3m").unwrap().period.as_secs(), 180);
    }
}
