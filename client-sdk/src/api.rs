//! The bodies of the HTTP interface, shared by clients and services.
//!
//! | service | route | request -> answer |
//! |---|---|---|
//! | authority | `GET /v1/authority` | [`AuthorityInfo`], JSON |
//! | authority | `POST /v1/enrollments` | postcard `EnrollRequest` -> postcard `Signed<Enrolled>` |
//! | authority | `GET /v1/authority/encapsulation-key`, `POST /v1/encapsulations` | postcard `Signed<EncapsulationKey>`; `Signed<Encapsulation>` -> 204 |
//! | authority | `GET /v1/jobs/{job}/tag-keys/{party}` | postcard `Signed<TagKeyShare>` |
//! | authority | `POST /v1/jobs`, `/v1/jobs/{job}/promises`, `/keys`, `/key-posts`, `/tombstones` | `Message` -> `Message` |
//! | authority | `POST /v1/jobs/{job}/end` | the aggregator's signed notice of the job's end -> 204 |
//! | authority | `GET /v1/jobs/{job}/keys/{label}/leaves`, `/chunks/{i}` | raw |
//! | authority | `GET /v1/budget` | [`BudgetQuery`] -> list of [`Spent`], JSON |
//! | aggregator | `GET /v1/aggregator` | [`AggregatorInfo`], JSON |
//! | aggregator | `POST /v1/jobs` | [`JobSpec`] -> 201 [`JobCreated`], JSON |
//! | aggregator | `GET /v1/jobs`, oldest first ([`JobsQuery`]), `GET` and `DELETE /v1/jobs/{job}` (which cancels) | [`JobStatus`], JSON |
//! | aggregator | `DELETE /v1/jobs/{job}/data`, of an ended job | [`JobStatus`], JSON |
//! | aggregator | `POST /v1/offers` | [`Offer`] -> [`Offered`], JSON |
//! | aggregator | `GET /v1/jobs/{job}/package` | postcard `JobPackage` |
//! | aggregator | `POST /v1/packages` | [`PackagesRequest`] -> postcard list of job ids, each with the bytes of its `JobPackage` |
//! | aggregator | `POST /v1/jobs/{job}/parties` | `Message::Join`, `Leave` or `Summed` -> 204 |
//! | aggregator | `GET /v1/jobs/{job}/tombstones` | postcard list of `Signed<Tombstone>`, of an ended job's last attempt |
//! | aggregator | `GET /v1/jobs/{job}/view` | [`ViewQuery`] -> postcard [`PartyView`] |
//! | aggregator | `POST B` = `/v1/jobs/{job}/submissions/{label}/{party}` | [`blob::UploadStart`] -> [`blob::MissingChunks`] |
//! | aggregator | `PUT B/chunks/{i}`, `GET B/missing`, `POST B/complete` | raw; [`blob::MissingChunks`]; `Message::Receipt` |
//! | aggregator | `GET B/leaves`, `GET B/chunks/{i}`, once the set is frozen, in threshold jobs | raw |
//! | aggregator | `POST /v1/jobs/{job}/key-posts` | `Message::KeyPost` -> 204 |
//! | both | `POST /v1/jobs/{job}/payments` | `Message::Payments` -> `Message::Payments` or 204 |
//! | aggregator | `POST /v1/jobs/{job}/shares` | `Message::Partial` or `Message::ShareRefused` -> 204 |
//! | aggregator | `GET /v1/jobs/{job}/results/{round}/leaves`, `/chunks/{i}` | raw |
//! | aggregator | `GET /v1/jobs/{job}/model` | a signed [`FinalModel`], then the model |
//! | aggregator | `GET /v1/jobs/{job}/frozen`, `/report` | [`FrozenRound`] and [`RoundReport`] lists, JSON |
//!
//! A rejection is a [`ProblemBody`]. Job ids, labels and keys are lower-case hex of 32 bytes.
//!
//! [`Spent`]: quorate_protocols::policy::Spent
//! [`blob::UploadStart`]: crate::blob::UploadStart
//! [`blob::MissingChunks`]: crate::blob::MissingChunks

pub use quorate_models::job::{
    BudgetQuery, CreateQuery, EarlierModel, GivenDataSet, JobCompanions, JobOutcome, JobSchema,
    JobSpec, JobStatus, JobsQuery, KeyCatalog, LeftParty, PrivacyTable, ThresholdStatus,
    ThresholdTable, job_examples, name_job_key,
};
pub use quorate_models::learn::held_out::{CalibrationBin, Evaluation};
pub use quorate_protocols::json::{Hex32, JobRequest, MAX_JSON_BYTES, from_json};
pub use quorate_protocols::text::listed;
pub use quorate_protocols::workload::{
    AverageSpec as AverageTable, BayesTable, SumSpec as SumTable, TrainSpec as TrainTable,
    TreeTable, WorkloadKind,
};
#[doc(hidden)]
pub use quorate_runtime::api::*;
