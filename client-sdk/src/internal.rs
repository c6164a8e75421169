//! What the program and the Python package share. Only Quorate's own crates may use this module; it
//! can change in any release.

pub use quorate_models::internal::LabelCheck;
pub use quorate_models::internal::RowBlocks;
pub use quorate_models::internal::code_key;
pub use quorate_models::internal::is_month;
pub use quorate_models::internal::list_slice_doubts;
pub use quorate_models::internal::list_table_files;
pub use quorate_models::internal::use_clipped_steps;
pub use quorate_models::internal::warn_of_merged_levels;
pub use quorate_models::internal::{
    AccountMatches, CellRule, ForestSeeds, PaymentFile, PaymentRating, PaymentRules, PaymentScore,
    PaymentsModel, PaymentsRequest, PaymentsSource, PaymentsTraining, RequestedAccounts,
    count_unscored, find_count_sigma, pair_scores, plan_in_clear, plan_payments, plan_scoring,
    score_held_out,
};
pub use quorate_models::internal::{AdaptEvent, AdaptInput, ChosenModel, MonthlyModels, adapt};
pub use quorate_models::internal::{
    BankModel, BankScores, InventedTable, create_file, invent_tables, write_beside,
};
pub use quorate_models::internal::{
    Expectations, ScoredTable, ScoringInput, count_alerts, rank_columns, read_all_rows,
};
pub use quorate_models::internal::{GROWING_BATCHES_EDITION, Job};
pub use quorate_models::internal::{Gain, GainFigures, PairedScores, Trial, TrialBank, Verdict};
pub use quorate_models::internal::{
    InferenceReport, OmissionCause, OmittedColumn, Remark, RemarkKind, RemarkLevel,
    infer_schema_file,
};
pub use quorate_models::internal::{InputCheck, KeyRule, MergedKeys, RowScores, identify};
pub use quorate_models::internal::{JoinedModel, JoinedScore, hide_people};
pub use quorate_models::internal::{JoinedSchemas, join_schema_files};
pub use quorate_models::internal::{
    MonthRecord, MonthlyExport, find_export_faults, find_label_fault,
};
pub use quorate_models::internal::{VerticalMember, VerticalRequest, choose_quorum, plan_vertical};
pub use quorate_runtime::internal::key_source::load_store_key;

pub use crate::input::checks::{binds_every_job, check_month_table, find_table_fault};
pub use crate::input::data::{CheckedInput, JobInput};
pub use crate::input::job_table::JobTable;
pub use crate::input::source::expect_header;
pub use crate::input::worse_model::{SavedModel, WorseModel, save_model};
pub use crate::party::connecting::PartySettings;
pub use crate::party::job_end::{JobEnd, LinearEnd, run_to_end};
pub use crate::party::results::check_counted;
pub use crate::payments::kept::ForestEnd;
pub use crate::payments::labels::{Arrival, LabelJob};
pub use crate::peers::forest_notice::announce_retirement;
pub use crate::peers::retiring::retire_authority;
pub use crate::policy::admission::check_month;
pub use crate::policy::decision::{
    Decision, MonthlyBudgets, answer_job, describe_policy, divide_epsilon, find_default_budget,
    is_approved, locate_consents, name_month, peek_default_budget, upgrade_policy,
};
pub use crate::policy::key_rules::name_accounts;
pub use crate::policy::owner_rules::OwnerRules;
pub use crate::policy::table_memory::count_trainings;
pub use crate::records::list_job_ids;
pub use crate::vertical::parts::{list_kept_models, read_stored_ending, read_stored_part};
