//! Implements the static files of a log: [tiles](https://c2sp.org/tlog-tiles) of hashes, and bundles of entries.

use core::fmt;
use core::ops::Range;

use super::tree::TreeNodes;

/// The number of tree levels that one tile spans.
pub const TILE_HEIGHT: u32 = 8;
/// The number of hashes or entries in a full tile.
pub const TILE_WIDTH: u64 = 1 << TILE_HEIGHT;

/// The address of a tile. Its text form is its path, such as `tile/0/x001/234.p/8`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TilePath {
    /// The level of a tile of hashes, or `None` for a bundle of entries.
    pub level: Option<u32>,
    pub index: u64,
    /// The number of hashes or entries, from 1 to [`TILE_WIDTH`].
    pub width: u64,
}

impl TilePath {
    /// Parses a path. Every tile has exactly one spelling.
    #[must_use]
    pub fn parse(path: &str) -> Option<Self> {
        let (level, rest) = path.strip_prefix("tile/")?.split_once('/')?;
        let level = match level {
            "entries" => None,
            level => Some(level.parse().ok().filter(|level| *level < 64 / TILE_HEIGHT)?),
        };
        let (digits, width) = match rest.split_once(".p/") {
            Some((digits, width)) => (digits, width.parse().ok()?),
            None => (rest, TILE_WIDTH),
        };
        let index = digits.replace(['x', '/'], "").parse().ok()?;
        let tile = Self { level, index, width };
        let fits = (1..=TILE_WIDTH).contains(&width) && index < u64::MAX / TILE_WIDTH;
        (fits && tile.to_string() == path).then_some(tile)
    }

    /// Lists the tiles of one level of a log with `size` entries.
    pub fn list(level: Option<u32>, size: u64) -> impl Iterator<Item = Self> {
        let count = size.checked_shr(level.unwrap_or(0) * TILE_HEIGHT).unwrap_or(0);
        (0..count.div_ceil(TILE_WIDTH)).map(move |index| {
            let width = (count - index * TILE_WIDTH).min(TILE_WIDTH);
            Self { level, index, width }
        })
    }

    /// Lists the tiles of hashes of all levels.
    pub fn list_hashes(size: u64) -> impl Iterator<Item = Self> {
        (0..64 / TILE_HEIGHT).flat_map(move |level| Self::list(Some(level), size))
    }

    /// Returns the positions of the tile's hashes or entries within its level.
    #[must_use]
    pub const fn positions(&self) -> Range<u64> {
        self.index * TILE_WIDTH..self.index * TILE_WIDTH + self.width
    }

    /// Returns the bytes of a tile of hashes, or `None` if the tree does not have this tile.
    #[must_use]
    pub fn read_hashes(&self, tree: &impl TreeNodes) -> Option<Vec<u8>> {
        let level = self.level? * TILE_HEIGHT;
        let hashes = self.positions().map(|index| Some(tree.node(level, index)?.0));
        Some(hashes.collect::<Option<Vec<_>>>()?.concat())
    }
}

impl fmt::Display for TilePath {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut digits = format!("{:03}", self.index % 1000);
        let mut rest = self.index / 1000;
        while rest > 0 {
            digits = format!("x{:03}/{digits}", rest % 1000);
            rest /= 1000;
        }
        match self.level {
            Some(level) => write!(f, "tile/{level}/{digits}")?,
            None => write!(f, "tile/entries/{digits}")?,
        }
        if self.width < TILE_WIDTH { write!(f, ".p/{}", self.width) } else { Ok(()) }
    }
}

/// Encodes a bundle of entries. Returns `None` if an entry is longer than 65,535 bytes.
#[must_use]
pub fn encode_bundle(entries: &[Vec<u8>]) -> Option<Vec<u8>> {
    let mut bundle = Vec::new();
    for entry in entries {
        bundle.extend(u16::try_from(entry.len()).ok()?.to_be_bytes());
        bundle.extend(entry);
    }
    Some(bundle)
}

/// Splits a bundle into its entries. Returns `None` if the bundle is truncated or has too many entries.
#[must_use]
pub fn decode_bundle(mut bundle: &[u8]) -> Option<Vec<&[u8]>> {
    let mut entries = Vec::new();
    while !bundle.is_empty() && (entries.len() as u64) < TILE_WIDTH {
        let (length, rest) = bundle.split_first_chunk::<2>()?;
        let (entry, rest) = rest.split_at_checked(u16::from_be_bytes(*length).into())?;
        entries.push(entry);
        bundle = rest;
    }
    bundle.is_empty().then_some(entries)
}
