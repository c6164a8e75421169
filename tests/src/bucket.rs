//! An S3 server in this process.

use std::net::{SocketAddr, TcpListener};
use std::path::PathBuf;
use std::sync::mpsc::Sender;
use std::thread::JoinHandle;

use tokio::sync::oneshot;

/// Its only bucket.
const NAME: &str = "vectors";
const KEY: &str = "quorate";
const SECRET: &str = "quorate-secret";

/// An S3 server with one bucket; it ends with this value.
pub struct Bucket {
    folder: tempfile::TempDir,
    address: SocketAddr,
    running: Option<(oneshot::Sender<()>, JoinHandle<()>)>,
}

impl Drop for Bucket {
    fn drop(&mut self) {
        self.stop();
    }
}

impl Bucket {
    /// Starts one on a free port of loopback.
    ///
    /// # Panics
    /// Where none can be started.
    #[must_use]
    pub fn start() -> Self {
        let folder = tempfile::tempdir().unwrap();
        std::fs::create_dir(folder.path().join(NAME)).unwrap();
        let address = TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap();
        let mut this = Self { folder, address, running: None };
        this.resume();
        this
    }

    /// Its address as services take it.
    #[must_use]
    pub fn url(&self) -> String {
        format!("s3://{NAME}")
    }

    /// The variables by which tools find it.
    #[must_use]
    pub fn settings(&self) -> [(&'static str, String); 4] {
        [
            ("AWS_ENDPOINT_URL", format!("http://{}", self.address)),
            ("AWS_ACCESS_KEY_ID", KEY.to_owned()),
            ("AWS_SECRET_ACCESS_KEY", SECRET.to_owned()),
            ("AWS_REGION", "eu-central-1".to_owned()),
        ]
    }

    /// Returns the folder whose files are its objects.
    #[must_use]
    pub fn folder(&self) -> PathBuf {
        self.folder.path().join(NAME)
    }

    /// How many objects lie in it.
    ///
    /// # Panics
    /// Where its folder cannot be read.
    #[must_use]
    pub fn count(&self) -> usize {
        fn files(dir: &std::path::Path) -> usize {
            let entries = std::fs::read_dir(dir).unwrap().map(|entry| entry.unwrap().path());
            entries.map(|path| if path.is_dir() { files(&path) } else { 1 }).sum()
        }
        files(&self.folder())
    }

    /// Ends it as a failure would: what it was doing stays undone.
    pub fn stop(&mut self) {
        if let Some((stop, thread)) = self.running.take() {
            drop(stop);
            let _ = thread.join();
        }
    }

    /// Starts it again, where it was and with what it had.
    ///
    /// # Panics
    /// Where it cannot be started.
    pub fn resume(&mut self) {
        let (stop, stopped) = oneshot::channel::<()>();
        let (folder, address) = (self.folder.path().to_owned(), self.address);
        let (ready, started) = std::sync::mpsc::channel();
        let thread = std::thread::spawn(move || {
            let runtime = tokio::runtime::Builder::new_multi_thread()
                .worker_threads(1)
                .enable_all()
                .build()
                .unwrap();
            runtime.block_on(async {
                tokio::select! {
                    () = serve(folder, address, ready) => {}
                    _ = stopped => {}
                }
            });
            runtime.shutdown_background();
        });
        started.recv().expect("the S3 server does not start");
        self.running = Some((stop, thread));
    }
}

#[cfg(feature = "full")]
async fn serve(folder: PathBuf, address: SocketAddr, ready: Sender<()>) {
    use hyper_util::rt::{TokioExecutor, TokioIo};
    use hyper_util::server::conn::auto::Builder;
    use s3s::auth::SimpleAuth;
    use s3s::service::S3ServiceBuilder;
    use s3s_fs::FileSystem;

    let mut service = S3ServiceBuilder::new(FileSystem::new(folder).unwrap());
    service.set_auth(SimpleAuth::from_single(KEY, SECRET));
    let service = service.build();
    let socket = tokio::net::TcpSocket::new_v4().unwrap();
    socket.set_reuseaddr(true).unwrap();
    socket.bind(address).unwrap();
    let listener = socket.listen(128).unwrap();
    ready.send(()).unwrap();
    loop {
        let (stream, _) = listener.accept().await.unwrap();
        let service = service.clone();
        tokio::spawn(async move {
            let server = Builder::new(TokioExecutor::new());
            let _ = server.serve_connection(TokioIo::new(stream), service).await;
        });
    }
}

#[cfg(not(feature = "full"))]
async fn serve(_: PathBuf, _: SocketAddr, _: Sender<()>) {
    panic!("this build lacks the S3 server; run `cargo test --workspace`");
}
