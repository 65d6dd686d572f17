//! A system without SIGHUP: the settings change only by a restart.

use std::future;
use std::sync::Arc;

use anyhow::Result;

use super::settings::{Arguments, Settings};
use crate::command::http::guard::Guard;
use crate::command::monitor::Monitor;

pub(super) struct Reloading;

impl Reloading {
    pub(super) fn listen(_: &Arguments, _: &Settings) -> Result<Self> {
        Ok(Self)
    }

    pub(super) async fn asked_to_end(&mut self, _: &Monitor, _: Option<&Arc<Guard>>) {
        future::pending().await
    }
}
