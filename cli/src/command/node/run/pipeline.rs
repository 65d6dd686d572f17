//! What a node does when its standard output can no longer be written.

use std::{future, io};

use anyhow::Error;

use super::settings::Settings;
use crate::command::support::output::{log_warn, stdout_failure};

/// Waits until standard output fails because a pipeline such as `run | head` has ended, and returns
/// that error. After any other write error, warns once and never returns, so that the node keeps
/// serving.
///
/// A node with a data directory, handlers or an HTTP server always keeps serving.
pub(super) async fn ended(settings: &Settings, has_warned: &mut bool) -> Error {
    let failure = stdout_failure().await;
    let is_closed = failure
        .downcast_ref::<io::Error>()
        .is_some_and(|it| it.kind() == io::ErrorKind::BrokenPipe);
    if is_closed && !is_server(settings) && is_pipeline() {
        return failure;
    }
    if !std::mem::replace(has_warned, true) {
        log_warn(format_args!(
            "{failure:#}; the node keeps serving, but prints no more messages until it is restarted"
        ));
    }
    future::pending().await
}

fn is_server(settings: &Settings) -> bool {
    settings.node.data_dir.is_some()
        || !settings.handlers.is_empty()
        || settings.operation.http.is_some()
}

/// Whether standard output is a pipe to the next program of a shell pipeline. Output to a log
/// collector does not count. A collector is recognised because standard error goes to the same
/// pipe, or because it uses a socket, as journald does.
#[cfg(unix)]
fn is_pipeline() -> bool {
    use std::fs::File;
    use std::os::fd::{AsFd, BorrowedFd};
    use std::os::unix::fs::{FileTypeExt, MetadataExt};

    let pipe = |stream: BorrowedFd<'_>| {
        let file = File::from(stream.try_clone_to_owned().ok()?).metadata().ok()?;
        file.file_type().is_fifo().then(|| (file.dev(), file.ino()))
    };
    let output = pipe(io::stdout().as_fd());
    output.is_some() && output != pipe(io::stderr().as_fd())
}

#[cfg(not(unix))]
fn is_pipeline() -> bool {
    true
}
