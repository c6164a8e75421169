//! The witness of a store: a small file on another volume that knows how far the store was.
//!
//! A store that comes back from a copy or a snapshot is behind its witness, or was not the last to run, and
//! does not open. The witness is locked while its store is open; where a file system has no locks, two running
//! copies of one store find each other's mark there, and the one that finds it stops. A snapshot that holds
//! store and witness alike is not noticed.

use std::fs::{File, OpenOptions, TryLockError};
use std::io::{ErrorKind, Read as _, Seek as _, SeekFrom, Write as _};
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};

use quorate_crypto::merkle::hash_parts;
use quorate_protocols::continuity::check_witness;
use rand_core::Rng as _;

use super::db::Conn;
use super::script::Script;
use super::{Batch, Store, StoreError, blocking, records};
use crate::clock::os_rng;

/// Kind of the records that belong to the witness.
pub(super) const KIND: &str = "witness";
/// Name of the file, made once.
const ID: &str = "id";
/// How often this store was written, 8 bytes.
const COMMITS: &str = "commits";
/// The mark of the process that opened this store last, and that of the one before: the witness has one of
/// them, whenever the first died.
const RUNS: &str = "runs";
/// There until the owner of a store that was rolled back has new keys.
pub(super) const OLDER: &str = "rolled-back";

/// What the file holds: a count of commits, the mark of the running process, and both once more, so that a
/// write that was cut short is seen.
const BYTES: usize = 32;

/// The last commit that was answered, and by which process.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct CommitMark {
    commits: u64,
    run: u64,
}

impl CommitMark {
    fn to_bytes(self) -> [u8; BYTES] {
        let words = [self.commits, self.run, !self.commits, !self.run].map(u64::to_le_bytes);
        let mut out = [0; BYTES];
        out.chunks_mut(8).zip(words).for_each(|(to, word)| to.copy_from_slice(&word));
        out
    }

    fn from_bytes(bytes: &[u8; BYTES]) -> Option<Self> {
        let (words, _) = bytes.as_chunks::<8>();
        let [commits, run, a, b] = words else { return None };
        let [commits, run, a, b] = [commits, run, a, b].map(|word| u64::from_le_bytes(*word));
        (a == !commits && b == !run).then_some(Self { commits, run })
    }
}

/// Two places that are written in turn: one of them is whole at any moment.
struct CommitMarks {
    file: File,
    path: PathBuf,
}

impl CommitMarks {
    fn open(path: PathBuf, create: bool) -> Result<Self, StoreError> {
        let mut options = OpenOptions::new();
        options.read(true).write(true).create(create);
        #[cfg(unix)]
        std::os::unix::fs::OpenOptionsExt::mode(&mut options, 0o600);
        let file = match options.open(&path) {
            Ok(file) => file,
            Err(error) if error.kind() == ErrorKind::NotFound => {
                return Err(StoreError::NoWitness(path));
            }
            Err(error) => return Err(StoreError::Io { path, error }),
        };
        match file.try_lock() {
            Err(TryLockError::WouldBlock) => Err(StoreError::TwoCopies(path)),
            // Some file systems have none: then the marks have to do.
            Ok(()) | Err(TryLockError::Error(_)) => Ok(Self { file, path }),
        }
    }

    /// The later of the marks that are whole.
    fn read(&mut self) -> Result<Option<CommitMark>, StoreError> {
        let mut bytes = Vec::with_capacity(2 * BYTES);
        let io = StoreError::io(&self.path);
        let read =
            self.file.seek(SeekFrom::Start(0)).and_then(|_| self.file.read_to_end(&mut bytes));
        read.map_err(io)?;
        let (marks, _) = bytes.as_chunks::<BYTES>();
        Ok(marks.iter().filter_map(CommitMark::from_bytes).max_by_key(|mark| mark.commits))
    }

    fn write(&mut self, mark: CommitMark) -> Result<(), StoreError> {
        let place = SeekFrom::Start(mark.commits % 2 * BYTES as u64);
        let written = self
            .file
            .seek(place)
            .and_then(|_| self.file.write_all(&mark.to_bytes()))
            .and_then(|()| self.file.sync_data());
        written.map_err(StoreError::io(&self.path))
    }
}

/// An open store's witness.
pub(super) struct RollbackGuard {
    run: u64,
    marks: Mutex<CommitMarks>,
}

