//! Turns the lines of a file into the vectors of a sum or a mean.

use std::collections::HashMap;

use anyhow::Context as _;
use quorate_protocols::job::{Manifest, Privacy};
use quorate_protocols::model::ModelState;
use zeroize::Zeroizing;

use super::source::DataSource;
use super::trainer::{Contribution, LocalTraining};
use crate::numbers::VectorDigest;
use crate::table::{EncodedLine, VectorFile};
use crate::values::{EncodedVector, Unfit};

/// Why a party sends no table to a job of vectors.
pub(super) const TABLE_AS_VECTORS: &str = "the file is a table, and the job would send its single rows, one in each round. \
    If its lines are the vectors that you mean to add up, name their columns with --columns";

/// Contributes the vectors of a file to a job of plain sums or means.
///
/// Line r of a text or row r of an array holds the numbers of round r. Arrays are NumPy files (`.npy`) and raw little-endian
/// numbers (`.f32`, `.f64`, `.i32`, `.i64`).
pub struct VectorFileTrainer {
    source: DataSource,
    /// The vectors, and how many were taken: rounds follow one another.
    vectors: Option<(u32, VectorFile)>,
    /// That of a job with one round, as its check has read it.
    only: Option<EncodedVector>,
    /// The name of the last one that was given.
    numbers: Option<VectorDigest>,
}

impl VectorFileTrainer {
    /// Returns a trainer that reads the file when the first round asks for it.
    #[must_use]
    pub fn new(source: impl Into<DataSource>) -> Self {
        Self { source: source.into(), vectors: None, only: None, numbers: None }
    }

    /// Reads the file, and returns what of it does not fit the job. An exact vector that does not fit
    /// [voids the sum](LocalTraining).
    pub(super) fn check(&mut self, job: &Manifest) -> anyhow::Result<Vec<String>> {
        let is_exact = job.privacy.noise().is_none();
        let checked =
            self.check_vectors(&Manifest { privacy: Privacy::None, ..job.clone() }, is_exact);
        if !is_exact {
            // What was read is without noise.
            self.only = None;
        }
        match checked {
            Err(error) if !is_exact => Ok(vec![format!(
                "{error}. Numbers beyond the job's limit are clipped to the limit, and unreadable lines are replaced by zeros"
            )]),
            Err(error) if error.is::<Unfit>() => Ok(vec![format!(
                "{error}. If this party takes part, it makes the sum void, so that no other party learns of this problem. \
                 Correct the file, or ask for a job with wider limits"
            )]),
            checked => checked,
        }
    }

    fn open(&self, job: &Manifest) -> anyhow::Result<VectorFile> {
        let dim =
            job.workload.vector_len().context("this job requires a table of rows, not vectors")?;
        let file = self
            .source
            .origin
            .file()
            .context("vectors must come from a file or from `Party::rounds`")?;
        let open = || VectorFile::open(file, &self.source.options, dim);
        anyhow::ensure!(
            !self.source.options.vector.is_empty() || !open()?.has_names()?,
            TABLE_AS_VECTORS
        );
        Ok(open()?)
    }

    /// The vector of a round.
    fn vector(&mut self, job: &Manifest, round: u32) -> anyhow::Result<EncodedVector> {
        if let Some(only) = self.only.take() {
            return Ok(only);
        }
        let bends = job.privacy.noise().is_some();
        let (mut next, mut vectors) = match self.vectors.take() {
            Some((next, vectors)) if next <= round => (next, vectors),
            _ => (0, self.open(job)?),
        };
        loop {
            let is_first = next == 0;
            next += 1;
            if next <= round {
                let skipped = vectors.next(is_first, job.workload.has_reals());
                if !bends && matches!(skipped, Ok(None)) {
                    anyhow::bail!(self.no_line(round));
                }
                continue;
            }
            let numbers = vectors.encode_next(is_first, job, self.source.weight);
            self.vectors = Some((next, vectors));
            let zeros = |unfit| EncodedVector::zeros(job.workload.vector_len().unwrap_or(0), unfit);
            let given = match numbers {
                Ok(Some(EncodedLine { line, given, .. })) => given
                    .map_err(|unfit| unfit.within(&format!("{}: line {line}", self.source.origin))),
                Ok(None) if bends => Ok(zeros(None)),
                Ok(None) => anyhow::bail!(self.no_line(round)),
                Err(unfit) => Err(unfit),
            };
            return match given {
                Err(unfit) if bends => Ok(zeros(Some(unfit.numbers))),
                given => Ok(given?),
            };
        }
    }

