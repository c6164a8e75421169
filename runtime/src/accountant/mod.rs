//! The ledgers of a store, changed in the commit that a charge belongs to.
//!
//! A data set has a small record of its totals, which decide about every charge, and one record for each
//! job with the rounds it was charged: what a charge costs does not grow with the jobs before it. A record
//! of the older form, with all jobs in one, is read as well, and its data set's next charge divides it.

mod books;
pub(crate) mod limit;
pub(crate) mod terms;

use std::collections::BTreeMap;
use std::sync::PoisonError;

use quorate_crypto::merkle::Hash;
use quorate_protocols::internal::BudgetLimit;
use quorate_protocols::machine::Output;
use quorate_protocols::policy::{
    BudgetAccount, Charge, JobCharges, MOST_EPSILON, OWNER_DELTA, PrivacyBudget, Spent,
};
use quorate_protocols::rejection::{Code, Rejection};
use quorate_protocols::wire::{Name, decode_own, encode};
use tokio::sync::{Mutex, MutexGuard};

use crate::store::{Batch, Store, StoreError};
pub use books::Books;
use terms::ChargeTerms;

/// Kind of the records with the totals of data sets, by name.
const LEDGER: &str = "ledger";
/// Kind of the records with what each job was charged, by data set and job.
const JOB: &str = "ledger-job";
/// Kind of the records with the charges of each job, for programs that read a store's folder.
pub const JOB_CHARGES: &str = JOB;
/// Before the totals. Read as the one record of all jobs, it announces more jobs than can follow: a
/// version that knows no totals fails on them instead of beginning a fresh account.
const TOTALS: [u8; 10] = [0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0x01];

/// All ledgers of one store.
#[derive(Debug, Default)]
pub struct Accountant {
    /// Two jobs may charge one data set at the same time.
    turn: Mutex<()>,
    /// The most epsilon that any data set may spend here, whatever its jobs say.
    limit: Option<f64>,
    /// Keeps all accounts under this name, whatever data set a job names.
    data_set: Option<Name>,
    /// Jobs for which the owner has named another of its data sets.
    assigned: std::sync::Mutex<BTreeMap<Hash, Name>>,
    /// The further data sets whose rows a job counts: the other months of a trailing window.
    windows: std::sync::Mutex<BTreeMap<Hash, Vec<Name>>>,
    /// What the owner's rules make jobs pay.
    terms: std::sync::Mutex<BTreeMap<Hash, ChargeTerms>>,
    /// Whether the default limit also binds the labels of vertical jobs.
    requires_noise: bool,
    /// Whether only jobs with terms can be charged.
    requires_terms: bool,
}

/// Why a step was not charged.
#[derive(Debug, thiserror::Error)]
pub enum BudgetError {
    /// The budget is spent.
    #[error(transparent)]
    Refused(#[from] Rejection),
    /// The store failed.
    #[error(transparent)]
    Store(#[from] StoreError),
}

/// The turn of one step: held until its batch is committed.
#[derive(Debug)]
pub struct BudgetLock<'a>(#[expect(dead_code, reason = "held, not read")] MutexGuard<'a, ()>);

impl Accountant {
    /// Ledgers with an owner's own limit, and the owner's own name for its data.
    #[must_use]
    pub fn new(limit: Option<f64>, data_set: Option<Name>) -> Self {
        Self { limit, data_set, ..Self::default() }
    }

    /// Returns ledgers that reject every charge of a job that is not [bound](Self::bind) to terms. A party's budgets are part of
    /// these terms, so no job can get past them.
    #[doc(hidden)]
    #[must_use]
    pub fn requiring_terms(self) -> Self {
        Self { requires_terms: true, ..self }
    }

    /// The owner's own limit.
    #[must_use]
    pub const fn limit(&self) -> Option<f64> {
        self.limit
    }

