//! Implements the one loader of an operator's certificates: a service's own, the one that a process presents as a client, and the
//! roots of a service's clients. It takes up renewed files while the process runs.

use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};
use std::time::{Duration, Instant};

use reqwest::{ClientBuilder, Identity};
use rustls::crypto::aws_lc_rs;
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::sign::CertifiedKey;
use zeroize::Zeroizing;

use crate::clock::now_ms;

/// The shortest time between two readings of the files.
const REREAD: Duration = Duration::from_secs(1);

static CLIENT_CERTIFICATE: OnceLock<Option<CertificateFiles>> = OnceLock::new();

/// One version of the files.
pub struct LoadedCertificates {
    /// A chain that begins with its owner's certificate, or roots.
    pub chain: Vec<CertificateDer<'static>>,
    /// The chain with its private key. Roots have none.
    pub key: Option<Arc<CertifiedKey>>,
    pem: Zeroizing<Vec<u8>>,
}

/// What `quorate doctor` and the metrics say about a certificate.
pub struct CertificateStatus {
    /// The flag that names the file.
    pub flag: &'static str,
    /// The time until the first of the file's certificates expires.
    pub seconds_left: Option<i64>,
    /// Why the files that changed last are not in use.
    pub rejection: Option<String>,
}

/// The files of one flag.
pub struct CertificateFiles {
    flag: &'static str,
    chain: PathBuf,
    key: Option<PathBuf>,
    /// A pipe can be read only once.
    has_pipe: bool,
    state: Mutex<FileState>,
    peers: OnceLock<Box<PeerCheck>>,
}

