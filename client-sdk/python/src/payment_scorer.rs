//! A network's scorer, one call for each payment or for a few.

use std::time::Duration;

use pyo3::prelude::*;
use quorate_client::party::{DataSource, PaymentScorer};
use quorate_client::schema_file::SchemaDocument;
use quorate_client::table::TableOrigin;
use tokio::sync::RwLock;

use crate::errors::{misused, of_party};
use crate::frames::{Frame, allow_empty};
use crate::waiting::WaitCanceller;

/// Scores payments with the banks as they arrive.
#[pyclass(frozen, name = "PaymentScorer", module = "quorate_client._core")]
pub(crate) struct PyPaymentScorer {
    /// `None` once it is closed, which waits for the calls under way.
    scorer: RwLock<Option<PaymentScorer>>,
    schema: SchemaDocument,
    waits: WaitCanceller,
}

impl PyPaymentScorer {
    pub(crate) fn new(scorer: PaymentScorer, schema: SchemaDocument, waits: WaitCanceller) -> Self {
        Self { scorer: RwLock::new(Some(scorer)), schema, waits }
    }
}

#[pymethods]
impl PyPaymentScorer {
    /// Returns the lines of a frame's payments as JSON, after `timeout` seconds at the latest.
    fn score(&self, py: Python<'_>, frame: &Frame, timeout: f64) -> PyResult<String> {
        let timeout = Duration::try_from_secs_f64(timeout).map_err(|_| {
            misused(py, format!("timeout is {timeout}; pass a number of seconds, such as 1.0"))
        })?;
        let mut table = DataSource::from(TableOrigin::from(frame));
        table.options = allow_empty();
        let table = table.with_schema(&self.schema);
        let lines = self.waits.wait(py, async {
            Some(self.scorer.read().await.as_ref()?.score_table(table, timeout).await)
        })?;
        let lines = lines
            .ok_or_else(|| misused(py, "the scorer is closed; open another with `job.scorer()`"))?;
        let lines = lines.map_err(|error| of_party(py, &error))?;
        serde_json::to_string(&lines).map_err(|error| misused(py, error))
    }

    /// Ends the scorer's jobs.
    fn close(&self, py: Python<'_>) -> PyResult<()> {
        WaitCanceller::default().wait(py, async {
            if let Some(scorer) = self.scorer.write().await.take() {
                scorer.close().await;
            }
        })
    }
}
