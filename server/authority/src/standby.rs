//! An authority whose store is in PostgreSQL: it stands by while another process is active, and answers only while it holds the term.
//!
//! A takeover is a restart on another machine. Like a restart, it loses only what is in memory, such as the runs of searches.

use std::time::Duration;

use axum::extract::{Request, State};
use axum::middleware::Next;
use axum::response::Response;
use futures_util::future::{BoxFuture, Shared};
use quorate_protocols::rejection::{Code, Rejection};
use quorate_runtime::identity::StoredIdentity;
use quorate_runtime::internal::Standby;
use quorate_runtime::store::{Batch, Store, StoreError};
use quorate_service::access::AccessSetup;
use quorate_service::commands::serve::{announced, listen};
use quorate_service::http::problem::Answer;
use quorate_service::http::serve::run_until;
use tokio::net::TcpListener;

use crate::records::IDENTITY;
use crate::{AuthorityConfig, check_name, serve_store};

/// The pause before each new connection to the database.
const RECONNECT: Duration = Duration::from_secs(1);

/// Runs an authority on `database` until `stop`. Its port is closed while it stands by, so a balancer passes it over.
pub(crate) async fn run(
    (config, setup): (AuthorityConfig, AccessSetup),
    database: &str,
    listener: TcpListener,
    stop: Shared<BoxFuture<'static, ()>>,
) -> anyhow::Result<()> {
    let address = listener.local_addr()?;
    drop(listener);
    crate::recovery::check_free_folder(&config.store)?;
    let connect = || Standby::connect(&config.store, &setup.store, database);
    // A wrong address must fail the start. Later, the same error is an outage.
    let mut first = Some(connect().await?);
    loop {
        let take_over = async {
            let standby = match first.take() {
                Some(standby) => standby,
                None => {
                    tokio::time::sleep(RECONNECT).await;
                    connect().await?
                }
            };
            // A wrong name or store key must not first show when the standby is needed.
            check_name(standby.store(), &config.name).await?;
            StoredIdentity::load(standby.store(), IDENTITY).await?;
            anyhow::Ok(standby.take_over().await?)
        };
        let store = tokio::select! {
            biased;
            () = stop.clone() => return Ok(()),
            taken = take_over => match taken {
                Err(error) if error.downcast_ref().is_some_and(is_outage) => {
                    tracing::warn!(%error, "standing by until the database answers");
                    continue;
                }
                taken => taken?,
            },
        };
        tracing::info!("this process is now the active authority");
        let served = async {
            // These files may hold keys that other processes have erased since.
            store.blobs().delete_all().await?;
            let listener = listen(&address.to_string()).await?;
            run_until(announced(address, stop.clone()), |stop| {
                Box::pin(serve_store(config.clone(), setup.clone(), store.clone(), listener, stop))
            })
            .await
        };
        let served = served.await;
        let is_deposed = served.is_err() && store.commit(Batch::new()).await.is_err();
        store.close().await;
        if !is_deposed {
            return served;
        }
    }
}

const fn is_outage(error: &StoreError) -> bool {
    use StoreError as E;
    matches!(
        error,
        E::NoDatabase(..) | E::Database(_) | E::Migration(_) | E::Interrupted | E::Deposed
    )
}

/// Holds back an answer until a later transaction has proved the term.
///
/// # Security
/// This covers answers that store nothing: repeated keys, steps of a search, checkpoints, and rejections that would end a job.
pub(crate) async fn fence(
    State(store): State<Store>,
    request: Request,
    next: Next,
) -> Answer<Response> {
    let response = next.run(request).await;
    match store.commit(Batch::new()).await {
        Ok(()) => Ok(response),
        Err(_) => {
            let why = "this process is no longer the active authority; repeat the request";
            Err(Rejection::new(Code::Unavailable, why).into())
        }
    }
}
