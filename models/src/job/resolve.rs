//! Implements the one way from a draft to a job, for every entrance.

use quorate_crypto::keys::VerifyKey;
use quorate_protocols::job::{AuthorityKey, Manifest};
use quorate_protocols::rejection::Rejection;
use quorate_protocols::wire::Name;
use quorate_protocols::workload::{ByName, ColumnRole, SumSpec, Workload};

use super::defaults;
use super::resolved::{Job, reject};
use super::spec::JobSpec;
use crate::schema_file::ranges::{ask_for_ranges, widen_for_rules};
use crate::table::words::keep_spellings;

/// The validation rows of a job that needs some and names no fraction, in thousandths.
const DEFAULT_VALIDATION_PERMILLE: u16 = 200;

/// The only `format` of job files.
const FORMAT: u32 = 2;

/// The `vertical_edition` of a job whose `batch`, if it has one, is the program's choice.
pub const GROWING_BATCHES_EDITION: u8 = 4;
/// The `vertical_edition` of a job whose author has set `batch`.
const FIXED_BATCHES_EDITION: u8 = 5;

impl JobSpec {
    /// Chooses the defaults that depend on other keys or on the number of `authorities`, and applies every key.
    ///
    /// # Errors
    /// If `format` is unknown, or keys contradict each other or the services.
    /// [`Job::into_manifest`] checks the limits of each value.
    #[doc(hidden)]
    pub fn resolve(mut self, authorities: usize) -> Result<Job, Rejection> {
        if let Some(format) = self.format.filter(|format| *format != FORMAT) {
            return Err(reject(format!(
                "format is {format}, but this version reads only format {FORMAT}; remove the key, and see \
                 docs/upgrading.md for the defaults that change"
            )));
        }
        self.assign_roles()?;
        self.choose_payment_answer()?;
        self.list_new_columns().into_iter().for_each(keep_spellings);
        if self.positive.is_some() {
            self.settle_positive()?;
        }
        let trees = self.trees_mut().cloned();
        let scaling = self.scaling.take();
        let missing_ranges = ask_for_ranges(self.list_new_columns().into_iter().map(|own| &*own));

        let mut job = self.into_job()?;
        job.protect(trees, authorities)?;
        job.settle_ranges(missing_ranges)?;
        job.apply_conventions()?;
        let keys = &job.general;
        if keys.prove_bound.unwrap_or_else(|| defaults::proves_bound(&keys.scheme, keys.robust)) {
            job.prove_bound()?;
        }
        if let Some(scaling) = scaling {
            job.declare_scaling(scaling)?;
        }
        if job.general.match_names == Some(true) {
            job.match_names()?;
        }
        job.vertical_edition = job.choose_vertical_edition()?;
        Ok(job)
    }

    /// Resolves the job, and returns its manifest, as an aggregator with these authorities does.
    ///
    /// # Errors
    /// As [`JobSpec::resolve`] and [`Job::into_manifest`].
    #[doc(hidden)]
    pub fn into_manifest(
        self,
        tenant: Name,
        aggregator: VerifyKey,
        authorities: Vec<AuthorityKey>,
        salt: [u8; 16],
    ) -> Result<Manifest, Rejection> {
        self.resolve(authorities.len())?.into_manifest(tenant, aggregator, authorities, salt)
    }

    /// Moves `monotone` and `validation_date` into the schema. Settings that need validation rows get some.
    fn assign_roles(&mut self) -> Result<(), Rejection> {
        let mut roles = Vec::new();
        for (name, direction) in self.monotone.take().unwrap_or_default() {
            match direction {
                1 => roles.push((name, ColumnRole::Increasing)),
                -1 => roles.push((name, ColumnRole::Decreasing)),
                0 => {}
                _ => {
                    return Err(reject(format!(
                        "monotone: {name:?} is {direction}; write 1 or -1"
                    )));
                }
            }
        }
        roles.extend(self.validation_date.take().map(|name| (name, ColumnRole::ValidationDate)));
        let may_hold_out = self.validation_fraction.is_none();
        let Some(trees) = self.trees_mut() else {
            let why = "monotone and validation_date require [boost] or [tune.boost]; remove them";
            return if roles.is_empty() { Ok(()) } else { Err(reject(why)) };
        };
        roles.into_iter().for_each(|(name, role)| trees.schema.add_role(&name, role));
        let spec = trees.to_spec();
        let needs_rows = spec.patience > 0 || spec.validates_by_date();
        if may_hold_out && needs_rows && spec.held_out_permille == 0 {
            trees.held_out_permille = Some(DEFAULT_VALIDATION_PERMILLE);
        }
        Ok(())
    }
}

impl Job {
    /// Widens the ranges of new private rules. Any other job fails if it has `missing_ranges`.
    fn settle_ranges(&mut self, missing_ranges: Option<String>) -> Result<(), Rejection> {
        match &mut self.workload {
            Workload::Boost(trees) if trees.has_rules() => {
                let expected = self.general.expected.get_or_insert_default();
                widen_for_rules(&mut trees.schema.columns, expected);
                Ok(())
            }
            _ => missing_ranges.map_or(Ok(()), |why| Err(reject(why))),
        }
    }

    /// Removes and returns what the job's model expects of the rows that it scores.
    pub const fn take_expected(&mut self) -> Option<crate::rows::expected::Expectations> {
        self.general.expected.take()
    }

    fn choose_vertical_edition(&self) -> Result<u8, Rejection> {
        let written = self.general.vertical_edition;
        let Workload::Vertical(spec) = &self.workload else {
            let why = "vertical_edition requires [vertical]; remove it";
            return written.map_or(Ok(1), |_| Err(reject(why)));
        };
        let has_batches = spec.trees().is_none() && spec.needs_target();
        match written {
            None if has_batches => Ok(FIXED_BATCHES_EDITION),
            None => Ok(GROWING_BATCHES_EDITION),
            Some(edition @ 1..=FIXED_BATCHES_EDITION) => Ok(edition),
            Some(edition) => Err(reject(format!(
                "vertical_edition is {edition}, but it must be 1 to {FIXED_BATCHES_EDITION}; remove it"
            ))),
        }
    }

    fn match_names(&mut self) -> Result<(), Rejection> {
        self.workload = match self.workload {
            Workload::Sum { dim, rounds, max_abs } => {
                ByName::new(SumSpec { dim, rounds, max_abs }).into()
            }
            Workload::Average(average) => ByName::new(average).into(),
            _ => return Err(reject("match_names requires either [sum] or [average]; remove it")),
        };
        Ok(())
    }
}
