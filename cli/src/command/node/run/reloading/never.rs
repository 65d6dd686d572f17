//! The no-op replacement for reloading on platforms without SIGHUP, where changing a setting needs
//! a restart.

use std::future;
use std::marker::PhantomData;

use anyhow::Result;
use rumormill_agent::{HttpServer, Tokens};
use rumormill_tokio::Cluster;

use super::settings::{Arguments, Settings};

pub(super) struct Reloading<'a>(PhantomData<&'a Arguments>);

impl Reloading<'_> {
    pub(super) fn listen(_: &Arguments, _: &Settings) -> Result<Self> {
        Ok(Self(PhantomData))
    }

    pub(super) async fn shutdown_requested(
        &mut self,
        _: &Cluster,
        _: Option<&HttpServer>,
        _: &mut Tokens,
    ) {
        future::pending().await
    }

    pub(super) fn outcome(&self) -> Result<()> {
        Ok(())
    }
}
