//! Connects the shards of a table to `quorate_client._spark`, which moves their files.

use chacha20poly1305::{AeadInOut as _, KeyInit as _, XChaCha20Poly1305, XNonce};
use pyo3::prelude::*;
use pyo3::types::PyBytes;
use quorate_client::learn::LearnError;
use quorate_models::internal::{self, AnswerVisitor, ShardRunner};
use quorate_protocols::workload::Workload;

use crate::errors::misused;
use crate::frames::Frame;

/// Bytes that encryption adds to a file.
const TAG: usize = 16;

/// A Python function that takes a request, and yields the answer of each shard.
pub(crate) struct PyShards(pub(crate) Py<PyAny>);

fn to_learn_error(error: &PyErr) -> LearnError {
    LearnError::Data(error.to_string())
}

impl ShardRunner for PyShards {
    fn run(&self, request: &[u8], visit: &mut AnswerVisitor<'_>) -> Result<(), LearnError> {
        let mut run = |py: Python<'_>| {
            for answer in self.0.bind(py).call1((PyBytes::new(py, request),))?.try_iter()? {
                visit(answer?.cast::<PyBytes>()?.as_bytes()).map_err(|error| misused(py, error))?;
            }
            Ok(())
        };
        Python::attach(|py| run(py).map_err(|error| to_learn_error(&error)))
    }
}

/// Raises an error unless a job with this workload, as JSON, can run on shards.
#[pyfunction]
pub(crate) fn check_sharded(py: Python<'_>, workload: &str) -> PyResult<()> {
    let workload: Workload = serde_json::from_str(workload).map_err(|error| misused(py, error))?;
    internal::check_sharded(&workload).map_err(|error| misused(py, error))
}

/// Returns the answer of a shard to a request, and a new memo if there is one. `load` returns the shard's rows.
#[pyfunction]
pub(crate) fn answer_request<'py>(
    request: &[u8],
    number: usize,
    memo: Option<&[u8]>,
    load: &Bound<'py, PyAny>,
) -> PyResult<(Bound<'py, PyBytes>, Option<Bound<'py, PyBytes>>)> {
    let py = load.py();
    let rows = || PyResult::Ok(load.call0()?.cast::<Frame>()?.get().into());
    let answered = internal::answer_request(request, (number, memo), || {
        rows().map_err(|error| to_learn_error(&error))
    });
    let (answer, memo) = answered.map_err(|error| misused(py, error))?;
    Ok((PyBytes::new(py, &answer), memo.map(|memo| PyBytes::new(py, &memo))))
}

/// Encrypts the content of a file whose `name` consists of random bytes.
#[pyfunction]
pub(crate) fn encrypt_file<'py>(
    py: Python<'py>,
    key: [u8; 32],
    name: [u8; 24],
    content: &[u8],
) -> PyResult<Bound<'py, PyBytes>> {
    PyBytes::new_with(py, content.len() + TAG, |file| {
        let (body, tag) = file.split_at_mut(content.len());
        body.copy_from_slice(content);
        let made = XChaCha20Poly1305::new(&key.into()).encrypt_inout_detached(
            &XNonce::from(name),
            &[],
            body.into(),
        );
        tag.copy_from_slice(&made.map_err(|error| misused(py, error))?);
        Ok(())
    })
}

/// Returns the content of a file. Fails unless it was encrypted under this key and name.
#[pyfunction]
pub(crate) fn decrypt_file<'py>(
    py: Python<'py>,
    key: [u8; 32],
    name: [u8; 24],
    file: &[u8],
) -> PyResult<Bound<'py, PyBytes>> {
    let changed = || misused(py, "a file in the work folder has changed; call the job again");
    let (body, tag) = file.split_last_chunk::<TAG>().ok_or_else(changed)?;
    PyBytes::new_with(py, body.len(), |content| {
        content.copy_from_slice(body);
        let cipher = XChaCha20Poly1305::new(&key.into());
        cipher
            .decrypt_inout_detached(&XNonce::from(name), &[], content.into(), &(*tag).into())
            .map_err(|_| changed())
    })
}