/// Returns why the peers of a process would reject a chain.
type PeerCheck = dyn Fn(&[CertificateDer<'static>]) -> Option<String> + Send + Sync;

struct FileState {
    current: Arc<LoadedCertificates>,
    read_at: Instant,
    rejection: Option<String>,
}

/// Returns the first and the last second of a certificate.
#[must_use]
pub fn read_validity(certificate: &CertificateDer<'_>) -> Option<(i64, i64)> {
    let (_, parsed) = x509_parser::parse_x509_certificate(certificate).ok()?;
    Some((parsed.validity().not_before.timestamp(), parsed.validity().not_after.timestamp()))
}

/// Returns whether a certificate is a root, or self-signed.
#[must_use]
pub fn is_self_issued(certificate: &CertificateDer<'_>) -> bool {
    x509_parser::parse_x509_certificate(certificate)
        .is_ok_and(|(_, parsed)| parsed.subject().as_raw() == parsed.issuer().as_raw())
}

/// Returns why a certificate is not valid now.
#[must_use]
pub fn find_invalid_date(certificate: &CertificateDer<'_>) -> Option<&'static str> {
    match (read_validity(certificate)?, now_s()) {
        ((_, last), now) if now > last => Some("the certificate in the file has expired"),
        ((first, _), now) if now < first => Some("the certificate in the file is not valid yet"),
        _ => None,
    }
}

/// Returns the time until the first of some certificates expires.
#[must_use]
pub fn count_seconds_left(certificates: &[CertificateDer<'_>]) -> Option<i64> {
    certificates.iter().filter_map(read_validity).map(|(_, last)| last - now_s()).min()
}

fn now_s() -> i64 {
    (now_ms() / 1000).cast_signed()
}

impl LoadedCertificates {
    /// Returns why peers reject these certificates now. One valid root is enough, and peers ignore the root of a chain.
    #[must_use]
    pub fn find_invalid_date(&self) -> Option<&'static str> {
        let (first, others) = self.chain.split_first()?;
        match self.key {
            Some(_) => find_invalid_date(first).or_else(|| {
                others.iter().filter(|other| !is_self_issued(other)).find_map(find_invalid_date)
            }),
            None => find_invalid_date(first)
                .filter(|_| others.iter().all(|other| find_invalid_date(other).is_some())),
        }
    }

    fn parse(pem: Zeroizing<Vec<u8>>, chain_len: usize, has_key: bool) -> Option<Self> {
        let chain = CertificateDer::pem_slice_iter(&pem[..chain_len]);
        let chain = chain.collect::<Result<Vec<_>, _>>().ok()?;
        if chain.is_empty() || !chain.iter().all(|own| read_validity(own).is_some()) {
            return None;
        }
        let mut key = None;
        if has_key {
            let secret = PrivateKeyDer::from_pem_slice(&pem[chain_len..]).ok()?;
            let provider = aws_lc_rs::default_provider();
            key = Some(Arc::new(CertifiedKey::from_der(chain.clone(), secret, &provider).ok()?));
        }
        Some(Self { chain, key, pem })
    }
}

impl CertificateFiles {
    /// Reads the PEM file of a `flag`, and the `key` unless the file holds roots. Both may be one file.
    ///
    /// # Errors
    /// Why the files cannot be used.
    pub fn open(flag: &'static str, chain: &Path, key: Option<&Path>) -> Result<Self, String> {
        let current = read_files(flag, chain, key, None)?;
        if let Some(why) = current.find_invalid_date() {
            let peers = if flag == "--tls-cert" { "parties" } else { "services" };
            tracing::warn!("{peers} will reject {flag}: {why}");
        }
        let state = Mutex::new(FileState { current, read_at: Instant::now(), rejection: None });
        let has_pipe = !key.into_iter().chain([chain]).all(Path::is_file);
        Ok(Self {
            flag,
            chain: chain.to_owned(),
            key: key.map(Path::to_owned),
            has_pipe,
            state,
            peers: OnceLock::new(),
        })
    }

    /// Keeps the certificate in use as long as it passes this check and its renewal does not.
    pub fn check_renewals(&self, check: Box<PeerCheck>) {
        self.peers.get_or_init(|| check);
    }

    /// Returns the newest usable version. It stays the same value until the files change.
    pub fn load(&self) -> Arc<LoadedCertificates> {
        Arc::clone(&self.refresh().current)
    }

    /// Returns the state of the newest usable version.
    pub fn describe(&self) -> CertificateStatus {
        let state = self.refresh();
        let seconds_left = count_seconds_left(&state.current.chain);
        CertificateStatus { flag: self.flag, seconds_left, rejection: state.rejection.clone() }
    }

    fn refresh(&self) -> MutexGuard<'_, FileState> {
        let mut state = self.state.lock().unwrap_or_else(PoisonError::into_inner);
        if !self.has_pipe && state.read_at.elapsed() >= REREAD {
            self.reread(&mut state);
        }
        state
    }

    /// Compares the content, because a renewal may keep the time of a file. A certificate and its key change one after the
    /// other, so files that do not fit only postpone the change.
    fn reread(&self, state: &mut FileState) {
        let (flag, known) = (self.flag, Some(&state.current));
        let read = read_files(flag, &self.chain, self.key.as_deref(), known).and_then(|new| {
            let find_fault = |own: &LoadedCertificates| {
                let of_peers = || self.peers.get()?(&own.chain);
                own.find_invalid_date().map(str::to_owned).or_else(of_peers)
            };
            if Arc::ptr_eq(&new, &state.current) {
                return Ok(new);
            }
            let outdated =
                new.find_invalid_date().filter(|_| state.current.find_invalid_date().is_none());
            let rejected = || find_fault(&new).filter(|_| find_fault(&state.current).is_none());
            outdated.map(str::to_owned).or_else(rejected).map_or(Ok(Arc::clone(&new)), Err)
        });
        match &read {
            Ok(new) if !Arc::ptr_eq(new, &state.current) => {
                tracing::info!("reloaded the certificate of {flag}");
                state.current = Arc::clone(new);
            }
            Err(why) if state.rejection.as_ref() != Some(why) => {
                tracing::warn!("{flag} keeps its previous certificate: {why}");
            }
            _ => {}
        }
        (state.rejection, state.read_at) = (read.err(), Instant::now());
    }
}

/// Returns the content of the files, which is the `known` value if they have not changed.
fn read_files(
    flag: &str,
    chain: &Path,
    key: Option<&Path>,
    known: Option<&Arc<LoadedCertificates>>,
) -> Result<Arc<LoadedCertificates>, String> {
    let read = |file: &Path| {
        let why = |error| format!("cannot read {} for {flag}: {error}", file.display());
        std::fs::read(file).map(Zeroizing::new).map_err(why)
    };
    let (certificates, secret) = (read(chain)?, key.map(read).transpose()?.unwrap_or_default());
    let pem = Zeroizing::new([&certificates, b"\n".as_slice(), &secret].concat());
    if let Some(known) = known.filter(|known| known.pem == pem) {
        return Ok(Arc::clone(known));
    }
    let (loaded, chain) =
        (LoadedCertificates::parse(pem, certificates.len(), key.is_some()), chain.display());
    loaded.map(Arc::new).ok_or_else(|| match key.map(Path::display) {
        Some(key) => format!(
            "{chain} and {key} are not a certificate and its unencrypted key in PEM format, the two do not belong together, or the \
             certificate is older than X.509 version 3; check {flag}"
        ),
        None => format!("{chain} holds no certificates in PEM format; check {flag}"),
    })
}

fn open_client_certificate(chain: &Path, key: &Path) -> Result<CertificateFiles, String> {
    CertificateFiles::open("--tls-client-cert", chain, Some(key))
}

/// Presents the certificate chain and the key in these PEM files to services that require mutual TLS. Call it before the first
/// request.
///
/// # Errors
/// Why the files are no certificate and its key.
pub fn use_client_certificate(chain: &Path, key: &Path) -> Result<(), String> {
    let files = open_client_certificate(chain, key)?;
    CLIENT_CERTIFICATE.get_or_init(|| Some(files));
    Ok(())
}

/// Returns the certificate that this process presents. Programs without our flags name it in their variables.
pub fn find_client_certificate() -> Option<&'static CertificateFiles> {
    let of_environment = || {
        let find = |name| std::env::var_os(name).filter(|own| !own.is_empty()).map(PathBuf::from);
        let chain = find("QUORATE_TLS_CLIENT_CERT")?;
        let key = find("QUORATE_TLS_CLIENT_KEY").unwrap_or_else(|| chain.clone());
        open_client_certificate(&chain, &key).inspect_err(|why| tracing::warn!("{why}")).ok()
    };
    CLIENT_CERTIFICATE.get_or_init(of_environment).as_ref()
}

/// Adds the current client certificate, if there is one.
pub(crate) fn present(builder: ClientBuilder) -> ClientBuilder {
    let to_identity = |files: &CertificateFiles| {
        let loaded = files.load();
        // A file with both holds the chain, too.
        let is_one_file = files.key.as_ref() == Some(&files.chain);
        let end = if is_one_file { loaded.pem.len() / 2 } else { loaded.pem.len() };
        Identity::from_pem(&loaded.pem[..end]).ok()
    };
    match find_client_certificate().and_then(to_identity) {
        Some(identity) => builder.identity(identity),
        None => builder,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns a certificate that is valid in these years, and its key.
    fn issue(first: i32, last: i32) -> (String, String) {
        let mut params = rcgen::CertificateParams::new(["a.example".to_owned()]).unwrap();
        params.not_before = rcgen::date_time_ymd(first, 1, 1);
        params.not_after = rcgen::date_time_ymd(last, 1, 1);
        let key = rcgen::KeyPair::generate().unwrap();
        (params.self_signed(&key).unwrap().pem(), key.serialize_pem())
    }

    #[test]
    fn only_a_whole_and_valid_renewal_replaces_a_valid_certificate() {
        let dir = tempfile::tempdir().unwrap();
        let paths = ["cert.pem", "key.pem"].map(|name| dir.path().join(name));
        let write = |chain: &str, key: &str| {
            std::fs::write(&paths[0], chain).and_then(|()| std::fs::write(&paths[1], key)).unwrap();
        };
        let [expired, first, second, early] =
            [(2000, 2001), (2000, 2100), (2000, 2101), (2100, 2102)].map(|(a, b)| issue(a, b));
        write(&expired.0, &expired.1);
        let files = CertificateFiles::open("--flag", &paths[0], Some(&paths[1])).unwrap();
        for (chain, key, used, why) in [
            (&first.0, &first.1, &first, ""),
            (&second.0, &first.1, &first, "are not a certificate and its"),
            (&second.0[..99].to_owned(), &second.1, &first, "are not a certificate and its"),
            (&expired.0, &expired.1, &first, "has expired"),
            (&early.0, &early.1, &first, "not valid yet"),
            (&second.0, &second.1, &second, ""),
        ] {
            write(chain, key);
            let mut state = files.state.lock().unwrap();
            files.reread(&mut state);
            assert!(state.current.pem.starts_with(used.0.as_bytes()), "{why}");
            let rejection = state.rejection.clone().unwrap_or_default();
            assert!(
                rejection.contains(why) && rejection.is_empty() == why.is_empty(),
                "{rejection}"
            );
        }
    }

    #[test]
    fn one_valid_root_is_enough_but_the_first_to_expire_is_reported() {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&file, issue(2000, 2001).0 + &issue(2000, 2100).0).unwrap();
        let roots = CertificateFiles::open("--flag", file.path(), None).unwrap();
        assert_eq!(roots.load().find_invalid_date(), None);
        assert!(roots.describe().seconds_left.unwrap() < 0);
    }
}
