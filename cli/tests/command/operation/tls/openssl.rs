//! Keys and certificates in the forms that OpenSSL writes, most of which `rcgen` cannot create.

use rumormill::cluster::tls::Tls;

use super::files;
use super::pki::{NAME, Pki};

const FUNCTIONS: &str = r#"
    key() { test -e $1.key || openssl genpkey -algorithm EC -pkeyopt ec_paramgen_curve:P-256 -out $1.key; }
    database() {
        printf '%s\n' '[any]' commonName=supplied '[ca]' default_ca=ca policy=any default_md=default unique_subject=no \
            new_certs_dir=. rand_serial=yes default_days=30 default_crl_days=30 \
            certificate=$1.crt private_key=$1.key database=$1.db crlnumber=$1.number > $1.cnf
        touch $1.db; echo 01 > $1.number
    }
    root() { key $1; database $1; openssl req -x509 -key $1.key -subj /CN=$1 -out $1.crt; }
    # issue NAME CA [EXTENSIONS [OPTIONS]]
    issue() {
        key $1; printf '%s\n' ${3:-subjectAltName=DNS:gossip.example.org} > $1.ext
        openssl req -new -key $1.key -subj /CN=$1 -out $1.csr
        openssl ca -batch -config $2.cnf -extfile $1.ext -in $1.csr -out $1.crt $4
        test ! -e $2.csr || cat $2.crt >> $1.crt
    }
    intermediate() { issue $1 $2 basicConstraints=critical,CA:TRUE; database $1; }
    lists() { for ca; do openssl ca -config $ca.cnf -gencrl; done; }
"#;

/// Valid files, with a copy in the folder `valid`.
fn valid(test: &str) -> Pki {
    let pki = Pki::new(test);
    pki.run(&format!("{FUNCTIONS} root ca; issue a ca; lists ca > all.crl"));
    pki.run("mkdir valid; cp *.* valid");
    pki
}

fn load_after(pki: &Pki, script: &str) -> Result<Tls, String> {
    files::load_after(pki, |pki| pki.run(&format!("{FUNCTIONS}{script}")))
}

#[test]
#[ignore = "needs OpenSSL 3; `.ci/run recipes` runs it"]
fn the_usual_forms_of_keys_are_read() {
    let pki = valid("tls-key-forms");
    for change in [
        "openssl genrsa -traditional -out a.key 2048; grep 'BEGIN RSA' a.key; issue a ca",
        "openssl genrsa -out a.key 2048; grep 'BEGIN PRIVATE' a.key; issue a ca",
        "openssl ecparam -genkey -name secp384r1 -out a.key; grep 'EC PARAMETERS' a.key; issue a ca",
        "openssl genpkey -algorithm ed25519 -out a.key; issue a ca",
        "issue a ca subjectAltName=DNS:a,DNS:GOSSIP.example.org '-enddate 99991231235959Z'",
    ] {
        load_after(&pki, change).expect(change);
    }
}

#[test]
#[ignore = "needs OpenSSL 3; `.ci/run recipes` runs it"]
fn an_unsupported_key_of_a_ca_is_named() {
    let pki = valid("tls-unsupported");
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
#[ignore = "needs OpenSSL 3; `.ci/run recipes` runs it"]
fn the_advice_for_a_key_without_its_public_part_works() {
    let pki = valid("tls-keytool");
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
#[ignore = "needs OpenSSL 3; `.ci/run recipes` runs it"]
fn the_advice_for_explicit_curve_parameters_works() {
    let pki = valid("tls-explicit");
    let create = "openssl genpkey -algorithm EC -pkeyopt ec_paramgen_curve:P-256 -pkeyopt ec_param_enc:explicit";
    for (key, rest) in [
        ("a.key", "issue a ca"),
        ("b.key", "openssl ec -in b.key -out a.key; issue a ca"),
        (
            "b.key",
            "cp b.key a.key; issue a ca; openssl ec -in b.key -param_enc named_curve -out a.key",
        ),
        ("ca.key", "root ca; issue a ca; lists ca > all.crl"),
        ("sub.key", "intermediate sub ca; issue a sub; lists sub >> all.crl"),
    ] {
        let error = load_after(&pki, &format!("{create} -out {key}; {rest}")).expect_err(rest);
        assert!(error.contains("explicit curve parameters"), "{rest}: {error}");
        let advice = error.split('`').nth(1).expect(&error);
        load_after(&pki, &format!("{create} {advice} -out {key}; {rest}")).expect(rest);
    }
}

#[test]
#[ignore = "needs OpenSSL 3; `.ci/run recipes` runs it"]
fn an_error_names_the_unsupported_form_of_a_file() {
    let pki = valid("tls-unsupported-forms");
    for (change, file, cause) in [
        ("openssl x509 -in valid/a.crt -outform der -out a.crt", "a.crt", "DER"),
        ("cp a.csr a.crt", "a.crt", "but a section CERTIFICATE REQUEST"),
        (
            "openssl pkey -in valid/a.key -aes128 -passout pass:word -out a.key",
            "a.key",
            "passphrase",
        ),
        ("openssl ec -in valid/a.key -aes128 -passout pass:word -out a.key", "a.key", "passphrase"),
        ("openssl ecparam -genkey -name secp521r1 -out a.key", "a.key", "use P-256"),
        ("grep -v crlnumber ca.cnf > old.cnf; lists old > all.crl", "all.crl", "version 1"),
    ] {
        let error = load_after(&pki, change).expect_err(change);
        assert!(error.contains(file) && error.contains(cause), "{change}: {error}");
    }
}
