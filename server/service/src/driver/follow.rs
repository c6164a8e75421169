//! What other processes on a shared store write.

use std::collections::HashMap;
use std::future::pending;
use std::sync::Arc;
use std::time::Duration;

use quorate_protocols::stored::Stored;

use super::Driver;

/// How often the versions of watched jobs are asked for: a small round waits for it once or twice. A notice of the database
/// would come sooner, but not through every pooler of connections.
const NEWS: Duration = Duration::from_millis(50);
/// How often other things are looked for that other processes may have stored.
pub const TICK: Duration = Duration::from_millis(200);

impl<M: Stored + Send + 'static> Driver<M> {
    /// Signals the changes of watched jobs that others have stored.
    #[doc(hidden)]
    pub async fn follow(&self) {
        if !self.store.is_shared() {
            return pending().await;
        }
        let mut seen: HashMap<String, u64> = HashMap::new();
        loop {
            tokio::time::sleep(NEWS).await;
            let watched: HashMap<String, _> = {
                let slots = self.lock_slots();
                let watched = slots.iter().filter(|(_, slot)| slot.changed.receiver_count() > 0);
                watched.map(|(job, slot)| (job.to_string(), Arc::clone(slot))).collect()
            };
            seen.retain(|job, _| watched.contains_key(job));
            if watched.is_empty() {
                continue;
            }
            let jobs: Vec<String> = watched.keys().cloned().collect();
            let versions = match self.store.machine_versions(self.kind, &jobs).await {
                Ok(versions) => versions,
                Err(error) => {
                    tracing::debug!(%error, "cannot check for changes made by other processes");
                    continue;
                }
            };
            for (job, slot) in watched {
                // An erased job has none, which is news too.
                let version = versions.get(&job).copied().unwrap_or(0);
                if seen.insert(job, version) != Some(version) {
                    slot.changed.send_replace(());
                }
            }
        }
    }
}
