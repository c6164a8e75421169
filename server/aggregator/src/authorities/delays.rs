//! Measures how far away the two authorities of a search are. The searcher answers seven of eight requests of a round, one after another.

use std::collections::HashMap;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use quorate_client::api::Finding;
use quorate_protocols::job::Manifest;
use quorate_protocols::wire::Name;

use super::AuthorityClients;

/// A round trip that leaves the data centre.
const FAR: Duration = Duration::from_millis(10);
/// The round trips to the searcher that follow each other in a default training: 37 in each of 56 rounds.
const SEARCH_TRIPS: u32 = 37 * 56;
/// Requests after which an authority counts as far, so that one busy moment does not decide.
const PROBES: usize = 8;
/// Whether Linux shrinks the window of a connection that has idled.
const SLOW_START: &str = "/proc/sys/net/ipv4/tcp_slow_start_after_idle";

/// The quickest answer of each authority, by address.
#[derive(Default)]
pub(super) struct RoundTrips(Mutex<HashMap<String, Duration>>);

impl RoundTrips {
    pub(super) fn note(&self, url: &str, time: Duration) {
        let mut known = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        known.entry(url.to_owned()).and_modify(|least| *least = time.min(*least)).or_insert(time);
    }

    fn find(&self, url: &str) -> Option<Duration> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).get(url).copied()
    }
}

/// Returns what would make a search quicker, given the round trips to the searcher and to the dealer.
fn list_remedies([searcher, dealer]: [Duration; 2], starts_slowly: bool) -> Vec<&'static str> {
    let remedies = [
        (
            searcher > dealer + FAR,
            "the nearer authority should search, so it needs the name that comes first in the alphabet",
        ),
        (
            searcher.max(dealer) > FAR && starts_slowly,
            "set net.ipv4.tcp_slow_start_after_idle=0 here and at both authorities",
        ),
    ];
    remedies.into_iter().filter_map(|(applies, remedy)| applies.then_some(remedy)).collect()
}

/// Returns whether this machine has Linux's default for idle connections.
fn starts_slowly() -> bool {
    std::fs::read(SLOW_START).is_ok_and(|setting| setting.starts_with(b"1"))
}

/// The line to one authority.
struct Line {
    name: Name,
    round_trip: Duration,
}

/// Returns advice if the `lines`, sorted by name, slow a default training down.
fn judge_lines(lines: &[Line], starts_slowly: bool) -> Option<Finding> {
    let [searcher, dealer, ..] = lines else { return None };
    let mut remedies = list_remedies([searcher.round_trip, dealer.round_trip], starts_slowly);
    let has_nearer_dealer = searcher.round_trip > dealer.round_trip + FAR;
    if searcher.round_trip > FAR && !has_nearer_dealer {
        remedies.insert(0, "run the searcher nearer to this aggregator, under another operator");
    }
    if remedies.is_empty() {
        return None;
    }
    let describe = |line: &Line| format!("{} ms to {}", line.round_trip.as_millis(), line.name);
    let times = Vec::from_iter(lines.iter().map(describe)).join(", ");
    let seconds = (searcher.round_trip * SEARCH_TRIPS).as_secs();
    let what = format!(
        "a round trip takes {times}. The line to {}, which searches, adds at least {seconds} s to a default training",
        searcher.name
    );
    Some(Finding::advice("SLOW_LINE", &what, &remedies.join("; also ")))
}

impl AuthorityClients {
    /// Measures the lines to the authorities anew, and returns advice if they slow a default training down.
    pub(super) async fn check_lines(&self) -> Option<Finding> {
        let mut lines = Vec::new();
        for authority in self.list_pinned() {
            let round_trip = self.measure_round_trip(&authority.url).await?;
            lines.push(Line { name: authority.info.name, round_trip });
        }
        lines.sort_by(|a, b| a.name.cmp(&b.name));
        judge_lines(&lines, starts_slowly())
    }

    async fn measure_round_trip(&self, url: &str) -> Option<Duration> {
        let mut least = Duration::MAX;
        for _ in 0..PROBES {
            let sent = tokio::time::Instant::now();
            self.get(&format!("{url}/v1/authority")).await.ok()?;
            least = least.min(sent.elapsed());
            if least <= FAR {
                break;
            }
        }
        Some(least)
    }

    /// Logs the delays of a new job's search, if it has one.
    pub(in super::super) fn log_delays(&self, manifest: &Manifest) -> Option<()> {
        let [searcher, dealer] = manifest.search_authorities()?.each_ref().map(|key| &key.name);
        let times = [searcher, dealer].map(|name| self.round_trips.find(&self.url(name)?));
        let (job, times) = (manifest.hash(), [times[0]?, times[1]?]);
        let [searcher_ms, dealer_ms] = times.map(|time| time.as_millis());
        tracing::info!(%job, %searcher, searcher_ms, %dealer, dealer_ms, "round trips of the search");
        for remedy in list_remedies(times, starts_slowly()) {
            tracing::warn!(%job, "the network slows this job down; {remedy}");
        }
        Some(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_advice_has_each_round_trip_the_delay_and_the_remedy() {
        let judge = |searcher_ms, dealer_ms, starts_slowly| {
            let make_line = |name, milliseconds| Line {
                name: Name::new(name).unwrap(),
                round_trip: Duration::from_millis(milliseconds),
            };
            judge_lines(&[make_line("a", searcher_ms), make_line("b", dealer_ms)], starts_slowly)
        };
        assert!(judge(2, 1, true).is_none());
        assert!(judge(2, 40, false).is_none());
        let far = judge(40, 38, false).unwrap();
        assert_eq!(
            far.what,
            "a round trip takes 40 ms to a, 38 ms to b. The line to a, which searches, adds at least 82 s to a default training"
        );
        assert_eq!(
            far.remedy,
            "run the searcher nearer to this aggregator, under another operator"
        );
        assert!(
            judge(40, 2, false).unwrap().remedy.starts_with("the nearer authority should search")
        );
        assert!(
            judge(2, 40, true)
                .unwrap()
                .remedy
                .starts_with("set net.ipv4.tcp_slow_start_after_idle=0")
        );
    }

    #[test]
    fn only_a_far_authority_gets_a_remedy() {
        for (times, starts_slowly, count) in [
            ([2, 1], true, 0),
            ([40, 40], false, 0),
            ([2, 40], true, 1),
            ([40, 2], false, 1),
            ([40, 2], true, 2),
        ] {
            assert_eq!(
                list_remedies(times.map(Duration::from_millis), starts_slowly).len(),
                count,
                "{times:?}"
            );
        }
    }
}
