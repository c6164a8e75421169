//! Tests that every authority guards every job, also after one is restored, replaced or added.

mod consortium;
mod kept_models;
mod limits;
mod losses;
mod upgrading;

/// The schemes of the short forms. The modules `long` take all.
const SOME_SCHEMES: [&str; 1] = ["elgamal"];
const ALL_SCHEMES: [&str; 6] = ["pad", "rlwe", "ddh-mcfe", "secagg-plus", "elgamal", "paillier"];

#[track_caller]
fn assert_says(said: &str, phrase: &str) {
    assert!(said.contains(phrase), "{phrase:?} is not in: {said}");
}
