//! Measures an inner product with chosen weights, which is how FedV opens a gradient.

use anyhow::{Context as _, ensure};
use quorate_crypto::fe::product::{ProductContext, ProductShape, open_products};
use quorate_crypto::keys::KeyBinding;
use quorate_crypto::sum::{KeyedNonce, Label, Nonce, PadSuite};
use serde::Serialize;

use crate::clock::process_ms;
use crate::keys::{draw, identity};
use crate::sum::value;

/// Measure the inner product of an encrypted vector with chosen weights, in each scheme that has one.
#[derive(clap::Args, Clone, Debug)]
pub struct ProductArgs {
    /// Number of values in the vector.
    #[arg(long, default_value_t = 1000, value_parser = clap::value_parser!(u32).range(1..=10_000_000))]
    dim: u32,
    /// Size of a value, in bits, including the sign.
    #[arg(long, default_value_t = 8, value_parser = clap::value_parser!(u32).range(2..=16))]
    bits: u32,
    /// Weights, which repeat along the vector.
    #[arg(long, value_name = "N,M", value_delimiter = ',', allow_hyphen_values = true, default_values_t = [3, -1, 2])]
    weights: Vec<i16>,
    /// Output as JSON.
    #[arg(long)]
    json: bool,
}

/// What one inner product costs. Times are CPU times.
#[derive(Debug, Serialize)]
pub(crate) struct ProductFigures {
    pub(crate) scheme: &'static str,
    pub(crate) encrypt_ms: f64,
    pub(crate) key_ms: f64,
    pub(crate) open_ms: f64,
    pub(crate) ciphertext_bytes: usize,
    /// Absent if the product is too large for the scheme to open.
    pub(crate) product: Option<i64>,
}

/// Measures the pads of vertical jobs.
fn measure_pads(values: &[i64], weights: &[i64]) -> anyhow::Result<ProductFigures> {
    let [authority, party] = [0, 1].map(|number| identity(1, number));
    let (authority_key, party_key) = (authority.exchange_key(), party.exchange_key());
    let binding = KeyBinding {
        tenant: "lab",
        authority: "authority",
        party: "party",
        authority_key,
        party_key,
        epoch: 1,
    };
    let key = authority.shared_key(&party_key, &binding)?;
    let keyed = [KeyedNonce { key: &key, nonce: Nonce([0; 16]) }];
    let context =
        ProductContext { label: Label(draw("bench label", 1, 0)), suite: PadSuite::Aes256Ctr };
    // A batch has scores before its only column, and a mask after it.
    let shape = ProductShape { rows: values.len(), columns: 1, outputs: 1 };
    let mut words = vec![0; shape.score_bytes()];
    words.extend(values.iter().chain(&[0]).flat_map(|value| value.to_le_bytes()));
    let weights = Vec::from_iter(weights.iter().map(|weight| weight.cast_unsigned()));
    let (encrypt_ms, sealed) = process_ms(|| context.seal(&keyed, &mut words));
    let (key_ms, key) = process_ms(|| context.product_key(&keyed[0], &shape, &weights));
    let key = sealed.and(key)?;
    let (open_ms, opened) =
        process_ms(|| open_products(&shape, &words, &weights, &[key.as_slice()]));
    let product = Some(opened?.first().context("nothing was opened")?.cast_signed());
    Ok(ProductFigures {
        scheme: "pad",
        encrypt_ms,
        key_ms,
        open_ms,
        ciphertext_bytes: words.len(),
        product,
    })
}

fn measure(args: &ProductArgs) -> anyhow::Result<Vec<ProductFigures>> {
    let values = Vec::from_iter((0..args.dim).map(|at| value(args.bits, 1, 0, at.into())));
    let weights = args.weights.iter().cycle().take(values.len());
    let weights = Vec::from_iter(weights.map(|weight| i64::from(*weight)));
    let expected: i64 = values.iter().zip(&weights).map(|(value, weight)| value * weight).sum();
    let all = [measure_pads(&values, &weights)?].into_iter();
    #[cfg(feature = "published")]
    let all = all.chain(crate::published::measure_products(&values, &weights)?);
    let all = Vec::from_iter(all);
    for own in &all {
        ensure!(own.product.is_none_or(|found| found == expected), "{} is not exact", own.scheme);
    }
    Ok(all)
}

/// Prints the figures of each scheme.
///
/// # Errors
/// If a product is not exact.
pub fn run_products(args: &ProductArgs) -> anyhow::Result<()> {
    let all = measure(args)?;
    if args.json {
        return crate::print(&all);
    }
    let mut text = "scheme    encrypt ms      key ms     open ms       bytes  product\n".to_owned();
    for ProductFigures { scheme, encrypt_ms, key_ms, open_ms, ciphertext_bytes, product } in all {
        let product = product.map_or("too large to open".to_owned(), |found| found.to_string());
        text += &format!(
            "{scheme:<8}{encrypt_ms:>12.3}{key_ms:>12.3}{open_ms:>12.3}{ciphertext_bytes:>12}  {product}\n"
        );
    }
    Ok(std::io::Write::write_all(&mut std::io::stdout(), text.as_bytes())?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_scheme_opens_the_weighted_sum() {
        // The first values are 127, -128, 0 and -1.
        let args = ProductArgs { dim: 4, bits: 8, weights: vec![3, -1, 2], json: false };
        assert!(measure(&args).unwrap().iter().all(|own| own.product == Some(506)));
    }
}
