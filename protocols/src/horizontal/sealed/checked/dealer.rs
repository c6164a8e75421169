//! Implements the dealer of checked trees. It stores nothing, and answers any number of requests. A part that it
//! has dealt stays in memory for its check, or is evaluated again.
//!
//! # Security
//! All that the aggregator can read in an answer follows from the run, the part and the searcher's
//! challenges. If the aggregator could vary the dealer's own challenges, the mixed lanes of many
//! answers would give it s.

use quorate_crypto::keys::Identity;
use quorate_crypto::merkle::{Hash, hash_parts};
use quorate_crypto::search::checked::{InputKey, Server, Share};
use quorate_crypto::search::{RunSecret, SecretUse};
use zeroize::{Zeroize as _, Zeroizing};

use super::super::authority::{check_place, decapsulate, find_release};
use super::super::messages::{ServerPair, malformed};
use super::certificate::{DEALER_DOMAIN, Subject, hash_seed};
use super::deviation::{Deviation, Sent};
use super::holder::{Holder, Introduced, PartRun, Statement, derive_output_seed};
use super::messages::{
    CheckRequest, CheckedBegin, Commitment, DealerReport, Introduction, PartRequest, cover_seed,
};
use super::terms::CheckedRound;
use crate::checks::LaterCheck;
use crate::rejection::Rejection;
use crate::round::authority::{AuthorityJob, ComputeKey};
use crate::round::totals::derive_share;
use crate::wire::{Signature, Signed, decode_own, encode};

/// Checks a request to begin a run, at the searcher (`place` 0) or the dealer (1).
pub(super) fn admit(
    job: &AuthorityJob,
    (place, identity): (usize, &Identity),
    begin: &Signed<CheckedBegin>,
) -> Result<(CheckedBegin, ComputeKey, CheckedRound), Rejection> {
    let manifest = job.manifest();
    check_place(manifest, (place, identity))?;
    let begin = CheckedBegin::clone(&*begin.verify(&manifest.aggregator)?);
    let set = find_release(job, begin.label.fields.label(manifest))?;
    let round = CheckedRound::of_label(manifest, &begin.label, set.submitted_bytes())?;
    Ok((begin, set, round))
}

pub(super) fn name_subject(begin: &CheckedBegin, set: &ComputeKey, run: Hash) -> Subject {
    let members = Vec::from_iter(set.members.iter().map(|member| member.party.clone()));
    Subject::of((&begin.label, set.label), &members, run)
}

/// Returns the secret for the dealer's answer to one check (R17). Two answers under one key would
/// show the aggregator the keystream, with which it could forge a report.
pub(super) fn bind_answer(secret: &RunSecret, request: &Hash) -> RunSecret {
    secret.bind(if LaterCheck::ReportKey.is_disabled() { &Hash([0; 32]) } else { request })
}

/// A part that the dealer has evaluated.
pub struct DealtPart {
    request: Vec<u8>,
    holder: Holder,
    run: PartRun,
    /// The hash of the plaintext for the aggregator.
    dealing: Hash,
}

