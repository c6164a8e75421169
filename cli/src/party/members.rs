//! `quorate party list | remove`: the parties that an authority knows.

use quorate_client::api::ListedParty;
use quorate_models::payments::civil::format_time;
use quorate_protocols::wire::Name;
use quorate_service::commands::operator_args::Operator;
use quorate_service::say;

pub(super) async fn list(operator: &Operator, json: bool) -> anyhow::Result<()> {
    let parties: Vec<ListedParty> = operator.authority()?.json("/v1/parties").await?;
    if json {
        say!("{}", serde_json::to_string(&parties)?);
        return Ok(());
    }
    say!("{:20}  {:20}  {:>5}  {:20}  key", "party", "organisation", "epoch", "enrolled");
    for of in parties {
        let enrolled = of.enrolled_ms.map_or_else(|| "-".to_owned(), |ms| format_time(ms / 1000));
        let key: String = of.verify.to_string().chars().take(16).collect();
        let removed = if of.removed { "  removed" } else { "" };
        let (party, organisation) = (of.party, of.organisation);
        say!("{party:20}  {organisation:20}  {:>5}  {enrolled:20}  {key}{removed}", of.epoch);
    }
    Ok(())
}

pub(super) async fn remove(operator: &Operator, party: &Name) -> anyhow::Result<()> {
    operator.authority()?.delete_only(&format!("/v1/parties/{party}")).await?;
    say!(
        "{party} is removed: no further sum includes its contributions, and its unused invitations are revoked. `quorate invite {party}` admits it again"
    );
    Ok(())
}
