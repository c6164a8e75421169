//! Implements the covers of sealed trees: the weights by which Shapley values average over the two sides of a split.
//!
//! A leaf's cover is the party's count plus 1. Without covers there are no reasons: private rules open only sums that are
//! weighted by each row's portion and odds, and these count no rows. A sealed model stores no gains either, and noise
//! decides many of its splits, so its card and dossier rank no columns. `quorate model evaluate` and the page of
//! `quorate train` rank them by their contributions on 400 of the party's rows, half of them positive.
//!
//! # Security
//! A sealed job opens no sums over a node, so each party counts its own rows. These counts must stay with the party. They
//! therefore never enter a [`ModelFile`], which manifests of later jobs carry to the aggregator.

use std::borrow::Cow;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};

use quorate_protocols::json::Hex32;
use quorate_protocols::model::{Boost, BoostTree};
use quorate_protocols::payload::SLOPE_BITS;
use quorate_protocols::workload::{BoostSpec, Workload};
use serde::{Deserialize, Serialize};

use super::super::LearnError;
use super::super::model_file::ModelFile;
use super::super::reasons::Reasons;
use super::block::{BinnedBlock, list_all_cells};
use super::descent::Descent;
use super::learner::explain;
use super::placed::{KnownPlaces, PlacedBlock};
use super::trees;
use super::xgboost::convert_to_xgboost;
use crate::export::{ExportFormat, ExportedModel};
use crate::result_file::replace_file;
use crate::rows::blocks::{BlockSource, RowBlocks};
use crate::rows::data::Dataset;
use crate::rows::shards::RowTask;

/// The number of one party's own rows in each leaf of a model of sealed trees.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct OwnCovers {
    /// The [hash](ModelFile::hash) of the model.
    model_hash: Hex32,
    /// Rows by tree and node; 0 for an inner node.
    leaf_rows: Vec<Vec<u32>>,
}

fn find_sealed(model: &ModelFile) -> Option<(&BoostSpec, &Boost)> {
    match &model.workload {
        Workload::Boost(spec) if spec.is_sealed() => Some((spec, model.state.boost()?)),
        _ => None,
    }
}

/// Returns the rows in each node of each tree, and 0 for an inner node.
pub(in super::super) fn count_leaf_rows(
    spec: &BoostSpec,
    boost: &Boost,
    rows: BlockSource<'_>,
) -> Result<Vec<i64>, LearnError> {
    let (trees, known) = (boost.chosen(spec), KnownPlaces::default());
    let (spec, columns) =
        (&*spec.with_precision_for(&boost.cuts), &list_all_cells(spec, boost).columns);
    rows.sum(trees.iter().map(|tree| tree.nodes.len()).sum(), |block, mut counts| {
        let placed = PlacedBlock::new(spec, block, &known)?;
        let block = BinnedBlock::new(&placed, boost, columns)?;
        for tree in trees {
            let own = counts.split_off_mut(..tree.nodes.len()).ok_or(LearnError::State)?;
            let leaves = block.find_leaves(&Descent::new(tree, columns));
            for (row, (_, once)) in placed.roles.weighted_labels().enumerate() {
                *own.get_mut(usize::from(leaves.get(row))).ok_or(LearnError::State)? += once;
            }
        }
        Ok(())
    })
}

impl OwnCovers {
    /// The warning for an export that contains the covers.
    pub const EXPORT_NOTE: &str =
        "the covers (sum_hessian) count the exporting party's own rows in each node";

    /// Why a model without its covers gives no reasons, and how to get them.
    pub const NO_REASONS: &str = "this model gives no reasons without the counts of a bank's rows. Keep the file \
        MODEL.covers.json beside it, which `quorate party --model` writes, or use the model of `quorate model adapt`";

    /// Counts the rows of `data`. Returns `None` unless the model consists of sealed trees.
    ///
    /// # Errors
    /// [`LearnError::State`] when the rows are of another schema.
    pub fn count(model: &ModelFile, data: &Dataset) -> Result<Option<Self>, LearnError> {
        Self::count_source(model, BlockSource::Whole(data))
    }

    /// As [`OwnCovers::count`], for rows in blocks.
    #[doc(hidden)]
    pub fn count_blocks(model: &ModelFile, rows: &RowBlocks) -> Result<Option<Self>, LearnError> {
        Self::count_source(model, BlockSource::Stored(rows))
    }

    fn count_source(model: &ModelFile, rows: BlockSource<'_>) -> Result<Option<Self>, LearnError> {
        let Some((spec, boost)) = find_sealed(model) else { return Ok(None) };
        let counts = match rows {
            BlockSource::Stored(RowBlocks { sharded: Some(all), .. }) => {
                all.sum(RowTask::Leaves(model.state.clone()))?
            }
            _ => count_leaf_rows(spec, boost, rows)?,
        };
        let mut counts = counts.into_iter().map(|rows| u32::try_from(rows).unwrap_or(u32::MAX));
        let of_tree = |tree: &BoostTree| counts.by_ref().take(tree.nodes.len()).collect();
        let leaf_rows = boost.chosen(spec).iter().map(of_tree).collect();
        Ok(Some(Self { model_hash: model.hash().into(), leaf_rows }))
    }

