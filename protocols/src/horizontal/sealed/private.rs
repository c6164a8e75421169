//! Implements what a manifest of private trees says of their noise.

use crate::job::Manifest;
use crate::payload::OpenedSum;
use crate::policy::NoiseSpec;
use crate::workload::boost::private_bins::{count_needed_cases, read_classes};

impl Manifest {
    /// Returns the noise that the parties add. The servers add that of private trees.
    #[doc(hidden)]
    #[must_use]
    pub fn noise_of_parties(&self) -> Option<&NoiseSpec> {
        self.privacy.noise().filter(|_| !self.workload.has_private_trees())
    }

    /// Returns a warning if the `first` result of new private trees counts too few cases for the
    /// job's epsilon.
    #[doc(hidden)]
    #[must_use]
    pub fn warn_of_few_cases(&self, first: &OpenedSum) -> Option<String> {
        (self.workload.has_private_trees() && self.opens_class_rows()).then_some(())?;
        let [negative, positive] = read_classes(first.body.split_last()?.1);
        Some(format!("{}. {}", self.doubt_cases(negative.min(positive))?, Self::CANCEL_ADVICE))
    }

    /// What a running job with too few cases should do.
    #[doc(hidden)]
    pub const CANCEL_ADVICE: &str = "To save the rest of the budget, cancel the job (quorate job cancel); \
        then use more months or parties";

    /// Returns why so many rows of the rarer class are too few for new private trees, if they are.
    #[doc(hidden)]
    #[must_use]
    pub fn doubt_cases(&self, cases: f64) -> Option<String> {
        let is_new = self.workload.has_private_trees() && self.workload.continued().is_none();
        let (noise, rounds) = (self.privacy.noise().filter(|_| is_new)?, self.workload.charges());
        let needed = count_needed_cases(noise.multiplier, rounds);
        (cases < needed).then(|| {
            format!(
                "all parties together have about {cases:.0} rows of the rarer class, but epsilon \
                 {:.2} needs about {needed:.0}, so this model alone will probably be worse than your own",
                noise.epsilon_of(rounds)
            )
        })
    }
}
