use bytes::Bytes;
use proptest::prelude::*;
use quorate_crypto::merkle::leaf_hash;

use super::*;
use crate::services::wire_version::{WIRE_HEADER, WIRE_VERSION};
use crate::store::Store;

fn sample(len: usize, seed: u64) -> Vec<u8> {
    let mut state = seed | 1;
    let mut next = || {
        state ^= state << 13;
        state ^= state >> 7;
        state ^= state << 17;
        state.to_le_bytes()[3]
    };
    (0..len).map(|_| next()).collect()
}

async fn written(store: &Store, bytes: &[u8], step: usize) -> Blob {
    let mut writer = BlobWriter::new(store.blobs(), "own");
    for part in bytes.chunks(step) {
        writer.write(part).await.unwrap();
    }
    writer.finish().await.unwrap()
}

async fn open() -> (tempfile::TempDir, Store) {
    let dir = tempfile::tempdir().unwrap();
    let store = Store::open(dir.path()).await.unwrap();
    (dir, store)
}

#[tokio::test]
async fn what_is_written_is_read_at_every_boundary() {
    let (_dir, store) = open().await;
    for len in [0, 1, CHUNK_BYTES - 1, CHUNK_BYTES, CHUNK_BYTES + 1, 3 * CHUNK_BYTES + 5] {
        let bytes = sample(len, len as u64);
        let blob = written(&store, &bytes, 300_007).await;
        let leaves: Vec<Hash> = bytes.chunks(CHUNK_BYTES).map(leaf_hash).collect();
        assert_eq!(blob.info(), BlobInfo { len: len as u64, root: root(&leaves) });
        assert_eq!(blob, written(&store, &bytes, len.max(1)).await);
        assert_eq!(blob, Blob::from_record(&blob.to_record()).unwrap());
        let reader = BlobReader::new(store.blobs(), "own", blob);
        let end = len as u64;
        let edge = (CHUNK_BYTES as u64).min(end);
        for range in
            [0..end, 0..0, end..end, edge.saturating_sub(3)..end.min(edge + 3), end / 2..end]
        {
            let expected =
                &bytes[usize::try_from(range.start).unwrap()..usize::try_from(range.end).unwrap()];
            assert!(reader.read_range(range).await.unwrap() == expected);
        }
        assert!(matches!(reader.read_range(0..end + 1).await, Err(BlobError::OutOfRange)));
        assert!(matches!(reader.chunk(chunk_count(end)).await, Err(BlobError::OutOfRange)));
    }
}

#[tokio::test]
async fn a_spool_takes_chunks_in_any_order_and_survives_a_restart() {
    let (dir, store) = open().await;
    let mut bytes = sample(3 * CHUNK_BYTES + 17, 5);
    // Two equal chunks: one arrival serves both places.
    bytes.copy_within(0..CHUNK_BYTES, CHUNK_BYTES);
    let blob = written(&store, &bytes, CHUNK_BYTES).await;
    let chunk = |i: usize| Bytes::from(bytes.chunks(CHUNK_BYTES).nth(i).unwrap().to_vec());
    let spool = PartialUpload::open(store.blobs(), "in", blob.clone()).await.unwrap();
    assert_eq!(spool.missing(9), [(0, 4)]);
    assert!(spool.complete().is_none());
    spool.put(2, chunk(2)).await.unwrap();
    spool.put(2, chunk(2)).await.unwrap();
    assert_eq!(spool.missing(9), [(0, 2), (3, 4)]);
    assert_eq!(spool.missing(1), [(0, 2)]);

    let wrong = spool.put(0, chunk(2)).await;
    assert!(matches!(wrong, Err(BlobError::WrongChunk { index: 0 })));
    for len in [0, 1, CHUNK_BYTES - 1, CHUNK_BYTES + 1] {
        let refused = spool.put(0, Bytes::from(vec![0; len])).await;
        assert!(matches!(refused, Err(BlobError::ChunkLength { .. })), "{len}");
    }
    for index in [4, u64::MAX, u64::MAX / CHUNK_BYTES as u64] {
        assert!(matches!(spool.put(index, chunk(0)).await, Err(BlobError::OutOfRange)));
    }
    drop(spool);
    store.close().await;

    let store = Store::open(dir.path()).await.unwrap();
    let spool = PartialUpload::open(store.blobs(), "in", blob).await.unwrap();
    assert_eq!(spool.missing(9), [(0, 2), (3, 4)]);
    spool.put(1, chunk(1)).await.unwrap();
    assert_eq!(spool.missing(9), [(3, 4)]);
    spool.put(3, chunk(3)).await.unwrap();
    let reader = spool.complete().unwrap();
    assert!(reader.read_range(0..bytes.len() as u64).await.unwrap() == bytes);
}

