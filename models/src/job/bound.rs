//! Implements the key `prove_bound`.

use quorate_protocols::rejection::Rejection;

use super::resolved::{Job, reject};

impl Job {
    pub(crate) fn prove_bound(&mut self) -> Result<(), Rejection> {
        check_scheme_proves(&self.general.scheme)?;
        self.proves_bound = true;
        Ok(())
    }
}

pub(crate) fn check_scheme_proves(scheme: &str) -> Result<(), Rejection> {
    if scheme == "pad" {
        return Ok(());
    }
    Err(reject(format!(
        "the bound is not proved with scheme {scheme}; set scheme = \"pad\", or set prove_bound = false"
    )))
}

#[cfg(test)]
mod tests {
    use crate::job::{JobFile, JobSpec};

    const BOUNDED_SCHEME: &str = "pad-bounded";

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
