//! Whether a manifest is consistent, supported and cannot overflow.

use std::collections::BTreeSet;

use super::MAX_TITLE_BYTES;
use super::manifest::{MANIFEST_VERSION, MAX_AUTHORITIES, MAX_PARTIES, Manifest};
use crate::internal::TreeKind;
use crate::policy::{MAX_NOISED_ROUNDS, Unit, noise};
use crate::registry::{CHECKS, family, label_noise_account};
use crate::rejection::{Code, Rejection};
use crate::round::STEP_PARTIAL;
use crate::wire::{MAX_MESSAGE_BYTES, Name};
use crate::workload::DEFAULT_CODE;

/// Most bytes of a holder's partial decryption, which travels in one message.
const MAX_PARTIAL_BYTES: u64 = MAX_MESSAGE_BYTES as u64 - (64 << 10);

impl Manifest {
    /// The data set that the job's noise is charged to, as authorities and holders keep account; `None`
    /// when it adds none.
    #[must_use]
    pub fn account(&self) -> Option<Name> {
        match label_noise_account(self) {
            Some(account) => account,
            None => self.privacy.noise().map(|noise| noise.data_set.clone()),
        }
    }

    /// Whether the same parties stand behind all sums. Exact sums of one tree's levels are over the same rows: two
    /// that differ in a party would show what it adds.
    #[must_use]
    pub fn has_one_set(&self) -> bool {
        self.workload.has_one_set() && self.noise_of_parties().is_none()
    }

    /// Whether the job opens exact counts of rows. Two such sums show by their difference what a party adds that is in
    /// one of them alone, so all of a job are over one set of parties, whom each knows before it gives its own.
    #[must_use]
    pub fn counts_exactly(&self) -> bool {
        self.workload.counts_rows() && !self.hides_records()
    }

    /// Whether exact counts of rows may be of two parties beside the colluders. Each of the two learns the other's rows.
    #[must_use]
    pub fn shows_lone_party(&self) -> bool {
        let counts = self.workload.counts_rows() || self.workload.holds_out();
        counts && !self.hides_records() && self.noise_divisor() < 2
    }

    /// Whether the tables behind this job's sums need [companions](crate::policy::companions): two sums of parties that
    /// differ in one would show what that one adds. Only noise that hides a whole party prevents this.
    #[must_use]
    pub fn needs_companions(&self) -> bool {
        let of_tables = self.workload.schema().is_some() || self.workload.has_reals();
        let hides_parties = self.privacy.noise().is_some_and(|noise| noise.unit == Unit::Party);
        of_tables && !(hides_parties && self.hides_records())
    }

    /// Whether changes of those tables need companions, too: without noise two sums show a row that only one of them holds.
    #[must_use]
    pub fn shows_changes(&self) -> bool {
        self.workload.schema().is_some() && !self.hides_records()
    }

