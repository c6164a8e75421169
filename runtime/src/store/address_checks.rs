//! Rejects a mistyped address of the database or the bucket before anything uses it.
//!
//! # Security
//! Drivers and servers quote parts of an address in their errors, and a typo can move a password into such a part. So these
//! checks come first, and quote nothing.

use object_store::aws::{AmazonS3Builder, AmazonS3ConfigKey};
use reqwest::Url;

use super::StoreError;

/// Stands for an address in an error.
const UNSHOWN: &str = "(address not shown)";

/// The settings of a bucket that go into the headers of a request, with their variables.
const HEADER_SETTINGS: [(AmazonS3ConfigKey, &str); 4] = [
    (AmazonS3ConfigKey::AccessKeyId, "AWS_ACCESS_KEY_ID"),
    (AmazonS3ConfigKey::SecretAccessKey, "AWS_SECRET_ACCESS_KEY"),
    (AmazonS3ConfigKey::Token, "AWS_SESSION_TOKEN"),
    (AmazonS3ConfigKey::Region, "AWS_REGION"),
];

/// Fails if a password has slipped into another part of a database's `address`.
pub(super) fn check_database_address(address: &str) -> Result<(), StoreError> {
    // The driver says why it is no URL, and quotes nothing.
    let Ok(url) = Url::parse(address) else { return Ok(()) };
    let path = url.path();
    let parameters =
        url.query_pairs().filter(|(key, _)| !key.contains("password") && key != "options");
    let mut quotable =
        parameters.map(|(_, value)| value).chain([url.username(), path].map(Into::into));
    let has_stray_password = quotable.any(|part| part.to_ascii_lowercase().contains("password="));
    if has_stray_password || path.contains('@') || path.contains("://") {
        let why = "the address is mistyped; write postgres://USER:PASSWORD@HOST/DATABASE?KEY=VALUE&KEY=VALUE, and \
                   percent-encode any other `/` or `@`";
        return Err(StoreError::NoDatabase(UNSHOWN.to_owned(), why.to_owned()));
    }
    Ok(())
}

/// Returns the name of a bucket and the folder in it.
pub(super) fn split_bucket_address(address: &str) -> Result<(&str, &str), StoreError> {
    let place = address.strip_prefix("s3://").unwrap_or_default();
    let (name, folder) = place.split_once('/').unwrap_or((place, ""));
    let has_parameters = place.split_once('?').is_some_and(|(_, query)| query.contains('='));
    if !name.is_empty() && !name.contains([':', '@']) && !has_parameters {
        return Ok((name, folder));
    }
    let shown = if address.contains(['@', '?']) { UNSHOWN } else { address };
    Err(StoreError::BadPlace(shown.to_owned()))
}

/// Returns why the client of a bucket could not form a request from these settings, or would log a secret of them.
pub(super) fn find_settings_fault(settings: &AmazonS3Builder) -> Option<String> {
    for (key, variable) in &HEADER_SETTINGS {
        if settings.get_config_value(key).is_some_and(|value| value.contains(char::is_control)) {
            return Some(format!("{variable} has a line break or another control character"));
        }
    }
    let is_plain = |text: &str| {
        let has_scheme = Url::parse(text).is_ok_and(|url| matches!(url.scheme(), "http" | "https"));
        has_scheme && !text.contains(['@', '?']) && !text.contains(char::is_whitespace)
    };
    find_endpoint(settings).filter(|endpoint| !is_plain(endpoint)).map(|_| {
        "AWS_ENDPOINT_URL must begin with https:// or http://, and have no user, parameters or blanks".to_owned()
    })
}

pub(super) fn find_endpoint(settings: &AmazonS3Builder) -> Option<String> {
    let keys = [AmazonS3ConfigKey::S3Endpoint, AmazonS3ConfigKey::Endpoint];
    keys.iter().find_map(|key| settings.get_config_value(key))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_password_in_another_part_of_a_database_address_is_rejected_unquoted() {
        for address in [
            "postgres://u@h/d&password=horse",
            "postgres://u@h/d?sslmode=disable?password=horse",
            "postgres://u@h/d?max_connections=6;Password=horse",
            "postgres://h/d?user=u;sslpassword=horse",
            "postgres://u:12/horse@h/d",
            "jdbc:postgresql://h/horse",
        ] {
            let error = check_database_address(address).unwrap_err().to_string();
            assert!(error.contains("mistyped") && !error.contains("horse"), "{error}");
        }
        for address in [
            "postgres://u%40server:password=1@h/d",
            "postgresql:///d?host=/run/postgresql&user=u@realm&password=password=1",
            "postgres://u@h/a%40b?sslmode=require&sslpassword=horse",
        ] {
            check_database_address(address).unwrap();
        }
    }

    #[test]
    fn a_bucket_address_with_credentials_is_rejected_unquoted() {
        for address in ["s3://k:horse@b/f", "s3://b/f?secret=horse", "http://k:horse@h/b"] {
            let error = split_bucket_address(address).unwrap_err();
            assert!(matches!(&error, StoreError::BadPlace(shown) if shown == UNSHOWN), "{error}");
        }
        assert_eq!(split_bucket_address("s3://b/team@bank/f").unwrap(), ("b", "team@bank/f"));
        assert!(split_bucket_address("b/f").unwrap_err().to_string().contains("\"b/f\""));
    }

    #[test]
    fn a_malformed_variable_is_named_without_its_value() {
        let settings = || AmazonS3Builder::new().with_endpoint("https://s3.example:9000/path");
        assert_eq!(find_settings_fault(&settings().with_access_key_id("horse")), None);
        for (variable, settings) in [
            ("AWS_ENDPOINT_URL", settings().with_endpoint("horse:9000")),
            ("AWS_ENDPOINT_URL", settings().with_endpoint("http://k:horse@h")),
            ("AWS_ENDPOINT_URL", settings().with_endpoint("http://h/?token=horse")),
            ("AWS_ACCESS_KEY_ID", settings().with_access_key_id("horse\n")),
            ("AWS_SECRET_ACCESS_KEY", settings().with_secret_access_key("horse\n")),
            ("AWS_SESSION_TOKEN", settings().with_token("horse\n")),
            ("AWS_REGION", settings().with_region("horse\r")),
        ] {
            let fault = find_settings_fault(&settings).unwrap();
            assert!(fault.starts_with(variable) && !fault.contains("horse"), "{fault}");
        }
    }
}
