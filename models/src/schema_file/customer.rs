//! Implements the key `customer` of a schema file.

use quorate_protocols::workload::Workload;

use super::SchemaDocument;
use crate::error::LearnError;
use crate::table::{Table, TimePart, name_key};

impl SchemaDocument {
    /// Makes the column `name` of `table` the one that tells customers apart. Inference must have
    /// ignored it.
    ///
    /// # Errors
    /// [`LearnError::Data`] if the table lacks it.
    #[doc(hidden)]
    pub fn declare_customer(&mut self, table: &Table, name: &str) -> Result<(), LearnError> {
        self.customer = table.header().get(table.position(name)?).cloned();
        Ok(())
    }

    /// Returns the job's name for the column that tells customers apart.
    #[doc(hidden)]
    #[must_use]
    pub fn find_customer(&self) -> Option<String> {
        self.customer.as_deref().map(self.file.map_names())
    }

    /// Returns whether a job reads the column that tells customers apart.
    #[doc(hidden)]
    #[must_use]
    pub fn reads_customers(&self, workload: &Workload) -> bool {
        let Some(customer) = self.find_customer().map(|name| name_key(&name)) else { return false };
        let mut names = Vec::from_iter(workload.schema().iter().flat_map(|own| own.column_names()));
        if let Workload::Vertical(spec) = workload {
            let columns = spec.blocks.iter().flat_map(|block| &block.columns);
            names.extend(columns.map(|own| &own.name).chain(&spec.identifiers));
            names.push(&spec.target);
        }
        names.into_iter().any(|name| {
            let source = TimePart::split(name).map(|(source, _)| name_key(source));
            name_key(name) == customer || source.as_ref() == Some(&customer)
        })
    }
}
