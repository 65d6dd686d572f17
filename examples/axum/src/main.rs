//! A key-value service for Unix that keeps its data while a scheduler replaces its processes.
//!
//! In the clone, create a key, list three addresses, and start a process for each:
//!
//! ```sh
//! (umask 077; openssl rand -hex 32 > group.key)
//! printf '127.0.0.1:720%s\n' 1 2 3 > seeds
//! NAME=web-1 BIND=127.0.0.1:7201 HTTP=127.0.0.1:8081 SEED="file:$PWD/seeds" cargo run --manifest-path examples/axum/Cargo.toml
//! ```
//!
//! A lone process answers 503. Once two run, `curl -X PUT -d dark 127.0.0.1:8081/kv/theme` gets 200 when all
//! members that were live at the start of the write have the value.

use std::env;

use axum::body::Bytes;
use axum::extract::{Path, State};
use axum::http::{StatusCode, header::CONTENT_TYPE};
use axum::{Router, response::IntoResponse, routing::get};
use rumormill::agent::{METRICS_CONTENT_TYPE, render_metrics};
use rumormill::cluster::{Cluster, Live, Scheduler, map::WriteError};
use tokio::net::TcpListener;
use tokio::signal::unix::{SignalKind, signal};

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let setting = |name| env::var(name).map_err(|_| format!("set the variable {name}"));
    let mut terminate = signal(SignalKind::terminate())?;
    let listener = TcpListener::bind(setting("HTTP")?).await?;
    let cluster = Cluster::builder()
        .label("shop")
        .name(setting("NAME")?)
        .bind(setting("BIND")?)
        .key_file("group.key")
        // This seed must list all processes, as a headless Service of Kubernetes does.
        .seed(setting("SEED")?)
        .scheduler(Scheduler::CompleteSeeds)
        .expected_size(3)
        // Unlike `join`, this does not wait for the other processes.
        .start()
        .await?;

    let routes = Router::new()
        .route("/kv/{key}", get(read).put(write))
        .route("/ready", get(ready))
        .route("/metrics", get(metrics))
        .with_state(cluster.clone());
    let stop = async move {
        tokio::select! { _ = terminate.recv() => (), _ = tokio::signal::ctrl_c() => () }
    };
    // The open requests still need the node, so it leaves only after they have ended.
    axum::serve(listener, routes).with_graceful_shutdown(stop).await?;
    Ok(cluster.leave().await?)
}

async fn read(State(cluster): State<Cluster>, Path(key): Path<String>) -> impl IntoResponse {
    let value = cluster.map().get(&key);
    match cluster.map().freshness() {
        Ok(()) => value.ok_or((StatusCode::NOT_FOUND, String::new())),
        Err(stale) => Err(unavailable(stale)),
    }
}

/// Answers 200 once all live members have the write. After 503, it may still take effect.
async fn write(
    State(cluster): State<Cluster>,
    Path(key): Path<String>,
    value: Bytes,
) -> Result<(), (StatusCode, String)> {
    match cluster.map().put(key, value).confirmed_by(Live).await {
        Ok(outcome) => outcome.into_result().map(drop).map_err(unavailable),
        Err(error @ WriteError::Refused(_)) => Err((StatusCode::BAD_REQUEST, error.to_string())),
        Err(error) => Err(unavailable(error)),
    }
}

/// The scheduler must not stop an old process before its replacement has copied the map.
async fn ready(State(cluster): State<Cluster>) -> Result<(), (StatusCode, String)> {
    cluster.readiness().map_err(unavailable)?;
    if cluster.map().status().catching_up { Err(unavailable("copying the map")) } else { Ok(()) }
}

async fn metrics(State(cluster): State<Cluster>) -> impl IntoResponse {
    ([(CONTENT_TYPE, METRICS_CONTENT_TYPE)], render_metrics(&cluster))
}

fn unavailable(reason: impl ToString) -> (StatusCode, String) {
    (StatusCode::SERVICE_UNAVAILABLE, reason.to_string())
}