    fn no_line(&self, round: u32) -> String {
        format!("{} has no line for round {round}", self.source.origin)
    }

    /// Checks the vectors of a job in one pass, and returns what their owner should know. Exact
    /// sums take no vector twice: each `once`.
    fn check_vectors(&mut self, job: &Manifest, once: bool) -> anyhow::Result<Vec<String>> {
        let mut vectors = self.open(job)?;
        let (name, reals, rounds) =
            (vectors.name().to_owned(), job.workload.has_reals(), job.workload.rounds());
        let exact = !reals && once && rounds > 1;
        let dim = job.workload.vector_len().unwrap_or(0);
        let (mut seen, mut unread, mut beyond) = (HashMap::new(), None, None);
        // Whether the file is refused must not depend on the limits: they count only once all lines
        // were read.
        for round in 0..rounds {
            let next = vectors.encode_next(round == 0, job, self.source.weight);
            let EncodedLine { line, len, given } = match next {
                Ok(Some(next)) => next,
                Ok(None) if unread.is_some() => break,
                Ok(None) => anyhow::bail!(
                    "{name}: the file has {round} lines, but the job has {rounds} rounds and requires one line per round"
                ),
                Err(unfit) => {
                    unread.get_or_insert(unfit);
                    continue;
                }
            };
            if len as u64 != dim {
                anyhow::bail!("{name}: line {line} has {len} values, but the job requires {dim}");
            }
            let numbers = given.as_ref().map_or_else(|unfit| unfit.numbers, EncodedVector::numbers);
            if exact && let Some(before) = seen.insert(numbers.to_string(), line) {
                anyhow::bail!(
                    "{name}: lines {before} and {line} are the same; a party may submit each vector only once, \
                     because two exact sums that include the same vector can reveal it"
                );
            }
            match given {
                Ok(given) => self.only = (rounds == 1).then_some(given),
                Err(unfit) => {
                    beyond.get_or_insert(unfit.within(&format!("{name}: line {line}")));
                }
            }
        }
        if let Some(unfit) = unread.or(beyond) {
            return Err(unfit.into());
        }
        // A heading of years looks like a vector.
        let left_over = match vectors.next(false, reals) {
            Ok(None) => return Ok(Vec::new()),
            Ok(Some((line, _))) => format!("line {line}"),
            Err(_) => "an unreadable line".to_owned(),
        };
        Ok(vec![format!(
            "the job has {rounds} rounds, so {left_over} and all later lines are ignored; if line 1 is a header, delete it"
        )])
    }
}

impl LocalTraining for VectorFileTrainer {
    fn contribution(
        &mut self,
        job: &Manifest,
        round: u32,
        _: &ModelState,
    ) -> anyhow::Result<Contribution> {
        let given = self.vector(job, round)?;
        self.numbers = Some(given.numbers());
        Ok(given.into_contribution(job)?)
    }

    fn plaintext(
        &mut self,
        job: &Manifest,
        round: u32,
        _: &ModelState,
    ) -> anyhow::Result<Option<Zeroizing<Vec<u8>>>> {
        if job.privacy.noise().is_some() {
            return Ok(None);
        }
        let given = self.vector(job, round)?;
        self.numbers = Some(given.numbers());
        match given {
            EncodedVector::Plaintext(bytes, _) => Ok(Some(bytes)),
            EncodedVector::Values(..) => anyhow::bail!("this job adds noise to the vector"),
        }
    }

