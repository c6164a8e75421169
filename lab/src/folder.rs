//! The folder of a matrix: what was measured so far, and the files that are made of it.

use std::collections::BTreeMap;
use std::path::Path;
use std::time::UNIX_EPOCH;

use anyhow::Context as _;
use quorate_files::{BY_UMASK, StagedFile};
use serde::{Deserialize, Serialize};

use crate::matrix::{Matrix, MatrixRow};
use crate::sum::SumCase;
use crate::{page, tables};

/// What `matrix.json` holds.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct Measurements {
    #[serde(flatten)]
    pub(crate) matrix: Matrix,
    /// How often each row was measured, and how much the runs differed.
    #[serde(default)]
    pub(crate) spreads: Vec<RunSpread>,
    /// The security level and parameters of the schemes that state them.
    #[serde(default)]
    pub(crate) security: BTreeMap<String, SecurityLevel>,
    /// For each scheme of another program, which build of the program was measured.
    #[serde(default)]
    pub(crate) builds: BTreeMap<String, String>,
}

/// The runs behind a row, whose times are their medians.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct RunSpread {
    pub(crate) scheme: String,
    #[serde(flatten)]
    pub(crate) case: SumCase,
    pub(crate) runs: usize,
    /// Median absolute deviation of a party's time to submit, in milliseconds.
    pub(crate) party_deviation_ms: f64,
    /// The same of the aggregator's time to add and open.
    pub(crate) aggregator_deviation_ms: f64,
}

/// The security level that a scheme's author states. The laboratory copies it into its tables and does not check it.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct SecurityLevel {
    /// The level of the weakest component against classical computers.
    pub security_bits: u32,
    /// The parameters, such as the group or the modulus size.
    pub parameters: String,
}

impl SecurityLevel {
    /// Returns the level of a served scheme. It is that of the weakest part: keys are agreed on Curve25519, whose best known
    /// attack takes about 2^126 steps.
    pub(crate) fn of_served(scheme: &str) -> Option<Self> {
        let parameters = match scheme {
            "pad" => "AES-256-CTR; keys by X25519",
            "secagg-plus" => "masks of 256-bit keys by X25519",
            "rlwe" => "ring dimension 2048 to 8192, sigma 6.4; keys by X25519",
            "ddh-mcfe" | "elgamal" => "Ristretto255",
            "paillier" => "modulus of 3072 bits; keys by X25519",
            _ => return None,
        };
        Some(Self { security_bits: 126, parameters: parameters.to_owned() })
    }
}

impl Measurements {
    /// Reads what the folder holds. Figures of another version or processor than those of `new` move to a file of their own.
    pub(crate) fn read(folder: &Path, new: Matrix) -> anyhow::Result<Self> {
        std::fs::create_dir_all(folder)
            .with_context(|| format!("cannot make {}", folder.display()))?;
        let (file, empty) = (folder.join("matrix.json"), Self { matrix: new, ..Self::default() });
        let Ok(bytes) = std::fs::read(&file) else { return Ok(empty) };
        let is_alike = |Self { matrix, .. }: &Self| {
            (&matrix.version, &matrix.processor) == (&empty.matrix.version, &empty.matrix.processor)
        };
        if let Some(mut stored) = serde_json::from_slice(&bytes).ok().filter(is_alike) {
            stored.matrix.rows.retain(|row| row.figures.is_some());
            return Ok(stored);
        }
        let mut places = (1..u32::MAX).map(|number| folder.join(format!("matrix-{number}.json")));
        let place = places.find(|place| !place.exists()).context("no free name")?;
        std::fs::rename(&file, &place)
            .with_context(|| format!("cannot move {}", file.display()))?;
        eprintln!(
            "{} does not match this version and processor, so it was moved to {}",
            file.display(),
            place.display()
        );
        Ok(empty)
    }

    /// Notes which build of a scheme is measured from now on, and drops the rows of another.
    pub(crate) fn set_build(&mut self, scheme: &str, build: String) {
        if self.builds.insert(scheme.to_owned(), build.clone()) != Some(build)
            && self.matrix.rows.iter().any(|row| row.scheme == scheme)
        {
            eprintln!(
                "the program that implements {scheme} has changed, so the scheme is measured again"
            );
            self.matrix.rows.retain(|row| row.scheme != scheme);
            self.spreads.retain(|spread| spread.scheme != scheme);
        }
    }

    /// Puts a row in the place of an earlier one of its scheme and size. A row without figures replaces no figures.
    pub(crate) fn insert(&mut self, row: MatrixRow, spread: Option<RunSpread>) {
        if row.figures.is_none() && self.has_figures(&row.scheme, &row.case) {
            return;
        }
        self.spreads.retain(|own| (&own.scheme, own.case) != (&row.scheme, row.case));
        self.spreads.extend(spread);
        self.matrix.rows.retain(|own| (&own.scheme, own.case) != (&row.scheme, row.case));
        self.matrix.rows.push(row);
    }

    pub(crate) fn has_figures(&self, scheme: &str, case: &SumCase) -> bool {
        self.matrix
            .rows
            .iter()
            .any(|row| row.scheme == scheme && row.case == *case && row.figures.is_some())
    }

    /// Writes all files. Each is replaced as a whole, so a stop leaves the last ones.
    pub(crate) fn write(&mut self, folder: &Path) -> anyhow::Result<()> {
        let Matrix { schemes, rows, .. } = &mut self.matrix;
        let place = |row: &MatrixRow| schemes.iter().position(|about| about.name == row.scheme);
        rows.sort_by_key(|row| (u64::from(row.case.parties) * row.case.dim, row.case, place(row)));
        let files = [
            ("matrix.json", serde_json::to_string(self)?),
            ("matrix.html", page::render(&self.matrix)),
            ("matrix.csv", tables::csv(self)),
            ("matrix.tex", tables::latex(self)),
        ];
        for (name, text) in files {
            let path = folder.join(name);
            let written =
                StagedFile::beside(&path, BY_UMASK).and_then(|new| new.commit(text.as_bytes()));
            written.with_context(|| format!("cannot write {}", path.display()))?;
        }
        Ok(())
    }
}

/// Returns what tells one build of a program from the next: its length and time.
pub(crate) fn build_of(program: &Path) -> String {
    let Ok(file) = program.metadata() else { return String::new() };
    let changed = file.modified().ok().and_then(|time| time.duration_since(UNIX_EPOCH).ok());
    format!("{} bytes, {} ns", file.len(), changed.unwrap_or_default().as_nanos())
}
