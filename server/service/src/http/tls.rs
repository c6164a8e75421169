//! The certificate of a service: made by a small authority of its own, or the operator's files.
//!
//! Its own certificates live 30 days and are renewed after 10, in the process; clients trust the root that
//! the service's lines name. Files are read again when they change.

use std::fmt;
use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::sync::{Arc, PoisonError, RwLock};
use std::time::Duration;

use anyhow::Context as _;
use quorate_runtime::clock::now_ms;
use quorate_runtime::internal::{
    CertificateFiles, CertificateStatus, count_seconds_left, find_client_certificate,
    is_self_issued, read_validity,
};
use quorate_runtime::store::Store;
use rcgen::{
    BasicConstraints, CertificateParams, DistinguishedName, DnType, ExtendedKeyUsagePurpose, IsCa,
    Issuer, KeyPair, KeyUsagePurpose, PKCS_ECDSA_P256_SHA256,
};
use rustls::client::{verify_server_cert_signed_by_trust_anchor, verify_server_name};
use rustls::crypto::aws_lc_rs;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, PrivatePkcs8KeyDer, ServerName, UnixTime};
use rustls::server::{
    ClientHello, NoServerSessionStorage, ParsedCertificate, ResolvesServerCert,
    WebPkiClientVerifier,
};
use rustls::sign::CertifiedKey;
use rustls::version::TLS13;
use rustls::{RootCertStore, ServerConfig};
use time::OffsetDateTime;

use super::client_roots::ClientRoots;

const DAY_S: u64 = 86_400;
/// A certificate begins before it is made: clocks of others may be behind.
const BACKDATED_S: u64 = 7 * DAY_S;
const LIFE_S: u64 = 30 * DAY_S;
const RENEWED_AFTER_S: u64 = 10 * DAY_S;
const ROOT_LIFE_S: u64 = 20 * 365 * DAY_S;
/// How often files and dates are looked at.
const LOOK: Duration = Duration::from_secs(5);

/// Kind of the records with a service's own certificate authority.
pub const KIND: &str = "tls";
/// Key of its record.
const ROOT: &str = "root";

/// An operator's certificate.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TlsFiles {
    /// The chain in PEM, the service's own certificate first.
    pub cert: PathBuf,
    /// Its private key in PEM.
    pub key: PathBuf,
}

/// What a service shows to those who connect.
pub struct Tls {
    source: CertificateSource,
    shown: Arc<ServedCertificate>,
    clients: Option<Arc<ClientRoots>>,
}

enum CertificateSource {
    Own { root: Root, names: Vec<String> },
    Files(TlsFiles, CertificateFiles),
}

/// A service's own certificate authority.
struct Root {
    name: String,
    key: PrivatePkcs8KeyDer<'static>,
    cert: CertificateDer<'static>,
}

struct CurrentCertificate {
    key: Arc<CertifiedKey>,
    made_s: u64,
}

struct ServedCertificate(RwLock<CurrentCertificate>);

impl fmt::Debug for ServedCertificate {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Shown")
    }
}

impl ResolvesServerCert for ServedCertificate {
    fn resolve(&self, _: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        Some(Arc::clone(&self.0.read().unwrap_or_else(PoisonError::into_inner).key))
    }
}

fn now_s() -> u64 {
    now_ms() / 1000
}

fn date(seconds: u64) -> OffsetDateTime {
    let seconds = i64::try_from(seconds).unwrap_or(i64::MAX);
    OffsetDateTime::from_unix_timestamp(seconds).unwrap_or(OffsetDateTime::UNIX_EPOCH)
}

fn params(
    name: &str,
    names: &[String],
    from_s: u64,
    life_s: u64,
) -> anyhow::Result<CertificateParams> {
    let mut params = CertificateParams::new(names)?;
    let mut subject = DistinguishedName::new();
    subject.push(DnType::CommonName, name);
    params.distinguished_name = subject;
    params.not_before = date(from_s.saturating_sub(BACKDATED_S));
    params.not_after = date(from_s.saturating_add(life_s));
    params.use_authority_key_identifier_extension = true;
    Ok(params)
}

fn root_params(name: &str, from_s: u64) -> anyhow::Result<CertificateParams> {
    let mut params = params(name, &[], from_s, ROOT_LIFE_S)?;
    params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
    params.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
    Ok(params)
}

