//! The common rows of a vertical job: the label holder's list of tags is checked and stored.

use quorate_client::vectors::bulk_ref;
use quorate_crypto::merkle::Hash;
use quorate_crypto::psi::check_tags;
use quorate_crypto::sum::Label;
use quorate_protocols::fedv::aggregator::{CommonTags, VerticalAggregatorEvent};
use quorate_protocols::rejection::{Code, Culprit, Rejection};
use quorate_protocols::wire::Name;
use quorate_protocols::wire::submission::BlobRef;
use quorate_runtime::backoff::Backoff;
use quorate_runtime::blob::BlobWriter;
use quorate_runtime::store::Batch;

use crate::Aggregator;
use crate::authorities::MAX_DELAY;
use crate::opening::find_upload;
use crate::records::{COMMON_TAGS, common_space};

/// Stores the common tags for the parties; repeats after failures of this side.
pub(super) async fn store_common(aggregator: &Aggregator, job: Hash, work: CommonTags) {
    let mut backoff = Backoff::up_to(MAX_DELAY);
    while let Err(error) = try_to_store(aggregator, job, &work).await {
        tracing::error!(%job, error = format!("{error:#}"), "the common tags could not be stored");
        backoff.wait().await;
    }
}

async fn try_to_store(aggregator: &Aggregator, job: Hash, work: &CommonTags) -> anyhow::Result<()> {
    let store = aggregator.vertical.store();
    let bytes = read_upload(aggregator, &job, &work.label, &work.holder, &work.list).await?;
    if let Err(error) = check_tags(&bytes) {
        let rejection =
            Rejection::new(Code::Malformed, format!("tags of {}: {error}", work.holder));
        let rejection = rejection.blaming(Culprit::Party(work.holder.clone()));
        aggregator.vertical.log_refusal(&job, &rejection).await?;
        let event =
            VerticalAggregatorEvent::CommonStored { label: work.label, outcome: Err(rejection) };
        aggregator.vertical.handle(job, vec![event], Batch::new()).await?;
        return Ok(());
    }
    let mut writer = BlobWriter::for_record(store.blobs(), &common_space(&job));
    writer.write(&bytes).await?;
    let blob = writer.finish().await?;
    let rows = Batch::new().put_record(COMMON_TAGS, &job.to_string(), blob.to_record());
    let event =
        VerticalAggregatorEvent::CommonStored { label: work.label, outcome: Ok(bulk_ref(&blob)) };
    aggregator.vertical.handle(job, vec![event], rows).await?;
    Ok(())
}

pub(super) async fn read_upload(
    aggregator: &Aggregator,
    job: &Hash,
    label: &Label,
    party: &Name,
    reference: &BlobRef,
) -> anyhow::Result<Vec<u8>> {
    let reader = find_upload(aggregator, (job, label, party), reference).await?;
    Ok(reader.read_range(0..reference.len).await?)
}
