//! Bytes for the decoders and machines of vertical jobs: samples of every message, and live machines in
//! every state that take what decodes, or refuse it.

use std::collections::BTreeMap;
use std::sync::OnceLock;

use rand_chacha::ChaCha20Rng;
use rand_core::SeedableRng;
use serde::Serialize;
use serde::de::DeserializeOwned;

use super::{
    Context, FaultRates, LabelPrivacy, Message, Name, Parcel, RosterEntry, RunPlan,
    VerticalAggregatorJob, VerticalAuthorityJob, VerticalModel, VerticalPartyJob,
    VerticalSimulation, aggregator, decode, encode, load, party,
};
use crate::fixtures::sign_raw;
use quorate_protocols::fedv::messages::{VerticalMessage, VerticalPartyView};
use quorate_protocols::wire::submission::SubmitHeader;

struct VerticalFixture {
    world: VerticalSimulation,
    samples: BTreeMap<&'static str, Vec<u8>>,
    /// Stored machines, by state.
    aggregators: BTreeMap<String, Vec<u8>>,
    authorities: BTreeMap<String, Vec<u8>>,
    /// With the number of the party.
    parties: BTreeMap<(usize, &'static str), Vec<u8>>,
    views: BTreeMap<String, Vec<u8>>,
}

const fn kind(message: &VerticalMessage) -> &'static str {
    match message {
        VerticalMessage::Ready(_) => "vertical-ready",
        VerticalMessage::Commit(_) => "vertical-commit",
        VerticalMessage::SeedShare(_) => "vertical-seed-share",
        VerticalMessage::Unused3 | VerticalMessage::Unused4 => "vertical-unused",
        VerticalMessage::ScoreAsk(_) => "vertical-score-ask",
        VerticalMessage::ScoreKey(_) => "vertical-score-key",
        VerticalMessage::ProductAsk(_) => "vertical-product-ask",
        VerticalMessage::ProductKey(_) => "vertical-product-key",
        VerticalMessage::Gradient(_) => "vertical-gradient",
        VerticalMessage::Scored(_) => "vertical-scored",
        VerticalMessage::Leaves(_) => "vertical-leaves",
        VerticalMessage::Relay(_) => "vertical-relay",
    }
}

impl VerticalFixture {
    fn record(&mut self) {
        let world = &self.world;
        for parcel in &world.parcels {
            let (Parcel::ToAggregator(message) | Parcel::ToAuthority(_, message)) = parcel;
            if let Message::Vertical(own) = message {
                self.samples.entry(kind(own)).or_insert_with(|| message.to_wire());
            }
        }
        let phase = world.job().status().phase.to_string();
        self.aggregators.entry(phase.clone()).or_insert_with(|| encode(world.job()));
        if let Some(machine) = world.authorities.first().and_then(|a| a.machine.as_ref()) {
            self.authorities.entry(phase.clone()).or_insert_with(|| machine.clone());
        }
        for (index, party) in world.parties.iter().enumerate() {
            if let Some(machine) = &party.machine {
                let state = load::<VerticalPartyJob>(machine).state_name();
                self.parties.entry((index, state)).or_insert_with(|| machine.clone());
            }
            let view = world.job().view(&party.name);
            let key = format!("{index} {phase} {}", view.shares.len());
            self.views.entry(key).or_insert_with(|| encode(&view));
        }
    }
}

fn fixture() -> &'static VerticalFixture {
    static FIXTURE: OnceLock<VerticalFixture> = OnceLock::new();
    FIXTURE.get_or_init(|| {
        let plan = RunPlan {
            model: VerticalModel::Svm,
            classes: 2,
            features: vec![1, 1, 2],
            rows: (18, 2),
            epochs: 2,
            batch: 8,
            authorities: 2,
            labels: LabelPrivacy::Noise { epsilon: 4.0, delta: 1e-5 },
            selection: 0.0,
            static_features: true,
            lone_changes: false,
            given: None,
            faults: FaultRates::NONE,
        };
        let mut fixture = VerticalFixture {
            world: VerticalSimulation::new(1, plan),
            samples: BTreeMap::new(),
            aggregators: BTreeMap::new(),
            authorities: BTreeMap::new(),
            parties: BTreeMap::new(),
            views: BTreeMap::new(),
        };
        while fixture.world.job().outcome().is_none() {
            fixture.world.step();
            fixture.record();
        }
        fixture
    })
}

/// One encoded message of each kind, by name; the same in every build of one wire version.
#[must_use]
pub fn samples() -> &'static BTreeMap<&'static str, Vec<u8>> {
    &fixture().samples
}

/// What parties saw, in every state of the job.
#[must_use]
pub fn views() -> Vec<&'static [u8]> {
    fixture().views.values().map(Vec::as_slice).collect()
}

/// Stored machines of all roles, in every state.
#[must_use]
pub fn states() -> Vec<&'static [u8]> {
    let VerticalFixture { aggregators, authorities, parties, .. } = fixture();
    let services = aggregators.values().chain(authorities.values());
    services.chain(parties.values()).map(Vec::as_slice).collect()
}

/// Bytes as a control message: what decodes encodes back, and no machine panics on it.
pub fn fuzz_message(bytes: &[u8]) {
    let Ok(message) = Message::from_wire(bytes) else { return };
    let again = Message::from_wire(&message.to_wire()).unwrap();
    assert_eq!(again.to_wire(), message.to_wire(), "an encoding that does not read back");
    handle_everywhere(&message);
}

