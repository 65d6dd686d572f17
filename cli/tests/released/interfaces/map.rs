//! The replicated map.

use std::io::{BufRead, BufReader};

use serde_json::{Value, json};

use super::lists::has_every_field;
use super::pair::{Pair, event};
use crate::support::{Result, start, until};

#[test]
fn documents_of_the_map_have_every_field() -> Result {
    let pair = Pair::start("kv")?;
    let mut watch = start(&pair.folder, &format!("kv watch --json --node {}", pair.address));
    event(&mut watch, "end-of-snapshot", r#""event":"end_of_snapshot""#)?;
    has_every_field("written", &pair.client("kv put a on --ephemeral"));
    event(&mut watch, "put", r#""event":"put""#)?;
    has_every_field("kv-get", &pair.client("kv get a"));
    has_every_field("kv-list", &pair.client("kv list"));
    has_every_field("stored", &pair.client("kv delete a --stored --within 60s"));
    event(&mut watch, "delete", r#""event":"delete""#)?;
    pair.node.signal("TERM");
    watch.wait_for_stdout(r#""event":"end""#);
    Ok(())
}

#[test]
fn a_prefix_is_deleted_by_the_command_and_by_the_control_socket() -> Result {
    let pair = Pair::start("prefix")?;
    let deletes = |keys: u64, written: &Value| {
        has_every_field("deleted-prefix", written);
        assert_eq!(written["writes"], keys, "{written}");
    };
    let fill = || pair.fetch("POST /import", "a/1=on\na/2=on\nb=on\n");
    fill()?;
    deletes(2, &pair.client("kv delete --prefix a/ --all --within 60s"));
    deletes(1, &pair.client("kv delete --everything"));

    fill()?;
    let delete = |body: Value| pair.control(&json!({"delete_prefix": body}));
    assert!(delete(json!({"prefix": ""}))?["error"].is_string());
    let wanted = json!({"share": 1, "within_ms": 60_000, "stored": true});
    let stored = &delete(json!({"prefix": "a/", "wanted": wanted}))?["written"];
    has_every_field("stored", stored);
    deletes(2, stored);
    deletes(1, &delete(json!({"everything": true}))?["written"]);
    Ok(())
}

#[test]
fn the_map_is_served() -> Result {
    let pair = Pair::start("map-http")?;
    has_every_field("written", &pair.document("PUT /kv/a%20b?ephemeral", "on")?);
    assert_eq!(pair.fetch("GET /kv/a%20b", "")?, "on");
    has_every_field("kv-list", &pair.document("GET /kv?prefix=a&limit=9", "")?);
    has_every_field("kv-preview", &pair.document("GET /kv?preview", "")?);
    let mut next = pair.events("GET /watch?prefix=a")?;
    has_every_field("event-put", &next("put")?);

    let requirement = "stored&all&trust_list&within_ms=60000";
    has_every_field("stored", &pair.document(&format!("DELETE /kv/a?{requirement}&share=1"), "")?);
    let import = format!("POST /import?{requirement}&at_least=1&tag=role%3Dweb");
    has_every_field("stored", &pair.document(&import, "b = 1\n")?);
    assert_eq!(pair.fetch("GET /export?prefix=b", "")?, "{\"key\":\"b\",\"text\":\"1\"}\n");
    let head = BufReader::new(pair.request("HEAD /kv/b", "")?).lines().map_while(|it| it.ok());
    assert!(head.take(20).any(|line| line.eq_ignore_ascii_case("rumormill-synchronized: true")));

    has_every_field("import-warned", &pair.document("POST /import", "PORT=8080 # public\n")?);
    Ok(())
}

#[test]
fn map_entries_expire_and_are_paged_and_deleted_by_http() -> Result {
    let pair = Pair::start("ttl")?;
    let put = json!({"put": {"key": "a", "text": "on", "ttl_ms": 1000}});
    has_every_field("written", &pair.control(&put)?["written"]);
    pair.fetch("PUT /kv/b?ttl_ms=1000", "on")?;
    until(|| pair.fetch("GET /kv", "").is_ok_and(|list| !list.contains(r#""key""#)));

    pair.fetch("POST /import", "a/1=on\na/2=on\nc=on\n")?;
    let page = pair.fetch("GET /kv?after=a/1&limit=1", "")?;
    assert!(page.contains("a/2") && !page.contains("a/1"), "{page}");
    assert_eq!(pair.fetch("GET /export?allow_stale", "")?.lines().count(), 3);
    assert_eq!(pair.document("DELETE /kv?prefix=a/&all&within_ms=60000", "")?["writes"], 2);
    assert_eq!(pair.document("DELETE /kv?everything", "")?["writes"], 1);
    Ok(())
}
