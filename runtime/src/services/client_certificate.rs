//! The certificate that this process presents to services which require mutual TLS.

use std::path::{Path, PathBuf};
use std::sync::OnceLock;

use reqwest::{ClientBuilder, Identity};
use zeroize::Zeroizing;

static IDENTITY: OnceLock<Option<Identity>> = OnceLock::new();

/// Presents the certificate chain and the key in these PEM files, which may be one file. Call it before
/// the first request.
///
/// # Errors
/// Why the files are no certificate and its key.
pub fn use_client_certificate(chain: &Path, key: &Path) -> Result<(), String> {
    let identity = read_identity(chain, key)?;
    IDENTITY.get_or_init(|| Some(identity));
    Ok(())
}

fn read_identity(chain: &Path, key: &Path) -> Result<Identity, String> {
    let read = |file: &Path| {
        let why =
            |error| format!("cannot read {} for the client certificate: {error}", file.display());
        std::fs::read(file).map(Zeroizing::new).map_err(why)
    };
    let (certificates, secret) = (read(chain)?, if key == chain { None } else { Some(read(key)?) });
    let secret = secret.as_deref().map_or(&[][..], Vec::as_slice);
    let both = Zeroizing::new([&certificates, b"\n".as_slice(), secret].concat());
    // Only a client checks that the two belong together.
    let check = |identity: Identity| {
        let builder = reqwest::Client::builder().tls_certs_only([]);
        builder.identity(identity.clone()).build().map(|_| identity)
    };
    Identity::from_pem(&both).and_then(check).map_err(|_| {
        let [chain, key] = [chain, key].map(Path::display);
        format!("{chain} and {key} are not a certificate and its unencrypted key in PEM format, or the certificate is older than X.509 version 3; check --tls-client-cert")
    })
}

/// Adds the certificate, if there is one. Programs without our flags name it in their variables.
pub(crate) fn present(builder: ClientBuilder) -> ClientBuilder {
    let of_environment = || {
        let find = |name| std::env::var_os(name).filter(|own| !own.is_empty()).map(PathBuf::from);
        let chain = find("QUORATE_TLS_CLIENT_CERT")?;
        let key = find("QUORATE_TLS_CLIENT_KEY").unwrap_or_else(|| chain.clone());
        read_identity(&chain, &key).inspect_err(|why| tracing::warn!("{why}")).ok()
    };
    match IDENTITY.get_or_init(of_environment) {
        Some(identity) => builder.identity(identity.clone()),
        None => builder,
    }
}