/// Bytes as the body of every message that a role signs, with a good signature: what lies behind the
/// check of signatures.
pub fn fuzz_signed(bytes: &[u8]) {
    (0..SIGNED).for_each(|which| fuzz_signed_as(which, bytes));
}

/// How many kinds [`fuzz_signed_as`] tells apart.
pub const SIGNED: u8 = 18;

/// Bytes as the body of one kind of signed message, with a good signature.
pub fn fuzz_signed_as(which: u8, bytes: &[u8]) {
    let world = &fixture().world;
    let authority = &world.authorities[0].identity;
    let [holder, passive, ..] = world.parties.as_slice() else { unreachable!("two parties") };
    let (holder, passive) = (&holder.identity, &passive.identity);
    let aggregator = &world.aggregator_identity;
    // What every party sends comes from two of them.
    let (party, which) = match which % SIGNED {
        which @ 13.. => (holder, which - 13),
        which => (passive, which),
    };
    let message = match which {
        0 => VerticalMessage::Ready(sign_raw(party, bytes)),
        1 => VerticalMessage::Commit(sign_raw(party, bytes)),
        2 => VerticalMessage::SeedShare(sign_raw(party, bytes)),
        3 => VerticalMessage::Unused3,
        4 => return handle_everywhere(&Message::Submit(sign_raw::<SubmitHeader>(party, bytes))),
        5 => VerticalMessage::ScoreAsk(Box::new(sign_raw(aggregator, bytes))),
        6 => VerticalMessage::ScoreKey(sign_raw(authority, bytes)),
        7 => VerticalMessage::ProductAsk(sign_raw(holder, bytes)),
        8 => VerticalMessage::ProductKey(sign_raw(authority, bytes)),
        9 => VerticalMessage::Gradient(sign_raw(holder, bytes)),
        10 => VerticalMessage::Scored(sign_raw(holder, bytes)),
        // What a party looks at, with one part replaced.
        11 => {
            let epoch = sign_raw(aggregator, bytes);
            return live().views.iter().for_each(|view| {
                look(&VerticalPartyView {
                    epoch: view.epoch.as_ref().map(|_| epoch.clone()),
                    ..view.clone()
                });
            });
        }
        _ => {
            let gradient = Some(sign_raw(holder, bytes));
            return live().views.iter().for_each(|view| {
                look(&VerticalPartyView {
                    epoch: None,
                    gradient: gradient.clone(),
                    ..view.clone()
                });
            });
        }
    };
    handle_everywhere(&Message::Vertical(message));
}

/// Bytes as what a party sees.
pub fn fuzz_view(bytes: &[u8]) {
    if let Ok(view) = decode::<VerticalPartyView>(bytes) {
        assert_eq!(decode::<VerticalPartyView>(&encode(&view)).unwrap(), view);
        look(&view);
    }
}

/// Bytes as a stored machine: what decodes encodes to something that decodes.
pub fn fuzz_state(bytes: &[u8]) {
    fn state<T: Serialize + DeserializeOwned>(bytes: &[u8]) {
        if let Ok(state) = decode::<T>(bytes) {
            assert!(decode::<T>(&encode(&state)).is_ok());
        }
    }
    state::<VerticalAuthorityJob>(bytes);
    state::<VerticalAggregatorJob>(bytes);
    state::<VerticalPartyJob>(bytes);
}

/// The machines of the fixture, read once.
struct VerticalMachines {
    aggregators: Vec<VerticalAggregatorJob>,
    authorities: Vec<VerticalAuthorityJob>,
    parties: Vec<(usize, VerticalPartyJob)>,
    views: Vec<VerticalPartyView>,
    directory: BTreeMap<Name, RosterEntry>,
}

fn live() -> &'static VerticalMachines {
    static LIVE: OnceLock<VerticalMachines> = OnceLock::new();
    LIVE.get_or_init(|| {
        let VerticalFixture { world, aggregators, authorities, parties, views, .. } = fixture();
        let entries = world.parties.iter().map(|party| (party.name.clone(), party.entry.clone()));
        VerticalMachines {
            aggregators: aggregators.values().map(|machine| load(machine)).collect(),
            authorities: authorities.values().map(|machine| load(machine)).collect(),
            parties: parties.iter().map(|((index, _), machine)| (*index, load(machine))).collect(),
            views: views.values().map(|view| decode(view).unwrap()).collect(),
            directory: entries.collect(),
        }
    })
}

/// Both services' machines in every state take the message, or refuse it.
fn handle_everywhere(message: &Message) {
    let world = &fixture().world;
    let mut rng = ChaCha20Rng::seed_from_u64(7);
    let identity = &world.aggregator_identity;
    for job in &live().aggregators {
        let mut cx = Context { now_ms: 1, identity, rng: &mut rng };
        let event = aggregator::VerticalAggregatorEvent::Message(Box::new(message.clone()));
        assert!(job.clone().handle(&mut cx, event).is_ok());
    }
    let identity = &world.authorities[0].identity;
    for job in &live().authorities {
        let mut cx = Context { now_ms: 1, identity, rng: &mut rng };
        assert!(job.clone().handle(&mut cx, &live().directory, message.clone()).is_ok());
    }
}

/// Every party in every state looks, and refuses or goes on.
fn look(view: &VerticalPartyView) {
    let mut rng = ChaCha20Rng::seed_from_u64(7);
    for (index, job) in &live().parties {
        let identity = &fixture().world.parties[*index].identity;
        let mut cx = Context { now_ms: 1, identity, rng: &mut rng };
        let event = party::VerticalPartyEvent::View(Box::new(view.clone()));
        assert!(job.clone().handle(&mut cx, event).is_ok());
    }
}