#[tokio::test]
async fn short_objects_lie_in_their_record_and_long_ones_in_one_file() {
    let (dir, store) = open().await;
    for len in [1, WHOLE_BYTES, WHOLE_BYTES + 1, CHUNK_BYTES + 1, 3 * CHUNK_BYTES] {
        let bytes = sample(len, len as u64);
        let mut writer = BlobWriter::for_record(store.blobs(), "own");
        for part in bytes.chunks(CHUNK_BYTES) {
            writer.push(part.to_vec()).await.unwrap();
        }
        let blob = writer.finish().await.unwrap();
        let same = written(&store, &bytes, 70_001).await;
        assert_eq!((blob.info(), blob.leaves()), (same.info(), same.leaves()));
        assert_eq!(blob.whole().is_some(), len <= WHOLE_BYTES);
        let again = Blob::from_record(&blob.to_record()).unwrap();
        assert_eq!(again, blob);
        let reader = BlobReader::new(store.blobs(), "own", again);
        assert!(reader.read_range(0..len as u64).await.unwrap() == bytes);
        if let Some(whole) = blob.whole() {
            let mut record = blob.to_record();
            *record.last_mut().unwrap() ^= 1;
            assert!(Blob::from_record(&record).is_err());
            assert!(Blob::parse_whole(blob.info(), &whole[1..]).is_err());
        }
    }
    // A flipped bit of a long one is noticed.
    let bytes = sample(2 * CHUNK_BYTES, 1);
    let blob = written(&store, &bytes, CHUNK_BYTES).await;
    let path = dir.path().join(format!("blobs/own/{}.long", blob.info().root));
    let mut damaged = std::fs::read(&path).unwrap();
    damaged[CHUNK_BYTES + 99] ^= 1;
    std::fs::write(&path, damaged).unwrap();
    let reader = BlobReader::new(store.blobs(), "own", blob);
    assert!(reader.chunk(0).await.is_ok());
    let error = reader.chunk(1).await.unwrap_err();
    assert!(matches!(error, BlobError::Store(crate::store::StoreError::Damaged(_))), "{error}");
}

#[tokio::test]
async fn chunks_of_earlier_versions_are_read_where_they_lie() {
    let (_dir, store) = open().await;
    let bytes = sample(2 * CHUNK_BYTES + 5, 9);
    let leaves: Vec<Hash> = bytes.chunks(CHUNK_BYTES).map(leaf_hash).collect();
    for (leaf, chunk) in leaves.iter().zip(bytes.chunks(CHUNK_BYTES)) {
        store.blobs().put_chunk("old", leaf, Bytes::copy_from_slice(chunk)).await.unwrap();
    }
    let info = BlobInfo { len: bytes.len() as u64, root: root(&leaves) };
    let list: Vec<u8> = leaves.iter().flat_map(|leaf| leaf.0).collect();
    let reader = BlobReader::new(store.blobs(), "old", Blob::parse(info, info.len, &list).unwrap());
    assert!(reader.read_range(0..info.len).await.unwrap() == bytes);
}

