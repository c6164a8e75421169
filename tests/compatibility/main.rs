//! What programs outside this repository rely on: signed models, and the log's public formats.

mod final_model;
mod outside_data {
    mod log_vectors;
}
