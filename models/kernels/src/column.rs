//! A column of a block of rows, as the cells of a histogram.

use serde::{Deserialize, Serialize};

/// The cell of each row among those of one column, or its node in a tree.
#[derive(Serialize, Deserialize)]
pub enum BinnedColumn {
    Narrow(#[serde(with = "serde_bytes")] Vec<u8>),
    Wide(Vec<u16>),
}

impl BinnedColumn {
    /// Returns these values as cells of a column of this `width`. The last cell holds the missing values.
    #[expect(clippy::cast_possible_truncation, reason = "a cell is below the width of its column")]
    pub fn new(values: &[u32], width: usize) -> Self {
        let cells = values.iter().map(|value| (*value).min(width as u32 - 1));
        match Self::is_narrow(width) {
            true => Self::Narrow(cells.map(|cell| cell as u8).collect()),
            false => Self::Wide(cells.map(|cell| cell as u16).collect()),
        }
    }

    pub const fn is_narrow(cells: usize) -> bool {
        cells < 256
    }

    #[inline]
    pub fn get(&self, row: usize) -> u16 {
        match self {
            Self::Narrow(cells) => cells[row].into(),
            Self::Wide(cells) => cells[row],
        }
    }
}