    /// Returns the owner's limit, or the default for a job that sets no total itself.
    async fn choose_limit(
        &self,
        store: &Store,
        charge: &Charge,
    ) -> Result<Option<f64>, StoreError> {
        if let Some(name) = self.find_assigned(charge) {
            let own = limit::read_limit(store, name.as_str()).await?.map(|own| own.epsilon);
            let default = self.find_terms(charge).default_limit.unwrap_or(MOST_EPSILON);
            return Ok(own.into_iter().chain(self.limit).reduce(f64::min).or(Some(default)));
        }
        let has_default = match BudgetLimit::of(&charge.noise) {
            BudgetLimit::SetByOwner => true,
            // Released vertical jobs had no limit, and cannot be told from new ones.
            BudgetLimit::SetByJob(total) => total.is_infinite() && self.requires_noise,
        };
        let default = self.find_terms(charge).default_limit;
        Ok(self.limit.or(default).or(has_default.then_some(MOST_EPSILON)))
    }

    /// Charges a job's further rounds on these terms, for as long as this value lives.
    #[doc(hidden)]
    pub fn bind(&self, job: Hash, terms: ChargeTerms) {
        self.terms.lock().unwrap_or_else(PoisonError::into_inner).insert(job, terms);
    }

    /// Charges the rounds that a protocol books under its own `alias` on the terms of their `job`, if that has any.
    #[doc(hidden)]
    pub fn bind_alias(&self, alias: Hash, job: &Hash) {
        let mut all = self.terms.lock().unwrap_or_else(PoisonError::into_inner);
        let terms = all.get(job).cloned();
        all.extend(terms.map(|terms| (alias, terms)));
    }

    fn has_terms(&self, charge: &Charge) -> bool {
        self.terms.lock().unwrap_or_else(PoisonError::into_inner).contains_key(&charge.job)
    }

    fn find_terms(&self, charge: &Charge) -> ChargeTerms {
        let all = self.terms.lock().unwrap_or_else(PoisonError::into_inner);
        all.get(&charge.job).cloned().unwrap_or_default()
    }

    /// Charges a job's further rounds to a data set of the owner, for as long as this value lives. The lower of that data set's limit
    /// and the usual one binds the job, or else the default, whatever total the job sets itself.
    #[doc(hidden)]
    pub fn assign(&self, job: Hash, data_set: Name) {
        self.assigned.lock().unwrap_or_else(PoisonError::into_inner).insert(job, data_set);
    }

    /// Charges a job's further rounds to these data sets too, for as long as this value lives.
    #[doc(hidden)]
    pub fn widen(&self, job: Hash, data_sets: Vec<Name>) {
        self.windows.lock().unwrap_or_else(PoisonError::into_inner).insert(job, data_sets);
    }

    /// Returns the data sets that pay for a charge.
    fn list_payers(&self, charge: &Charge) -> Vec<Name> {
        let budgets = self.find_terms(charge).budgets;
        if !budgets.is_empty() {
            return budgets.into_iter().map(|budget| budget.name).collect();
        }
        let windows = self.windows.lock().unwrap_or_else(PoisonError::into_inner);
        let others = windows.get(&charge.job).into_iter().flatten().cloned();
        [self.key(charge)].into_iter().chain(others).collect()
    }

    /// Charges one account on the job's terms.
    async fn charge(
        &self,
        store: &Store,
        book: &mut BudgetEntry,
        charge: &Charge,
    ) -> Result<(), BudgetError> {
        if self.requires_terms && !self.has_terms(charge) {
            let why = "the owner's rules have not priced this job; join it again";
            return Err(Rejection::new(Code::BudgetSpent, why).into());
        }
        let terms = self.find_terms(charge);
        let charge = terms.price(charge);
        let charged = match terms.budgets.iter().find(|budget| budget.name == book.name) {
            None => self.charge_data_set(store, book, &charge).await,
            Some(budget) => {
                let before = book.count_rho();
                let charged = book.charge(store, &charge, None).await;
                charged.and_then(|()| Ok(budget.check(before, book.count_rho())?))
            }
        };
        charged.map_err(|error| match error {
            BudgetError::Refused(rejection) => terms.explain(rejection).into(),
            error @ BudgetError::Store(_) => error,
        })
    }

