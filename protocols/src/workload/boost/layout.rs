//! Implements the layout of a node's histogram in a sum.
//!
//! Staggered trees list only the cells that can hold rows, of the columns that the tree may split. Earlier editions list all
//! cells of all columns. The histograms of a round follow one another in the order of [`Boost::open`](super::Boost::open).

use std::borrow::Cow;

use super::{BoostSpec, Splits, tree_columns};

/// The cells of one column in a histogram.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct ColumnCells {
    /// The column, from 0.
    pub column: usize,
    /// Position of the first cell in the histogram.
    pub start: usize,
    /// Number of cells. The last cell of a numeric column holds the missing values.
    pub width: usize,
    /// Number of bins that can hold rows, or `None` for a category.
    pub bins: Option<usize>,
}

/// The cells of each histogram of one tree.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct HistogramLayout {
    /// The columns that the tree may split.
    pub columns: Vec<ColumnCells>,
    /// Number of cells of a histogram.
    pub cells: usize,
}

impl HistogramLayout {
    /// Returns the layout for tree number `tree` of each output, given the [cuts](super::Boost::cuts) of all numeric columns.
    #[must_use]
    pub fn new(spec: &BoostSpec, cuts: &[Vec<u32>], tree: u32) -> Self {
        let (mut cuts, is_packed) = (cuts.iter(), spec.is_staggered());
        let mut layout = Self { columns: Vec::new(), cells: 0 };
        for ((column, levels), is_used) in spec.features().enumerate().zip(tree_columns(spec, tree))
        {
            let (width, bins) = match levels {
                Some(levels) => (usize::try_from(levels).unwrap_or(0), None),
                None => {
                    let bins = spec.count_bins(cuts.next());
                    (if is_packed { bins } else { spec.bins as usize } + 1, Some(bins))
                }
            };
            if is_used {
                layout.columns.push(ColumnCells { column, start: layout.cells, width, bins });
            }
            if is_used || !is_packed {
                layout.cells += width;
            }
        }
        layout
    }
}

impl BoostSpec {
    /// Returns the maximum number of cells of one node, whatever the bins and the columns of its tree are.
    pub(super) fn count_node_cells(&self) -> u64 {
        if self.splits == Splits::Random || !self.is_staggered() || self.column_share >= 1.0 {
            return self.cells();
        }
        self.add_widest(self.widths().collect())
    }

    /// Returns the number of bins that can hold rows in a numeric column with these cuts.
    fn count_bins(&self, cuts: Option<&Vec<u32>>) -> usize {
        (cuts.map_or(0, Vec::len) + 1).min(self.bins as usize)
    }

    /// Returns the number of cells of a tree that may split the widest columns.
    fn add_widest(&self, mut widths: Vec<u64>) -> u64 {
        widths.sort_unstable();
        widths.iter().rev().take(self.columns_of_tree()).sum()
    }

    /// Returns the settings by which histograms are counted and read, given the [cuts](super::Boost::cuts) of all numeric columns.
    ///
    /// Columns with few values, such as flags, leave most bins unused. Their rows repeat, so the errors of rounding would add up.
    /// If a round has the room, each number therefore gets its own word. The length of the round stays as the job declares it.
    ///
    /// # Security
    /// The cuts follow from opened sums. A choice by a party's own rows would reveal how often they repeat.
    #[must_use]
    pub fn with_precision_for(&self, cuts: &[Vec<u32>]) -> Cow<'_, Self> {
        if self.is_sealed() {
            return Cow::Owned(Self { pair_bits: 0, ..self.clone() });
        }
        if self.pair_bits == 0 || !self.is_staggered() {
            return Cow::Borrowed(self);
        }
        let mut cuts = cuts.iter();
        let mut count_cells = || self.count_bins(cuts.next()) as u64 + 1;
        let widths = self.features().map(|levels| levels.unwrap_or_else(&mut count_cells));
        match 2 * self.add_widest(widths.collect()) <= self.count_node_cells() {
            true => Cow::Owned(Self { pair_bits: 0, ..self.clone() }),
            false => Cow::Borrowed(self),
        }
    }
}
