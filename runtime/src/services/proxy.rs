//! Finds out whether a forward proxy caused a request to fail.

use hyper_util::client::proxy::matcher::Matcher;

/// The forward proxy of this process.
pub(super) struct ForwardProxy {
    pub(super) url: String,
    /// The hosts that bypass it, in the format of `NO_PROXY`.
    pub(super) excepted: String,
}

impl ForwardProxy {
    /// Explains a failure to connect through the proxy. `causes` is the text of the error and its sources.
    pub(super) fn explain(&self, url: &str, causes: &str, is_timeout: bool) -> Option<String> {
        let address = strip_credentials(&self.url);
        let routes = Matcher::builder().https(address).no(self.excepted.as_str()).build_lossy();
        routes.intercept(&url.parse().ok()?)?;
        // The errors of a tunnel have no public type.
        let what = if causes.contains("tunnel error: failed to create") {
            "is unreachable; check that it is running, and its address in --proxy or HTTPS_PROXY"
        } else if causes.contains("tunnel error: proxy authorization") {
            "requires a valid login; set HTTPS_PROXY to http://USER:PASSWORD@HOST:PORT"
        } else if causes.contains("tunnel error") || is_timeout {
            "opened no tunnel; check that it works and allows this host and port, and that the service is running"
        } else if causes.contains("UnknownIssuer") {
            "probably inspects TLS; ask its operator to exempt this host, or list the host in NO_PROXY"
        } else {
            return None;
        };
        Some(format!("the forward proxy {address} {what}"))
    }
}

/// Returns the part of an address after its user and password, even if the address is malformed.
pub(super) fn strip_credentials(url: &str) -> &str {
    url.rsplit_once('@').map_or(url, |(_, address)| address).trim_end_matches('/')
}
