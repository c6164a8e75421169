//! Reads, edits and prints a [`JobSpec`] before it is resolved.

use quorate_protocols::internal::DescribedColumn;
use quorate_protocols::rejection::Rejection;
use quorate_protocols::workload::{Column, Schema, TargetKind, WORKLOAD_TABLES, Workload};
use serde::de::DeserializeOwned;

use super::packed::unpack_workload;
use super::resolved::{Job, reject};
use super::spec::JobSpec;
use super::stored_keys::name_job_key;
use super::trees_draft::TreesDraft;
use crate::remark::into_texts;
use crate::rows::expected::list_expected;
use crate::rows::positive::{PositiveClass, choose_positive};
use crate::schema_file::shorten_toml_error;
use crate::table::words::warn_of_merged_levels;

impl JobSpec {
    /// Reads a job file. `positive` may stand beside the classes, too, as in schema files.
    ///
    /// # Errors
    /// What is wrong with the text, with its line.
    pub fn read(text: &str) -> Result<Self, toml::de::Error> {
        let mut draft: Self = toml::from_str(text).map_err(shorten_toml_error)?;
        let table: toml::Table = toml::from_str(text).map_err(shorten_toml_error)?;
        draft.positive = draft.positive.or_else(|| find_nested(&table, "positive"));
        let columns: Vec<DescribedColumn> = find_nested(&table, "columns").unwrap_or_default();
        let stated = list_expected(columns.into_iter().map(|own| (own.0.name, own.1)));
        draft.expected = draft.expected.or(Some(stated).filter(|own| !own.is_empty()));
        Ok(draft)
    }

    /// Returns the text of a job file.
    ///
    /// # Errors
    /// Fails if TOML cannot represent a value, such as a seed above 2^63.
    pub fn to_toml(&self) -> Result<String, toml::ser::Error> {
        let rename = |line: &str| match line.split_once(" = ") {
            Some((key, value)) => format!("{} = {value}\n", name_job_key(key)),
            None => format!("{line}\n"),
        };
        Ok(toml::to_string(self)?.lines().map(rename).collect())
    }

    /// Returns the job with the last of two classes as `positive`, so that its file says which one it looks for.
    #[doc(hidden)]
    #[must_use]
    pub fn naming_positive(mut self) -> Self {
        let classes = self.classes_mut().filter(|classes| classes.len() == 2);
        self.positive = classes.and_then(|classes| classes.last().cloned());
        self
    }

    /// Returns the table `[boost]` or `[tune.boost]`.
    #[doc(hidden)]
    pub fn trees_mut(&mut self) -> Option<&mut TreesDraft> {
        self.boost.as_mut().or(self.tune.as_mut().and_then(|tune| tune.boost.as_mut()))
    }

    /// Rejects a schema that names people or accounts, so that it need not be sent to find out.
    ///
    /// # Errors
    /// As [`Job::check_values`]. The aggregator reports all other faults.
    #[doc(hidden)]
    pub fn check_values(&self) -> Result<(), Rejection> {
        self.clone().into_job().map_or(Ok(()), |job| job.check_values())
    }

    /// Returns whether the job trains boosted trees, so that its settings depend on the services.
    #[must_use]
    #[doc(hidden)]
    pub fn has_trees(&self) -> bool {
        self.clone().into_job().is_ok_and(|job| match &job.workload {
            Workload::Tune(tune) => tune.boost.is_some(),
            workload => workload.has_boosted_trees(),
        })
    }

    /// Puts the class to find last, as [`choose_positive`] decides, and returns it. `None` if the
    /// job has no two classes, or those of a finished model, which keep their order.
    ///
    /// # Errors
    /// When `positive` names none of two classes.
    #[doc(hidden)]
    pub fn settle_positive(&mut self) -> Result<Option<PositiveClass>, Rejection> {
        let named = self.positive.take();
        match (self.classes_mut(), named) {
            (Some(classes), named) => choose_positive(classes, named.as_deref(), &[])
                .map_err(|error| reject(error.to_string())),
            (None, None) => Ok(None),
            (None, Some(_)) => Err(reject(
                "positive is set, but this job has no classes to choose from; remove it",
            )),
        }
    }

    /// Returns the schema of a horizontal job with a target, unless a finished model has set it.
    fn schema_mut(&mut self) -> Option<&mut Schema> {
        if self.trees_mut().is_some() {
            return self.trees_mut().map(|trees| &mut trees.schema);
        }
        let tuned = self.tune.as_mut().and_then(|tune| tune.train.as_mut());
        let scored = self.evaluate.as_mut().filter(|table| table.model.is_none());
        let schemas = [
            self.train.as_mut().or(tuned).map(|table| &mut table.schema),
            self.tree.as_mut().map(|table| &mut table.schema),
            self.bayes.as_mut().map(|table| &mut table.schema),
            scored.map(|table| &mut table.schema),
        ];
        schemas.into_iter().flatten().next()
    }

    /// Returns the classes of the job's tables, unless a finished model has set them.
    pub(crate) fn classes_mut(&mut self) -> Option<&mut Vec<String>> {
        if self.schema_mut().is_some() {
            return self.schema_mut().map(|schema| &mut schema.classes);
        }
        match &mut self.vertical.as_mut()?.target_kind {
            TargetKind::Classes(classes) => Some(classes),
            TargetKind::Real { .. } => None,
        }
    }

    /// Returns the columns of the job's tables, unless a finished model has set them.
    pub(crate) fn list_new_columns(&mut self) -> Vec<&mut Column> {
        if self.schema_mut().is_some() {
            return self.schema_mut().into_iter().flat_map(|schema| &mut schema.columns).collect();
        }
        let described = self.stats.iter_mut().flat_map(|table| &mut table.schema.columns);
        let trained = self.vertical.as_mut().filter(|spec| spec.needs_target());
        let blocks = trained.into_iter().flat_map(|spec| &mut spec.blocks);
        described.chain(blocks.flat_map(|block| &mut block.columns)).collect()
    }

    /// Returns a warning for each column whose listed levels or classes no table can keep apart.
    #[must_use]
    #[doc(hidden)]
    pub fn warn_of_merged_levels(&self) -> Vec<String> {
        let Ok(job) = self.clone().into_job() else { return Vec::new() };
        into_texts(warn_of_merged_levels(&job.workload))
    }

    /// Returns the job as it is written, before [`JobSpec::resolve`] applies its keys.
    pub(super) fn into_job(mut self) -> Result<Job, Rejection> {
        let packed = self.next.as_deref().map(unpack_workload).transpose()?;
        let mut workloads = self.take_workloads().chain(packed);
        let (Some(workload), None) = (workloads.next(), workloads.next()) else {
            let keys: Vec<&str> = WORKLOAD_TABLES.iter().map(|table| table.key).collect();
            return Err(reject(format!("a job must have exactly one of [{}]", keys.join("], ["))));
        };
        Ok(Job {
            general: self,
            workload,
            proves_bound: false,
            vertical_edition: 1,
            has_whole_noise: false,
        })
    }
}

/// Returns the value of a key in the tables within a table.
fn find_nested<T: DeserializeOwned>(table: &toml::Table, key: &str) -> Option<T> {
    let mut inner = table.values().filter_map(toml::Value::as_table);
    inner.find_map(|table| {
        let found = table.get(key).and_then(|value| value.clone().try_into().ok());
        found.or_else(|| find_nested(table, key))
    })
}