#[test]
fn a_declared_length_is_refused_before_allocation() {
    let ten_gb = BlobInfo { len: 10_000_000_000, root: Hash([0; 32]) };
    let refused = Blob::parse(ten_gb, 4_000_000, &[]);
    assert!(matches!(refused, Err(BlobError::WrongLength { declared: 10_000_000_000, .. })));
    // Even where the protocol would expect it, nothing is allocated beyond the bytes that came.
    assert!(matches!(Blob::parse(ten_gb, ten_gb.len, &[0; 64]), Err(BlobError::LeafCount)));
    let huge = BlobInfo { len: u64::MAX, root: Hash([0; 32]) };
    assert!(matches!(Blob::parse(huge, u64::MAX, &[]), Err(BlobError::LeafCount)));
    let empty = BlobInfo { len: 0, root: root(&[]) };
    assert_eq!(Blob::parse(empty, 0, &[]).unwrap().leaves(), []);
    assert!(Blob::parse(empty, 0, &[0; 32]).is_err());
    // A short last chunk with the leaf of a full one.
    let twice = [leaf_hash(b"x"); 2];
    let info = BlobInfo { len: CHUNK_BYTES as u64 + 1, root: root(&twice) };
    let bytes = [twice[0].0, twice[1].0].concat();
    assert!(matches!(Blob::parse(info, info.len, &bytes), Err(BlobError::LeafCount)));
    let full = BlobInfo { len: 2 * CHUNK_BYTES as u64, ..info };
    assert!(Blob::parse(full, full.len, &bytes).is_ok());
}

proptest! {
    #[test]
    fn any_change_of_the_leaves_is_noticed(seed: u64, byte in 0usize..96, bit in 0u32..8) {
        let leaves: Vec<Hash> = (0..3u8).map(|i| leaf_hash(&[i, seed.to_le_bytes()[0]])).collect();
        let info = BlobInfo { len: 2 * CHUNK_BYTES as u64 + 1, root: root(&leaves) };
        let mut bytes: Vec<u8> = leaves.iter().flat_map(|l| l.0).collect();
        prop_assert!(Blob::parse(info, info.len, &bytes).is_ok());
        prop_assert!(matches!(Blob::parse(info, info.len, &bytes[..95]), Err(BlobError::LeafCount)));
        bytes[byte] ^= 1 << bit;
        prop_assert!(matches!(Blob::parse(info, info.len, &bytes), Err(BlobError::WrongRoot)));
    }

    #[test]
    fn hostile_bytes_do_not_panic(bytes: Vec<u8>) {
        let _ = Blob::from_record(&bytes);
        if let Ok(opening) = UploadStart::decode(&bytes) {
            prop_assert_eq!(opening.encode().unwrap(), bytes);
        }
    }
}

/// Returns a blob as a streamed body, after the header `head`.
async fn streamed(store: &Store, bytes: &[u8]) -> (BlobInfo, Vec<u8>) {
    use futures_util::TryStreamExt as _;
    let reader = BlobReader::new(store.blobs(), "own", written(store, bytes, CHUNK_BYTES).await);
    let start = UploadStart { header: b"head".to_vec(), leaves: Vec::new() }.encode().unwrap();
    let StreamedBody { len, parts } = StreamedBody::after(start, &reader);
    let parts: Vec<Bytes> = parts.try_collect().await.unwrap();
    let body = parts.concat();
    assert_eq!(body.len() as u64, len);
    (reader.bulk().info(), body)
}

/// Returns a body that arrives in parts of `step` bytes, after its header.
async fn arriving(body: &[u8], step: usize) -> BlobStream {
    let parts = body.chunks(step).map(|part| Ok::<_, BlobError>(Bytes::copy_from_slice(part)));
    let mut stream = BlobStream::new(futures_util::stream::iter(parts.collect::<Vec<_>>()));
    assert_eq!(stream.read_header(4).await.unwrap(), &b"head"[..]);
    stream
}

