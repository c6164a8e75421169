//! `quorate token`: manages the tokens with which people and programs call a service.

use std::io::{IsTerminal as _, Write as _};

use anyhow::{Context as _, bail, ensure};
use clap::builder::{PossibleValuesParser, TypedValueParser as _};
use clap::{Args, Subcommand};
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use quorate_client::api::{Checkup, ListedToken, NewToken, TokenDetails, TokenRequest, TokenRole};
use quorate_models::payments::civil::format_time;
use quorate_protocols::rejection::Code;
use quorate_protocols::text::Clean;
use quorate_protocols::wire::Name;
use quorate_runtime::clock::now_ms;
use quorate_runtime::internal::OutageCause;
use quorate_runtime::invitations::{InvitationLine, ServiceKind, lines_in};
use quorate_runtime::transport::CallError;
use quorate_service::access::trail::PersonTrail;
use quorate_service::access::{is_person, pem, role_name};
use quorate_service::commands::operator_args::{Operator, SecretArgument, token_in};
use quorate_service::commands::serve::parse_name;
use quorate_service::say;
use quorate_service::warning;
use serde_json::Value;

use super::join::from_input;
use super::log::fetch_trail;
use super::output_file::close_standard_output;

/// Arguments of `quorate token`.
#[derive(Debug, Args)]
pub(super) struct TokenArgs {
    #[command(subcommand)]
    action: TokenAction,
}

#[derive(Debug, Subcommand)]
enum TokenAction {
    /// Create a token and print it. The token is shown only once.
    Create {
        /// Name of the token, by which the audit log identifies its holder.
        #[arg(value_parser = parse_name)]
        name: Name,
        /// Role of the token. An `operator` manages the service. Its own token does not read the sums of creators, but it
        /// can create a creator's token again, which the audit log records. A `creator` creates jobs and reads their sums. An
        /// `observer` reads jobs, budgets and the audit log. `metrics` reads only metrics.
        #[arg(long, value_parser = role())]
        role: TokenRole,
        /// Lifetime of the token, in days.
        #[arg(long, default_value_t = 90)]
        days: u32,
        /// Also give it the jobs, with their results, that were created before the aggregator asked for tokens (--role
        /// creator).
        #[arg(long)]
        earlier_jobs: bool,
        #[command(flatten)]
        operator: Operator,
        /// Output in JSON.
        #[arg(long)]
        json: bool,
    },
    /// List the tokens of a service, with their expiry and their creators.
    List {
        /// Only the token of this name, and the tokens that this token or login created, directly or through other tokens.
        #[arg(long, value_name = "NAME")]
        person: Option<String>,
        #[command(flatten)]
        operator: Operator,
        /// Output in JSON.
        #[arg(long)]
        json: bool,
    },
    /// Keep tokens that were suspended because the store was restored from a copy.
    ///
    /// A copy does not know which tokens were revoked after it was made. Review `quorate token list`, and keep only the tokens
    /// that should still work. Do not keep a token that was later revoked and created again under the same name.
    Keep {
        /// Names of the tokens.
        #[arg(value_parser = parse_name, value_name = "NAME", required_unless_present = "all")]
        names: Vec<Name>,
        /// All suspended tokens, for a store that was moved and has missed no revocation.
        #[arg(long, conflicts_with = "names")]
        all: bool,
        #[command(flatten)]
        operator: Operator,
    },
    /// Print a token of the aggregator with the aggregator's new key, TLS root and address.
    ///
    /// The command reads the aggregator's invitation (`quorate invite`) from standard input, and calls no service. The token
    /// keeps its name, role, jobs and expiry. Accept the invitation only from the aggregator's operator, because later
    /// commands send the token to the address in the invitation.
    Update {
        /// File with the token.
        #[arg(long, value_name = "FILE", env = "QUORATE_TOKEN", hide_env_values = true)]
        token: SecretArgument,
        /// Output in JSON.
        #[arg(long)]
        json: bool,
    },
    /// Print the root certificate of a token's service in PEM, for programs such as Prometheus. It calls no service.
    Root {
        #[command(flatten)]
        operator: Operator,
        /// Output in JSON.
        #[arg(long)]
        json: bool,
    },
    /// Revoke a token, or all tokens of a person who leaves.
    Revoke {
        /// Name of the token.
        #[arg(value_parser = parse_name, required_unless_present = "person")]
        name: Option<Name>,
        /// All tokens that `quorate token list --person NAME` shows, with their unused invitations. For a login
        /// (oidc:SUB), also its current sessions.
        #[arg(long, value_name = "NAME", conflicts_with = "name")]
        person: Option<String>,
        #[command(flatten)]
        operator: Operator,
    },
}

