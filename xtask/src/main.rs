//! Project chores, run as `cargo xtask NAME`:
//!
//! - `layers`: the crates depend on each other in one direction only, and the pure ones
//!   reach no network, database or executor; the authority links no model, SDK or table reader; `tfhe` is in none;
//! - `imports`: no files of different folders of a crate import each other in a circle, no folder of `models` or `client-sdk`
//!   imports from a later one, and only the commands `demo` and `bench` use the demo or the laboratory;
//! - `lab`: no installed program contains a laboratory scheme or a test switch;
//! - `names`: prints which files name each workload, and where code of all protocols names one of them; a workload is
//!   named in its own files and in the lists of all;
//! - `warnings`: commands print warnings only through `tell`.

mod imports;
mod lab;
mod layers;
mod names;
mod shipped;
mod warnings;

use std::path::Path;
use std::process::{Command, ExitCode};

use anyhow::{Context as _, Result, bail};
use imports::FolderBoundary;
use serde_json::Value;

fn main() -> ExitCode {
    let mut arguments = std::env::args().skip(1);
    let findings = match (arguments.next().as_deref(), arguments.next()) {
        (Some("layers"), None) => layers(),
        (Some("lab"), None) => lab::check_builds(),
        (Some("imports"), None) => imports(),
        (Some("warnings"), None) => warnings::check(root()),
        (Some("names"), None) => names::list(root()).map(|names| {
            names.lines.iter().for_each(|line| println!("{line}"));
            names.findings
        }),
        _ => Ok(vec!["usage: cargo xtask layers | imports | lab | names | warnings".to_owned()]),
    };
    let findings = findings.unwrap_or_else(|error| vec![format!("{error:#}")]);
    for finding in &findings {
        eprintln!("xtask: {finding}");
    }
    if findings.is_empty() { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

fn layers() -> Result<Vec<String>> {
    // In a browser, `getrandom` would reach an executor.
    let platforms =
        ["x86_64", "aarch64"].map(|cpu| format!("--filter-platform={cpu}-unknown-linux-gnu"));
    let mut findings = layers::check(&metadata("Cargo.toml", &platforms)?)?;
    if root().join("server/src").read_dir()?.count() != 2 {
        findings.push(
            "server/src holds only main.rs and lib.rs; move other code to cli or a service".into(),
        );
    }
    Ok(findings)
}

/// What cargo knows of all crates in the lock file beside `manifest`.
fn metadata(manifest: impl AsRef<Path>, flags: &[String]) -> Result<Value> {
    let manifest = root().join(manifest).display().to_string();
    let what = ["metadata", "--format-version", "1", "--offline", "--locked", "--manifest-path"];
    let flags = Vec::from_iter(flags.iter().map(String::as_str));
    let text = cargo(&[what.as_slice(), &[&manifest], &flags].concat())?;
    serde_json::from_str(&text).context("reading cargo metadata")
}

/// The folder of the workspace.
fn root() -> &'static Path {
    let own = Path::new(env!("CARGO_MANIFEST_DIR"));
    own.parent().unwrap_or(own)
}

fn imports() -> Result<Vec<String>> {
    let mut findings = Vec::new();
    let layers = [
        ("crypto", FolderBoundary::Every),
        ("protocols", FolderBoundary::Every),
        ("runtime", FolderBoundary::Beside),
        ("models", FolderBoundary::Beside),
        ("client-sdk", FolderBoundary::Every),
        ("cli/launcher", FolderBoundary::Beside),
        ("cli/demo", FolderBoundary::Beside),
        ("server/service", FolderBoundary::Beside),
        ("server/authority", FolderBoundary::Beside),
        ("server/aggregator", FolderBoundary::Beside),
        ("cli", FolderBoundary::Beside),
    ];
    for (layer, apart) in layers {
        findings.extend(imports::check(&root().join(layer).join("src"), apart)?);
    }
    findings.extend(imports::check_order(&root().join("models/src"), &imports::MODEL_FOLDERS)?);
    findings.extend(imports::check_order(&root().join("client-sdk/src"), &imports::PARTY_FLOORS)?);
    findings.extend(shipped::check(root())?);
    Ok(findings)
}

/// Runs cargo and returns what it printed.
fn cargo(arguments: &[&str]) -> Result<String> {
    let cargo = std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into());
    let output = Command::new(cargo).args(arguments).output().context("starting cargo")?;
    if !output.status.success() {
        bail!("cargo {}: {}", arguments.join(" "), String::from_utf8_lossy(&output.stderr).trim());
    }
    String::from_utf8(output.stdout).context("cargo printed no UTF-8")
}