impl RollbackGuard {
    /// Notes a commit, unless another process has noted one since the last of ours.
    fn note(&self, commits: u64) -> Result<(), StoreError> {
        let mut marks = self.marks.lock().unwrap_or_else(PoisonError::into_inner);
        match marks.read()? {
            Some(CommitMark { run, .. }) if run != self.run => {
                Err(StoreError::TwoCopies(marks.path.clone()))
            }
            // A later commit was noted before this one.
            Some(mark) if mark.commits >= commits => Ok(()),
            _ => marks.write(CommitMark { commits, run: self.run }),
        }
    }
}

/// Counts a commit in its own transaction.
pub(super) async fn count(db: &mut Conn<'_>) -> Result<u64, StoreError> {
    let before = records::read(db, KIND, COMMITS).await?;
    let commits = number(before.as_deref()).saturating_add(1);
    let value = commits.to_le_bytes();
    let mut script = Script::of(db);
    script.put_record((KIND, COMMITS), &value, true)?;
    script.execute(db).await?;
    Ok(commits)
}

fn number(record: Option<&[u8]>) -> u64 {
    record.and_then(|bytes| bytes.try_into().ok()).map_or(0, u64::from_le_bytes)
}

impl Store {
    /// Compares the store with its witness in `dir`, and begins to note its commits there. With `older` a
    /// store that is behind is taken up all the same; from then on it opens in no other way, and
    /// [`Store::was_rolled_back`] says so, until [`Batch::renewed`].
    pub(super) async fn attend(
        &self,
        dir: Option<&Path>,
        older: bool,
        purpose: super::StoreUse,
    ) -> Result<(), StoreError> {
        let known = self.get_record(KIND, ID).await?;
        let Some(dir) = dir else {
            // Without it nobody would know that the store is an older one.
            return match known {
                Some(_) => Err(StoreError::NoWitness(self.dir().to_owned())),
                None => Ok(()),
            };
        };
        super::make_dir(dir)?;
        let new = known.is_none();
        let id = match known.and_then(|id| String::from_utf8(id).ok()) {
            Some(id) => id,
            None => self.first_id().await?,
        };
        let path = dir.join(format!("quorate-{id}.witness"));
        let is_inspection = purpose == super::StoreUse::Inspection;
        if is_inspection && new && !path.exists() {
            return Ok(());
        }
        let mut marks = CommitMarks::open(path.clone(), new || older)?;
        // A first use that was cut short has left a mark of nothing.
        let seen = marks.read()?.filter(|mark| !new || mark.commits > 0);
        let commits = number(self.get_record(KIND, COMMITS).await?.as_deref());
        let runs = self.get_record(KIND, RUNS).await?.unwrap_or_default();
        let (runs, _) = runs.as_chunks::<8>();
        let mut rejection = match seen {
            Some(mark) => {
                check_witness(commits, mark.commits).err().map(|rejection| rejection.detail)
            }
            None if new => None,
            // Emptied or damaged, or the wrong folder.
            None if !older => return Err(StoreError::NoWitness(path)),
            None => Some("its rollback guard is lost".to_owned()),
        };
        if let Some(mark) = seen.filter(|mark| !runs.contains(&mark.run.to_le_bytes())) {
            rejection.get_or_insert_with(|| {
                format!("a copy of it ran later, to commit {}", mark.commits)
            });
        }
        if self.was_rolled_back().await? {
            rejection.get_or_insert_with(|| "it was restored and has no new keys yet".to_owned());
        }
        let mut batch = Batch::new();
        if let Some(why) = rejection {
            if !older {
                return Err(StoreError::RolledBack(self.dir().to_owned(), why));
            }
            batch = batch.put_record(KIND, OLDER, Vec::new());
        }
        if is_inspection {
            return Ok(());
        }
        let run = os_rng().next_u64();
        let before = seen.map_or(run, |mark| mark.run);
        let commits = commits.max(seen.map_or(0, |mark| mark.commits)).saturating_add(1);
        if new {
            // Before the store names its witness, that has a mark.
            marks.write(CommitMark { commits: 0, run })?;
            super::sync_dir(dir)?;
        }
        let runs = [run, before].map(u64::to_le_bytes).concat();
        batch = batch.put_record(KIND, RUNS, runs).put_record(KIND, ID, id.into_bytes());
        self.commit(batch.put_record(KIND, COMMITS, commits.to_le_bytes().to_vec())).await?;
        marks.write(CommitMark { commits, run })?;
        super::sync_dir(dir)?;
        let rollback_guard = RollbackGuard { run, marks: Mutex::new(marks) };
        // A store is attended once, when it opens.
        drop(self.inner.witness.set(rollback_guard));
        Ok(())
    }

