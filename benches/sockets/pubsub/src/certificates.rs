//! A CA and a certificate for `localhost`, made by `openssl`.

use std::path::PathBuf;
use std::process::Command;

use anyhow::{Context, Result, ensure};
use tempfile::TempDir;

/// The files `ca.pem`, `node.pem` and `node.key`, until this is dropped.
pub struct Certificates(TempDir);

impl Certificates {
    pub fn create() -> Result<Self> {
        let directory = TempDir::new()?;
        let request = "req -x509 -noenc -newkey ec -pkeyopt ec_paramgen_curve:P-256";
        let ca = "-subj /CN=ca -keyout ca.key -out ca.pem";
        let node = "-subj /CN=node -keyout node.key -out node.pem -CA ca.pem -CAkey ca.key \
            -addext basicConstraints=CA:false -addext subjectAltName=DNS:localhost,IP:127.0.0.1";
        for subject in [ca, node] {
            let mut openssl = Command::new("openssl");
            openssl.args(request.split(' ')).args(subject.split(' ')).current_dir(&directory);
            let output = openssl.output().context("cannot run openssl; is it on the PATH?")?;
            ensure!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
        }
        Ok(Self(directory))
    }

    /// The CA, the certificate and its key.
    pub fn paths(&self) -> [PathBuf; 3] {
        ["ca.pem", "node.pem", "node.key"].map(|name| self.0.path().join(name))
    }
}
