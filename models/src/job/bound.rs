//! Implements the key `prove_bound`.

use quorate_protocols::rejection::{Code, Rejection};
use quorate_protocols::workload::Robust;

use super::defaults;
use super::settings::JobSettings;
use super::spec::JobSpec;

impl JobSpec {
    /// Returns whether a client asks for the proof if the job's author has not set `prove_bound`.
    #[must_use]
    pub fn proves_bound_by_default(&self) -> bool {
        Self::choose_proof(Some(&self.scheme), self.robust)
    }

    /// Returns a client's default of `prove_bound` for a job with these keys.
    ///
    /// Groups get no proof by default. Their median tolerates a liar, whereas an exclusion would end the job.
    #[must_use]
    pub fn choose_proof(scheme: Option<&str>, robust: Option<Robust>) -> bool {
        scheme.is_none_or(|scheme| scheme == defaults::scheme())
            && robust.is_some_and(|robust| robust.groups == 1)
    }

    /// Returns the job with `prove_bound = true`: each party must prove that its vector is within the job's bound.
    ///
    /// # Errors
    /// [`Code::BadManifest`] if the scheme is not `pad`. [`JobSpec::into_manifest`] checks the other requirements.
    pub fn with_proved_bound(self) -> Result<Self, Rejection> {
        let mut settings = JobSettings::from(self);
        settings.prove_bound()?;
        Ok(settings.into_spec())
    }
}

impl JobSettings {
    pub(super) fn prove_bound(&mut self) -> Result<(), Rejection> {
        if self.keys.scheme != "pad" {
            let why = format!(
                "the bound is not proved with scheme {}; set scheme = \"pad\", or set prove_bound = false",
                self.keys.scheme
            );
            return Err(Rejection::new(Code::BadManifest, why));
        }
        self.proves_bound = true;
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::super::JobFile;
    use super::super::settings::BOUNDED_SCHEME;
    use super::*;

    fn write_job(keys: &str) -> String {
        format!(
            "title = \"t\"\nmax_parties = 9\n{keys}\n[train]\nmodel = {{ logistic = {{ l2 = 0.0 }} }}\n[train.schema]\n\
             target = \"t\"\nclasses = [\"0\", \"1\"]\ncolumns = []"
        )
    }

    #[test]
    fn a_file_with_a_clip_gets_the_proof_unless_it_declines() {
        for (keys, scheme) in [
            ("robust = { clip = 1.0 }", BOUNDED_SCHEME),
            ("robust = { by = \"legato\" }", BOUNDED_SCHEME),
            ("robust = { clip = 1.0 }\nprove_bound = false", "pad"),
            ("robust = { clip = 1.0 }\nscheme = \"rlwe\"", "rlwe"),
            ("robust = { groups = 3 }", "pad"),
            ("robust = { groups = 3 }\nprove_bound = true", BOUNDED_SCHEME),
            ("", "pad"),
        ] {
            let job = JobFile::read(&write_job(keys)).unwrap();
            assert_eq!(job.into_spec().unwrap().scheme, scheme, "{keys}");
        }
    }

    /// The request may come from an earlier client, whose parties cannot prove a bound.
    #[test]
    fn the_aggregator_adds_no_proof_to_a_request() {
        let request: JobSpec = toml::from_str(&write_job("robust = { clip = 1.0 }")).unwrap();
        assert_eq!(request.scheme, "pad");
    }
}
