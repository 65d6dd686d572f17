//! `kv delete --prefix`.

use serde_json::json;

use super::{Nodes, raw};

#[test]
fn the_keys_with_a_prefix_are_deleted_counted_and_confirmed() {
    let nodes = Nodes::of("kv-prefix");
    let [a, b] = nodes.pair(&[], &[]);
    let many: String = (0..1100).map(|key| format!("app/{key}=on\n")).collect();
    a.feed(&["import", "--all"], (many + "app=1\napp0=2\nother/a=3").as_bytes());
    b.ok("put app/b 4 --ephemeral --all");

    let deleted = a.kv("delete --prefix app/ --all --within=2m");
    assert_eq!((deleted.code, &deleted.err[..]), (Some(0), "1,101 keys deleted\n"));
    assert!(deleted.out.starts_with("2 of 2 members have it"), "{deleted:?}");
    assert_eq!(b.ok("list"), "app\t1\napp0\t2\nother/a\t3\n");

    assert_eq!(a.kv("delete app/ --prefix").err, "0 keys deleted\n");
    let document = a.kv("delete --prefix other --json").json();
    assert_eq!(document, json!({"writes": 1, "neighbors": 1, "synchronized": true}));
    assert_eq!(a.kv("delete --everything --all --json").json()["writes"], 2);
    assert_eq!(b.ok("list"), "");
}

#[test]
fn a_repeated_delete_is_not_confirmed_before_the_first_one() {
    let nodes = Nodes::of("kv-prefix-again");
    let [a, b] = nodes.pair(&[], &[]);
    a.ok("put app/a 1 --all");
    b.process.signal("STOP");
    for keys in ["1 key", "0 keys"] {
        let open = a.kv("delete --prefix app/ --all --within 50ms");
        assert_eq!((open.code, open.err), (Some(4), format!("{keys} deleted\n")));
    }
}

#[test]
fn an_empty_prefix_or_a_refused_requirement_deletes_nothing() {
    let nodes = Nodes::of("kv-prefix-refused");
    let node = nodes.replica(&[]);
    node.feed(&["import"], b"a/1=1\na/2=2");
    for (arguments, reason) in [
        (&["--prefix", ""][..], "the prefix is empty, so nothing was deleted"),
        (&["--prefix", "", "--all"], "the prefix is empty"),
        (&["--prefix"], "required"),
        (&["--all"], "required"),
        (&["--everything", "a/"], "cannot be used with"),
        (&["--prefix", "a/\r"], "control character"),
        (&["--prefix", "a/", "--at-least=2", "--within=50ms"], "2 members must have it"),
    ] {
        let refused = node.feed(&[&["delete"], arguments].concat(), b"");
        assert!(refused.error().contains(reason), "{refused:?}");
    }
    for fields in [json!({}), json!({"prefix": ""}), json!({"prefix": "a", "everything": true})] {
        let request = format!("{}\n", json!({"delete_prefix": fields}));
        let answer = raw(&nodes.socket(&node.at), request.as_bytes());
        assert!(answer[0].contains("give either"), "{answer:?}");
    }
    assert_eq!(node.ok("list"), "a/1\t1\na/2\t2\n");
}

#[test]
fn a_prefix_without_the_flag_gets_a_hint() {
    let nodes = Nodes::of("kv-prefix-hint");
    let node = nodes.replica(&[]);
    node.feed(&["import"], b"app=1\napp/a=2");
    for (key, hint) in [
        ("app/", Some("`app/` remain; to delete them, give that with --prefix")),
        ("app/*", Some("`app/` remain; to delete them, give that with --prefix")),
        ("*", Some("--everything")),
        ("app", None),
        ("other/", None),
    ] {
        let deleted = node.kv(&format!("delete {key}"));
        assert!(deleted.code == Some(0) && deleted.err.starts_with("deleted"), "{deleted:?}");
        assert_eq!(deleted.err.lines().count(), 1 + usize::from(hint.is_some()), "{deleted:?}");
        assert!(hint.is_none_or(|hint| deleted.err.contains(hint)), "{deleted:?}");
    }
    assert_eq!(node.ok("list"), "app/a\t2\n");
}
