//! What programs outside this repository rely on: released names, signed models, and the log's
//! public formats.

mod final_model;
mod log_vectors;
#[path = "../released/mod.rs"]
mod released;
