//! Which certificate, key and revocation files are accepted, and the errors for the others.

use rumormill::cluster::tls::{Tls, TlsConfig};

use super::pki::{NAME, Pki};

const VALID: &str =
    "root ca; root other; issue a ca; lists ca > all.crl; mkdir valid; cp *.* valid";

fn load_after(pki: &Pki, change: &str) -> Result<Tls, String> {
    pki.run(&format!("rm *.*; cp valid/* .; {change}"));
    Tls::load(pki.config("a", NAME).crl(pki.0.join("all.crl"))).map_err(|error| error.to_string())
}

#[test]
fn the_usual_forms_of_keys_chains_and_cas_are_read() {
    let pki = Pki::new("tls-forms", VALID);
    for change in [
        "openssl genrsa -traditional -out a.key 2048; grep 'BEGIN RSA' a.key; issue a ca",
        "openssl genrsa -out a.key 2048; grep 'BEGIN PRIVATE' a.key; issue a ca",
        "openssl ecparam -genkey -name secp384r1 -out a.key; grep 'EC PARAMETERS' a.key; issue a ca",
        "openssl genpkey -algorithm ed25519 -out a.key; issue a ca",
        "intermediate sub ca; issue a sub; cat ca.crt >> a.crt; lists sub >> all.crl",
        "printf %s \"$(cat other.crt)\" | cat - valid/ca.crt > ca.crt",
        "for f in a.crt a.key ca.crt all.crl; do awk '{ print \"  \" $0 \"\\r\" }' valid/$f > $f; done",
        "cat a.crt >> a.key; cp a.key a.crt",
        "issue a ca subjectAltName=DNS:a,DNS:GOSSIP.example.org '-enddate 99991231235959Z'",
    ] {
        load_after(&pki, change).expect(change);
    }
}

#[test]
fn an_unsupported_key_of_a_ca_is_named() {
    let pki = Pki::new("tls-unsupported", VALID);
    for algorithm in [
        "EC -pkeyopt ec_paramgen_curve:P-521",
        "EC -pkeyopt ec_paramgen_curve:secp256k1",
        "RSA -pkeyopt rsa_keygen_bits:1024",
        "RSA-PSS -pkeyopt rsa_pss_keygen_md:sha256 -pkeyopt rsa_pss_keygen_mgf1_md:sha256 \
         -pkeyopt rsa_pss_keygen_saltlen:32",
    ] {
        pki.run(&format!("openssl genpkey -algorithm {algorithm} -out valid/odd.key"));
        for ca in ["root odd; cat odd.crt >> ca.crt", "intermediate odd ca"] {
            let change = format!("{ca}; issue a odd; lists odd >> all.crl");
            let error = load_after(&pki, &change).expect_err(algorithm);
            assert!(error.contains("\"odd\", whose key is not supported"), "{algorithm}: {error}");
        }
    }
    let same_subject = "openssl genrsa -3 -out ca.key 2048; root ca";
    assert!(load_after(&pki, same_subject).is_err_and(|it| it.contains("not from a trusted CA")));
}

#[test]
fn the_advice_for_a_key_without_its_public_part_works() {
    let pki = Pki::new("tls-keytool", VALID);
    for (curve, format) in [("prime256v1", "openssl pkey"), ("secp384r1", "cat")] {
        let key = format!("openssl ecparam -genkey -name {curve} | openssl ec -no_public");
        let error =
            load_after(&pki, &format!("{key} | {format} > a.key; issue a ca")).expect_err(curve);
        let advice = error.split('`').nth(1).expect(&error);
        pki.run(&format!("{advice}; mv complete.key a.key"));
        Tls::load(pki.config("a", NAME)).expect(curve);
    }
}

#[test]
fn an_error_names_the_file_and_the_cause() {
    let pki = Pki::new("tls-errors", VALID);
    for (change, file, cause) in [
        ("rm ca.crt", "ca.crt", "No such file"),
        (": > ca.crt", "ca.crt", "no line `-----BEGIN CERTIFICATE"),
        ("head -3 other.crt >> ca.crt", "ca.crt", "lacks its line BEGIN or END"),
        ("cat all.crl >> ca.crt", "ca.crt", "would have no effect"),
        ("base64 < valid/ca.crt > ca.crt", "ca.crt", "base64 -d"),
        ("openssl x509 -in valid/a.crt -outform der -out a.crt", "a.crt", "DER"),
        ("cp a.csr a.crt", "a.crt", "but a section CERTIFICATE REQUEST"),
        ("chmod 644 a.key", "a.key", "chmod 600"),
        ("rm a.key; mkfifo a.key", "a.key", "not a regular file"),
        ("cp other.key a.key", "a.key", "not the key of the first certificate"),
        (
            "openssl pkey -in valid/a.key -aes128 -passout pass:word -out a.key",
            "a.key",
            "passphrase",
        ),
        ("openssl ec -in valid/a.key -aes128 -passout pass:word -out a.key", "a.key", "passphrase"),
        ("openssl ecparam -genkey -name secp521r1 -out a.key", "a.key", "use P-256"),
        ("issue a other", "a.crt", "not from a trusted CA"),
        ("expired a ca", "a.crt", "has expired"),
        (
            "issue a ca '' '-startdate 29990101000000Z -enddate 29990102000000Z'",
            "a.crt",
            "not valid yet",
        ),
        (
            "issue a ca 'subjectAltName=DNS:*.example.org'",
            "a.crt",
            "[\"*.example.org\"], and needs",
        ),
        ("issue a ca \"$MEMBER extendedKeyUsage=serverAuth\"", "a.crt", "key usage"),
        ("issue a ca \"$MEMBER extendedKeyUsage=clientAuth\"", "a.crt", "key usage"),
        ("intermediate a ca", "a.crt", "CA:FALSE"),
        ("revoke a ca; lists ca > all.crl", "a.crt", "is revoked"),
        ("revoke a ca; lists ca >> all.crl", "all.crl", "the same issuer"),
        ("grep -v crlnumber ca.cnf > old.cnf; lists old > all.crl", "all.crl", "version 1"),
        ("intermediate sub ca; issue a sub", "all.crl", "a CA without a revocation list"),
        ("rm ca.key; root ca; issue a ca", "all.crl", "has not signed the revocation list"),
        (
            "intermediate sub ca; issue a sub; revoke sub ca; lists ca sub > all.crl; cat sub.crt >> ca.crt",
            "a.crt",
            "is revoked",
        ),
    ] {
        let error = load_after(&pki, change).expect_err(change);
        assert!(error.contains(file) && error.contains(cause), "{change}: {error}");
    }
    let pasted = TlsConfig::new(pki.0.join("a.crt"), pki.run("cat a.key"), "ca.crt", NAME);
    assert!(!Tls::load(pasted).expect_err("no path").to_string().contains("PRIVATE"));
}