    /// Charges one data set. Another month of a window keeps its own limit, if it has one.
    async fn charge_data_set(
        &self,
        store: &Store,
        book: &mut BudgetEntry,
        charge: &Charge,
    ) -> Result<(), BudgetError> {
        let limit = self.choose_limit(store, charge).await?;
        if book.name == self.key(charge) {
            return book.charge(store, charge, limit).await;
        }
        let own = limit::read_limit(store, book.name.as_str()).await?.map(|own| own.epsilon);
        match book.charge(store, charge, own.or(limit)).await {
            Err(BudgetError::Refused(Rejection { code, detail, .. })) => {
                let detail = format!("the table has rows of {}, for which {detail}", book.name);
                Err(Rejection::new(code, detail).into())
            }
            charged => charged,
        }
    }

    fn find_assigned(&self, charge: &Charge) -> Option<Name> {
        self.assigned.lock().unwrap_or_else(PoisonError::into_inner).get(&charge.job).cloned()
    }

    fn key(&self, charge: &Charge) -> Name {
        let own = self.find_assigned(charge).or_else(|| self.data_set.clone());
        own.unwrap_or_else(|| charge.noise.data_set.clone())
    }

    /// Applies the charges and refunds among `outputs`: the changed ledgers join `batch`, which must
    /// be committed while the turn is held. `None` when there was nothing to do.
    ///
    /// # Errors
    /// [`BudgetError::Refused`] when a budget would be passed: then nothing may be committed.
    pub async fn settle<M: Sync, W: Sync>(
        &self,
        store: &Store,
        outputs: &[Output<M, W>],
        mut batch: Batch,
    ) -> Result<(Batch, Option<BudgetLock<'_>>), BudgetError> {
        let concerned =
            |output: &&Output<M, W>| matches!(output, Output::Charge(_) | Output::Refund(_));
        if !outputs.iter().any(|output| concerned(&output)) {
            return Ok((batch, None));
        }
        let turn = self.turn.lock().await;
        let mut books = BTreeMap::new();
        for output in outputs {
            let (Output::Charge(charge) | Output::Refund(charge)) = output else {
                continue;
            };
            for name in self.list_payers(charge) {
                let mut book = match books.remove(&name) {
                    Some(book) => book,
                    None => BudgetEntry::load(store, &name).await?,
                };
                match output {
                    Output::Charge(_) => {
                        let terms = self.find_terms(charge);
                        if terms.factor.is_some() {
                            book.reprice(store, &terms.price(charge)).await?;
                        }
                        self.charge(store, &mut book, charge).await?;
                    }
                    _ => book.refund(store, charge).await?,
                }
                books.insert(name, book);
            }
        }
        for book in books.values() {
            batch = book.write(batch);
        }
        Ok((batch, Some(BudgetLock(turn))))
    }

    /// Whether a charge could be taken now, so that work for a refused one is not begun.
    ///
    /// # Errors
    /// As [`Accountant::settle`].
    pub async fn check(&self, store: &Store, charge: &Charge) -> Result<(), BudgetError> {
        for name in self.list_payers(charge) {
            self.charge(store, &mut BudgetEntry::load(store, &name).await?, charge).await?;
        }
        Ok(())
    }