    fn numbers(&mut self) -> Option<VectorDigest> {
        self.numbers.take()
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use quorate_protocols::workload::Workload;

    use super::*;
    use crate::sample_jobs::exact;

    fn sums(dim: u64, rounds: u32, max_abs: u64) -> Manifest {
        exact(Workload::Sum { dim, rounds, max_abs })
    }

    #[test]
    fn a_line_of_integers_per_round() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("vectors.csv");
        let vector = |trainer: &mut VectorFileTrainer, dim, round| {
            let job = sums(dim, 4, 10_000);
            let given = trainer.vector(&job, round)?;
            let EncodedVector::Plaintext(bytes, _) = given else {
                anyhow::bail!("no noise is added")
            };
            let words = bytes.as_chunks().0.iter().map(|word| i64::from_le_bytes(*word));
            anyhow::Ok(words.skip(5).collect::<Vec<_>>())
        };
        fs::write(&path, "1, -2,3\n4,5,6\n6,x,1\n").unwrap();
        let mut trainer = VectorFileTrainer::new(path.clone());
        assert_eq!(vector(&mut trainer, 3, 0).unwrap(), [1, -2, 3]);
        assert_eq!(vector(&mut trainer, 3, 1).unwrap(), [4, 5, 6]);
        assert!(vector(&mut trainer, 3, 2).unwrap_err().to_string().contains("line 3"));
        assert!(vector(&mut trainer, 3, 3).is_err());
        // An earlier round may be asked for again, after a crash.
        assert_eq!(vector(&mut trainer, 3, 1).unwrap(), [4, 5, 6]);
        fs::write(&path, "january;february\n\n1;2.0;\n3;1e3;\n").unwrap();
        let mut trainer = VectorFileTrainer::new(path.clone());
        assert_eq!(vector(&mut trainer, 2, 1).unwrap_err().to_string(), TABLE_AS_VECTORS);
        trainer.source.options.vector = vec!["january".to_owned(), "february".to_owned()];
        assert_eq!(vector(&mut trainer, 2, 1).unwrap(), [3, 1000]);
        assert!(vector(&mut trainer, 2, 2).unwrap_err().to_string().contains("round 2"));
        assert_eq!(vector(&mut trainer, 2, 0).unwrap(), [1, 2]);
    }

    #[test]
    fn lines_that_do_not_serve_every_round_are_found_before_the_first() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("vectors.csv");
        let check = |text: &str, exact| {
            fs::write(&path, text).unwrap();
            let mut trainer = VectorFileTrainer::new(path.clone());
            trainer.check_vectors(&sums(2, 3, 100), exact).map_err(|error| error.to_string())
        };
        assert_eq!(check("1,2\n-100, 4\n5,6\n", true), Ok(Vec::new()));
        assert_eq!(check("a,b\n1,2\n-100, 4\n5,6\n", true), Err(TABLE_AS_VECTORS.to_owned()));
        let left = check("2021,2022\n1,2\n3,4\n", true).unwrap_err();
        assert!(left.contains("2021 is beyond max_abs"), "{left}");
        let left = check("1,2\n3,4\n5,6\n\n7,8\n", true).unwrap();
        assert!(left[0].contains("line 5"), "{left:?}");
        for (text, what) in [
            ("1,2\n3,4\n", "has 2 lines"),
            ("1,2\n3,4,5\n6,7\n", "line 2 has 3 values"),
            ("1,2\n3,4\n5,-101\n", "line 3: -101"),
            ("1,2\n1,b\n5,6\n", "line 2 has \"b\""),
            ("1,b\n1,2\n3,4\n5,6\n", TABLE_AS_VECTORS),
            ("1,2\n3,4\n1,2\n", "lines 1 and 3"),
            // The limit decides about nothing else.
            ("1,200\n3,4\n1,200\n", "lines 1 and 3"),
            ("1,200\n3,4\n", "has 2 lines"),
        ] {
            let error = check(text, true).unwrap_err();
            assert!(error.contains(what), "{text:?}: {error}");
        }
        // Noise makes two of one.
        assert_eq!(check("1,2\n3,4\n1,2\n", false), Ok(Vec::new()));
    }
}