impl Root {
    /// The stored one, or a new one for the service of this name.
    async fn load(store: &Store, name: &str) -> anyhow::Result<Self> {
        let record = match store.get_record(KIND, ROOT).await? {
            Some(record) => record,
            None => store.first_record(KIND, ROOT, Self::make(name)?).await?,
        };
        let (name, key, cert): (String, Vec<u8>, Vec<u8>) =
            quorate_protocols::wire::decode(&record)?;
        Ok(Self { name, key: key.into(), cert: cert.into() })
    }

    /// The record of a new one.
    fn make(name: &str) -> anyhow::Result<Vec<u8>> {
        let mut mark = [0; 4];
        getrandom::fill(&mut mark)?;
        // Clients that know several roots tell them apart by name.
        let name = format!("Quorate {name} {}", hex::encode(mark));
        let key = KeyPair::generate_for(&PKCS_ECDSA_P256_SHA256)?;
        let cert = root_params(&name, now_s())?.self_signed(&key)?;
        let record = (&name, key.serialized_der(), cert.der().as_ref());
        Ok(quorate_protocols::wire::encode(&record))
    }

    fn certify(&self, names: &[String], now_s: u64) -> anyhow::Result<CertifiedKey> {
        let own = KeyPair::from_pkcs8_der_and_sign_algo(&self.key, &PKCS_ECDSA_P256_SHA256)?;
        let issuer = Issuer::new(root_params(&self.name, now_s)?, own);
        let mut params = params("Quorate service", names, now_s, LIFE_S)?;
        params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
        params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth];
        let key = KeyPair::generate_for(&PKCS_ECDSA_P256_SHA256)?;
        let cert = params.signed_by(&key, &issuer)?;
        let chain = vec![cert.der().clone(), self.cert.clone()];
        certified(chain, PrivatePkcs8KeyDer::from(key.serialize_der()).into())
    }
}

fn certified(
    chain: Vec<CertificateDer<'static>>,
    key: PrivateKeyDer<'static>,
) -> anyhow::Result<CertifiedKey> {
    Ok(CertifiedKey::from_der(chain, key, &aws_lc_rs::default_provider())?)
}

/// The certificates of a file in PEM, one at least.
///
/// # Errors
/// A file that cannot be read or holds none.
pub fn certificates(file: &Path) -> anyhow::Result<Vec<CertificateDer<'static>>> {
    let files = CertificateFiles::open("--tls-root", file, None).map_err(anyhow::Error::msg)?;
    Ok(files.load().chain.clone())
}

impl Tls {
    /// The operator's certificate, or one of the service `name`'s own for these host names and addresses.
    ///
    /// # Errors
    /// Files that are no certificate and its key, failures of the store.
    pub async fn open(
        store: &Store,
        name: &str,
        names: Vec<String>,
        files: Option<TlsFiles>,
    ) -> anyhow::Result<Self> {
        let source = match files {
            Some(paths) => {
                let files = CertificateFiles::open("--tls-cert", &paths.cert, Some(&paths.key));
                CertificateSource::Files(paths, files.map_err(anyhow::Error::msg)?)
            }
            None => CertificateSource::Own { root: Root::load(store, name).await?, names },
        };
        let current = source.make()?;
        current.warn_of_defect();
        let shown = Arc::new(ServedCertificate(RwLock::new(current)));
        Ok(Self { source, shown, clients: None })
    }

    /// Accepts only client certificates under these `roots`, if there are any.
    pub(crate) fn trusting_clients(self, roots: Option<Arc<CertificateFiles>>) -> Self {
        Self { clients: roots.map(|roots| Arc::new(ClientRoots::new(roots))), ..self }
    }

    /// Loads only those renewals of the operator's files that peers accept for this `host`, under the `root` that they have pinned.
    pub(crate) fn check_renewals(&self, root: Option<Vec<u8>>, host: Option<String>) {
        if let CertificateSource::Files(_, files) = &self.source {
            files.check_renewals(Box::new(move |chain| {
                find_objection(chain, root.as_deref(), host.as_deref())
            }));
        }
    }

