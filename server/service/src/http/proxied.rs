//! Whose a connection is that a balancer passes on as it came: versions 1 and 2 of the
//! [PROXY protocol](https://www.haproxy.org/download/3.0/doc/proxy-protocol.txt).

use std::io::{Error, ErrorKind};
use std::net::SocketAddr;
use std::time::Duration;

use proxy_header::{Error as Fault, ParseConfig, ProxyHeader};
use tokio::io::AsyncReadExt as _;
use tokio::net::TcpStream;

/// Most bytes of a header.
const MOST: usize = 4096;
/// How long the rest of one is waited for before the next look.
const REST: Duration = Duration::from_millis(5);
/// How headers of both versions begin, and nothing else that a service takes.
const MARKS: [&[u8]; 2] = [b"PROXY ", b"\r\n\r\n\0\r\nQUIT\n"];

/// Number of bytes that identify a header of either version.
pub(super) const MARK_BYTES: usize = 6;

/// Returns whether the first bytes of a connection begin a header.
pub(super) fn is_header(first: &[u8; MARK_BYTES]) -> bool {
    MARKS.iter().any(|mark| mark.starts_with(first))
}

/// The caller that the first bytes of a balancer's connection name, and nothing where there are no such bytes. They
/// are taken off the stream.
///
/// # Errors
/// A header that is malformed or too long, and failures of the connection.
pub(super) async fn caller(stream: &mut TcpStream) -> Result<Option<SocketAddr>, Error> {
    let mut head = vec![0; MOST];
    loop {
        let read = stream.peek(&mut head).await?;
        let known = head.get(..read).unwrap_or_default();
        let may_be = |mark: &[u8]| known.iter().zip(mark).all(|(known, mark)| known == mark);
        if read == 0 || !MARKS.into_iter().any(may_be) {
            return Ok(None);
        }
        // A whole line that lacks a word is as well "too short".
        let is_over = read == MOST || known.starts_with(MARKS[0]) && known.contains(&b'\n');
        match ProxyHeader::parse(known, ParseConfig::default()) {
            Ok((header, len)) => {
                let caller = header.proxied_address().map(|address| address.source);
                stream.read_exact(&mut vec![0; len]).await?;
                return Ok(caller);
            }
            Err(Fault::BufferTooShort) if !is_over => tokio::time::sleep(REST).await,
            Err(fault) => return Err(Error::new(ErrorKind::InvalidData, fault.to_string())),
        }
    }
}

#[cfg(test)]
mod tests {
    use tokio::io::AsyncWriteExt as _;
    use tokio::net::TcpListener;

    use super::*;

    /// What is read of a connection that sends `parts` one after the other, and what is left of it.
    async fn read(parts: &[&[u8]]) -> (Result<Option<SocketAddr>, ErrorKind>, Vec<u8>) {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let mut client = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
        let (mut served, _) = listener.accept().await.unwrap();
        let send = async {
            for part in parts {
                client.write_all(part).await.unwrap();
                tokio::time::sleep(REST).await;
            }
            drop(client);
        };
        let (caller, ()) = tokio::join!(caller(&mut served), send);
        let mut rest = Vec::new();
        served.read_to_end(&mut rest).await.unwrap();
        (caller.map_err(|error| error.kind()), rest)
    }

    #[tokio::test]
    async fn a_balancer_names_the_caller_before_the_first_byte() {
        let there = Some("203.0.113.7:4711".parse().unwrap());
        let second =
            b"\r\n\r\n\0\r\nQUIT\n\x21\x11\0\x0c\xcb\0\x71\x07\x0a\0\0\x01\x12\x67\x1b\xbc";
        for (parts, caller) in [
            (&[&b"PROXY TCP4 203.0.113.7 10.0.0.1 4711 7100\r\n"[..], b"GET"][..], there),
            (&[b"PR", b"OXY TCP4 203.0.113.7 10.0.", b"0.1 4711 7100\r\nGET"], there),
            (&[second, b"GET"], there),
            (&[b"PROXY UNKNOWN\r\nGET"], None),
            (&[b"GET"], None),
        ] {
            assert_eq!(read(parts).await, (Ok(caller), b"GET".to_vec()), "{parts:?}");
        }
        assert_eq!(read(&[b"P", b"OST /v1/jobs"]).await, (Ok(None), b"POST /v1/jobs".to_vec()));
        assert_eq!(read(&[b"PROXY TCP4 nobody\r\n"]).await.0, Err(ErrorKind::InvalidData));
    }
}
