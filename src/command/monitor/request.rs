//! The requests of local clients. `fuzz/targets/requests.rs` includes this file.

use std::fmt;
use std::net::SocketAddr;

use anyhow::{Result, anyhow, bail};
use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use rumormill::bytes::Bytes;
use rumormill::node::KeyId;
use serde::{Deserialize, Serialize};

use crate::command::member::MAX_PAYLOAD;
use crate::command::wish::Wish;

/// The longest request in bytes: the longest message in base64, and its frame.
pub(in crate::command) const LONGEST: usize = (MAX_PAYLOAD as usize / 3 + 1) * 4 + 1024;

/// A request of a client.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(in crate::command) enum Request {
    Members(Nothing),
    Status(Nothing),
    Events(Nothing),
    Send(Payload),
    Keys(Nothing),
    Rotate(Rotate),
}

/// No fields yet.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(in crate::command) struct Nothing {}

/// A message, in one of two forms.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(in crate::command) struct Payload {
    #[serde(default, skip_serializing_if = "Option::is_none")]
    text: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    base64: Option<String>,
    /// What is wanted; without it, the node answers when it has accepted the message.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(in crate::command) wanted: Option<Wish>,
}

/// Replace the key of all members: take the next step.
#[derive(Clone, Default, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub(in crate::command) struct Rotate {
    /// The next key. Without it, the one to which the members change already, or else one that the node creates.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(in crate::command) to: Option<KeyId>,
    /// The next key itself.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(in crate::command) key: Option<Secret>,
    /// The members that are left out.
    pub(in crate::command) without: Vec<SocketAddr>,
    /// Leave out all members that have failed or left.
    pub(in crate::command) without_failed: bool,
}

/// The text of a key, which is never printed.
#[derive(Clone, Serialize, Deserialize)]
#[serde(transparent)]
pub(in crate::command) struct Secret(pub(in crate::command) String);

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Secret")
    }
}

impl Payload {
    /// The message as text if that is short, and otherwise in base64.
    pub(in crate::command) fn of(message: &[u8]) -> Self {
        match str::from_utf8(message) {
            Ok(text) if !text.contains(|c: char| c.is_control() || c == '"' || c == '\\') => {
                Self { text: Some(text.into()), ..Self::default() }
            }
            _ => Self { base64: Some(BASE64_STANDARD.encode(message)), ..Self::default() },
        }
    }

    /// The same with this wish.
    pub(in crate::command) fn wanting(self, wanted: Option<Wish>) -> Self {
        Self { wanted, ..self }
    }

    /// The bytes of the message.
    pub(in crate::command) fn message(self) -> Result<Bytes> {
        let message: Bytes = match (self.text, self.base64) {
            (Some(text), None) => text.into(),
            (None, Some(code)) => {
                BASE64_STANDARD.decode(code).map_err(|error| anyhow!("{error}"))?.into()
            }
            _ => bail!("give either `text` or `base64`"),
        };
        check_length(message.len())?;
        Ok(message)
    }
}

/// Refuses a message that is too long for the group.
pub(in crate::command) fn check_length(length: usize) -> Result<()> {
    if length > MAX_PAYLOAD as usize {
        bail!("the message is too long; it has {length} bytes, and the limit is {MAX_PAYLOAD}");
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use proptest::prelude::*;

    use super::*;

    fn read(line: &str) -> Result<Bytes> {
        match serde_json::from_str(line)? {
            Request::Send(payload) => payload.message(),
            other => bail!("not a message: {other:?}"),
        }
    }

    #[test]
    fn every_message_survives_and_fits_into_the_longest_request() -> Result<()> {
        let longest = MAX_PAYLOAD as usize;
        for message in
            [b"".to_vec(), b"a \"b\"\n".into(), vec![0xff; longest], vec![b'\\'; longest]]
        {
            let line = serde_json::to_string(&Request::Send(Payload::of(&message)))?;
            assert!(line.len() <= LONGEST && !line.contains('\n'));
            assert!(read(&line)? == message);
        }
        Ok(())
    }

    /// Numbers in and beyond all ranges, and values of other types.
    const VALUE: &str = r#"[01]|0\.[0-9]{1,9}|[1-9][0-9]{0,21}|-?1e-?[0-9]{1,3}|null|"\PC{0,8}""#;

    proptest! {
        #[test]
        fn a_wish_is_refused_or_within_its_ranges(share in VALUE, doubt in VALUE, time in VALUE) {
            let line = format!(r#"{{"share":{share},"doubt":{doubt},"within_ms":{time}}}"#);
            if let Ok(wish) = serde_json::from_str::<Wish>(&line)
                && wish.wanted().in_ticks(Duration::from_millis(1)).is_ok()
            {
                prop_assert!((0.0..=1.0).contains(&wish.share) && (0.0..=1.0).contains(&wish.doubt));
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

    #[test]
    fn an_unknown_condition_is_refused() {
        for (line, reason) in [
            (r#"{"send":{"text":"a","share":1}}"#, "unknown field `share`"),
            (r#"{"send":{"text":"a","base64":"YQ=="}}"#, "either"),
            (r#"{"send":{"base64":"*"}}"#, "Invalid symbol"),
            (r#"{"status":{"since":1}}"#, "unknown field `since`"),
            (r#"{"stop":{}}"#, "unknown variant `stop`"),
        ] {
            let error = read(line).expect_err(line).to_string();
            assert!(error.contains(reason), "{error}");
        }
        let long = format!(r#"{{"send":{{"text":"{}"}}}}"#, "x".repeat(MAX_PAYLOAD as usize + 1));
        assert!(read(&long).expect_err("too long").to_string().contains("1048577 bytes"));
    }
}
