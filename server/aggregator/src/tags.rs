//! Adds up the tags with which parties [verify totals](quorate_protocols::round::totals), and keeps them for the parties.

use std::collections::HashMap;
use std::sync::{Mutex, MutexGuard, PoisonError};

use quorate_client::api::Hex32;
use quorate_crypto::merkle::Hash;
use quorate_crypto::sum::Label;
use quorate_crypto::tag::{TAG_BYTES, Tag};
use quorate_protocols::rejection::{Code, Rejection};
use quorate_protocols::round::messages::{AlreadySummed, ResultRecord};
use quorate_protocols::round::totals::TAGS_FIRST;
use quorate_protocols::wire::{Name, Signed, decode, encode};
use quorate_runtime::blob::BlobReader;
use quorate_runtime::store::{Batch, Store, StoreError};
use quorate_service::http::problem::Answer;
use serde::Deserialize;
use utoipa::IntoParams;

use super::Aggregator;
use super::records::{MODEL_TAG, SUM_TAG};

/// The keys of `POST /v1/jobs/{job}/parties` that concern tags.
#[derive(Clone, Debug, Default, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub(crate) struct TagOffer {
    /// With a join: id of the key with which the party verifies totals.
    pub(super) tag_key: Option<Hex32>,
    /// With the result of an earlier job: the party's tag for it, as 32 hexadecimal digits.
    tag: Option<String>,
}

/// The keys of `GET /v1/jobs/{job}/view` that concern tags.
#[derive(Clone, Debug, Default, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub(crate) struct WithTags {
    /// Whether the response may begin with a zero byte and the tags of its results.
    #[serde(default)]
    pub(super) tags: bool,
    /// With `holder`, after the last result: that party's tag for the model, as 32 hexadecimal digits.
    model_tag: Option<String>,
}

/// The newest tag of each job, which every party asks for at once.
#[derive(Default)]
pub(super) struct NewestTags(Mutex<HashMap<Hash, (Label, Tag)>>);

impl NewestTags {
    fn lock(&self) -> MutexGuard<'_, HashMap<Hash, (Label, Tag)>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn forget(&self, job: &Hash) {
        self.lock().remove(job);
    }
}

fn record_key(job: &Hash, label: &Label) -> String {
    format!("{job}/{label:?}")
}

impl TagOffer {
    /// Returns the write that keeps the tag of a party that names an earlier sum.
    pub(super) fn keep(&self, job: &Hash, summed: &AlreadySummed) -> Result<Batch, Rejection> {
        let Some(tag) = &self.tag else { return Ok(Batch::new()) };
        let key = format!("{}/{}", record_key(job, &summed.label), summed.party);
        Ok(Batch::new().put_record(SUM_TAG, &key, parse_tag(tag)?))
    }
}

impl WithTags {
    /// Stores a party's tag for the model. Only parties can check it, so each party has a record of its own.
    pub(super) async fn keep_model_tag(
        &self,
        store: &Store,
        job: &Hash,
        party: &Name,
    ) -> Answer<()> {
        let Some(tag) = &self.model_tag else { return Ok(()) };
        Ok(store
            .commit(Batch::new().put_record(MODEL_TAG, &format!("{job}/{party}"), parse_tag(tag)?))
            .await?)
    }
}

fn parse_tag(digits: &str) -> Result<Vec<u8>, Rejection> {
    let tag = hex::decode(digits).ok().filter(|tag| tag.len() == TAG_BYTES);
    tag.ok_or_else(|| Rejection::new(Code::Malformed, "a tag has 32 hexadecimal digits"))
}

/// Returns the parties' tags for a job's model, one after the other.
pub(super) async fn load_model_tags(store: &Store, job: &Hash) -> Result<Vec<u8>, StoreError> {
    let records = store.list_records(MODEL_TAG, &format!("{job}/")).await?;
    Ok(records.into_iter().flat_map(|(_, tag)| tag).collect())
}

/// Returns whether a late party would reject the signed model of a job whose last sum has this label.
pub(super) async fn lacks_model_tag(
    store: &Store,
    job: &Hash,
    last: &Label,
) -> Result<bool, StoreError> {
    Ok(store.get_record(SUM_TAG, &record_key(job, last)).await?.is_some()
        && load_model_tags(store, job).await?.is_empty())
}

/// Returns how many of a job's sums have a tag.
pub(super) async fn count_tagged(store: &Store, job: &Hash) -> Result<usize, StoreError> {
    let keys = store.list_keys(SUM_TAG, &format!("{job}/")).await?;
    // The key of a party's tag for an earlier sum has a third part.
    Ok(keys.iter().filter(|key| key.matches('/').count() == 1).count())
}

async fn add_last_bytes(vectors: &[BlobReader]) -> anyhow::Result<Tag> {
    let mut sum = Tag::default();
    for vector in vectors {
        let len = vector.bulk().info().len;
        sum = sum + decode(&vector.read(len.saturating_sub(TAG_BYTES as u64)..len).await?)?;
    }
    Ok(sum)
}

/// Returns the tag of a tagged attempt's sum.
pub(super) async fn open(uploads: &[BlobReader], keys: &[BlobReader]) -> anyhow::Result<Tag> {
    Ok(add_last_bytes(uploads).await? - add_last_bytes(keys).await?)
}

/// Returns the tag of an adopted sum, if all its members have sent one.
pub(super) async fn adopt(
    store: &Store,
    (job, label): (&Hash, &Label),
    members: usize,
) -> anyhow::Result<Option<Tag>> {
    let records = store.list_records(SUM_TAG, &format!("{}/", record_key(job, label))).await?;
    let sum = records.iter().map(|(_, tag)| decode::<Tag>(tag)).sum::<Result<Tag, _>>()?;
    Ok((records.len() == members).then_some(sum))
}

/// Returns the write that keeps a sum's tag with its result.
pub(super) fn keep(aggregator: &Aggregator, job: &Hash, label: Label, tag: Option<Tag>) -> Batch {
    let Some(tag) = tag else { return Batch::new() };
    aggregator.newest_tags.lock().insert(*job, (label, tag));
    Batch::new().put_record(SUM_TAG, &record_key(job, &label), encode(&tag))
}

/// Returns the bytes that precede a view with these results: none if no result has a tag.
pub(super) async fn encode_for(
    aggregator: &Aggregator,
    job: &Hash,
    results: &[Signed<ResultRecord>],
) -> Answer<Vec<u8>> {
    let newest = aggregator.newest_tags.lock().get(job).copied();
    let mut tags = Vec::with_capacity(results.len());
    for result in results {
        let label = result.peek()?.label;
        tags.push(match newest {
            Some((known, tag)) if known == label => Some(tag),
            _ => {
                let record =
                    aggregator.store().get_record(SUM_TAG, &record_key(job, &label)).await?;
                record.as_deref().map(decode::<Tag>).transpose()?
            }
        });
    }
    Ok(if tags.iter().any(Option::is_some) { encode(&(TAGS_FIRST, tags)) } else { Vec::new() })
}
