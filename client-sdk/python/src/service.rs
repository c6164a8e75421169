//! A service as programs ask it.

use pyo3::prelude::*;
use quorate_client::api::JobSpec;
use quorate_client::invitations::InvitationLine;
use quorate_client::service::Service as Asked;
use quorate_client::transport::CallError;
use serde_json::Value;

use crate::errors::{misused, of_call, of_party};
use crate::waiting::WaitCanceller;

/// A service at an address, asked for JSON.
#[pyclass(frozen, name = "Service", module = "quorate_client._core")]
pub(crate) struct PyService(Asked);

#[pymethods]
impl PyService {
    #[new]
    #[pyo3(signature = (address, token=None))]
    fn new(py: Python<'_>, address: Option<&str>, token: Option<&str>) -> PyResult<Self> {
        let raised = |error: CallError| of_call(py, &error);
        let asked = match token.map(str::parse::<InvitationLine>) {
            Some(Err(error)) => return Err(misused(py, error)),
            Some(Ok(line)) => {
                let address = address.unwrap_or(&line.service().url);
                Asked::at(address).and_then(|service| service.showing(&line))
            }
            None => Asked::at(address.unwrap_or("http://127.0.0.1:7100")),
        };
        asked.map(Self).map_err(raised)
    }

    /// The JSON that a request is answered with.
    #[pyo3(signature = (method, path, body=None))]
    fn ask(
        &self,
        py: Python<'_>,
        method: &str,
        path: &str,
        body: Option<&str>,
    ) -> PyResult<String> {
        // A schema that names people or accounts stays here. The service finds all other faults.
        if let ("POST", "/v1/jobs", Some(body)) = (method, path, body)
            && let Ok(spec) = serde_json::from_str::<JobSpec>(body)
        {
            spec.check_values().map_err(|rejection| of_party(py, &rejection.into()))?;
        }
        let answer = WaitCanceller::default().wait(py, async {
            match method {
                "GET" => self.0.json::<Value>(path).await,
                "DELETE" => self.0.delete(path).await,
                _ => self.0.post(path, body.unwrap_or_default().into()).await,
            }
        })?;
        answer.map(|answer| answer.to_string()).map_err(|error| of_call(py, &error))
    }
}
