//! What released versions have fixed in bytes or in public types. Other code gets typed answers.

pub(crate) mod pin;