    /// Whether the manifest is consistent, supported and cannot overflow.
    ///
    /// # Errors
    /// [`Code::BadManifest`] with the reason.
    pub fn check(&self) -> Result<(), Rejection> {
        let bad = |why: String| Err(Rejection::new(Code::BadManifest, why));
        let is_marked = self.has_second_vertical_edition() || self.has_whole_noise();
        if self.version != MANIFEST_VERSION && !is_marked {
            return Err(Rejection::new(Code::UnsupportedVersion, "unknown manifest version"));
        }
        if self.title.len() > MAX_TITLE_BYTES || self.title.contains(char::is_control) {
            return bad(format!(
                "the title has over {MAX_TITLE_BYTES} bytes or a control character; shorten it, and keep it on one line"
            ));
        }
        if !(1..=MAX_AUTHORITIES).contains(&self.authorities.len()) {
            return bad("a job has 1 to 4 authorities".into());
        }
        let sorted = self.authorities.is_sorted_by(|a, b| a.name < b.name);
        let verify: BTreeSet<_> = self.authorities.iter().map(|a| a.verify).collect();
        let exchange: BTreeSet<_> = self.authorities.iter().map(|a| a.exchange).collect();
        if !sorted || verify.len().min(exchange.len()) != self.authorities.len() {
            return bad("authorities must be distinct and sorted by name".into());
        }
        let scheme = self.sum_scheme()?;
        let Some(family) = family(self.protocol) else {
            return bad(format!("unknown protocol {}", self.protocol));
        };
        if scheme.info().family != family {
            return bad(format!("scheme {} belongs to another protocol", scheme.info().name));
        }
        for check in CHECKS {
            check(self)?;
        }
        if self.verified_sum {
            return bad("verified_sum must be false; parties verify totals without it".into());
        }
        if self.k_min < 2 {
            return bad("k_min must be at least 2".into());
        }
        if self.max_parties > MAX_PARTIES || self.floor() > self.max_parties {
            return bad(format!(
                "the minimum number of contributors, max(quorum, k_min + colluders) = {}, must not exceed max_parties = {}, itself at most {MAX_PARTIES}",
                self.floor(),
                self.max_parties
            ));
        }
        let groups = self.workload.groups();
        let of_all = self.workload.has_reals() || self.has_one_set() || groups > 1;
        if of_all && self.quorum != self.max_parties {
            return bad(
                "means, exact trees, Newton's method and groups require all parties, so quorum must equal max_parties".into()
            );
        }
        let is_exact = self.privacy.noise().is_none();
        if is_exact && self.workload.tells_of_few() && self.noise_divisor() < 2 {
            return bad("in a job of two parties each would learn what the other adds to the sums, and some sums cover few rows; let \
             three or more take part besides the colluders, or train a private model"
                .into());
        }
        if groups > 1 && self.max_parties / groups < self.floor() {
            return bad(format!(
                "{groups} groups of {} parties are too small: each needs {} parties. Take fewer groups",
                self.max_parties,
                self.floor()
            ));
        }
        if groups > 1 && self.makes_keys() {
            return bad("groups need a scheme without key holders, such as pad".into());
        }
        if self.noise_divisor() < 1 {
            return bad("the minimum number of contributors must be at least colluders + 2".into());
        }
        let limits = &self.deadlines;
        let day = 24 * 3_600_000;
        if [limits.collect_ms, limits.grace_ms, limits.key_ms].iter().any(|ms| *ms > 30 * day)
            || limits.collect_ms == 0
            || limits.key_ms == 0
            || limits.max_attempts == 0
        {
            return bad("deadlines must be positive and at most 30 days".into());
        }
        if self.workload.fixes_code() && self.code != DEFAULT_CODE {
            return bad("this training has weights of 24 fractional bits and a clip of 64".into());
        }
        self.workload.check().map_err(|e| Rejection::new(Code::BadManifest, e.to_string()))?;
        self.check_privacy()?;
        for round in self.workload.distinct_rounds() {
            let (parties, rows) = (u64::from(self.max_parties), self.workload.max_rows());
            self.payload(round)?
                .check_ring(self.ring, parties, &self.code, rows)
                .map_err(|e| Rejection::new(Code::BadManifest, e.to_string()))?;
            scheme
                .check(&self.shape(round)?)
                .map_err(|e| Rejection::new(Code::BadManifest, e.to_string()))?;
            self.step_bytes(round, 0)?;
            if self.makes_keys() && self.step_bytes(round, STEP_PARTIAL)? > MAX_PARTIAL_BYTES {
                return bad("a partial decryption would exceed 4 MiB; sum fewer values".into());
            }
        }
        self.check_bound()
    }

    /// Checks the manifest of a job that is about to begin: beside [`Manifest::check`] the rules that running jobs of
    /// earlier versions may break.
    ///
    /// # Errors
    /// [`Code::BadManifest`] with the reason and the remedy.
    pub fn check_new(&self) -> Result<(), Rejection> {
        self.check()?;
        self.check_runnable()?;
        if self.privacy.noise().is_some() {
            return Ok(());
        }
        match self.workload.exact_fault(self.floor(), self.colluders) {
            Some(why) => Err(Rejection::new(Code::BadManifest, why)),
            None => Ok(()),
        }
    }

    /// Rejects a training of trees that give rows away. Its stored rounds stay readable.
    ///
    /// # Errors
    /// [`Code::BadManifest`] with the reason and the remedy.
    pub fn check_runnable(&self) -> Result<(), Rejection> {
        let Some(risk) = self.workload.tree_kind().and_then(TreeKind::describe_replaced) else {
            return Ok(());
        };
        Err(Rejection::new(Code::BadManifest, format!("{risk}; train a new model")))
    }