fn role() -> impl clap::builder::TypedValueParser<Value = TokenRole> {
    let names = PossibleValuesParser::new(["operator", "creator", "observer", "metrics"]);
    names.try_map(|name| serde_json::from_value(Value::String(name)))
}

pub(super) async fn run(args: TokenArgs) -> anyhow::Result<()> {
    match args.action {
        TokenAction::Create { name, role, days, earlier_jobs, operator, json } => {
            let mut request = TokenRequest::from(NewToken { name, role, days });
            request.earlier_jobs = earlier_jobs;
            let asked = serde_json::to_vec(&request)?;
            let (service, _) = operator.service()?;
            close_standard_output()?;
            let made: Value = service.post("/v1/tokens", asked).await?;
            if let Some(time) = made["expires_s"].as_u64().filter(|_| !json).map(format_time) {
                eprintln!("note: token {} expires at {time}", request.name);
            }
            let is_for_prometheus = role == TokenRole::Metrics && !std::io::stdout().is_terminal();
            match made["line"].as_str().filter(|_| !json) {
                // The Prometheus operator copies a Secret into a header as it is, and a header must not have a line break.
                Some(line) if is_for_prometheus => {
                    let mut out = std::io::stdout();
                    out.write_all(line.as_bytes()).and_then(|()| out.flush())?;
                }
                // This is the only copy, so a closed pipe is an error.
                Some(line) => writeln!(std::io::stdout(), "{line}")?,
                None => writeln!(std::io::stdout(), "{made}")?,
            }
        }
        TokenAction::List { person, operator, json } => {
            let mut tokens: Vec<TokenDetails> = operator.service()?.0.json("/v1/tokens").await?;
            tokens.retain(|token| person.as_ref().is_none_or(|person| token.stems_from(person)));
            if json {
                say!("{}", serde_json::to_string(&tokens)?);
            } else {
                tokens.iter().for_each(|token| say!("{}", describe(token)));
            }
        }
        TokenAction::Update { token, json } => {
            close_standard_output()?;
            let line = update(token_in(&token)?, &lines_in(&from_input()?)?)?;
            eprintln!(
                "note: the token is for the aggregator at {}",
                Clean(line.service().url.as_str())
            );
            let text = line.to_text();
            match json {
                true => say!("{}", serde_json::json!({ "line": text.as_str() })),
                false => say!("{}", text.as_str()),
            }
        }
        TokenAction::Root { operator, json } => {
            let root = operator.service()?.1.root.context(
                "the token names no root, because its service has no TLS or a certificate that the system trusts",
            )?;
            let root = pem("CERTIFICATE", &root);
            match json {
                true => say!("{}", serde_json::json!({ "root": root })),
                false => say!("{root}"),
            }
        }
        TokenAction::Keep { names, all, operator } => keep(&operator, &names, all).await?,
        TokenAction::Revoke { name: Some(name), operator, .. } => {
            let (service, _) = operator.service()?;
            // Callers that revoke their own token cannot list afterwards.
            let mut created: Vec<TokenDetails> = service.json("/v1/tokens").await?;
            service.delete_only(&format!("/v1/tokens/{name}")).await.map_err(explain_revocation)?;
            say!("token {name} is revoked");
            report_unheard(&operator).await;
            created.retain(|own| own.token.name != name && own.stems_from(name.as_str()));
            created.retain(|own| !is_expired(&own.token) && !own.suspended);
            if !created.is_empty() {
                warning!(
                    "these tokens stem from {name} and still work; to revoke them, run `quorate token revoke --person {name}`"
                );
                created.iter().for_each(|token| eprintln!("  {}", describe(token)));
            }
        }
        TokenAction::Revoke { name: None, person, operator } => {
            let person = person.context("give the name of a token, or --person")?;
            let path =
                format!("/v1/tokens?person={}", utf8_percent_encode(&person, NON_ALPHANUMERIC));
            let (service, known) = operator.service()?;
            // Callers that revoke their own token cannot read anything afterwards.
            let tokens: Vec<TokenDetails> = service.json("/v1/tokens").await?;
            let earlier = match known.kind {
                ServiceKind::Authority => Some(fetch_trail(&service, &person).await),
                ServiceKind::Aggregator => None,
            };
            let revoked: Vec<TokenDetails> =
                service.delete(&path).await.map_err(explain_revocation)?;
            if let Some(earlier) = earlier {
                // A party may have enrolled in the meantime. The store now has a new token.
                let renewed = operator.folder().and_then(|_| operator.service().ok());
                let service = renewed.map_or(service, |(service, _)| service);
                report_enrolled(&person, fetch_trail(&service, &person).await.or(earlier));
            }
            report_remaining_access(&person, &tokens);
            if is_person(&person) {
                eprintln!(
                    "note: the current logins of {person} are revoked; also remove the person's role at the login provider"
                );
            }
            ensure!(
                !revoked.is_empty() || is_person(&person),
                "no token stems from {person}, so only operator.token and any invitations were revoked; `quorate token list` shows all creators"
            );
            revoked.iter().for_each(|own| say!("token {} is revoked", own.token.name));
            report_unheard(&operator).await;
        }
    }
    Ok(())
}