    /// The certificate above the service's own: what its lines name for others to trust.
    #[must_use]
    pub fn root(&self) -> Option<Vec<u8>> {
        match &self.source {
            CertificateSource::Own { root, .. } => Some(root.cert.to_vec()),
            // One that others have signed is replaced with its renewal: then this system's roots count.
            CertificateSource::Files(..) => {
                let current = self.shown.0.read().unwrap_or_else(PoisonError::into_inner);
                let last = current.key.cert.last().filter(|cert| is_self_issued(cert));
                last.map(|cert| cert.to_vec())
            }
        }
    }

    /// For the handshakes of TLS 1.3, and no earlier version.
    ///
    /// # Errors
    /// None that a build meets which passed its tests.
    pub fn config(&self) -> anyhow::Result<Arc<ServerConfig>> {
        let provider = Arc::new(aws_lc_rs::default_provider());
        let shown: Arc<dyn ResolvesServerCert> = Arc::<ServedCertificate>::clone(&self.shown);
        let clients = match &self.clients {
            Some(roots) => Arc::<ClientRoots>::clone(roots),
            None => WebPkiClientVerifier::no_client_auth(),
        };
        let mut config = ServerConfig::builder_with_provider(provider)
            .with_protocol_versions(&[&TLS13])?
            .with_client_cert_verifier(clients)
            .with_cert_resolver(shown);
        // A resumed session checks no certificate, so it would outlive both.
        (config.session_storage, config.send_tls13_tickets) =
            (Arc::new(NoServerSessionStorage {}), 0);
        config.alpn_protocols = vec![b"http/1.1".to_vec()];
        Ok(Arc::new(config))
    }

    /// Renews what is due; never ends.
    pub async fn keep(&self) {
        loop {
            self.renew();
            tokio::time::sleep(LOOK).await;
        }
    }

    fn renew(&self) {
        let mut current = self.shown.0.write().unwrap_or_else(PoisonError::into_inner);
        let is_due = match &self.source {
            CertificateSource::Own { .. } => now_s().abs_diff(current.made_s) > RENEWED_AFTER_S,
            CertificateSource::Files(_, files) => {
                files.load().key.as_ref().is_some_and(|key| !Arc::ptr_eq(key, &current.key))
            }
        };
        match is_due.then(|| self.source.make()) {
            Some(Ok(new)) => {
                new.warn_of_defect();
                *current = new;
            }
            Some(Err(error)) => tracing::warn!("cannot renew the certificate: {error:#}"),
            None => {}
        }
    }

    /// Returns the operator's files if their certificate is self-signed. Clients then trust its key and its subject.
    pub(crate) fn self_signed_files(&self) -> Option<&TlsFiles> {
        let CertificateSource::Files(files, _) = &self.source else { return None };
        let current = self.shown.0.read().unwrap_or_else(PoisonError::into_inner);
        current.key.cert.first().is_some_and(is_self_issued).then_some(files)
    }

    /// Returns the state of every certificate of this process, the service's own first.
    pub(crate) fn list_certificates(&self) -> Vec<CertificateStatus> {
        self.renew();
        let own = match &self.source {
            CertificateSource::Files(_, files) => files.describe(),
            CertificateSource::Own { .. } => CertificateStatus {
                flag: "--tls-cert",
                seconds_left: self.seconds_left(),
                rejection: None,
            },
        };
        let others = self.clients.as_ref().map(|roots| &*roots.files).into_iter();
        let others = others.chain(find_client_certificate()).map(CertificateFiles::describe);
        [own].into_iter().chain(others).collect()
    }

    /// Returns whether the certificate that the service shows is valid for a host name or address.
    pub(crate) fn is_valid_for(&self, host: &str) -> bool {
        let current = self.shown.0.read().unwrap_or_else(PoisonError::into_inner);
        let cert = current.key.cert.first().and_then(|cert| ParsedCertificate::try_from(cert).ok());
        let name = ServerName::try_from(host).ok();
        cert.zip(name).is_some_and(|(cert, name)| verify_server_name(&cert, &name).is_ok())
    }

    /// Whole days until the shown certificate ends, if that can be told.
    #[must_use]
    pub fn days_left(&self) -> Option<i64> {
        Some(self.seconds_left()?.div_euclid(86_400))
    }

