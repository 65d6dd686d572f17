//! Which certificate, key and revocation files are accepted, and the errors for the others.

use rcgen::ExtendedKeyUsagePurpose::{ClientAuth, ServerAuth};
use rumormill::cluster::tls::{Tls, TlsConfig};

use super::pki::{Change, NAME, Pki, Profile};

/// Valid files, with a copy in the folder `valid`.
fn valid(test: &str) -> Pki {
    let pki = Pki::new(test);
    pki.root("ca").root("other").issue("a", "ca").publish(&["ca"]);
    pki.run("mkdir valid; cp *.* valid");
    pki
}

/// Restores the valid files, changes them, and loads them.
pub(super) fn load_after(pki: &Pki, change: impl FnOnce(&Pki) -> &Pki) -> Result<Tls, String> {
    change(pki.run("rm *.*; cp valid/* ."));
    Tls::load(pki.config("a", NAME).crl(pki.0.join("all.crl"))).map_err(|error| error.to_string())
}

#[test]
fn chains_bundles_and_indented_files_are_read() {
    let pki = valid("tls-forms");
    load_after(&pki, |pki| {
        pki.intermediate("sub", "ca").issue("a", "sub").publish(&["ca", "sub"]);
        pki.run("cat ca.crt >> a.crt")
    })
    .expect("a chain with its root");
    for script in [
        "printf %s \"$(cat other.crt)\" | cat - valid/ca.crt > ca.crt",
        "for f in a.crt a.key ca.crt all.crl; do awk '{ print \"  \" $0 \"\\r\" }' valid/$f > $f; done",
        "cat a.crt >> a.key; cp a.key a.crt",
    ] {
        load_after(&pki, |pki| pki.run(script)).expect(script);
    }
}

#[test]
fn an_error_names_the_file_and_the_cause() {
    let pki = valid("tls-errors");
    let refuses = |file: &str, cause: &str, change: Change| {
        let error = load_after(&pki, change).expect_err(cause);
        assert!(error.contains(file) && error.contains(cause), "{file}, {cause}: {error}");
    };
    refuses("ca.crt", "No such file", |pki| pki.run("rm ca.crt"));
    refuses("ca.crt", "no line `-----BEGIN CERTIFICATE", |pki| pki.run(": > ca.crt"));
    refuses("ca.crt", "lacks its line BEGIN or END", |pki| pki.run("head -3 other.crt >> ca.crt"));
    refuses("ca.crt", "would have no effect", |pki| pki.run("cat all.crl >> ca.crt"));
    refuses("ca.crt", "base64 -d", |pki| pki.run("base64 < valid/ca.crt > ca.crt"));
    refuses("a.key", "chmod 600", |pki| pki.run("chmod 644 a.key"));
    refuses("a.key", "not a regular file", |pki| pki.run("rm a.key; mkfifo a.key"));
    refuses("a.key", "not the key of the first certificate", |pki| pki.run("cp other.key a.key"));
    refuses("a.crt", "not from a trusted CA", |pki| pki.issue("a", "other"));
    refuses("a.crt", "has expired", |pki| {
        pki.issue_as("a", "ca", Profile::member().years(2020, 2021))
    });
    refuses("a.crt", "not valid yet", |pki| {
        pki.issue_as("a", "ca", Profile::member().years(2998, 2999))
    });
    refuses("a.crt", "[\"*.example.org\"], and needs", |pki| {
        pki.issue_as("a", "ca", Profile::named("*.example.org"))
    });
    refuses("a.crt", "key usage", |pki| {
        pki.issue_as("a", "ca", Profile::member().only_for(ServerAuth))
    });
    refuses("a.crt", "key usage", |pki| {
        pki.issue_as("a", "ca", Profile::member().only_for(ClientAuth))
    });
    refuses("a.crt", "CA:FALSE", |pki| pki.intermediate("a", "ca"));
    refuses("a.crt", "is revoked", |pki| pki.revoke("a", "ca").publish(&["ca"]));
    refuses("all.crl", "the same issuer", |pki| {
        pki.revoke("a", "ca").publish(&["ca"]).run("cat valid/all.crl >> all.crl")
    });
    refuses("all.crl", "a CA without a revocation list", |pki| {
        pki.intermediate("sub", "ca").issue("a", "sub")
    });
    refuses("all.crl", "has not signed the revocation list", |pki| {
        pki.run("rm ca.key").root("ca").issue("a", "ca")
    });
    refuses("a.crt", "is revoked", |pki| {
        pki.intermediate("sub", "ca")
            .issue("a", "sub")
            .revoke("sub", "ca")
            .publish(&["ca", "sub"])
            .run("cat sub.crt >> ca.crt")
    });

    let key = pki.read("a", "key").expect("a key");
    let pasted = TlsConfig::new(pki.0.join("a.crt"), key, "ca.crt", NAME);
    assert!(!Tls::load(pasted).expect_err("no path").to_string().contains("PRIVATE"));
}
