//! Implements the owner's limit on sealed trainings, each of which leaks more of the same rows.
//!
//! The count follows from the [history](super::history) of the data set, which forgets a job once
//! every authority confirms that it has opened nothing.

use std::collections::{BTreeMap, BTreeSet};

use quorate_models::internal::Remark;
use quorate_protocols::rejection::{Code, Rejection};
use quorate_protocols::round::party::PartyJob;
use quorate_protocols::stored::Stored as _;
use quorate_protocols::wire::decode_own;
use quorate_runtime::internal::has_lost_trainings;

use super::history::{DataSetHistory, HISTORY, list_sealed_jobs};
use super::{MONTHS, TableMemory};
use crate::party::{MACHINE, PartyError};

const RISK: &str = "With each training, a party that invents rows can rebuild more of your rare \
                    rows, and only private trees (--epsilon) bound that";
/// The count above which a party without a limit warns. Fewer trainings leak too.
const WARNING_THRESHOLD: u32 = 10;

impl TableMemory {
    /// Checks a job that counts `own` times, after the `earlier` sealed jobs on its table. Returns
    /// a warning if there are many, and no limit.
    pub(super) async fn check_trainings(
        &self,
        earlier: &[&str],
        own: u64,
    ) -> anyhow::Result<Option<Remark>> {
        if own == 0 {
            return Ok(None);
        }
        if self.most_trainings.is_some() && has_lost_trainings(&self.store, &self.data_set).await? {
            let why = format!(
                "this store is an older copy, so its count of sealed trainings may be too low; \
                 lower --max-sealed-trainings by the later trainings, and confirm that with \
                 `quorate party budget --data-set {} --limit EPSILON`",
                self.data_set
            );
            return Err(PartyError::from(Rejection::new(Code::BudgetSpent, why)).into());
        }
        let mut spent = 0;
        for job in earlier {
            spent += self.count_job(job).await?;
        }
        let most = self.most_trainings.unwrap_or(WARNING_THRESHOLD);
        if spent + own <= u64::from(most) {
            return Ok(None);
        }
        let count = format!(
            "data set {} has had {spent} sealed trainings since its last large change, and this job \
             counts as {own} (one for 3,200 leaves, or for 1,000 levels of trees)",
            self.data_set
        );
        if self.most_trainings.is_none() {
            let text = format!(
                "{count}. {RISK}; to slow it, set --max-sealed-trainings {WARNING_THRESHOLD}"
            );
            return Ok(Some(Remark::warning(text)));
        }
        let why = format!(
            "{count}, but --max-sealed-trainings is {most}. {RISK}. Wait until 300 rows with a label \
             are added or removed, ask for fewer trees, or raise the limit"
        );
        Err(PartyError::from(Rejection::new(Code::BudgetSpent, why)).into())
    }

    /// Returns a warning if a job that counts `own` times takes one of its table's `months` past
    /// the limit, in any data sets.
    pub(super) async fn warn_of_months(
        &self,
        months: &BTreeSet<String>,
        own: u64,
    ) -> anyhow::Result<Option<Remark>> {
        if own == 0 || months.is_empty() {
            return Ok(None);
        }
        let mut spent = BTreeMap::from_iter(months.iter().map(|month| (month, 0)));
        for name in self.store.list_keys(HISTORY, "").await?.iter().filter(|name| !name.is_empty())
        {
            for job in list_sealed_jobs(&DataSetHistory::load(&self.store, name).await?.tables) {
                let held: BTreeSet<String> = match self.store.get_record(MONTHS, job).await? {
                    Some(record) => decode_own(&record)?,
                    None => [name.clone()].into(),
                };
                if !held.is_disjoint(months) {
                    let count = self.count_job(job).await?;
                    let shared = spent.iter_mut().filter(|(month, _)| held.contains(**month));
                    shared.for_each(|(_, spent)| *spent += count);
                }
            }
        }
        let most = self.most_trainings.unwrap_or(WARNING_THRESHOLD);
        let worst = spent.into_iter().rev().max_by_key(|(_, spent)| *spent);
        Ok(worst.filter(|(_, spent)| spent + own > u64::from(most)).map(|(month, spent)| {
            Remark::warning(format!(
                "the rows of {month} have been in {spent} sealed trainings, and this job counts as \
                 {own}, which makes more than {most} (--max-sealed-trainings). {RISK}. Shorten the \
                 window, or train less often"
            ))
        }))
    }

    /// Returns how often an earlier job counts.
    async fn count_job(&self, job: &str) -> anyhow::Result<u64> {
        Ok(match self.store.load_machine(MACHINE, job).await? {
            Some((_, state)) => {
                PartyJob::from_state(&state)?.manifest().workload.count_sealed_trainings()
            }
            None => 1,
        })
    }
}
