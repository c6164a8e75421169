//! What both programs do around their command: the allocator, the threads and the exit status.

use std::ffi::OsString;
use std::process::ExitCode;
use std::time::Duration;

use futures_util::future::BoxFuture;

use super::ExitStatus;
use super::messages::{MessageLevel, is_json, take_json_flag, tell};
use crate::http::observe::end_logs;

/// How long short work on other threads, such as writing a file, may take once the command is done.
const LAST_WORK: Duration = Duration::from_millis(200);

/// Lets all threads share one heap. Each further one of glibc's keeps what was freed in it: over
/// many rounds that doubles a party's memory. Services wait for disk and network, and parties count
/// whole blocks between allocations.
fn share_heap() {
    #[cfg(all(target_os = "linux", target_env = "gnu"))]
    // SAFETY: sets a parameter of the allocator, before there is a second thread.
    unsafe {
        libc::mallopt(libc::M_ARENA_MAX, 1);
    }
}

/// Lets the heap keep some chunks of vectors, of a mebibyte each: fresh memory costs more than what
/// is done with it.
fn keep_chunks() {
    #[cfg(all(target_os = "linux", target_env = "gnu"))]
    // SAFETY: sets parameters of the allocator, before there is a second thread.
    unsafe {
        libc::mallopt(libc::M_MMAP_THRESHOLD, 4 << 20);
        libc::mallopt(libc::M_TRIM_THRESHOLD, 32 << 20);
        // Every long allocation would first merge the short blocks of the fast bins. The threads'
        // own caches suffice.
        libc::mallopt(libc::M_MXFAST, 0);
    }
}

/// Silences the panic of `println!` and `eprintln!` at a closed pipe. The command still unwinds,
/// and so stops its children.
fn silence_closed_pipes() {
    let report = std::panic::take_hook();
    std::panic::set_hook(Box::new(move |panic| {
        let text = panic.payload_as_str().unwrap_or_default();
        if !(text.starts_with("failed printing to std") && text.contains("Broken pipe")) {
            report(panic);
        }
    }));
}

/// A command has done its work, but its `--check` did not hold. The program exits with
/// [`NeedsReview::STATUS`].
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct NeedsReview(pub &'static str);

impl NeedsReview {
    /// Programs match on [`ExitStatus`], so it gains no variant.
    pub const STATUS: u8 = 3;
}

/// What a command needs of its process.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ProcessKind {
    Service,
    Party,
    Other,
}

/// Returns an error with each of its causes once. Some errors quote their source and also return it.
fn describe_error(error: &anyhow::Error) -> String {
    error.chain().skip(1).fold(error.to_string(), |text, cause| {
        let cause = format!(": {cause}");
        if text.ends_with(&cause) { text } else { text + &cause }
    })
}

/// Parses a command line after its settings file was expanded. Exits the process if the line or the
/// file is invalid, or if it asks for help. `describe` returns the command with its help pages laid
/// out.
pub fn parse<T: clap::Parser>(
    expand: fn(Vec<OsString>) -> anyhow::Result<Vec<OsString>>,
    describe: fn() -> clap::Command,
) -> T {
    keep_chunks();
    let mut line = std::env::args_os().collect();
    take_json_flag(&mut line);
    let line = expand(line).unwrap_or_else(|error| {
        tell(MessageLevel::Error, describe_error(&error));
        std::process::exit(ExitStatus::Usage as i32)
    });
    T::try_parse_from(&line).unwrap_or_else(|error| {
        let error = describe().try_get_matches_from(&line).err().unwrap_or(error);
        if is_json() && error.use_stderr() {
            // clap renders no error without its own prefix.
            tell(MessageLevel::Error, error.render().to_string().trim_start_matches("error: "));
            std::process::exit(error.exit_code());
        }
        error.exit()
    })
}

/// Keeps other users from all files and folders that this process or a library creates.
fn close_new_files() {
    use rustix::fs::Mode;
    let others = Mode::RWXG | Mode::RWXO;
    let before = rustix::process::umask(others);
    rustix::process::umask(before | others);
}

/// Runs a command to its end, and reports its error.
pub fn run(kind: ProcessKind, command: BoxFuture<'static, anyhow::Result<()>>) -> ExitCode {
    silence_closed_pipes();
    close_new_files();
    if kind != ProcessKind::Other {
        share_heap();
    }
    let mut threads = if kind == ProcessKind::Party {
        // It waits for its peers and its disk, each time for the next step of one job: on one
        // thread no step wakes another. What it computes has threads of its own.
        tokio::runtime::Builder::new_current_thread()
    } else {
        tokio::runtime::Builder::new_multi_thread()
    };
    let runtime = match threads.enable_all().build() {
        Ok(runtime) => runtime,
        Err(error) => {
            tell(MessageLevel::Error, format_args!("cannot start the worker threads: {error}"));
            return ExitStatus::Failure.into();
        }
    };
    let done = runtime.block_on(command);
    // Stores are closed and their commits on the disk. A long computation, such as the search for a
    // key, is not waited for: it is begun again after the next start.
    runtime.shutdown_timeout(LAST_WORK);
    end_logs();
    match done {
        Ok(()) => ExitStatus::Success.into(),
        Err(error) => {
            tell(MessageLevel::Error, describe_error(&error));
            match error.is::<NeedsReview>() {
                true => NeedsReview::STATUS.into(),
                false => ExitStatus::Failure.into(),
            }
        }
    }
}