/// Warns if an authority may lack the position of an aggregator's revocation.
async fn report_unheard(operator: &Operator) {
    if let Ok((service, known)) = operator.service()
        && known.kind == ServiceKind::Aggregator
        && let Ok(checkup) = service.json::<Checkup>("/v1/doctor").await
        && checkup.findings.iter().any(|found| found.code == "AUTHORITY_AWAY")
    {
        warning!(
            "until every authority is back, an older copy of the store can undo this unnoticed; \
             run `quorate store restored` on any copy before you start it"
        );
    }
}

/// Returns a token with the description of the aggregator from its invitation.
fn update(token: InvitationLine, invitations: &[InvitationLine]) -> anyhow::Result<InvitationLine> {
    let (InvitationLine::Token(old, secret), [InvitationLine::Address(new)]) = (token, invitations)
    else {
        bail!(
            "expected one invitation from the aggregator on standard input; its operator prints it with `quorate invite`"
        );
    };
    ensure!(
        old.kind == new.kind && old.tenant == new.tenant,
        "the token is for the {} of tenant {}, but the invitation is from the {} of tenant {}; ask for a new token",
        old.kind.as_str(),
        old.tenant,
        new.kind.as_str(),
        new.tenant
    );
    Ok(InvitationLine::Token(new.clone(), secret))
}

/// Prints the parties that enrolled with the invitations of a person.
fn report_enrolled(person: &str, trail: anyhow::Result<PersonTrail>) {
    let trail = match trail {
        Ok(trail) => trail,
        Err(error) => {
            warning!(
                "cannot list the invited parties: {error:#}; run `quorate log --person {person}`"
            );
            return;
        }
    };
    for party in &trail.enrolled {
        let party = Clean(party.as_str());
        warning!(
            "party {party} stays enrolled, and its invitation stems from {person}; to remove it, run `quorate \
             party remove {party}`"
        );
    }
    if trail.has_enrolled_aggregator {
        warning!(
            "the aggregator's invitation stems from {person}; to replace it, run `quorate invite --aggregator`"
        );
    }
}

