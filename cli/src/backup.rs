//! `quorate backup`: writes the encrypted backup of an authority or aggregator.

use std::fs::OpenOptions;
use std::io::{Read as _, Write as _};
use std::path::{Path, PathBuf};

use anyhow::Context as _;
use clap::Args;
use quorate_authority::encrypted;
use quorate_client::api::NewBackup;
use quorate_files::{OWNER_ONLY, StagedFile};
use quorate_models::payments::civil::format_time;
use quorate_runtime::clock::{now_ms, os_rng};
use quorate_runtime::invitations::ServiceKind;
use quorate_service::access::BackupApproval;
use quorate_service::commands::operator_args::Operator;
use quorate_service::commands::store_args::StoreArgs;
use quorate_service::say;
use rand_core::Rng as _;

use super::backup_check;
use super::output_file::OutputArg as _;

/// Longest backup taken, in bytes.
const MAX_BYTES: usize = 256 << 20;

/// Arguments of `quorate backup`.
#[derive(Debug, Args)]
pub(super) struct BackupArgs {
    #[command(flatten)]
    operator: Operator,
    /// Public key of `age` that can read the backup; may be repeated. The default is `backup-to` in the
    /// service's settings. Other keys are accepted only with --store, on the service's machine.
    #[arg(long = "to", value_name = "AGE1...")]
    recipients: Vec<String>,
    /// File for the backup.
    #[arg(long, value_name = "FILE.age", required_unless_present_any = ["make_key", "out_dir", "check"], output_hint())]
    out: Option<PathBuf>,
    /// Folder for the backup, whose name begins with the current time. Earlier backups stay.
    #[arg(long, value_name = "DIR", conflicts_with = "out")]
    out_dir: Option<PathBuf>,
    /// File for a new secret key that reads backups. The public key is printed. Keep the file on another machine than
    /// the service.
    #[arg(long, value_name = "FILE", conflicts_with_all = ["recipients", "out", "out_dir"])]
    make_key: Option<PathBuf>,
    /// Backup to check: a file from this command, or the copy of any role's store. The check uses no network, changes nothing,
    /// and prints what a restore would bring back.
    #[arg(long, value_name = "FILE.age|DIR", conflicts_with_all = ["recipients", "out", "out_dir", "make_key", "store"])]
    check: Option<PathBuf>,
    /// File with the secret key of `age` that decrypts the backup (with --check).
    #[arg(long, value_name = "FILE", requires = "check")]
    identity: Option<PathBuf>,
    #[command(flatten)]
    store_args: StoreArgs,
    /// Output as JSON (with --check).
    #[arg(long, requires = "check")]
    json: bool,
}

pub(super) async fn run(args: BackupArgs) -> anyhow::Result<()> {
    if let Some(backup) = &args.check {
        return backup_check::run(backup, args.identity.as_deref(), &args.store_args, args.json)
            .await;
    }
    if let Some(file) = &args.make_key {
        return make_key(file);
    }
    let time = format_time(now_ms() / 1000).replace(':', "");
    // Several services may write into one folder within a second.
    let name = format!("{time}-{:016x}.age", os_rng().next_u64());
    let out = args.out.or_else(|| args.out_dir.map(|dir| dir.join(name)));
    let out = out.context("the destination is missing; give --out FILE.age")?;
    check_replaceable(&out)?;
    let (service, known) = args.operator.service()?;
    // Recipients in the service's settings need no approval, so a read-only folder is not an error.
    let folder = args.operator.folder().filter(|_| !args.recipients.is_empty());
    let _approval = folder.map(|folder| BackupApproval::create(folder, &args.recipients));
    let about: serde_json::Value = match known.kind {
        ServiceKind::Authority => service.json("/v1/authority").await?,
        ServiceKind::Aggregator => serde_json::Value::Null,
    };
    let asked = serde_json::to_vec(&NewBackup { recipients: args.recipients })?;
    let folder = out.parent().filter(|dir| !dir.as_os_str().is_empty()).unwrap_or(Path::new("."));
    let describe_failure = || format!("cannot write {}", out.display());
    // The authority records every backup that it sends, which ends the alert. So an unwritable or full folder must fail first.
    let probed = tempfile::tempfile_in(folder).and_then(|mut probe| {
        probe.write_all(b"\n")?;
        probe.sync_all()
    });
    probed
        .with_context(describe_failure)
        .context("the folder for the backup must exist and be writable")?;
    let new = StagedFile::beside(&out, OWNER_ONLY).with_context(describe_failure)?;
    let backup = service.post_bytes("/v1/backup", asked, MAX_BYTES).await?;
    new.commit(&backup).with_context(describe_failure)?;
    // A drop folder may allow writing only.
    if let Ok(folder) = std::fs::File::open(folder) {
        folder.sync_all().with_context(describe_failure)?;
    }
    say!("{}: {} bytes", out.display(), backup.len());
    if let Some(key) = about["verify"].as_str() {
        eprintln!(
            "note: `quorate authority recover --signer {key}` rejects a forged backup; keep this key elsewhere"
        );
    }
    Ok(())
}

/// Refuses to replace a file that is no backup, such as a key or a store.
fn check_replaceable(file: &Path) -> anyhow::Result<()> {
    const HEADER: &[u8] = b"age-encryption.org/";
    let mut start = Vec::new();
    if file.is_file() {
        let read = std::fs::File::open(file)
            .and_then(|own| own.take(HEADER.len() as u64).read_to_end(&mut start));
        read.with_context(|| format!("cannot read {}", file.display()))?;
    }
    anyhow::ensure!(
        start.is_empty() || start == HEADER,
        "{} exists and is not a backup; choose another --out",
        file.display()
    );
    Ok(())
}

fn make_key(file: &Path) -> anyhow::Result<()> {
    let (public, secret) = encrypted::new_key()?;
    write(file, format!("# public key: {public}\n").as_bytes())?;
    let mut out = OpenOptions::new().append(true).open(file)?;
    out.write_all(secret.as_bytes())?;
    out.write_all(b"\n")?;
    out.sync_all()?;
    say!("{public}");
    Ok(())
}

/// Writes a new file that only its owner reads.
fn write(file: &Path, bytes: &[u8]) -> anyhow::Result<()> {
    let mut options = OpenOptions::new();
    options.write(true).create_new(true);
    #[cfg(unix)]
    std::os::unix::fs::OpenOptionsExt::mode(&mut options, 0o600);
    let written = options.open(file).and_then(|mut out| {
        out.write_all(bytes)?;
        out.sync_all()
    });
    written.with_context(|| format!("cannot write {}", file.display()))
}