    /// Adds the rows of another table, which `other` has counted for the same model.
    #[doc(hidden)]
    #[must_use]
    pub fn merge(mut self, other: Self) -> Self {
        let added = other.leaf_rows.into_iter().flatten();
        for (rows, more) in self.leaf_rows.iter_mut().flatten().zip(added) {
            *rows = rows.saturating_add(more);
        }
        self
    }

    /// Returns the file that holds the covers of the model in `model_path`: `model.covers.json` for `model.json`.
    #[must_use]
    pub fn locate(model_path: &Path) -> PathBuf {
        model_path.with_extension("covers.json")
    }

    /// Writes the covers beside their model's file, unless that is a device or a pipe.
    ///
    /// # Errors
    /// When the file cannot be written.
    pub fn write_beside(&self, model_path: &Path) -> io::Result<()> {
        if !model_path.is_file() {
            return Ok(());
        }
        replace_file(&Self::locate(model_path), &serde_json::to_vec(self)?)
    }

    /// Reads the covers beside a model's file. Returns `None` if there are none, or only those of another model.
    ///
    /// # Errors
    /// [`LearnError::Io`], and [`LearnError::Data`] when the file is damaged.
    pub fn read_beside(model_path: &Path, model: &ModelFile) -> Result<Option<Self>, LearnError> {
        if find_sealed(model).is_none() {
            return Ok(None);
        }
        let path = Self::locate(model_path);
        let bytes = match std::fs::read(&path) {
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
            read => {
                read.map_err(|source| LearnError::Io { path: path.display().to_string(), source })?
            }
        };
        let covers: Self = serde_json::from_slice(&bytes).map_err(|error| {
            LearnError::Data(format!("{} holds no covers ({error}); delete it", path.display()))
        })?;
        Ok(Some(covers).filter(|covers| covers.model_hash == model.hash().into()))
    }

    /// As [`Reasons::new`], relative to this party's rows.
    ///
    /// # Errors
    /// [`LearnError::Data`] when the covers are of another model, [`LearnError::State`] when the rows are of another schema.
    pub fn explain(&self, model: &ModelFile, data: &Dataset) -> Result<Reasons, LearnError> {
        let (spec, boost) = self.check_model(model)?;
        explain(spec, boost, Some(self), data)
    }

    /// As [`ModelFile::export`] for XGBoost, the only format with covers. The file's attribute `quorate_covers` says that it
    /// contains them.
    ///
    /// # Errors
    /// [`LearnError::Data`] when the covers are of another model.
    pub fn export_xgboost(&self, model: &ModelFile) -> Result<ExportedModel, LearnError> {
        let (spec, _) = self.check_model(model)?;
        let mut file = convert_to_xgboost(spec, trees(&model.state)?, Some(self))?.to_json();
        file["learner"]["attributes"]["quorate_covers"] = Self::EXPORT_NOTE.into();
        let content = serde_json::to_vec(&file).map_err(|_| LearnError::State)?;
        Ok(ExportedModel { content, ..model.export(ExportFormat::Xgboost)? })
    }

    fn check_model<'a>(
        &self,
        model: &'a ModelFile,
    ) -> Result<(&'a BoostSpec, &'a Boost), LearnError> {
        let fits = |(spec, boost): &(&BoostSpec, &Boost)| {
            let sizes = boost.chosen(spec).iter().map(|tree| tree.nodes.len());
            self.model_hash == model.hash().into() && sizes.eq(self.leaf_rows.iter().map(Vec::len))
        };
        find_sealed(model).filter(fits).ok_or_else(|| {
            LearnError::Data("the covers do not belong to this model; leave them out".to_owned())
        })
    }
}

/// Returns the trees that score rows, with a cover in the `hessian` of every node. A leaf of a sealed tree counts 1 more than
/// the party's rows in it, so that no cover is 0.
pub(super) fn add_covers<'a>(
    spec: &BoostSpec,
    boost: &'a Boost,
    own: Option<&OwnCovers>,
) -> Cow<'a, [BoostTree]> {
    let mut trees = Cow::Borrowed(boost.chosen(spec));
    if !spec.is_sealed() {
        return trees;
    }
    for (number, tree) in trees.to_mut().iter_mut().enumerate() {
        let rows = own.and_then(|own| own.leaf_rows.get(number));
        for (place, node) in tree.nodes.iter_mut().enumerate() {
            let rows = rows.and_then(|rows| rows.get(place)).copied().unwrap_or(0);
            node.hessian = (i64::from(rows) + 1) << SLOPE_BITS;
        }
        tree.add_up_hessians();
    }
    trees
}

#[cfg(test)]
mod tests;
