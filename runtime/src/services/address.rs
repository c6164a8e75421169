//! Addresses of services, as people write them.

use reqwest::Url;

/// Why a text is no address of a service, and what to write instead.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct AddressError(String);

/// The address of a service as requests use it: `http://` or `https://`, a host, perhaps a port and a path, and no
/// slash at its end.
///
/// The text is otherwise kept as it was written: stores know services by it.
///
/// # Errors
/// [`AddressError`], with the address that was probably meant.
pub fn service_address(text: &str) -> Result<String, AddressError> {
    let text = text.trim();
    let refuse = |why: String| Err(AddressError(why));
    let Some((scheme, _)) = text.split_once("://") else {
        let meant = format!("http://{text}");
        return refuse(match Url::parse(&meant) {
            Ok(_) => format!(
                "{text:?} does not begin with http:// or https://; write {meant}, or https:// for a service on \
                 another machine"
            ),
            Err(_) => format!("{text:?} is not a valid address; expected http://HOST:PORT"),
        });
    };
    if !["http", "https"].iter().any(|known| scheme.eq_ignore_ascii_case(known)) {
        return refuse(format!("{text:?} begins with neither http:// nor https://"));
    }
    match Url::parse(text) {
        Ok(url) if url.query().is_none() && url.fragment().is_none() => {
            Ok(text.trim_end_matches('/').to_owned())
        }
        Ok(_) => refuse(format!("{text:?} has more than a host, a port and a path")),
        Err(error) => refuse(format!("{text:?} is not a valid address: {error}")),
    }
}

/// Whether an address is on this machine, by its host alone.
#[must_use]
pub fn is_local(address: &str) -> bool {
    let url = Url::parse(address).ok();
    let host = url.as_ref().and_then(Url::host_str).unwrap_or_default();
    let host = host.trim_matches(['[', ']']);
    host == "localhost" || host.parse::<std::net::IpAddr>().is_ok_and(|ip| ip.is_loopback())
}

#[cfg(test)]
mod tests {
    use super::service_address;

    #[test]
    fn an_address_is_kept_as_written_without_its_last_slash() {
        for (text, address) in [
            ("http://127.0.0.1:7100", "http://127.0.0.1:7100"),
            ("http://127.0.0.1:7100/", "http://127.0.0.1:7100"),
            (" http://Bank-1.example/quorate// ", "http://Bank-1.example/quorate"),
            ("http://[::1]:7100/", "http://[::1]:7100"),
            ("HTTP://localhost", "HTTP://localhost"),
            ("https://agg.example:7100/", "https://agg.example:7100"),
            ("http://name:word@localhost:1", "http://name:word@localhost:1"),
        ] {
            assert_eq!(service_address(text).as_deref(), Ok(address));
        }
    }

    #[test]
    fn what_is_no_address_is_answered_with_one() {
        for (text, remedy) in [
            ("127.0.0.1:7100", "write http://127.0.0.1:7100"),
            ("localhost:7100", "write http://localhost:7100"),
            ("[::1]:7100", "write http://[::1]:7100"),
            ("ftp://127.0.0.1", "http://"),
            ("http://", "not a valid address"),
            ("http://host:70000", "not a valid address"),
            ("", "http://HOST:PORT"),
            ("http://host/?a=1", "more than"),
        ] {
            let error = service_address(text).unwrap_err().to_string();
            assert!(error.contains(remedy), "{text}: {error}");
        }
    }
}