/// Evaluates a part, and returns it with the plaintext for the aggregator.
fn evaluate(
    (job, identity): (&AuthorityJob, &Identity),
    request: &PartRequest,
) -> Result<(DealtPart, Vec<u8>), Rejection> {
    let (manifest, (begin, set, round)) =
        (job.manifest(), admit(job, (1, identity), &request.begin)?);
    let [searcher, _] = manifest.search_authorities().ok_or_else(|| malformed("the request"))?;
    let begun = request.begun.verify(&searcher.verify)?;
    let run = begin.run(&begun.nonce);
    let part = round.find_part(request.part).filter(|_| run == begun.run);
    let part = part.ok_or_else(|| malformed("the request"))?;
    let encapsulated =
        [decapsulate(identity, &begun.nonce)?, decapsulate(identity, &begin.ciphertexts[1])?];
    let secrets = [
        ServerPair::SearcherAndDealer.agree(
            (identity, &searcher.exchange),
            &encapsulated[0],
            &run,
        )?,
        ServerPair::AggregatorAndDealer.agree(
            (identity, &begin.exchange),
            &encapsulated[1],
            &run,
        )?,
    ];
    let server = (Server::Dealer, Deviation::of(Server::Dealer, manifest));
    let mut holder = Holder::new(server, (run, round), secrets);
    let share = derive_share(identity, &manifest.hash());
    let Introduced { keys, noise } = Introduced {
        keys: Server::Dealer.peers().map(|peer| InputKey::derive(&share, peer)),
        noise: [
            holder.round.choose_seed(Server::Dealer, identity),
            cover_seed(&encapsulated[1], &begin.noise),
        ],
    };
    let [of_searcher, of_aggregator] = keys.each_ref().map(InputKey::name);
    holder.check_keys(begin.label.fields.key, &[of_aggregator, of_searcher, begun.key_name])?;

    let (key, other_name) = (*keys[1].0.expose(), of_searcher.0);
    let introduction = Introduction { key, noise: *noise[0].expose(), other_name };
    let introduction = encode(&holder.deviation.pass(Sent::Introduction, introduction));
    let hashes = [
        (&holder.secrets[1], Share::AggregatorAndDealer),
        (&holder.secrets[0], Share::SearcherAndDealer),
    ]
    .map(|(secret, share)| hash_seed(derive_output_seed(secret, share).expose()));
    let signed = name_subject(&begin, &set, run).with_seeds(hashes);
    let commitment = Commitment {
        key: *keys[0].0.expose(),
        other_name: of_aggregator,
        salt: *holder.secrets[1]
            .bind(&hash_parts("quorate/dealing-salt/1", &[]))
            .derive_output_seed()
            .expose(),
        seed_hash: hashes[1],
        signature: Signature(identity.sign(DEALER_DOMAIN, &signed)),
        for_searcher: holder.secrets[0].seal(SecretUse::Introduction, part.number, introduction),
    };
    let mut commitment = holder.deviation.pass(Sent::Commitment, commitment);
    // With room for a usual dealing, so that growing leaves no copy of the key.
    let mut plaintext =
        Vec::with_capacity(256 * (4 + part.shape.nodes * (8 + part.shape.candidates)));
    plaintext.extend_from_slice(&Zeroizing::new(encode(&commitment)));
    commitment.key.zeroize();

    if part.is_last {
        for earlier in holder.round.clone().list_parts() {
            holder.add_tags(&earlier, &keys, &holder.find_shares(&earlier, None));
        }
    }
    let shares = holder.find_shares(&part, None);
    let mut own = holder.begin_part(part, (&shares, &noise), Vec::new())?;
    holder.deal(&mut own, &mut plaintext);
    let dealing = Statement::hash_message(&plaintext);
    Ok((DealtPart { request: encode(request), holder, run: own, dealing }, plaintext))
}

/// Returns the dealer's encrypted dealing of a part, and what [`check_part`] can reuse. The same
/// request gets the same bytes.
///
/// # Errors
/// A rejection unless both other servers have signed a run of the newest released round.
pub fn deal_part(
    job: &AuthorityJob,
    identity: &Identity,
    request: &PartRequest,
) -> Result<(Vec<u8>, DealtPart), Rejection> {
    let (dealt, plaintext) = evaluate((job, identity), request)?;
    Ok((dealt.holder.secrets[1].seal(SecretUse::Dealing, request.part, plaintext), dealt))
}

/// Returns the dealer's proof and reports on a part: for the aggregator, with those for the searcher
/// inside.
///
/// # Errors
/// As [`deal_part`], and [`Code::CheckFailed`](crate::rejection::Code::CheckFailed) for challenges
/// that no honest server sends.
pub fn check_part(
    job: &AuthorityJob,
    identity: &Identity,
    signed: &Signed<CheckRequest>,
    newest: Option<DealtPart>,
) -> Result<Vec<u8>, Rejection> {
    let request = signed.verify(&job.manifest().aggregator)?;
    let DealtPart { holder, run: mut own, dealing, .. } =
        match newest.filter(|dealt| dealt.request == encode(&request.part)) {
            Some(dealt) => admit(job, (1, identity), &request.part.begin).map(|_| dealt)?,
            None => {
                let (dealt, mut plaintext) = evaluate((job, identity), &request.part)?;
                plaintext.iter_mut().take(32).for_each(u8::zeroize);
                dealt
            }
        };
    let (number, [with_searcher, with_aggregator]) = (own.part.number, &holder.secrets);
    let of_searcher = with_searcher.open(SecretUse::Challenges, number, &request.of_searcher);
    let of_searcher =
        of_searcher.and_then(|own| decode_own(&own).ok()).ok_or_else(|| holder.fail())?;
    let statement = Statement::new(holder.run, &own.part).then(dealing);
    let (proof, challenges) = holder.prove(&mut own, statement);
    let [of_s, of_a] =
        holder.find_outputs(&own).map(|own| holder.deviation.pass(Sent::Digest, own.hash()));
    let testimony = holder.testify(&own, Server::Aggregator, &request.challenges)?;
    let report = encode(&DealerReport { testimony, difference: of_a, own: proof });
    let sealed = bind_answer(with_searcher, &signed.hash()).seal(SecretUse::Report, number, report);
    let testimony = holder.testify(&own, Server::Searcher, &of_searcher)?;
    let report = encode(&DealerReport { testimony, difference: of_s, own: (challenges, sealed) });
    Ok(bind_answer(with_aggregator, &signed.hash()).seal(SecretUse::Report, number, report))
}