    /// Returns whether the account of any data set has an entry for `job`, even one without rounds.
    ///
    /// # Errors
    /// Failures of the store.
    pub async fn has_entry(store: &Store, job: &Hash) -> Result<bool, StoreError> {
        for name in store.list_keys(LEDGER, "").await? {
            let name = Name::new(&name).map_err(|_| StoreError::BadNumber)?;
            let account = BudgetEntry::load(store, &name).await?;
            if account.job(store, job).await?.is_some() {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// What was spent on each data set, at `delta`.
    ///
    /// # Errors
    /// Failures of the store.
    pub async fn spent(store: &Store, delta: f64) -> Result<Vec<Spent>, StoreError> {
        let records = store.list_records(LEDGER, "").await?;
        let read = |(name, bytes): (String, Vec<u8>)| {
            let name = Name::new(&name).map_err(|_| StoreError::BadNumber)?;
            let account = match BudgetRecord::parse(&bytes)? {
                BudgetRecord::Totals(account) => account,
                BudgetRecord::Whole(ledger) => BudgetAccount::of(ledger.into_jobs().values()),
            };
            Ok(account.spent(name, delta))
        };
        records.into_iter().map(read).collect()
    }
}

/// What a data set's record holds.
enum BudgetRecord {
    Totals(BudgetAccount),
    /// All jobs: the older form.
    Whole(PrivacyBudget),
}

impl BudgetRecord {
    fn parse(bytes: &[u8]) -> Result<Self, StoreError> {
        let read = match bytes.strip_prefix(&TOTALS) {
            Some(totals) => decode_own(totals).map(Self::Totals),
            None => decode_own(bytes).map(Self::Whole),
        };
        read.map_err(|_| StoreError::BadNumber)
    }
}

/// One data set during a step.
struct BudgetEntry {
    name: Name,
    account: BudgetAccount,
    /// Jobs that are read or changed so far.
    jobs: BTreeMap<Hash, JobCharges>,
    /// Whether there is anything to write.
    changed: bool,
}

impl BudgetEntry {
    async fn load(store: &Store, name: &Name) -> Result<Self, StoreError> {
        let (account, jobs) = match store.get_record(LEDGER, name.as_str()).await? {
            None => Default::default(),
            Some(bytes) => match BudgetRecord::parse(&bytes)? {
                BudgetRecord::Totals(account) => (account, BTreeMap::new()),
                BudgetRecord::Whole(ledger) => {
                    let jobs = ledger.into_jobs();
                    (BudgetAccount::of(jobs.values()), jobs)
                }
            },
        };
        Ok(Self { name: name.clone(), account, jobs, changed: false })
    }

    fn job_key(&self, job: &Hash) -> String {
        format!("{}/{job}", self.name)
    }

    /// What a job was charged so far.
    async fn job(&self, store: &Store, job: &Hash) -> Result<Option<JobCharges>, StoreError> {
        if let Some(known) = self.jobs.get(job) {
            return Ok(Some(known.clone()));
        }
        let record = store.get_record(JOB, &self.job_key(job)).await?;
        record.map(|bytes| charges(&bytes)).transpose()
    }

    async fn charge(
        &mut self,
        store: &Store,
        charge: &Charge,
        limit: Option<f64>,
    ) -> Result<(), BudgetError> {
        if self.account.is_short() {
            self.recount(store).await?;
        }
        let known = self.job(store, &charge.job).await?;
        // A rejection must name this account, which a party calls otherwise than the job does.
        let mut charge = charge.clone();
        charge.noise.data_set = self.name.clone();
        if let Some(job) = self.account.charge(known.as_ref(), &charge, limit)? {
            self.jobs.insert(charge.job, job);
            self.changed = true;
        }
        Ok(())
    }

    fn count_rho(&self) -> f64 {
        self.account.spent(self.name.clone(), OWNER_DELTA).rho
    }

    /// Raises the cost of a job's rounds to that of `charge`, if the job began on cheaper terms.
    async fn reprice(&mut self, store: &Store, charge: &Charge) -> Result<(), StoreError> {
        let Some(known) = self.job(store, &charge.job).await? else { return Ok(()) };
        let mut raised = known.clone();
        raised.merge(&JobCharges::in_full(&charge.noise, []));
        if raised != known {
            self.jobs.insert(charge.job, raised);
            self.changed = true;
            self.recount(store).await?;
        }
        Ok(())
    }

    async fn refund(&mut self, store: &Store, charge: &Charge) -> Result<(), StoreError> {
        if let Some(mut job) = self.job(store, &charge.job).await? {
            self.account.refund(&mut job, charge.round);
            self.jobs.insert(charge.job, job);
            self.changed = true;
        }
        Ok(())
    }

    /// Makes the totals again from all jobs: after many refunds only.
    async fn recount(&mut self, store: &Store) -> Result<(), StoreError> {
        let mut all = BTreeMap::new();
        for (key, bytes) in store.list_records(JOB, &format!("{}/", self.name)).await? {
            all.insert(key, charges(&bytes)?);
        }
        let changed = self.jobs.iter().map(|(job, charges)| (self.job_key(job), charges.clone()));
        all.extend(changed);
        self.account = BudgetAccount::of(all.values());
        Ok(())
    }

    fn write(&self, mut batch: Batch) -> Batch {
        if !self.changed {
            return batch;
        }
        for (job, charges) in &self.jobs {
            let key = self.job_key(job);
            batch = match charges.is_empty() {
                true => batch.del_record(JOB, &key),
                false => batch.put_record(JOB, &key, encode(charges)),
            };
        }
        batch.put_record(LEDGER, self.name.as_str(), totals(&self.account))
    }
}

fn totals(account: &BudgetAccount) -> Vec<u8> {
    [&TOTALS[..], &encode(account)].concat()
}

fn charges(bytes: &[u8]) -> Result<JobCharges, StoreError> {
    decode_own(bytes).map_err(|_| StoreError::BadNumber)
}

#[cfg(test)]
mod tests {
    use quorate_crypto::merkle::Hash;
    use quorate_protocols::policy::{Mechanism, NoiseSpec, Unit};

    use super::*;

    type Out = Output<(), ()>;

    /// Epsilon of `rounds` rounds of `charge`, by the job's own arithmetic.
    fn epsilon(rounds: u32) -> f64 {
        charge(0, 0, 1.0).noise.epsilon_of(rounds)
    }

    fn charge(job: u8, round: u32, epsilon: f64) -> Charge {
        let noise = NoiseSpec {
            unit: Unit::Record,
            mechanism: Mechanism::Gaussian,
            multiplier: 20.0,
            clip: 1.0,
            epsilon,
            delta: 1e-6,
            data_set: Name::new(if job.is_multiple_of(2) { "even" } else { "odd" }).unwrap(),
        };
        Charge { job: Hash([job; 32]), round, noise }
    }

    async fn store() -> (tempfile::TempDir, Store) {
        let dir = tempfile::tempdir().unwrap();
        let store = Store::open(dir.path()).await.unwrap();
        (dir, store)
    }

    #[tokio::test]
    async fn a_party_charges_no_job_that_its_rules_have_not_priced() {
        let (_dir, store) = store().await;
        let accountant = Accountant::new(None, None).requiring_terms();
        let round = [Out::Charge(charge(0, 0, 1.0))];
        assert_eq!(settle(&accountant, &store, &round).await.unwrap_err().code, Code::BudgetSpent);
        assert!(Accountant::spent(&store, 1e-6).await.unwrap().is_empty());
        accountant.bind(Hash([0; 32]), ChargeTerms::default());
        settle(&accountant, &store, &round).await.unwrap();
    }

    /// Settles and commits, as a driver does.
    async fn settle(
        accountant: &Accountant,
        store: &Store,
        outputs: &[Out],
    ) -> Result<(), Rejection> {
        match accountant.settle(store, outputs, Batch::new()).await {
            Ok((batch, turn)) => {
                store.commit(batch).await.unwrap();
                drop(turn);
                Ok(())
            }
            Err(BudgetError::Refused(rejection)) => Err(rejection),
            Err(error) => panic!("{error}"),
        }
    }

    async fn rounds(store: &Store) -> Vec<(String, u64)> {
        let spent = Accountant::spent(store, 1e-6).await.unwrap();
        spent.iter().map(|s| (s.data_set.to_string(), s.rounds)).collect()
    }

    #[tokio::test]
    async fn a_budget_is_spent_once_and_stays_spent() {
        let (dir, store) = store().await;
        // Room for two rounds and not for three.
        let limit = (epsilon(2) + epsilon(3)) / 2.0;
        let accountant = Accountant::new(Some(limit), Some(Name::new("mine").unwrap()));
        for round in [0, 1, 1, 0] {
            let step = [Out::Charge(charge(1, round, 1e6))];
            settle(&accountant, &store, &step).await.unwrap();
        }
        let past = charge(2, 0, 1e6);
        let refused = accountant.check(&store, &past).await.unwrap_err();
        assert!(matches!(refused, BudgetError::Refused(r) if r.code == Code::BudgetSpent));
        let refused = settle(&accountant, &store, &[Out::Charge(past.clone())]).await.unwrap_err();
        assert_eq!(refused.code, Code::BudgetSpent);
        assert_eq!(rounds(&store).await, [("mine".to_owned(), 2)]);
        // A restart changes nothing, and a larger limit of the owner's frees only what it adds.
        store.close().await;
        let store = Store::open(dir.path()).await.unwrap();
        let accountant = Accountant::new(Some(limit), Some(Name::new("mine").unwrap()));
        assert!(settle(&accountant, &store, &[Out::Charge(past.clone())]).await.is_err());
        assert!(accountant.check(&store, &charge(1, 1, 1e6)).await.is_ok(), "charged before");
        let spent = Accountant::spent(&store, 1e-6).await.unwrap();
        assert!((spent[0].zcdp - epsilon(2)).abs() < 1e-9);
        // The job's own epsilon binds where the owner sets none.
        let open = Accountant::new(None, Some(Name::new("mine").unwrap()));
        assert!(open.check(&store, &charge(2, 0, limit)).await.is_err());
        assert!(open.check(&store, &charge(2, 0, epsilon(3) * 1.001)).await.is_ok());
    }

    #[tokio::test]
    async fn an_assigned_job_keeps_to_the_limit_of_its_data_set() {
        let (_dir, store) = store().await;
        let (accountant, week) = (Accountant::new(None, None), Name::new("week").unwrap());
        let (usual, mut exact) = (charge(1, 0, 1e6), charge(2, 0, 1e6));
        exact.noise.multiplier = 0.01;
        assert!(accountant.check(&store, &exact).await.is_ok());
        [&usual, &exact].iter().for_each(|own| accountant.assign(own.job, week.clone()));
        assert!(accountant.check(&store, &exact).await.is_err());
        assert!(accountant.check(&store, &usual).await.is_ok());
        limit::fix_limit(&store, &week, epsilon(1) / 2.0).await.unwrap();
        assert!(accountant.check(&store, &usual).await.is_err());
        limit::close_limits(&store).await.unwrap();
        assert!(accountant.check(&store, &usual).await.is_err());
    }

    #[tokio::test]
    async fn a_limit_reopens_only_its_own_count_of_trainings_until_the_next_restore() {
        let (_dir, store) = store().await;
        let cards = Name::new("cards").unwrap();
        let is_closed = async |name| limit::has_lost_trainings(&store, name).await.unwrap();
        limit::fix_limit(&store, &cards, 1.0).await.unwrap();
        assert!(!is_closed("loans").await);
        for _ in 0..2 {
            limit::close_limits(&store).await.unwrap();
            assert!(is_closed("cards").await);
            limit::fix_limit(&store, &cards, 1.0).await.unwrap();
            assert!(!is_closed("cards").await && is_closed("loans").await);
        }
    }

    #[tokio::test]
    async fn a_window_is_charged_to_all_its_months_or_to_none() {
        let (_dir, store) = store().await;
        let [may, june] = ["2026-05", "2026-06"].map(|name| Name::new(name).unwrap());
        let accountant = Accountant::new(None, Some(june));
        limit::fix_limit(&store, &may, (epsilon(1) + epsilon(2)) / 2.0).await.unwrap();
        accountant.widen(Hash([1; 32]), vec![may]);
        settle(&accountant, &store, &[Out::Charge(charge(1, 0, 1e6))]).await.unwrap();
        let refused = settle(&accountant, &store, &[Out::Charge(charge(1, 1, 1e6))]).await;
        assert!(refused.unwrap_err().detail.starts_with("the table has rows of 2026-05"));
        settle(&accountant, &store, &[Out::Charge(charge(2, 0, 1e6))]).await.unwrap();
        assert_eq!(rounds(&store).await, [("2026-05".to_owned(), 1), ("2026-06".to_owned(), 2)]);
    }

    #[tokio::test]
    async fn jobs_that_set_no_total_stop_at_the_default_or_at_the_owners_limit() {
        // At delta 1e-6, three such jobs cost epsilon 9.8 and four 11.7. Their own delta would admit five.
        for (limit, requires_noise, total, expected) in [
            (None, false, BudgetLimit::SetByOwner.encode(), 3),
            (Some(12.0), false, BudgetLimit::SetByOwner.encode(), 4),
            (None, true, f64::INFINITY, 3),
            (None, false, f64::INFINITY, 6),
            (None, true, 1e6, 6),
        ] {
            let (_dir, store) = store().await;
            let accountant =
                limit::open_accountant(&store, limit, None, requires_noise).await.unwrap();
            let mut taken = 0;
            for job in 0..6 {
                let mut charge = charge(2 * job, 0, total);
                (charge.noise.multiplier, charge.noise.delta) = (1.0, 1e-3);
                taken +=
                    u32::from(settle(&accountant, &store, &[Out::Charge(charge)]).await.is_ok());
            }
            assert_eq!(taken, expected, "{limit:?} {requires_noise} {total}");
        }
    }

    #[tokio::test]
    async fn a_limit_is_remembered_and_a_flag_cannot_raise_a_fixed_one() {
        let (_dir, store) = store().await;
        let [mine, other] = ["mine", "other"].map(|name| Name::new(name).unwrap());
        let open = async |flag, name: &Name| {
            limit::open_accountant(&store, flag, Some(name.clone()), false).await.unwrap().limit()
        };
        assert_eq!(open(None, &mine).await, None);
        assert_eq!([open(Some(2.0), &mine).await, open(None, &mine).await], [Some(2.0); 2]);
        assert_eq!([open(Some(3.0), &mine).await, open(None, &mine).await], [Some(3.0); 2]);
        assert_eq!(open(None, &other).await, None);
        limit::fix_limit(&store, &mine, 5.0).await.unwrap();
        assert_eq!([open(None, &mine).await, open(Some(6.0), &mine).await], [Some(5.0); 2]);
        assert_eq!([open(Some(4.0), &mine).await, open(Some(5.0), &mine).await], [Some(4.0); 2]);
        let listed = limit::list_limits(&store).await.unwrap();
        assert_eq!(listed, BTreeMap::from([("mine".to_owned(), 4.0)]));
    }

    #[tokio::test]
    async fn a_refund_makes_room_again() {
        let (_dir, store) = store().await;
        let accountant = Accountant::new(Some((epsilon(1) + epsilon(2)) / 2.0), None);
        settle(&accountant, &store, &[Out::Charge(charge(1, 0, 1e6))]).await.unwrap();
        assert!(settle(&accountant, &store, &[Out::Charge(charge(3, 0, 1e6))]).await.is_err());
        // Another data set has an account of its own.
        settle(&accountant, &store, &[Out::Charge(charge(2, 0, 1e6))]).await.unwrap();
        settle(&accountant, &store, &[Out::Refund(charge(1, 0, 1e6))]).await.unwrap();
        settle(&accountant, &store, &[Out::Charge(charge(3, 0, 1e6))]).await.unwrap();
        assert_eq!(rounds(&store).await, [("even".to_owned(), 1), ("odd".to_owned(), 1)]);
    }

    /// A record as version 0.1 left it in the middle of a job: three rounds, and a promise of epsilon 200.
    const OLDER: &str = "01a0e6568bb037005f5ce5ab8aa2865ae4f1e1c8f7b4390c576becc0d6ce4456f2d9bfe3cf\
                         b4e203000300010200000000000069408dedb5a0f7c6b03e";

    #[tokio::test]
    async fn an_older_record_is_read_and_divided_by_the_next_charge() {
        let (_dir, store) = store().await;
        let older = hex::decode(OLDER).unwrap();
        let put = Batch::new().put_record(LEDGER, "even", older.clone());
        store.commit(put).await.unwrap();
        assert_eq!(rounds(&store).await, [("even".to_owned(), 3)]);
        let before = Accountant::spent(&store, 1e-6).await.unwrap().remove(0);
        let own = postcard::from_bytes::<PrivacyBudget>(&older).unwrap();
        assert_eq!(own.spent(before.data_set.clone(), 1e-6), before);
        let job = *own.into_jobs().keys().next().unwrap();
        let accountant = Accountant::new(None, None);
        // Past its promise nothing is charged, and nothing written.
        let mut past = charge(2, 0, 1e6);
        past.noise.multiplier = 0.05;
        assert!(settle(&accountant, &store, &[Out::Charge(past)]).await.is_err());
        assert_eq!(store.get_record(LEDGER, "even").await.unwrap(), Some(older.clone()));
        // A round that it was charged costs nothing; a new one joins it.
        let of_older = |round| Charge { job, ..charge(2, round, 1e6) };
        settle(&accountant, &store, &[Out::Charge(of_older(1))]).await.unwrap();
        assert_eq!(store.get_record(LEDGER, "even").await.unwrap(), Some(older));
        settle(&accountant, &store, &[Out::Charge(charge(2, 0, 1e6))]).await.unwrap();
        assert_eq!(store.list_keys(JOB, "even/").await.unwrap().len(), 2);
        assert_eq!(rounds(&store).await, [("even".to_owned(), 4)]);
        settle(&accountant, &store, &[Out::Charge(of_older(1))]).await.unwrap();
        settle(&accountant, &store, &[Out::Refund(charge(2, 0, 1e6))]).await.unwrap();
        assert_eq!(Accountant::spent(&store, 1e-6).await.unwrap(), [before]);
        // A version that knows the older form alone stops at the new one.
        let newer = store.get_record(LEDGER, "even").await.unwrap().unwrap();
        assert!(postcard::from_bytes::<PrivacyBudget>(&newer).is_err());
    }

    /// Steps of a machine may charge several rounds at once, and what is written does not grow with the
    /// jobs before.
    #[tokio::test]
    async fn a_charge_writes_two_small_records_after_many_jobs() {
        let (_dir, store) = store().await;
        let accountant = Accountant::new(None, None);
        let noise = |job: u8| Charge {
            noise: NoiseSpec { multiplier: 1e4, ..charge(0, 0, 1e6).noise },
            ..charge(job, 0, 1e6)
        };
        let all: Vec<Out> = (0..=255).map(|job| Out::Charge(noise(job))).collect();
        settle(&accountant, &store, &all).await.unwrap();
        assert_eq!(rounds(&store).await, [("even".to_owned(), 256)]);
        let next = Charge { round: 1, ..noise(9) };
        let (batch, turn) =
            accountant.settle(&store, &[Out::Charge(next)], Batch::new()).await.unwrap();
        store.commit(batch).await.unwrap();
        drop(turn);
        let totals = store.get_record(LEDGER, "even").await.unwrap().unwrap();
        assert!(totals.len() < 100, "{} bytes", totals.len());
        assert_eq!(rounds(&store).await, [("even".to_owned(), 257)]);
    }

    #[tokio::test]
    async fn jobs_at_once_share_one_account() {
        let (_dir, store) = store().await;
        let accountant = Accountant::new(Some((epsilon(5) + epsilon(6)) / 2.0), None);
        let steps = (0..10).map(|job: u8| {
            let (accountant, store) = (&accountant, &store);
            async move {
                let step = [Out::Charge(charge(2 * job, 0, 1e6))];
                settle(accountant, store, &step).await.is_ok()
            }
        });
        let taken = futures_util::future::join_all(steps).await;
        assert_eq!(taken.iter().filter(|taken| **taken).count(), 5);
        assert_eq!(rounds(&store).await, [("even".to_owned(), 5)]);
    }
}
