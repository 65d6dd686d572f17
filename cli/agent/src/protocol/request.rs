//! The JSON requests that local clients, such as the `rumormill` command, send over a node's
//! control socket.

use std::collections::BTreeMap;
use std::fmt;
use std::net::SocketAddr;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use bytes::Bytes;
use rumormill_tokio::KeyId;
use rumormill_tokio::cluster::MAX_MESSAGE;
use rumormill_tokio::cluster::map::{MAX_KEY, MAX_VALUE};
use serde::{Deserialize, Serialize};

use super::confirmation::Confirmation;
use super::gauges::Collect;
use super::map::{Delete, DeletePrefix, Get, Import, Prefix, Put, Watch};
use super::placement::Locate;
use super::queries::Query;
use super::topics::{Publish, Subscribe};

/// The maximum size of a request in bytes. It fits the largest map entry even if escaping doubles
/// its size, plus 4096 bytes for the surrounding JSON.
pub const LONGEST: usize = 2 * (MAX_KEY + MAX_VALUE) + 4096;

/// A request of a client.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Request {
    Members(Read),
    Status(Nothing),
    Events(Nothing),
    Send(Payload),
    Keys(Read),
    Rotate(Rotate),
    Forget(Forget),
    #[serde(rename = "forget_failed")]
    ForgetFailed(ForgetFailed),
    Get(Get),
    Put(Put),
    Delete(Delete),
    #[serde(rename = "delete_prefix")]
    DeletePrefix(DeletePrefix),
    Import(Import),
    List(Prefix),
    Watch(Watch),
    Publish(Publish),
    Subscribe(Subscribe),
    Query(Query),
    Stats(Collect),
    Tags(Edit<String>),
    Gauges(Edit<f64>),
    Owners(Locate),
    Reachability(Nothing),
}

/// Deletes and then sets tags or gauges of the node. The response lists all of the node's tags or
/// gauges.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Edit<T: Default> {
    pub set: BTreeMap<String, T>,
    pub delete: Vec<String>,
}

/// Marks a failed member as having left.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Forget {
    /// The member's name or address.
    pub member: String,
}

/// Marks all failed members as having left.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct ForgetFailed {
    /// Whether to proceed even if no majority of the members is live, which may indicate a
    /// partition.
    pub force: bool,
}

/// The body of a request without parameters.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Nothing {}

/// The body of a read without further parameters.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Read {
    /// Whether to fail instead of giving an answer that may be stale.
    #[serde(default)]
    pub refuse_stale: bool,
}

/// A message, as text or in base64.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Payload {
    #[serde(default, skip_serializing_if = "Option::is_none")]
    text: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    base64: Option<String>,
    /// The delivery requirement; without it, the node answers when it has accepted the message.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub wanted: Option<Confirmation>,
}

/// Takes the next step of a key rotation.
#[derive(Clone, Default, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Rotate {
    /// The id of the next key. If neither this nor `key` is given, the node resumes the rotation in
    /// progress. If there is none, it generates a new key.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub to: Option<KeyId>,
    /// The next key itself.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub key: Option<Secret>,
    /// The members to exclude.
    pub without: Vec<SocketAddr>,
    /// Excludes all members that have failed or left.
    pub without_failed: bool,
}

/// The text of a key, which is never printed.
#[derive(Clone, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Secret(pub String);

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Secret")
    }
}

impl Payload {
    /// Encodes the message as text if that needs no escapes, and otherwise in base64.
    pub fn of(message: &[u8]) -> Self {
        match str::from_utf8(message) {
            Ok(text) if !text.contains(|c: char| c.is_control() || c == '"' || c == '\\') => {
                Self { text: Some(text.into()), ..Self::default() }
            }
            _ => Self { base64: Some(BASE64_STANDARD.encode(message)), ..Self::default() },
        }
    }

    /// Sets the delivery requirement.
    pub fn wanting(self, wanted: Option<Confirmation>) -> Self {
        Self { wanted, ..self }
    }

    /// The bytes of the message.
    pub fn message(self) -> Result<Bytes, String> {
        let message = decode(self.text, self.base64)?;
        check_length(message.len())?;
        Ok(message)
    }
}

/// The bytes in the fields `text` or `base64`.
pub(super) fn decode(text: Option<String>, base64: Option<String>) -> Result<Bytes, String> {
    match (text, base64) {
        (Some(text), None) => Ok(text.into()),
        (None, Some(code)) => {
            BASE64_STANDARD.decode(code).map(Into::into).map_err(|it| it.to_string())
        }
        _ => Err("give either `text` or `base64`".into()),
    }
}

