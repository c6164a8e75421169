//! A loopback proxy in front of PostgreSQL that a test can cut.

use std::io;

use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream, UnixStream};
use tokio::sync::watch;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum LinkState {
    Open,
    /// Bytes wait, and neither side learns that the other has gone.
    Silent,
    /// Connections end at once.
    Closed,
}

/// One process's way to its database.
pub(super) struct DatabaseLink {
    pub(super) url: String,
    pub(super) state: watch::Sender<LinkState>,
}

impl DatabaseLink {
    /// Starts a proxy for a database of [`quorate_tests::Postgres`].
    pub(super) async fn start(database: &str) -> Self {
        let (name, folder) = database.split_once("?host=").unwrap();
        let (name, socket) = (name.rsplit('/').next().unwrap(), format!("{folder}/.s.PGSQL.5432"));
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("postgres://postgres@{}/{name}", listener.local_addr().unwrap());
        let (state, seen) = watch::channel(LinkState::Open);
        tokio::spawn(async move {
            while let Ok((client, _)) = listener.accept().await {
                tokio::spawn(join(client, socket.clone(), seen.clone()));
            }
        });
        Self { url, state }
    }
}

async fn join(
    mut client: TcpStream,
    socket: String,
    mut state: watch::Receiver<LinkState>,
) -> io::Result<()> {
    client.set_nodelay(true)?;
    let mut server = UnixStream::connect(socket).await?;
    let ((from_client, to_client), (from_server, to_server)) = (client.split(), server.split());
    let up = pass(from_client, to_server, state.clone());
    let down = pass(from_server, to_client, state.clone());
    tokio::select! {
        biased;
        _ = state.wait_for(|state| *state == LinkState::Closed) => Ok(()),
        done = up => done,
        done = down => done,
    }
}

async fn pass(
    mut from: impl AsyncRead + Unpin,
    mut to: impl AsyncWrite + Unpin,
    mut state: watch::Receiver<LinkState>,
) -> io::Result<()> {
    let mut buffer = vec![0; 64 << 10];
    loop {
        let read = from.read(&mut buffer).await;
        drop(state.wait_for(|state| *state != LinkState::Silent).await);
        match read? {
            0 => return Ok(()),
            count => to.write_all(&buffer[..count]).await?,
        }
    }
}