    /// Under which name the witness begins. It follows from the keys in the store, if it has any, so that a
    /// copy from before comes to the same witness.
    async fn first_id(&self) -> Result<String, StoreError> {
        let keys = self.list_records("identity", "").await?;
        Ok(match keys.first() {
            Some((name, keys)) => {
                let hash = hash_parts("quorate/witness/1", &[name.as_bytes(), keys]);
                hash.to_string().chars().take(16).collect()
            }
            None => hex::encode(os_rng().next_u64().to_le_bytes()),
        })
    }

    /// Notes a commit outside, before anything leaves on the strength of it.
    pub(super) async fn witness(&self, commits: u64) -> Result<(), StoreError> {
        let store = self.clone();
        let noted = blocking(move || match store.inner.witness.get() {
            Some(rollback_guard) => rollback_guard.note(commits),
            None => Ok(()),
        });
        let noted = noted.await;
        if let Err(StoreError::TwoCopies(_)) = &noted {
            self.inner.superseded.send_replace(true);
        }
        noted
    }

    /// Resolves when another process was found to run on a copy of this store: nothing is stored any more.
    pub async fn superseded(&self) {
        let mut superseded = self.inner.superseded.subscribe();
        if superseded.wait_for(|superseded| *superseded).await.is_err() {
            std::future::pending::<()>().await;
        }
    }

    /// Whether the store was an older copy when it was taken up, and its owner has no new keys yet.
    ///
    /// # Errors
    /// Failures of the database.
    pub async fn was_rolled_back(&self) -> Result<bool, StoreError> {
        Ok(self.get_record(KIND, OLDER).await?.is_some())
    }

    /// Whether a witness knows this store.
    #[must_use]
    pub fn has_witness(&self) -> bool {
        self.inner.witness.get().is_some()
    }
}