#[tokio::test]
async fn a_streamed_blob_is_read_whatever_its_parts_are_and_checked() {
    let (_dir, store) = open().await;
    let place = (store.blobs(), "job/key");
    for (len, step) in [
        (1, 1),
        (CHUNK_BYTES, 70_001),
        (CHUNK_BYTES + 1, 3 * CHUNK_BYTES),
        (2 * CHUNK_BYTES + 9, 4099),
    ] {
        let bytes = sample(len, step as u64);
        let (info, mut body) = streamed(&store, &bytes).await;
        let held = arriving(&body, step).await.into_memory(info, place).await.unwrap();
        let transient = arriving(&body, step).await.into_transient(info, place).await.unwrap();
        for reader in [held, transient] {
            assert_eq!(reader.bulk().info(), info);
            assert!(reader.read_range(0..info.len).await.unwrap() == bytes);
        }
        let cut = arriving(&body[..body.len() - 1], step).await.into_memory(info, place).await;
        assert!(matches!(cut, Err(BlobError::Transport(_))));
        body.push(0);
        let long = arriving(&body, step).await.into_memory(info, place).await;
        assert!(matches!(long, Err(BlobError::BadOpening)));
        body.pop();
        *body.last_mut().unwrap() ^= 1;
        let wrong = arriving(&body, step).await.into_transient(info, place).await;
        let last = chunk_count(info.len) - 1;
        assert!(matches!(wrong, Err(BlobError::WrongChunk { index }) if index == last));
    }
    let left = std::fs::read_dir(store.blobs().root().unwrap().join("job")).unwrap().count();
    assert_eq!(left, 0, "a transient blob has a name");
    let long_header = BlobStream::of_bytes(Bytes::from_static(&[5, 0, 0, 0])).read_header(4).await;
    assert!(matches!(long_header, Err(BlobError::BadOpening)));
}

#[tokio::test]
async fn a_broken_stream_keeps_its_complete_chunks() {
    let (_dir, store) = open().await;
    let bytes = sample(4 * CHUNK_BYTES + 5, 9);
    let (info, body) = streamed(&store, &bytes).await;
    let mut stream = arriving(&body[..5 * CHUNK_BYTES / 2], 50_000).await;
    let blob = stream.read_leaves(info).await.unwrap();
    let upload = PartialUpload::open(store.blobs(), "in", blob.clone()).await.unwrap();
    assert!(matches!(stream.store(&upload).await, Err(BlobError::Transport(_))));

    let resumed = PartialUpload::open(store.blobs(), "in", blob).await.unwrap();
    assert_eq!(resumed.missing(9), [(2, 5)]);
    let mut stream = arriving(&body, 50_000).await;
    stream.read_leaves(info).await.unwrap();
    stream.store(&resumed).await.unwrap();
    assert!(resumed.complete().unwrap().read_range(0..info.len).await.unwrap() == bytes);
}

#[tokio::test]
async fn a_wrong_chunk_is_named_and_not_stored_at_any_place_in_a_batch() {
    let (_dir, store) = open().await;
    let bytes = sample(19 * CHUNK_BYTES + 5, 3);
    let (info, mut body) = streamed(&store, &bytes).await;
    let leaves: Vec<_> = bytes.chunks(CHUNK_BYTES).map(quorate_crypto::merkle::leaf_hash).collect();
    assert_eq!(info.root, quorate_crypto::merkle::root(&leaves));
    for wrong in [0, 9, 15, 16, 19] {
        let at = body.len() - bytes.len() + wrong * CHUNK_BYTES;
        body[at] ^= 1;
        let mut stream = arriving(&body, CHUNK_BYTES).await;
        body[at] ^= 1;
        let blob = stream.read_leaves(info).await.unwrap();
        let upload = PartialUpload::open(store.blobs(), &format!("in{wrong}"), blob).await.unwrap();
        let (stored, wrong) = (stream.store(&upload).await, wrong as u64);
        assert!(matches!(stored, Err(BlobError::WrongChunk { index }) if index == wrong));
        assert!((0..wrong).all(|earlier| upload.has(earlier)) && !upload.has(wrong));
    }
}

