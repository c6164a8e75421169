//! The extension module of the Python package `quorate-client`: parties, services and frames. What is pleasant to
//! call is made of it in Python.

mod csv_text;
mod errors;
mod frames;
mod own_rows;
mod party;
mod payment_scorer;
mod rounds;
mod scoring;
mod service;
mod shards;
mod specs;
#[cfg(feature = "test-switches")]
#[path = "../../../tests/switches.rs"]
mod switches;
mod waiting;

/// Runs the program `quorate` for `launcher.c`, and exits. It must not call Python, which that process has not loaded.
#[cfg(feature = "program")]
#[unsafe(no_mangle)]
extern "C" fn quorate_main() -> ! {
    const PANICKED: u8 = 101;
    let status = std::panic::catch_unwind(quorate_server::commands::internal::main).ok();
    // An `ExitCode` does not reveal its number.
    let number = (0..=u8::MAX).find(|number| status == Some((*number).into()));
    std::process::exit(number.unwrap_or(PANICKED).into())
}

/// The module `quorate_client._core`.
#[pyo3::pymodule]
mod _core {
    #[pymodule_export]
    use super::csv_text::to_csv;
    #[pymodule_export]
    use super::errors::{BudgetSpent, Error, JobEnded, Refused, Repeated, Unreachable, WorseModel};
    #[pymodule_export]
    use super::frames::{Frame, identify_keys};
    #[pymodule_export]
    use super::own_rows::{check_rows, exposed_rows};
    #[pymodule_export]
    use super::party::PyParty;
    #[pymodule_export]
    use super::payment_scorer::PyPaymentScorer;
    #[pymodule_export]
    use super::rounds::PyRounds;
    #[pymodule_export]
    use super::scoring::{Scorer, export, inputs, read_covers, save, write_file};
    #[pymodule_export]
    use super::service::PyService;
    #[pymodule_export]
    use super::shards::{answer_request, check_sharded, decrypt_file, encrypt_file};
    #[pymodule_export]
    use super::specs::{
        audit, comparison, continuation, default_quorum, drift, evaluation, foresee_job, infer,
        job_ranges, job_schema, join, read_job, threshold, training, vertical_table, workloads,
    };
    #[pymodule_export]
    use super::waiting::stop_threads;

    // PyO3 calls this function even if a `cfg` removes it.
    #[pymodule_init]
    fn obey_test_switches(_module: &pyo3::Bound<'_, pyo3::types::PyModule>) -> pyo3::PyResult<()> {
        #[cfg(feature = "test-switches")]
        super::switches::obey();
        Ok(())
    }
}
