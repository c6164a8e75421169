//! Implements the one way from a draft to a job, for every entrance.

use quorate_protocols::internal::LAST_EDITION;
use quorate_protocols::rejection::Rejection;
use quorate_protocols::workload::{ByName, ColumnRole, SumSpec, Workload};

use super::draft::{CURRENT_FORMAT, JobDraft};
use super::resolved::{Job, reject};
use super::sealing::SealingChoice;
use crate::table::words::keep_spellings;

/// The validation rows of a job that needs some and names no fraction, in thousandths.
const DEFAULT_VALIDATION_PERMILLE: u16 = 200;

/// The edition of vertical jobs from flags.
pub const LAST_VERTICAL_EDITION: u8 = 4;

/// What the services that will run a job can do.
#[derive(Clone, Copy, Debug)]
pub struct Services {
    /// The latest edition of sealed trees that all services support, if there are two authorities.
    pub sealed_edition: Option<u8>,
}

impl Services {
    /// Returns services of this version, which can seal if there are two authorities.
    #[must_use]
    pub fn current(can_seal: bool) -> Self {
        Self { sealed_edition: can_seal.then_some(LAST_EDITION) }
    }
}

impl JobDraft {
    /// Chooses the defaults that depend on other keys or on the `services`, and applies every key.
    ///
    /// # Errors
    /// If `format` is unknown, or keys contradict each other or the services.
    /// [`Job::into_manifest`] checks the limits of each value.
    pub fn resolve(mut self, services: Services) -> Result<Job, Rejection> {
        if let Some(format) = self.format.filter(|format| !(1..=CURRENT_FORMAT).contains(format)) {
            return Err(reject(format!(
                "format is {format}; this version reads the formats 1 and 2, so set format = 2, or \
                 upgrade Quorate"
            )));
        }
        self.assign_roles()?;
        self.list_new_columns().into_iter().for_each(keep_spellings);
        if self.positive.is_some() {
            self.settle_positive()?;
        }
        let is_current = self.has_current_format();
        let sealing =
            SealingChoice { is_current, sealed: self.sealed, latest: services.sealed_edition };
        let (trees, scaling) = (self.trees_mut().cloned(), self.scaling.take());
        let (prove_bound, match_names) = (self.prove_bound, self.match_names);
        let vertical_edition = self.vertical_edition;

        let mut job = self.into_job()?;
        sealing.apply(&mut job, trees)?;
        if is_current {
            job.apply_current_format()?;
        }
        if prove_bound == Some(true) {
            job.prove_bound()?;
        }
        if let Some(scaling) = scaling {
            job.declare_scaling(scaling)?;
        }
        if match_names == Some(true) {
            job.match_names()?;
        }
        if let Some(edition) = vertical_edition {
            if !(1..=LAST_VERTICAL_EDITION).contains(&edition) {
                return Err(reject("vertical_edition must be 1 to 4"));
            }
            job.vertical_edition = job.vertical_edition.max(edition);
        }
        let is_vertical =
            matches!(job.workload, Workload::Vertical(_)) && job.general.scheme == "pad";
        if job.vertical_edition > 1 && !is_vertical {
            return Err(reject(
                "vertical_edition requires [vertical] and the scheme pad; remove it",
            ));
        }
        Ok(job)
    }

    /// Moves `monotone` and `validation_date` into the schema. With `format = 2`, settings that
    /// need validation rows get some.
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
        let may_hold_out = self.has_current_format() && self.held_out.is_none();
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
