//! Implements the scratch file that holds a large table while a job runs. The system caches it for as long as memory allows.
//!
//! If the folder is full or read-only, the rows stay in memory. The 2 GB beyond the table's nine bytes a cell are needed only
//! while trees find their bins.
//!
//! # Security
//! The file has no name, and is encrypted with a key that exists only in memory. So no row outlives the process.

use std::borrow::Cow;
use std::fs::File;
use std::io::{self, Read as _, Seek as _, SeekFrom, Write as _};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Mutex, PoisonError};

use chacha20::ChaCha12;
use chacha20::cipher::{KeyIvInit as _, StreamCipher as _};
use zeroize::Zeroizing;

use crate::error::LearnError;

/// Keeps pieces of bytes in a temporary file, or in memory if there is no file or it is full.
#[derive(Default)]
pub(crate) struct Scratch {
    file: Option<Mutex<File>>,
    key: Zeroizing<[u8; 32]>,
    end: AtomicU64,
}

/// Bytes in a [`Scratch`].
pub(crate) enum Piece {
    Memory(Vec<u8>),
    Disk { start: u64, len: usize },
}

impl Scratch {
    /// Opens a file in the system's temporary folder.
    pub(crate) fn on_disk() -> Self {
        let mut key = Zeroizing::new([0; 32]);
        let file = getrandom::fill(&mut *key).ok().and_then(|()| tempfile::tempfile().ok());
        Self { file: file.map(Mutex::new), key, end: AtomicU64::new(0) }
    }

    pub(crate) const fn has_file(&self) -> bool {
        self.file.is_some()
    }

    pub(crate) fn store(&self, mut bytes: Vec<u8>) -> Piece {
        if !self.has_file() {
            return Piece::Memory(bytes);
        }
        let (start, len) = (self.end.fetch_add(bytes.len() as u64, Ordering::Relaxed), bytes.len());
        self.apply_cipher(start, &mut bytes);
        if self.access(start, |file| file.write_all(&bytes)).is_ok() {
            return Piece::Disk { start, len };
        }
        self.apply_cipher(start, &mut bytes);
        Piece::Memory(bytes)
    }

    pub(crate) fn load<'a>(&self, piece: &'a Piece) -> Result<Cow<'a, [u8]>, LearnError> {
        match *piece {
            Piece::Memory(ref bytes) => Ok(Cow::Borrowed(bytes)),
            Piece::Disk { start, len } => {
                let mut bytes = Vec::with_capacity(len);
                let read = |file: &mut File| match file.take(len as u64).read_to_end(&mut bytes)? {
                    read if read == len => Ok(()),
                    _ => Err(io::ErrorKind::UnexpectedEof.into()),
                };
                self.access(start, read).map_err(|source| {
                    let path =
                        format!("the table's scratch file in {}", std::env::temp_dir().display());
                    LearnError::Io { path, source }
                })?;
                self.apply_cipher(start, &mut bytes);
                Ok(Cow::Owned(bytes))
            }
        }
    }

    fn access(&self, start: u64, act: impl FnOnce(&mut File) -> io::Result<()>) -> io::Result<()> {
        let file = self.file.as_ref().ok_or(io::ErrorKind::NotFound)?;
        let mut file = file.lock().unwrap_or_else(PoisonError::into_inner);
        file.seek(SeekFrom::Start(start))?;
        act(&mut file)
    }

    /// The start of a piece is its nonce.
    fn apply_cipher(&self, start: u64, bytes: &mut [u8]) {
        let mut nonce = [0; 12];
        nonce[..8].copy_from_slice(&start.to_le_bytes());
        ChaCha12::new((&*self.key).into(), &nonce.into()).apply_keystream(bytes);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pieces_return_from_an_encrypted_file_or_from_memory() {
        let (scratch, bytes) = (Scratch::on_disk(), vec![7; 5000]);
        let pieces = [(); 2].map(|()| scratch.store(bytes.clone()));
        assert!(pieces.iter().all(|piece| *scratch.load(piece).unwrap() == *bytes));
        let mut stored = vec![0; 10_000];
        scratch.access(0, |file| file.read_exact(&mut stored)).unwrap();
        assert!(stored[..5000] != *bytes && stored[..5000] != stored[5000..]);

        let read_only = File::open(std::env::current_exe().unwrap()).unwrap();
        let full = Scratch { file: Some(Mutex::new(read_only)), ..Scratch::on_disk() };
        assert!(matches!(full.store(bytes.clone()), Piece::Memory(kept) if kept == bytes));
    }
}
