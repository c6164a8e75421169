//! The schemes as their papers have them, for comparison: they fall to attacks, and no service has them.

use anyhow::{Context as _, ensure};
use quorate_crypto::dlog;
use quorate_crypto::fe::{mife, sife};
use quorate_crypto::sum::{Family, SchemeInfo};
use rand_chacha::ChaCha20Rng;
use rand_core::SeedableRng as _;

use crate::clock::{forget_peak, peak_rss_bytes, process_ms};
use crate::matrix::{About, Subject};
use crate::product::ProductFigures;
use crate::sum::{Case, Figures, value};

const SEED: u64 = 1;
/// Discrete logarithms of wider sums take too long.
const MAX_SUM_BITS: u32 = 30;
/// Bytes of a group element, and of a scalar.
const POINT: u64 = 32;

/// `mife-ref` of HybridAlpha and `sife-ref`, the single-input scheme of FedV.
#[must_use]
pub fn published() -> Vec<Box<dyn Subject>> {
    vec![Box::new(PublishedScheme::Mife), Box::new(PublishedScheme::Sife)]
}

enum PublishedScheme {
    Mife,
    Sife,
}

/// One value of every party, coordinate by coordinate.
fn values(case: &Case) -> impl Iterator<Item = Vec<i64>> {
    let Case { parties, gone, dim, bits } = *case;
    (0..dim).map(move |j| {
        (0..u64::from(parties - gone)).map(|party| value(bits, SEED, party, j)).collect()
    })
}

impl Subject for Published {
    fn about(&self) -> About {
        match self {
            Self::Mife => About::of(&mife::INFO),
            Self::Sife => About::of(&SchemeInfo {
                id: 0x7f02,
                name: "sife-ref",
                family: Family::FunctionalEncryption,
                steps: mife::INFO.steps,
                served: false,
                source: "FedV (CCS 2021) on Abdalla et al. (PKC 2015), as published",
                leakage: "every value, once the number of released keys reaches the vector length",
            }),
        }
    }

    fn measure(&mut self, case: &Case) -> anyhow::Result<Figures> {
        let sum_bits = case.bits + case.parties.next_power_of_two().trailing_zeros();
        ensure!(
            sum_bits <= MAX_SUM_BITS,
            "sums of {sum_bits} bits are too wide for this scheme's discrete logarithms"
        );
        ensure!(case.gone + 2 <= case.parties, "at least two parties must remain after dropouts");
        dlog::table();
        let before = forget_peak();
        let bound = 1i64 << sum_bits;
        let mut rng = ChaCha20Rng::seed_from_u64(SEED);
        let mut figures = Figures { message_rounds: 2, exact: true, ..Figures::default() };
        let members = case.parties - case.gone;
        match self {
            Self::Mife => mife_sum(case, members as usize, bound, &mut rng, &mut figures)?,
            Self::Sife => sife_sum(case, members as usize, bound, &mut rng, &mut figures)?,
        }
        figures.bytes.party_down = 8 * case.dim;
        let peak = before.and_then(|_| peak_rss_bytes());
        figures.memory_bytes = peak.zip(before).map(|(peak, before)| peak.saturating_sub(before));
        Ok(figures)
    }
}

