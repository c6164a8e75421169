//! Implements the key `prove_bound`.

use quorate_protocols::rejection::Rejection;

use super::resolved::{Job, reject};

impl Job {
    pub(crate) fn prove_bound(&mut self) -> Result<(), Rejection> {
        let scheme = &self.general.scheme;
        if scheme != "pad" {
            return Err(reject(format!(
                "the bound is not proved with scheme {scheme}; set scheme = \"pad\", or set prove_bound = false"
            )));
        }
        self.proves_bound = true;
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use crate::job::JobSpec;

    fn write_job(keys: &str) -> String {
        format!(
            "title = \"t\"\nmax_parties = 9\nexact = true\n{keys}\n[train]\nmodel = {{ logistic = {{ l2 = 0.0 }} }}\n[train.schema]\n\
             target = \"t\"\nclasses = [\"0\", \"1\"]\ncolumns = []"
        )
    }

    #[test]
    fn a_file_with_a_clip_gets_the_proof_unless_it_declines() {
        for (keys, is_proved) in [
            ("robust = { clip = 1.0 }", true),
            ("robust = { by = \"legato\" }", true),
            ("robust = { clip = 1.0 }\nprove_bound = false", false),
            ("robust = { clip = 1.0 }\nscheme = \"rlwe\"", false),
            ("robust = { groups = 3 }", false),
            ("robust = { groups = 3 }\nprove_bound = true", true),
            ("", false),
        ] {
            let job = JobSpec::read(&write_job(keys)).unwrap();
            assert_eq!(job.resolve(1).unwrap().proves_bound, is_proved, "{keys}");
        }
    }
}
