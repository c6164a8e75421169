//! One service as its operators and watchers ask it: each request is sent once, and gives the answer or the
//! reason against it.

use std::time::Duration;

use bytes::Bytes;
use quorate_protocols::json::from_json;
use quorate_protocols::wire::decode;
use reqwest::Client;
use serde::de::DeserializeOwned;

use crate::address::{is_local, service_address};
use crate::connections::Connections;
use crate::invitations::{InvitationLine, KnownService};
use crate::transport::{Ask, CallError, Transport};

/// Whether others can read what is sent there.
fn is_open(url: &str) -> bool {
    url.get(..5).is_some_and(|scheme| scheme.eq_ignore_ascii_case("http:")) && !is_local(url)
}

/// Longest answer read, in bytes.
const MAX_BYTES: usize = 8 << 20;

/// A service at an address.
#[derive(Clone)]
pub struct Service {
    http: Transport,
    address: String,
}

impl core::fmt::Debug for Service {
    fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        f.debug_tuple("Service").field(&self.address).finish()
    }
}

impl Service {
    /// The service at this address.
    ///
    /// # Errors
    /// [`CallError::Unreachable`] when that is no address of a service.
    pub fn at(address: &str) -> Result<Self, CallError> {
        let address =
            service_address(address).map_err(|error| CallError::no_answer(address, error))?;
        Ok(Self { http: Transport::new(Duration::ZERO)?, address })
    }

    /// The same, which tells `listener` every two seconds that an answer is waited for.
    #[must_use]
    pub fn telling(self, listener: impl Fn(&CallError) + Send + Sync + 'static) -> Self {
        Self { http: self.http.telling(listener), ..self }
    }

    /// The service as who a token of an organisation's logins says.
    ///
    /// # Errors
    /// [`CallError::Unreachable`] when others could read the token on its way.
    pub fn bearing(self, token: &str) -> Result<Self, CallError> {
        if is_open(&self.address) {
            let why = "the token would be sent in the clear; use https:// in the address";
            return Err(CallError::no_answer(&self.address, why));
        }
        self.connections().bear(&self.address, token);
        Ok(self)
    }

    /// The same, with the token of a line in every request.
    ///
    /// # Errors
    /// [`CallError::Unreachable`] when others could read the token on its way, or the line names no certificate.
    pub fn showing(self, line: &InvitationLine) -> Result<Self, CallError> {
        let known = line.service();
        if is_open(&self.address) && !is_open(&known.url) {
            let url = &known.url;
            let why = format!(
                "the token would be sent in the clear; its service is at {url}, so leave the address out"
            );
            return Err(CallError::no_answer(&self.address, why));
        }
        self.connections().follow(line)?;
        if self.address != known.url {
            let url = self.address.clone();
            self.connections().trust(&KnownService { url, ..known.clone() })?;
        }
        Ok(self)
    }

    /// The HTTP client for plain HTTP.
    #[must_use]
    pub fn http(&self) -> &Client {
        self.http.client()
    }

    /// The connections, for transfers of vectors.
    #[must_use]
    pub const fn connections(&self) -> &Connections {
        self.http.connections()
    }

    /// The address of a path.
    #[must_use]
    pub fn url(&self, path: &str) -> String {
        format!("{}{path}", self.address)
    }

    /// `GET` of JSON.
    ///
    /// # Errors
    /// [`CallError`].
    pub async fn json<T: DeserializeOwned>(&self, path: &str) -> Result<T, CallError> {
        self.read_json(&Ask::get(self.url(path))).await
    }

    /// `POST`, with an answer in JSON.
    ///
    /// # Errors
    /// [`CallError`].
    pub async fn post<T: DeserializeOwned>(
        &self,
        path: &str,
        body: Vec<u8>,
    ) -> Result<T, CallError> {
        self.read_json(&Ask::post(self.url(path), body)).await
    }

    /// `DELETE`, with an answer in JSON.
    ///
    /// # Errors
    /// [`CallError`].
    pub async fn delete<T: DeserializeOwned>(&self, path: &str) -> Result<T, CallError> {
        self.read_json(&Ask::delete(self.url(path))).await
    }

    /// `POST` whose answer says no more than that it was done.
    ///
    /// # Errors
    /// [`CallError`].
    pub async fn post_only(&self, path: &str, body: Vec<u8>) -> Result<(), CallError> {
        self.ask(&Ask::post(self.url(path), body), MAX_BYTES).await.map(drop)
    }

    /// `DELETE` whose answer says no more than that it was done.
    ///
    /// # Errors
    /// [`CallError`].
    pub async fn delete_only(&self, path: &str) -> Result<(), CallError> {
        self.ask(&Ask::delete(self.url(path)), MAX_BYTES).await.map(drop)
    }

    /// `POST` whose answer has at most `max` bytes.
    ///
    /// # Errors
    /// [`CallError`].
    pub async fn post_bytes(
        &self,
        path: &str,
        body: Vec<u8>,
        max: usize,
    ) -> Result<Bytes, CallError> {
        self.ask(&Ask::post(self.url(path), body), max).await
    }

    /// `GET` of a postcard value.
    ///
    /// # Errors
    /// [`CallError`].
    pub async fn packed<T: DeserializeOwned>(&self, path: &str) -> Result<T, CallError> {
        let answer = self.bytes(path, MAX_BYTES).await?;
        decode(&answer).map_err(|why| CallError::bad_answer(&self.address, &why))
    }

    /// `GET` of at most `max` bytes.
    ///
    /// # Errors
    /// [`CallError`].
    pub async fn bytes(&self, path: &str, max: usize) -> Result<Bytes, CallError> {
        self.ask(&Ask::get(self.url(path)), max).await
    }

    async fn read_json<T: DeserializeOwned>(&self, ask: &Ask) -> Result<T, CallError> {
        let answer = self.ask(ask, MAX_BYTES).await?;
        from_json(&answer).map_err(|why| CallError::bad_answer(&self.address, &why))
    }

    /// Without patience there is one attempt.
    async fn ask(&self, ask: &Ask, max: usize) -> Result<Bytes, CallError> {
        self.http.insist(&self.address, ask, max).await
    }
}
