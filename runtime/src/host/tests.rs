//! Checks the host's rule on a counter whose events can declare any durability.

use quorate_protocols::machine::{AuditEvent, Peer};
use quorate_protocols::rejection::{Code, Rejection};
use serde::{Deserialize, Serialize};

use super::*;
use crate::accountant::Accountant;
use crate::identity::StoredIdentity;

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
struct Counter {
    count: u32,
    is_asking: bool,
}

/// What an event does besides counting.
#[derive(Clone, Copy, Debug, PartialEq)]
enum SideEffect {
    None,
    Sends,
    StartsAsking,
    Rejects,
}

fn message() -> Output<Message, ()> {
    let message = Message::Refused(Rejection::new(Code::Late, "any message"));
    Output::Send { to: Peer::Aggregator, message }
}

impl Stored for Counter {}

impl Role for Counter {
    type Event = (Durability, SideEffect);
    type Work = ();

    fn handle(
        mut self,
        _: &mut Context<'_>,
        (_, effect): Self::Event,
    ) -> Result<(Self, Vec<Output<Message, ()>>), Bug> {
        if effect == SideEffect::Rejects {
            return Ok((self, vec![Output::Reject(Rejection::new(Code::Late, "no"))]));
        }
        self.count += 1;
        self.is_asking |= effect == SideEffect::StartsAsking;
        let mut outputs = vec![Output::Log(AuditEvent::job("counted", ""))];
        outputs.extend((effect == SideEffect::Sends).then(message));
        Ok((self, outputs))
    }

    fn pending(&self) -> Vec<Output<Message, ()>> {
        self.is_asking.then(message).into_iter().collect()
    }

    fn durability((durability, _): &Self::Event) -> Durability {
        *durability
    }
}

#[tokio::test]
async fn a_step_waits_only_if_it_is_repeated_and_releases_nothing() {
    let folder = tempfile::tempdir().unwrap();
    let (store, accountant) = (Store::open(folder.path()).await.unwrap(), Accountant::default());
    let identity = StoredIdentity::generate(0).identity;
    for declared in [Durability::Now, Durability::Soon, Durability::WithNextStep] {
        for effect in [SideEffect::None, SideEffect::Sends, SideEffect::StartsAsking] {
            let job = format!("{declared:?}-{effect:?}");
            let recorder = Recorder { store: &store, ledgers: &accountant, actor: "a", job: &job };
            let load = async || Host::<Counter>::load(&store, "c", &job).await.unwrap().unwrap();
            let none: [Output<(), ()>; 0] = [];
            let created = Host::create(recorder, "c", Counter::default(), &none, Batch::new());
            let mut host = created.await.unwrap();

            let step = host.prepare(&identity, (declared, effect)).await.unwrap().unwrap();
            let is_deferred = host.apply(recorder, step).await.unwrap().is_deferred;
            assert_eq!(is_deferred, declared != Durability::Now && effect == SideEffect::None);
            // Loading writes the queue first, so only a held step is missing.
            let is_held = is_deferred && declared == Durability::WithNextStep;
            assert_eq!((host.count, load().await.count), (1, u32::from(!is_held)), "{job}");

            host.flush(recorder, Batch::new()).await.unwrap();
            assert_eq!(*load().await, *host, "{job}");
            assert_eq!(store.job_facts_since(&job, 0, 10).await.unwrap().len(), 1, "{job}");
        }
    }
}

#[test]
fn several_events_count_together_or_not_at_all() {
    let identity = StoredIdentity::generate(0).identity;
    let handle = |events: &[(Durability, SideEffect)]| {
        let handle =
            |cx: &mut Context<'_>| RoleStep::handle_all(Counter::default(), cx, events.to_vec());
        let step = in_context(&identity, handle).unwrap();
        (step.next.count, step.durability)
    };
    let [now, soon, later] = [Durability::Now, Durability::Soon, Durability::WithNextStep]
        .map(|durability| (durability, SideEffect::None));
    assert_eq!(handle(&[later, soon]), (2, Durability::Soon));
    assert_eq!(handle(&[now, later]), (2, Durability::Now));
    assert_eq!(handle(&[later, (Durability::Soon, SideEffect::Rejects)]).0, 0);
}