/// Measures one inner product in both schemes. `mife-ref` takes each value from its own party.
pub(crate) fn measure_products(
    values: &[i64],
    weights: &[i64],
) -> anyhow::Result<[ProductFigures; 2]> {
    let (rng, bound, dim) =
        (&mut ChaCha20Rng::seed_from_u64(SEED), 1 << MAX_SUM_BITS, values.len());
    let (wrong, point) =
        (|| anyhow::anyhow!("a vector has the wrong length"), usize::try_from(POINT)?);
    dlog::table();

    let master = sife::Master::setup(rng, dim);
    let public = master.public_key();
    let (encrypt_ms, ciphertext) = process_ms(|| public.encrypt(rng, values).ok());
    let (key_ms, key) = process_ms(|| master.function_key(weights).ok());
    let (ciphertext, key) = ciphertext.zip(key).ok_or_else(wrong)?;
    let (open_ms, product) = process_ms(|| sife::decrypt_vartime(&key, &ciphertext, bound));
    let (scheme, ciphertext_bytes) = ("sife-ref", (dim + 1) * point);
    let single = ProductFigures { scheme, encrypt_ms, key_ms, open_ms, ciphertext_bytes, product };

    let master = mife::Master::setup(rng, dim, 2);
    let keys: Vec<_> =
        (0..dim).map(|at| master.party_key(at)).collect::<Option<_>>().ok_or_else(wrong)?;
    let (encrypt_ms, ciphertexts) = process_ms(|| {
        Vec::from_iter(keys.iter().zip(values).map(|(key, own)| key.encrypt(rng, *own)))
    });
    let (key_ms, key) = process_ms(|| master.function_key(weights).ok());
    let key = key.ok_or_else(wrong)?;
    let (open_ms, product) = process_ms(|| mife::decrypt_vartime(&key, &ciphertexts, bound));
    let (scheme, ciphertext_bytes) = ("mife-ref", 3 * dim * point);
    Ok([single, ProductFigures { scheme, encrypt_ms, key_ms, open_ms, ciphertext_bytes, product }])
}

/// One ciphertext for each value of each party, and one key for all.
fn mife_sum(
    case: &Case,
    members: usize,
    bound: i64,
    rng: &mut ChaCha20Rng,
    figures: &mut Figures,
) -> anyhow::Result<()> {
    let (ms, master) = process_ms(|| mife::Master::setup(rng, members, 2));
    let keys: Option<Vec<_>> = (0..members).map(|i| master.party_key(i)).collect();
    let keys = keys.context("a party has no key")?;
    let (key_ms, key) = process_ms(|| master.function_key(&vec![1; members]));
    let key = key.map_err(|_| anyhow::anyhow!("cannot derive a key for this set of parties"))?;
    let (mut submit, mut open) = (0.0, 0.0);
    for values in values(case) {
        let (ms, ciphertexts) = process_ms(|| {
            let parties = keys.iter().zip(&values);
            parties.map(|(key, value)| key.encrypt(rng, *value)).collect::<Vec<_>>()
        });
        submit += ms / members as f64;
        let (ms, sum) = process_ms(|| mife::decrypt_vartime(&key, &ciphertexts, bound));
        open += ms;
        figures.exact &= sum == Some(values.iter().sum());
    }
    figures.ms.authority_keys = Some(ms);
    figures.ms.authority_open = Some(key_ms);
    (figures.ms.party_submit, figures.ms.aggregator_open) = (submit, open);
    figures.bytes.party_up = 3 * POINT * case.dim;
    figures.bytes.authority_up = (2 * members as u64 + 1) * POINT;
    Ok(())
}

/// One vector over the parties for each coordinate, as one of them would encrypt it: its columns are parties.
fn sife_sum(
    case: &Case,
    members: usize,
    bound: i64,
    rng: &mut ChaCha20Rng,
    figures: &mut Figures,
) -> anyhow::Result<()> {
    let wrong = |_| anyhow::anyhow!("a vector has the wrong length");
    let (ms, master) = process_ms(|| sife::Master::setup(rng, members));
    let public = master.public_key();
    let (key_ms, key) = process_ms(|| master.function_key(&vec![1; members]));
    let key = key.map_err(wrong)?;
    let (mut submit, mut open) = (0.0, 0.0);
    for values in values(case) {
        let (ms, ciphertext) = process_ms(|| public.encrypt(rng, &values));
        let ciphertext = ciphertext.map_err(wrong)?;
        submit += ms / members as f64;
        let (ms, sum) = process_ms(|| sife::decrypt_vartime(&key, &ciphertext, bound));
        open += ms;
        figures.exact &= sum == Some(values.iter().sum());
    }
    figures.ms.authority_keys = Some(ms);
    figures.ms.authority_open = Some(key_ms);
    (figures.ms.party_submit, figures.ms.aggregator_open) = (submit, open);
    // The first element of a ciphertext serves all entries.
    figures.bytes.party_up = (POINT + POINT / members as u64) * case.dim;
    figures.bytes.authority_up = POINT;
    Ok(())
}
