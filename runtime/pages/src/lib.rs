//! Renders the frames, tables and charts of all HTML pages. Only Quorate's own crates may use it.
//!
//! Names of parties and columns come from users. Every argument is therefore escaped, unless it is `Html` or its name ends
//! in `html`. Write a new page with `maud`.

#![forbid(unsafe_code)]

mod curves;
mod frame;
mod svg;
mod table;
mod units;

pub use curves::{Curve, MeanAndDeviation, Plot, make_curve};
pub use frame::{CLOSE, document, figure, note, open, report, section, tiles, verdict};
pub use maud::Html;
pub use quorate_protocols::text::{Clean, Escaped};
pub use svg::{BarPart, SvgChart};
pub use table::HtmlTable;
pub use units::{bytes, millis, number};
