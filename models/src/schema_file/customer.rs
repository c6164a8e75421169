//! Implements the key `customer` of a schema file.

use quorate_protocols::text::quote;
use quorate_protocols::workload::Workload;

use super::SchemaDocument;
use crate::error::LearnError;
use crate::rows::customers::Customers;
use crate::table::{Table, TimePart, name_key};

/// A key is suspect if it has one in so many rows, and so many times the rows of the average other key.
const LARGE_SHARE: usize = 20;
const LARGE_RATIO: usize = 10;
/// Fewer rows cost a model nothing.
const LEAST_ROWS: usize = 50;

impl SchemaDocument {
    /// Checks that no key of the customers' column holds a large share of the rows, unless this file explains it. The `table` has
    /// the owner's names.
    ///
    /// # Errors
    /// [`LearnError::Data`] with the key, and both declarations.
    ///
    /// # Security
    /// A party never calls this: a count would let other rows decide whose row this one is.
    #[doc(hidden)]
    pub fn check_customers(&self, table: &Table) -> Result<(), LearnError> {
        let Some(name) = self.customer.as_ref().filter(|_| !self.large_customers) else {
            return Ok(());
        };
        let position = table.position(name)?;
        let customers = Customers::read_without(table, position, &self.placeholders);
        let all = customers.list_rows();
        let Some(rows) = all.iter().max_by_key(|rows| rows.len()) else { return Ok(()) };
        let other_rows = table.rows() - rows.len();
        let is_large = rows.len() >= LEAST_ROWS
            && LARGE_SHARE * rows.len() >= table.rows()
            && rows.len() * (all.len() - 1) >= LARGE_RATIO * other_rows;
        if !is_large {
            return Ok(());
        }
        let key = table.spell(rows[0], position);
        let what = format!(
            "holds {} of {} rows, which together would count as little as one. If it is a placeholder for many customers, add \
             --placeholder {key:?} (in a schema file, `placeholders = [{}]`). If it is one customer, add --large-customers \
             (`large_customers = true`). In Python: placeholders=[KEY], or large_customers=True",
            rows.len(),
            table.rows(),
            quote(&key)
        );
        Err(table.at(rows[0], position, &what))
    }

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