impl Batch {
    /// The owner of a store that was rolled back has new keys with this commit.
    pub fn renewed(self) -> Self {
        self.del_record(KIND, OLDER)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::store::StoreOptions;

    #[test]
    fn a_mark_that_was_cut_short_is_none() {
        let mark = CommitMark { commits: 7, run: 9 };
        let bytes = mark.to_bytes();
        assert_eq!(CommitMark::from_bytes(&bytes), Some(mark));
        for at in 0..BYTES {
            let mut other = bytes;
            other[at] ^= 1;
            assert_eq!(CommitMark::from_bytes(&other), None, "{at}");
        }
        assert_eq!(CommitMark::from_bytes(&[0; BYTES]), None);
    }

    fn copy(from: &Path, to: &Path) {
        std::fs::create_dir_all(to).unwrap();
        for entry in std::fs::read_dir(from).unwrap() {
            let entry = entry.unwrap();
            let to = to.join(entry.file_name());
            match entry.file_type().unwrap().is_dir() {
                true => copy(&entry.path(), &to),
                false => drop(std::fs::copy(entry.path(), to).unwrap()),
            }
        }
    }

    async fn write(store: &Store, value: u8) -> Result<(), StoreError> {
        store.commit(Batch::new().put_record("test", "", vec![value])).await
    }

    #[tokio::test]
    async fn an_older_copy_does_not_open_and_is_remembered_once_taken_up() {
        let dir = tempfile::tempdir().unwrap();
        let (path, old, seen) =
            (dir.path().join("s"), dir.path().join("old"), dir.path().join("w"));
        let with = StoreOptions { witness: Some(seen.clone()), ..StoreOptions::default() };
        let store = Store::open_with(&path, &with).await.unwrap();
        write(&store, 1).await.unwrap();
        store.close().await;
        copy(&path, &old);
        let store = Store::open_with(&path, &with).await.unwrap();
        write(&store, 2).await.unwrap();
        store.close().await;
        // The latest one opens, with its witness and not without.
        assert!(matches!(Store::open(&path).await, Err(StoreError::NoWitness(_))));
        Store::open_with(&path, &with).await.unwrap().close().await;
        let refused = Store::open_with(&old, &with).await.err().unwrap();
        assert!(matches!(refused, StoreError::RolledBack(..)), "{refused}");
        assert!(refused.to_string().contains("STORE_ROLLED_BACK"), "{refused}");
        let store =
            Store::open_with(&old, &StoreOptions { older: true, ..with.clone() }).await.unwrap();
        assert!(store.was_rolled_back().await.unwrap());
        store.commit(Batch::new().renewed()).await.unwrap();
        store.close().await;
        let store = Store::open_with(&old, &with).await.unwrap();
        assert!(!store.was_rolled_back().await.unwrap());
        store.close().await;
        // Now the other one is behind.
        assert!(matches!(Store::open_with(&path, &with).await, Err(StoreError::RolledBack(..))));
        let gone = StoreOptions { witness: Some(dir.path().join("x")), ..StoreOptions::default() };
        assert!(matches!(Store::open_with(&old, &gone).await, Err(StoreError::NoWitness(_))));
    }

    #[tokio::test]
    async fn of_two_running_copies_one_stops() {
        let dir = tempfile::tempdir().unwrap();
        let (path, twin, seen) = (dir.path().join("s"), dir.path().join("t"), dir.path().join("w"));
        let with = StoreOptions { witness: Some(seen.clone()), ..StoreOptions::default() };
        let first = Store::open_with(&path, &with).await.unwrap();
        write(&first, 1).await.unwrap();
        first.scrub().await.unwrap();
        copy(&path, &twin);
        let refused = Store::open_with(&twin, &with).await.err().unwrap();
        assert!(matches!(refused, StoreError::TwoCopies(_)), "{refused}");
        // Where the file system has no locks, both run until one finds the other's mark.
        let file = std::fs::read_dir(&seen).unwrap().next().unwrap().unwrap().path();
        let bytes = std::fs::read(&file).unwrap();
        std::fs::remove_file(&file).unwrap();
        std::fs::write(&file, bytes).unwrap();
        let second = Store::open_with(&twin, &with).await.unwrap();
        write(&second, 2).await.unwrap();
        std::fs::copy(&file, dir.path().join("marks")).unwrap();
        let marks = CommitMarks::open(dir.path().join("marks"), false).unwrap();
        *first.inner.witness.get().unwrap().marks.lock().unwrap() = marks;
        let refused = write(&first, 2).await.err().unwrap();
        assert!(matches!(refused, StoreError::TwoCopies(_)), "{refused}");
        first.superseded().await;
        assert!(write(&first, 3).await.is_err());
        write(&second, 3).await.unwrap();
        // The one that stopped is not the later one, however often it tried to write.
        for _ in 0..9 {
            assert!(write(&first, 4).await.is_err());
        }
        first.close().await;
        second.close().await;
        let refused = Store::open_with(&path, &with).await.err().unwrap();
        assert!(matches!(refused, StoreError::RolledBack(..)), "{refused}");
    }

    #[tokio::test]
    async fn a_witness_that_knows_nothing_is_none() {
        let dir = tempfile::tempdir().unwrap();
        let (path, before, seen) =
            (dir.path().join("s"), dir.path().join("b"), dir.path().join("w"));
        let with = StoreOptions { witness: Some(seen.clone()), ..StoreOptions::default() };
        let store = Store::open(&path).await.unwrap();
        crate::identity::load_or_create_identity(&store, "a").await.unwrap();
        store.close().await;
        copy(&path, &before);
        let store = Store::open_with(&path, &with).await.unwrap();
        write(&store, 1).await.unwrap();
        store.close().await;
        // A copy from before the witness was first used comes to the same one.
        let refused = Store::open_with(&before, &with).await.err().unwrap();
        assert!(matches!(refused, StoreError::RolledBack(..)), "{refused}");
        let file = std::fs::read_dir(&seen).unwrap().next().unwrap().unwrap().path();
        std::fs::write(&file, b"").unwrap();
        let refused = Store::open_with(&path, &with).await.err().unwrap();
        assert!(matches!(refused, StoreError::NoWitness(..)), "{refused}");
        // Taken up once, and then not renewed: it opens in no other way.
        let older = StoreOptions { older: true, ..with.clone() };
        Store::open_with(&path, &older).await.unwrap().close().await;
        let refused = Store::open_with(&path, &with).await.err().unwrap();
        assert!(matches!(refused, StoreError::RolledBack(..)), "{refused}");
        Store::open_with(&path, &older).await.unwrap().close().await;
    }
}
