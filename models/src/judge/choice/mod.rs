//! The comparisons that a bank makes on its own rows. Nothing here is sent.

pub(crate) mod gain;
mod giveaway;
pub(crate) mod later_rows;
pub(crate) mod reference;
pub(crate) mod regression;
pub(crate) mod trial;
