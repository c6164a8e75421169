//! Schemes that another program has: it is asked for one sum at a time.

use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use anyhow::{Context as _, bail};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::folder::{SecurityLevel, build_of};
use crate::matrix::{MeasuredScheme, SchemeInfoRow};
use crate::sum::{SumCase, SumFigures};

/// A scheme of a program whose main function is [`main`](crate::main).
pub(crate) struct Program {
    path: PathBuf,
    listed: ListedScheme,
}

/// An entry in the output of the command `schemes`.
#[derive(Serialize, Deserialize)]
pub(crate) struct ListedScheme {
    #[serde(flatten)]
    about: SchemeInfoRow,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    security: Option<SecurityLevel>,
}

impl ListedScheme {
    pub(crate) fn new(scheme: &dyn MeasuredScheme) -> Self {
        Self { about: scheme.about(), security: scheme.describe_security() }
    }
}

#[derive(Serialize, Deserialize)]
enum ProgramAnswer {
    Figures(SumFigures),
    Refused(String),
}

impl Program {
    /// All schemes that a program adds.
    pub(crate) fn subjects(path: &Path) -> anyhow::Result<Vec<Box<dyn MeasuredScheme>>> {
        let listed: Vec<ListedScheme> = ask(path, &["schemes"])?;
        let subjects = listed.into_iter().map(|listed| -> Box<dyn MeasuredScheme> {
            Box::new(Self { path: path.to_owned(), listed })
        });
        Ok(subjects.collect())
    }
}

impl MeasuredScheme for Program {
    fn about(&self) -> SchemeInfoRow {
        self.listed.about.clone()
    }

    fn describe_security(&self) -> Option<SecurityLevel> {
        self.listed.security.clone()
    }

    fn build(&self) -> Option<String> {
        Some(build_of(&self.path))
    }

    fn measure(&mut self, case: &SumCase) -> anyhow::Result<SumFigures> {
        let SumCase { parties, gone, dim, bits } = case;
        let sizes = [
            format!("--parties={parties}"),
            format!("--gone={gone}"),
            format!("--dim={dim}"),
            format!("--bits={bits}"),
        ];
        let mut args = vec!["sum", self.listed.about.name.as_str()];
        args.extend(sizes.iter().map(String::as_str));
        match ask(&self.path, &args)? {
            ProgramAnswer::Figures(figures) => Ok(figures),
            ProgramAnswer::Refused(why) => bail!(why),
        }
    }
}

fn ask<T: DeserializeOwned>(path: &Path, args: &[&str]) -> anyhow::Result<T> {
    let program = || format!("{} {}", path.display(), args.join(" "));
    let done = Command::new(path).args(args).stdin(Stdio::null()).stderr(Stdio::inherit()).output();
    let done = done.with_context(|| format!("cannot start {}", program()))?;
    if !done.status.success() {
        bail!("{} ended with {}", program(), done.status);
    }
    serde_json::from_slice(&done.stdout).with_context(|| {
        format!(
            "{} did not return the JSON that is expected from a scheme benchmark program",
            program()
        )
    })
}

/// Measures one sum for the program that asks.
pub(crate) fn answer(
    own: Vec<Box<dyn MeasuredScheme>>,
    scheme: &str,
    case: &SumCase,
) -> anyhow::Result<()> {
    let subject = own.into_iter().find(|subject| subject.about().name == scheme);
    let mut subject = subject.with_context(|| format!("no scheme {scheme:?} here"))?;
    crate::print(&match subject.measure(case) {
        Ok(figures) => ProgramAnswer::Figures(figures),
        Err(refused) => ProgramAnswer::Refused(format!("{refused:#}")),
    })
}