    fn check_privacy(&self) -> Result<(), Rejection> {
        let bad = |why: &str| Err(Rejection::new(Code::BadManifest, why));
        let Some(noise) = self.noise_of_rounds() else {
            return Ok(());
        };
        if let Some(fault) = noise.fault() {
            return bad(fault);
        }
        if let Some(fault) = noise::fault(&self.workload, noise) {
            return bad(fault);
        }
        if !noise::can_be_drawn(self) {
            return bad("noise of this size cannot be drawn: raise epsilon or take fewer rounds");
        }
        let rounds = self.workload.charges();
        if rounds > MAX_NOISED_ROUNDS {
            return bad("a job with noise has at most 10,000 rounds");
        }
        let epsilon = noise.epsilon_of(rounds);
        if epsilon > noise.epsilon {
            return bad(&format!(
                "{rounds} rounds cost epsilon {epsilon:.4} at delta {:e}, over the budget of {}: raise \
                 the noise multiplier or take fewer rounds",
                noise.delta, noise.epsilon
            ));
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use quorate_crypto::keys::{ExchangeKey, VerifyKey};

    use super::*;
    use crate::job::AuthorityKey;
    use crate::workload::{
        BayesSpec, Column, ColumnKind, JobTerms, ModelSpec, Robust, RobustBy, RobustSpec, Schema,
        TrainSpec, Workload,
    };

    fn schema() -> Schema {
        let kind = ColumnKind::Numeric { offset: 0.0, scale_log2: 0 };
        let columns = vec![Column { name: "x".into(), kind }];
        Schema { columns, target: "t".into(), classes: vec!["0".into(), "1".into()] }
    }

    fn job(workload: impl Into<Workload>, parties: u32, colluders: u32) -> Manifest {
        let name = |text| Name::new(text).unwrap();
        let (verify, exchange) = (VerifyKey([1; 32]), ExchangeKey([1; 32]));
        let authority = AuthorityKey { name: name("a"), epoch: 0, verify, exchange };
        let protocol = crate::hybrid_alpha::PROTOCOL_ID;
        let plain = Manifest::plain(name("t"), verify, vec![authority], protocol, workload.into());
        Manifest { max_parties: parties, quorum: parties, colluders, ..plain }
    }

    /// Of two other parties the norms and their squares are the parties' own.
    #[test]
    fn a_new_job_by_legato_needs_four_parties_beside_the_colluders() {
        let legato = |parties, colluders| {
            let train = TrainSpec::default_for(schema(), ModelSpec::LOGISTIC);
            let robust = Robust { by: RobustBy::Legato, ..Robust::of_groups(1) };
            job(RobustSpec { train, robust }, parties, colluders)
        };
        for (parties, colluders) in [(3, 0), (4, 1), (5, 2)] {
            let job = legato(parties, colluders);
            // One that runs already goes on.
            assert_eq!(job.check(), Ok(()));
            let why = job.check_new().unwrap_err().detail;
            assert!(why.contains(&format!("quorum to at least {}", colluders + 4)), "{why}");
            assert_eq!(legato(colluders + 4, colluders).check_new(), Ok(()));
        }
    }

    #[test]
    fn a_new_job_takes_a_thousand_rows_of_a_table() {
        let mut spec = BayesSpec::default_for(schema());
        spec.table.max_rows = 5;
        let old = job(spec.clone(), 3, 0);
        assert_eq!(old.check(), Ok(()));
        assert!(old.check_new().unwrap_err().detail.contains("max_rows is 5"));
        let settled = Workload::Bayes(spec.clone()).settled(&JobTerms::default());
        assert_eq!(settled.max_table_rows(), 1000);
        assert_eq!(job(settled, 3, 0).check_new(), Ok(()));
        spec.table.max_rows = 5000;
        assert_eq!(Workload::Bayes(spec).settled(&JobTerms::default()).max_table_rows(), 5000);
        // Other bounds are no draws from a table.
        let mean = crate::workload::AverageSpec { dim: 3, rounds: 1, max_rows: 1 };
        assert_eq!(Workload::Average(mean).settled(&JobTerms::default()).max_rows(), 1);
        assert_eq!(job(mean, 3, 0).check_new(), Ok(()));
    }
}