/// Rejects a message that exceeds the size limit.
pub fn check_length(length: usize) -> Result<(), String> {
    if length > MAX_MESSAGE {
        return Err(format!(
            "the message is too long; it has {length} bytes, and the limit is {MAX_MESSAGE}"
        ));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use proptest::prelude::*;
    use serde_json::{Value, json};

    use super::*;

    type Result<T> = std::result::Result<T, Box<dyn std::error::Error>>;

    fn read(line: &str) -> Result<Bytes> {
        match serde_json::from_str(line)? {
            Request::Send(payload) => Ok(payload.message()?),
            other => panic!("not a message: {other:?}"),
        }
    }

    #[test]
    fn every_message_survives_and_fits_into_the_longest_request() -> Result<()> {
        let longest = MAX_MESSAGE;
        for message in
            [b"".to_vec(), b"a \"b\"\n".into(), vec![0xff; longest], vec![b'\\'; longest]]
        {
            let line = serde_json::to_string(&Request::Send(Payload::of(&message)))?;
            assert!(line.len() <= LONGEST && !line.contains('\n'));
            assert!(read(&line)? == message);
        }
        Ok(())
    }

    /// A regex for JSON values: valid and out-of-range numbers, `null`, and strings.
    const VALUE: &str = r#"[01]|0\.[0-9]{1,9}|[1-9][0-9]{0,21}|-?1e-?[0-9]{1,3}|null|"\PC{0,8}""#;

    proptest! {
        #[test]
        fn a_requirement_is_refused_or_within_its_ranges(share in VALUE, doubt in VALUE, time in VALUE) {
            let line = format!(r#"{{"share":{share},"doubt":{doubt},"within_ms":{time}}}"#);
            if let Ok(requirement) = serde_json::from_str::<Confirmation>(&line)
                && requirement.wanted().in_ticks(Duration::from_millis(1)).is_ok()
            {
                prop_assert!((0.0..=1.0).contains(&requirement.share) && (0.0..=1.0).contains(&requirement.doubt));
            }
        }

        #[test]
        fn a_request_is_read_as_it_was_written_or_refused_if_cut(message: Vec<u8>, cut in 1..20_usize) {
            let line = serde_json::to_string(&Request::Send(Payload::of(&message)))?;
            prop_assert!(read(&line).is_ok_and(|read| read == message));
            let short = &line.as_bytes()[..line.len() - cut];
            prop_assert!(serde_json::from_slice::<Request>(short).is_err());
        }
    }

    /// One request of each kind, with each object that it can contain.
    fn requests() -> Value {
        let wanted = json!({"share": 1, "within_ms": 1});
        let entry = json!({"key": "a", "text": "b"});
        json!({
            "members": {},
            "status": {},
            "events": {},
            "send": {"text": "a", "wanted": wanted},
            "keys": {},
            "rotate": {},
            "forget": {"member": "a"},
            "forget_failed": {},
            "get": {"key": "a"},
            "put": {"key": "a", "text": "b", "wanted": wanted},
            "delete": {"key": "a", "wanted": wanted},
            "delete_prefix": {"prefix": "a", "wanted": wanted},
            "import": {"entries": [entry], "wanted": wanted},
            "list": {},
            "watch": {},
            "publish": {"topic": "a", "messages": [{"text": "b", "wanted": wanted}]},
            "subscribe": {"pattern": "a"},
            "query": {"name": "a", "text": "b", "all": true},
            "stats": {"name": "a", "all": true},
            "tags": {},
            "gauges": {},
            "owners": {"key": "a"},
            "reachability": {},
        })
    }

    #[test]
    fn an_unknown_field_is_refused_in_each_object_of_each_request() -> Result<()> {
        let parse = |line: &str| serde_json::from_str::<Request>(line);
        let kinds = parse(r#"{"stop":{}}"#).expect_err("no such request").to_string();
        let (_, kinds) = kinds.split_once("expected one of").ok_or("no list of requests")?;
        let requests = requests();
        for kind in kinds.split('`').skip(1).step_by(2) {
            let line = json!({kind: requests[kind]}).to_string();
            parse(&line).map_err(|error| format!("{line}: {error}"))?;
            for (end, _) in line.match_indices('}') {
                let (before, after) = line.split_at(end);
                let comma = if before.ends_with('{') { "" } else { "," };
                let misspelt = format!(r#"{before}{comma}"at-least":9{after}"#);
                assert!(parse(&misspelt).is_err(), "{misspelt}");
            }
        }
        Ok(())
    }

    #[test]
    fn an_unknown_condition_is_refused() {
        for (line, reason) in [
            (r#"{"send":{"text":"a","share":1}}"#, "unknown field `share`"),
            (r#"{"send":{"text":"a","base64":"YQ=="}}"#, "either"),
            (r#"{"send":{"base64":"*"}}"#, "Invalid symbol"),
            (r#"{"status":{"since":1}}"#, "unknown field `since`"),
            (r#"{"query":{"name":"a","share":1}}"#, "unknown field `share`"),
            (r#"{"stats":{"name":"a","text":"b"}}"#, "unknown field `text`"),
            (r#"{"tags":{"add":{}}}"#, "unknown field `add`"),
            (r#"{"stop":{}}"#, "unknown variant `stop`"),
        ] {
            let error = read(line).expect_err(line).to_string();
            assert!(error.contains(reason), "{error}");
        }
        let long = format!(r#"{{"send":{{"text":"{}"}}}}"#, "x".repeat(MAX_MESSAGE + 1));
        assert!(read(&long).expect_err("too long").to_string().contains("1048577 bytes"));
    }
}
