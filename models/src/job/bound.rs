//! Carries the key `prove_bound` in a [`JobSpec`], which cannot gain a field.

use quorate_protocols::rejection::{Code, Rejection};

use super::spec::{BOUNDED_SCHEME, JobSpec};

impl JobSpec {
    /// Returns the job with `prove_bound = true`: each party must prove that its vector is within the job's bound.
    ///
    /// # Errors
    /// [`Code::BadManifest`] if the scheme is not `pad`. [`JobSpec::into_manifest`] checks the other requirements.
    pub fn with_proved_bound(self) -> Result<Self, Rejection> {
        if !["pad", BOUNDED_SCHEME].contains(&self.scheme.as_str()) {
            let why = format!(
                "the bound is not proved with scheme {}; set scheme = \"pad\", or remove prove_bound",
                self.scheme
            );
            return Err(Rejection::new(Code::BadManifest, why));
        }
        Ok(Self { scheme: BOUNDED_SCHEME.to_owned(), ..self })
    }
}