#[tokio::test]
async fn a_slow_stream_stores_its_chunks_while_it_waits() {
    let (_dir, store) = open().await;
    let (info, body) = streamed(&store, &sample(4 * CHUNK_BYTES, 4)).await;
    let start = Bytes::copy_from_slice(&body[..5 * CHUNK_BYTES / 2]);
    let parts = futures_util::stream::iter([Ok::<_, BlobError>(start)]);
    let mut stream =
        BlobStream::new(futures_util::StreamExt::chain(parts, futures_util::stream::pending()));
    stream.read_header(4).await.unwrap();
    let blob = stream.read_leaves(info).await.unwrap();
    let upload = PartialUpload::open(store.blobs(), "in", blob).await.unwrap();
    let stored = async {
        while upload.missing(9) != [(2, 4)] {
            tokio::time::sleep(std::time::Duration::from_millis(10)).await;
        }
    };
    tokio::select! {
        () = stored => {}
        ended = stream.store(&upload) => panic!("{ended:?}"),
    }
}

async fn read_message(store: &Store, info: BlobInfo, body: Vec<u8>) -> Result<Bytes, BlobError> {
    let mut stream = BlobStream::of_bytes(body.into());
    let header = stream.read_header(4).await?;
    stream.into_memory(info, (store.blobs(), "in")).await?;
    Ok(header)
}

#[tokio::test]
async fn no_changed_or_cut_stream_reads_as_the_original() {
    let (_dir, store) = open().await;
    // The first 100 bytes include the header, and the leaf list of the longer blob.
    for (len, step) in [(92, 1), (CHUNK_BYTES + 1, 9)] {
        let (info, body) = streamed(&store, &sample(len, 5)).await;
        assert_eq!(read_message(&store, info, body.clone()).await.unwrap(), &b"head"[..]);
        for (at, mask) in sample(100, 7).into_iter().enumerate().step_by(step) {
            assert!(read_message(&store, info, body[..at].to_vec()).await.is_err(), "cut at {at}");
            let mut changed = body.clone();
            changed[at] ^= mask.max(1);
            match read_message(&store, info, changed).await {
                // The caller checks the header's signature.
                Ok(header) => assert!((4..8).contains(&at) && header[..] != b"head"[..]),
                Err(error) => assert!(!matches!(error, BlobError::Store(_)), "{error}"),
            }
        }
    }
}

/// Answers each connection with the next media type and body, and returns its address.
async fn serve(answers: Vec<(&'static str, &'static str)>) -> String {
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}/v1/blob", listener.local_addr().unwrap());
    tokio::spawn(async move {
        for (kind, body) in answers {
            let (mut stream, _) = listener.accept().await.unwrap();
            let mut request = [0; 4096];
            let _ = stream.read(&mut request).await.unwrap();
            let len = body.len();
            let answer = format!(
                "HTTP/1.1 200 OK\r\n{WIRE_HEADER}: {WIRE_VERSION}\r\ncontent-type: {kind}\r\ncontent-length: {len}\r\nconnection: close\r\n\r\n{body}"
            );
            stream.write_all(answer.as_bytes()).await.unwrap();
        }
    });
    url
}

#[tokio::test]
async fn a_download_outlasts_pages_and_a_bounded_number_of_damaged_answers() {
    let (_dir, store) = open().await;
    let info = Blob::of_whole(b"right").unwrap().info();
    let (page, octets) = (("text/html", "<html>maintenance</html>"), "application/octet-stream");
    let (damaged, right) = ((octets, "wrong"), (octets, "right"));
    let client = crate::connections::Connections::new().unwrap();
    let how = Transfer { max_delay: std::time::Duration::ZERO, ..Transfer::default() };

    let url = serve(vec![page, page, page, damaged, damaged, right]).await;
    let reader = download(&client, &url, &info, store.blobs(), "in", &how).await.unwrap();
    assert_eq!(reader.bulk().info(), info);
    let url = serve(vec![damaged, damaged, damaged, right]).await;
    let failed = download(&client, &url, &info, store.blobs(), "in", &how).await;
    assert!(matches!(failed, Err(BlobError::WrongChunk { index: 0 })));
}
