//! Explains problems with the dates of TLS certificates, for `quorate doctor`.

use quorate_runtime::api::Finding;
use quorate_runtime::internal::CertificateStatus;
use quorate_runtime::services::wire_version::OTHER_WIRE_VERSION;

/// A certificate with fewer days left should have been renewed.
const CERTIFICATE_DAYS: i64 = 7;

/// Returns the findings about the certificates of a process. `renewal` is the remedy for a service's own certificate.
#[doc(hidden)]
pub fn judge_certificates(certificates: &[CertificateStatus], renewal: &str) -> Vec<Finding> {
    let mut all = Vec::new();
    for CertificateStatus { flag, seconds_left, rejection } in certificates {
        let days = seconds_left.map(|seconds| seconds.div_euclid(86_400));
        if let Some(days) = days.filter(|days| *days < CERTIFICATE_DAYS) {
            let remedy = match *flag {
                "--tls-cert" => renewal,
                "--tls-client-ca" => {
                    "add the next root to the file, renew the clients' certificates under it, and then remove the old root"
                }
                _ => {
                    "renew the files of --tls-client-cert and --tls-client-key, which a running process then reloads"
                }
            };
            let what = format!("{flag}: {}", describe_expiry(days));
            all.push(Finding::problem("CERTIFICATE_ENDS", &what, remedy));
        }
        all.extend(rejection.as_ref().map(|why| {
            Finding::problem(
                "CERTIFICATE_REJECTED",
                &format!("{flag} keeps its previous certificate: {why}"),
                "correct the files before you restart the process, because a restart discards the previous certificate",
            )
        }));
    }
    all
}

/// Describes the end of a certificate. `days` is the remaining time, rounded down.
fn describe_expiry(days: i64) -> String {
    match days {
        i64::MIN..=-3 => format!("the certificate expired {} days ago", -(days + 1)),
        -2 => "the certificate expired 1 day ago".to_owned(),
        -1 => "the certificate expired less than a day ago".to_owned(),
        0 => "the certificate expires in less than a day".to_owned(),
        1 => "the certificate expires in 1 day".to_owned(),
        _ => format!("the certificate expires in {days} days"),
    }
}

/// Returns the remedy for a failed connection, which is `usual` unless the `error` is about a version, a date or a client certificate.
pub fn choose_remedy(error: &str, usual: &'static str) -> &'static str {
    if error.contains(OTHER_WIRE_VERSION) {
        return "upgrade the role that this message names; see docs/upgrading.md";
    }
    let error = error.to_lowercase().replace(' ', "");
    let signs = ["--tls-client-cert", "fatalalert:certificate", "fatalalert:unknownca"];
    if signs.iter().any(|sign| error.contains(*sign)) {
        return "the peer rejects the caller's client certificate; pass a valid one with --tls-client-cert";
    }
    if ["expired", "notvalidyet", "notyetvalid", "clock"].iter().any(|sign| error.contains(*sign)) {
        return "check the clocks of this machine and of the service; if both are right, renew the service's certificate";
    }
    usual
}

#[cfg(test)]
mod tests {
    use super::{choose_remedy, describe_expiry};

    #[test]
    fn another_wire_version_needs_an_upgrade() {
        let error = "status 503 WIRE_VERSION the service sent no wire version";
        assert!(choose_remedy(error, "start the service").starts_with("upgrade the role"));
    }

    #[test]
    fn an_expired_certificate_is_described_in_the_past() {
        assert_eq!(describe_expiry(-10), "the certificate expired 9 days ago");
        assert_eq!(describe_expiry(5), "the certificate expires in 5 days");
    }

    #[test]
    fn an_error_about_a_date_points_to_the_clocks() {
        for error in ["certificate expired", "certificate not valid yet", "NotValidYet"] {
            assert!(choose_remedy(error, "firewall").contains("clocks"), "{error}");
        }
        assert!(choose_remedy("received fatal alert: CertificateExpired", "").contains("client"));
        assert_eq!(choose_remedy("connection refused", "firewall"), "firewall");
    }
}
