//! Applies the security settings of a database address as libpq does, or rejects them
//! (<https://www.postgresql.org/docs/current/libpq-ssl.html>).
//!
//! The driver ignores settings that it does not know, and would then connect with less protection than requested.
//!
//! # Security
//! The driver trusts the system's certificate authorities in addition to `sslrootcert`, which libpq does not.

use reqwest::Url;
use sqlx::postgres::{PgConnectOptions, PgSslMode};

/// Protections that the driver lacks: the parameter, its variable, and the values that do not request the protection.
const UNSUPPORTED: [(&str, &str, &[&str]); 8] = [
    ("channel_binding", "PGCHANNELBINDING", &["disable", "prefer"]),
    ("gssencmode", "PGGSSENCMODE", &["disable", "prefer"]),
    ("require_auth", "PGREQUIREAUTH", &[]),
    ("requirepeer", "PGREQUIREPEER", &[]),
    ("ssl_min_protocol_version", "PGSSLMINPROTOCOLVERSION", &["TLSv1", "TLSv1.1", "TLSv1.2"]),
    ("sslcertmode", "PGSSLCERTMODE", &["allow", "disable"]),
    ("sslcrl", "PGSSLCRL", &[]),
    ("sslcrldir", "PGSSLCRLDIR", &[]),
];
/// The names of two parameters, with the driver's aliases.
const MODE_KEYS: [&str; 2] = ["sslmode", "ssl-mode"];
const ROOT_KEYS: [&str; 3] = ["sslrootcert", "ssl-root-cert", "ssl-ca"];
/// The remaining TLS parameters of libpq and of the driver.
const OTHER_KEYS: [&str; 12] = [
    "requiressl",
    "ssl",
    "ssl-cert",
    "ssl-key",
    "ssl_max_protocol_version",
    "sslcert",
    "sslcompression",
    "sslkey",
    "sslkeylogfile",
    "sslnegotiation",
    "sslpassword",
    "sslsni",
];

/// The parameters that the driver reads, besides those of [`MODE_KEYS`], [`ROOT_KEYS`] and `options[NAME]`.
const DRIVER_KEYS: [&str; 13] = [
    "application_name",
    "dbname",
    "host",
    "hostaddr",
    "options",
    "password",
    "port",
    "ssl-cert",
    "ssl-key",
    "sslcert",
    "sslkey",
    "statement-cache-capacity",
    "user",
];

/// Returns `url` with only the parameters that the driver reads.
///
/// # Security
/// The driver logs the name and the value of any other one. Either can be a secret: `sslpassword`, or the rest of a password
/// after an unescaped `&`.
pub(super) fn keep_driver_parameters(url: &str) -> String {
    let Some((base, query)) = url.split_once('?') else { return url.to_owned() };
    let known = [&DRIVER_KEYS[..], &MODE_KEYS, &ROOT_KEYS].concat();
    let mut kept = Vec::new();
    for pair in query.split('&').filter(|pair| !pair.is_empty()) {
        let key = pair.split_once('=').map_or(pair, |(key, _)| key);
        let is_option = key.starts_with("options[") || key.starts_with("options%5");
        if known.contains(&key) || is_option {
            kept.push(pair);
        } else if OTHER_KEYS.contains(&key) || UNSUPPORTED.iter().any(|(name, ..)| *name == key) {
            tracing::warn!(key, "the database driver ignores this parameter of the address");
        } else {
            tracing::warn!("the database driver ignores an unknown parameter of the address");
        }
    }
    format!("{base}?{}", kept.join("&"))
}

/// Returns `options` whose next connection reads the certificate files again.
pub(super) fn forget_certificates(options: &PgConnectOptions) -> PgConnectOptions {
    // The driver drops its copy of the files whenever a TLS setting is set.
    options.clone().ssl_mode(options.get_ssl_mode())
}

/// Returns `options` with the protection that `url` and the environment request, or the reason why that is impossible.
pub(super) fn apply_tls_settings(
    mut options: PgConnectOptions,
    url: &str,
) -> Result<PgConnectOptions, String> {
    let url = Url::parse(url).map_err(|error| error.to_string())?;
    check_parameter_names(&url)?;
    let find = |keys: &[&str], variable: &str| {
        let given = url.query_pairs().filter(|(key, _)| keys.contains(&&**key)).last();
        let value = given.map(|(_, value)| value.into_owned());
        value.or_else(|| std::env::var(variable).ok()).filter(|value| !value.is_empty())
    };
    for (key, variable, harmless) in UNSUPPORTED {
        if let Some(value) = find(&[key], variable)
            && !harmless.iter().any(|one| one.eq_ignore_ascii_case(&value))
        {
            return Err(format!(
                "{key}={value} ({variable}) is not supported; remove it, and use sslmode=verify-full"
            ));
        }
    }
    let root = find(&ROOT_KEYS, "PGSSLROOTCERT");
    let uses_system_roots = root.as_deref() == Some("system");
    let is_required = find(&["ssl", "requiressl"], "PGREQUIRESSL")
        .is_some_and(|value| matches!(value.as_str(), "1" | "true"));
    let mut mode = match find(&MODE_KEYS, "PGSSLMODE") {
        // The driver has already rejected a wrong value in the address.
        Some(text) => text.parse::<PgSslMode>().map_err(|_| {
            format!(
                "PGSSLMODE is {text:?}, but must be disable, allow, prefer, require, verify-ca or verify-full"
            )
        })?,
        None if uses_system_roots => PgSslMode::VerifyFull,
        None if is_required => PgSslMode::Require,
        None => PgSslMode::Prefer,
    };
    let mut has_root = root.is_some();
    if uses_system_roots {
        if !matches!(mode, PgSslMode::VerifyFull) {
            return Err("sslrootcert=system requires sslmode=verify-full".to_owned());
        }
        // The driver would look for a file named `system`.
        options = options.ssl_root_cert_from_pem(Vec::new());
    } else if !has_root
        && let Some(file) = std::env::home_dir().map(|home| home.join(".postgresql/root.crt"))
        && file.is_file()
    {
        options = options.ssl_root_cert(file);
        has_root = true;
    }
    if has_root && matches!(mode, PgSslMode::Require) {
        mode = PgSslMode::VerifyCa;
    }
    if matches!(mode, PgSslMode::VerifyCa) {
        tracing::warn!(
            "the database's host name is not checked, and the system's certificate authorities count besides sslrootcert, so \
             any public certificate passes; use sslmode=verify-full"
        );
    }
    Ok(options.ssl_mode(mode))
}

/// Rejects parameters that look like a mistyped TLS setting.
fn check_parameter_names(url: &Url) -> Result<(), String> {
    let unsupported = UNSUPPORTED.map(|(key, ..)| key);
    let known = [&MODE_KEYS[..], &ROOT_KEYS, &OTHER_KEYS, &unsupported].concat();
    for (key, _) in url.query_pairs() {
        let lower = key.to_ascii_lowercase();
        if (lower.starts_with("ssl") || lower.starts_with("tls")) && !known.contains(&&*key) {
            return Err(format!("{key:?} is not a TLS parameter, such as sslmode or sslrootcert"));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_driver_gets_no_parameter_that_it_would_log() {
        let url = "postgres://u@h/d?sslpassword=horse&sslmode=require&password=a&b=c&options[x]=1&oauth_client_secret=s";
        let kept = "postgres://u@h/d?sslmode=require&password=a&options[x]=1";
        assert_eq!(keep_driver_parameters(url), kept);
        assert_eq!(keep_driver_parameters("postgres://u:p@h/d"), "postgres://u:p@h/d");
    }
}