    /// The same in seconds.
    fn seconds_left(&self) -> Option<i64> {
        count_seconds_left(&self.shown.0.read().unwrap_or_else(PoisonError::into_inner).key.cert)
    }
}

impl CurrentCertificate {
    /// This is no error, because a balancer that connects to the service may accept the certificate.
    fn warn_of_defect(&self) {
        if let Some(defect) = self.key.cert.first().and_then(find_defect) {
            tracing::warn!("parties will reject --tls-cert: {defect}");
        }
    }
}

impl CertificateSource {
    fn make(&self) -> anyhow::Result<CurrentCertificate> {
        let key = match self {
            Self::Own { root, names } => Arc::new(root.certify(names, now_s())?),
            Self::Files(_, files) => files.load().key.clone().context("--tls-key is missing")?,
        };
        Ok(CurrentCertificate { key, made_s: now_s() })
    }
}

/// When a certificate ends, in seconds since 1970.
#[must_use]
pub fn not_after(cert: &CertificateDer<'_>) -> Option<i64> {
    read_validity(cert).map(|(_, last)| last)
}

/// Returns why peers reject a `chain`. Without a pinned `root`, they trust those of their system, which no self-signed one is among.
fn find_objection(
    chain: &[CertificateDer<'static>],
    root: Option<&[u8]>,
    host: Option<&str>,
) -> Option<String> {
    let (own, others) = chain.split_first()?;
    if let Some(defect) = find_defect(own) {
        return Some(format!("peers reject the new certificate, because {defect}"));
    }
    let parsed = ParsedCertificate::try_from(own).ok()?;
    let is_trusted = root.map_or_else(
        || !is_self_issued(own),
        |root| {
            let mut roots = RootCertStore::empty();
            let algorithms = aws_lc_rs::default_provider().signature_verification_algorithms.all;
            roots.add(root.into()).is_ok()
                && verify_server_cert_signed_by_trust_anchor(
                    &parsed,
                    &roots,
                    others,
                    UnixTime::now(),
                    algorithms,
                )
                .is_ok()
        },
    );
    if !is_trusted {
        let why = "the new certificate has another root or self-signed key than parties and tokens trust; renew it under the \
                   same one, or restart the service and issue new invitations and tokens";
        return Some(why.to_owned());
    }
    let name = ServerName::try_from(host?).ok()?;
    let host = name.to_str();
    verify_server_name(&parsed, &name)
        .err()
        .map(|_| format!("the subjectAltName of the new certificate does not list {host}"))
}

/// Returns why the clients of parties reject a server certificate under any root, with the remedy.
fn find_defect(cert: &CertificateDer<'_>) -> Option<&'static str> {
    let (_, cert) = x509_parser::parse_x509_certificate(cert).ok()?;
    let usage = cert.extended_key_usage().ok().flatten();
    if cert.is_ca() {
        Some(
            "it is marked as a certificate authority (CA:TRUE); issue it with `openssl req -addext \
             basicConstraints=critical,CA:FALSE`",
        )
    } else if !matches!(cert.subject_alternative_name(), Ok(Some(_))) {
        Some(
            "it has no subjectAltName; issue it with `openssl req -addext subjectAltName=DNS:HOST`",
        )
    } else if usage.is_some_and(|usage| !usage.value.server_auth) {
        Some(
            "it is not for servers; issue it with `openssl req -addext extendedKeyUsage=serverAuth`",
        )
    } else {
        None
    }
}

/// The host names and addresses that a service's own certificate is for.
#[must_use]
pub fn own_names(listen: IpAddr, host: Option<&str>) -> Vec<String> {
    let mut names = vec!["localhost".to_owned(), "127.0.0.1".to_owned(), "::1".to_owned()];
    if !listen.is_unspecified() {
        names.push(listen.to_string());
    }
    names.extend(host.map(|host| host.trim_matches(['[', ']']).to_owned()));
    names.extend(hostname());
    names.sort_unstable();
    names.dedup();
    names
}

/// What this machine calls itself.
#[must_use]
pub fn hostname() -> Option<String> {
    let uname = rustix::system::uname();
    let name = uname.nodename().to_str().ok()?;
    let fits = |c: char| c.is_ascii_alphanumeric() || matches!(c, '-' | '.');
    (!name.is_empty() && name.chars().all(fits)).then(|| name.to_ascii_lowercase())
}