/// Prints the credentials that a person may still hold, because the service cannot attribute them to anyone.
fn report_remaining_access(person: &str, tokens: &[TokenDetails]) {
    eprintln!("note: operator.token in the store was replaced, so its copies no longer work");
    let is_unattributed = |own: &&TokenDetails| {
        let is_anonymous = |by: &String| by == "operator" || by == "anyone";
        own.created_by.first().is_none_or(is_anonymous)
            && !own.stems_from(person)
            && !is_expired(&own.token)
    };
    let unattributed: Vec<&TokenDetails> = tokens.iter().filter(is_unattributed).collect();
    if !unattributed.is_empty() {
        warning!(
            "anyone with operator.token may have created these tokens; if {person} may hold one, run `quorate \
             token revoke --person NAME` with its name"
        );
        unattributed.iter().for_each(|token| eprintln!("  {}", describe(token)));
    }
    eprintln!(
        "note: if {person} could read the store or a backup key, also review `quorate log --person operator` and replace \
         the keys; see \"Remove a person who leaves\" in docs/access.md"
    );
}

/// Distinguishes a service that cannot store a revocation from one that does not answer.
fn explain_revocation(error: CallError) -> anyhow::Error {
    match error {
        CallError::Unreachable { peer, cause: OutageCause::Answered(code), .. }
            if code == Code::Unavailable.as_str() =>
        {
            anyhow::anyhow!(
                "{peer} cannot write to its store, so the revocation failed and the token may still work; check whether the \
                 disk is full (`quorate doctor`), and run this command again"
            )
        }
        other => other.into(),
    }
}

/// Ends the suspension of the named tokens, or of `all`.
async fn keep(operator: &Operator, names: &[Name], all: bool) -> anyhow::Result<()> {
    let (service, _) = operator.service()?;
    let tokens: Vec<TokenDetails> = service.json("/v1/tokens").await?;
    for name in names {
        ensure!(
            tokens.iter().any(|own| own.token.name == *name),
            "there is no token {name}, so no token was kept; `quorate token list` shows all tokens"
        );
    }
    if !tokens.iter().any(|own| own.suspended) {
        eprintln!("note: no token is suspended");
    }
    for TokenDetails { token: ListedToken { name, .. }, .. } in
        tokens.iter().filter(|own| own.suspended)
    {
        if all || names.contains(name) {
            service.post_only(&format!("/v1/tokens/{name}/keep"), Vec::new()).await?;
            say!("token {name} is kept");
        } else {
            eprintln!(
                "note: token {name} stays suspended; to delete it, run `quorate token revoke {name}`"
            );
        }
    }
    Ok(())
}

fn is_expired(token: &ListedToken) -> bool {
    token.expires_s <= now_ms() / 1000
}

/// Returns the line of a token in a list.
fn describe(details: &TokenDetails) -> String {
    let ListedToken { name, role, expires_s } = &details.token;
    let end = if is_expired(&details.token) { "ended" } else { "until" };
    let mut line =
        format!("{:20}  {:10}  {end} {}", name.as_str(), role_name(*role), format_time(*expires_s));
    if let Some(created_s) = details.created_s {
        let creators = details.created_by.join(" <- ");
        line += &format!("  created {} by {}", format_time(created_s), Clean(&creators));
    }
    if details.suspended {
        line += "  SUSPENDED";
    }
    line
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_store_that_rejects_writes_is_not_reported_as_an_outage() {
        let explain = |cause| {
            let error =
                CallError::Unreachable { peer: "agg".to_owned(), why: String::new(), cause };
            explain_revocation(error).to_string()
        };
        assert!(explain(OutageCause::Answered("UNAVAILABLE".into())).contains("may still work"));
        assert!(explain(OutageCause::NoAnswer).contains("cannot be reached"));
    }
}
