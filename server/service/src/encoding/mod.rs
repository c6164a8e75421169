//! What released versions have stored. Other code gets typed answers.

pub(crate) mod note;
