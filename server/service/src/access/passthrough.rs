//! Detects whether a balancer passes TLS through to the service.
//!
//! If it does, callers see the service's own certificate, and invitations must name the root of that certificate. If the
//! balancer ends TLS, they must not. The service finds out by connecting to its own public address.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use quorate_runtime::invitations::KnownService;
use quorate_runtime::transport::client_builder;
use reqwest::Certificate;

/// Maximum time for the request to the public address.
const TIMEOUT: Duration = Duration::from_secs(3);

/// The description of a service for the case that its balancer passes TLS through.
pub(super) struct Passthrough {
    service: KnownService,
    is_detected: AtomicBool,
}

impl Passthrough {
    /// Prepares the detection for a service whose own certificate is under `root`.
    pub(super) fn new(service: &KnownService, root: Vec<u8>) -> Self {
        let service = KnownService { root: Some(root), ..service.clone() };
        Self { service, is_detected: AtomicBool::new(false) }
    }

    /// Returns the description with the service's own root, once a passthrough has been detected.
    pub(super) fn service(&self) -> Option<&KnownService> {
        self.is_detected.load(Ordering::Relaxed).then_some(&self.service)
    }

    /// Checks whether the public address shows a certificate under the service's own root.
    pub(super) async fn detect(&self) {
        if self.service().is_some() {
            return;
        }
        match self.connect().await {
            Ok(()) => self.is_detected.store(true, Ordering::Relaxed),
            Err(error) => tracing::info!(
                error = format!("{error:#}"),
                "{} does not show this service's certificate, so invitations assume that the balancer ends TLS; if it \
                 passes TLS through, restart with --tls-passthrough",
                self.service.url
            ),
        }
    }

    async fn connect(&self) -> anyhow::Result<()> {
        let root = Certificate::from_der(self.service.root.as_deref().unwrap_or_default())?;
        let client = client_builder().tls_certs_only([root]).timeout(TIMEOUT).build()?;
        // Any answer will do: the handshake is the proof.
        client.get(format!("{}/healthz", self.service.url)).send().await?;
        Ok(())
    }
}
