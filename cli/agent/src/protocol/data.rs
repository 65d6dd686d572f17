//! Bytes as JSON: in the field `text` if they are text, and otherwise in `base64`.

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::request::decode;

/// The payload of a query, a reply or a topic message. The payload is empty if the JSON has neither
/// `text` nor `base64`.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
#[serde(try_from = "Encoded", into = "Encoded")]
pub struct Data(pub Bytes);

#[derive(Serialize, Deserialize)]
struct Encoded {
    #[serde(default, skip_serializing_if = "Option::is_none")]
    text: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    base64: Option<String>,
}

/// Returns the bytes as text if they are UTF-8 without control characters other than tabs and line
/// breaks. The JSON form of such text is at most twice as long.
pub fn text(bytes: &[u8]) -> Option<&str> {
    let is_binary = |byte: &u8| byte.is_ascii_control() && !b"\t\n\r".contains(byte);
    str::from_utf8(bytes).ok().filter(|_| !bytes.iter().any(is_binary))
}

impl From<Data> for Encoded {
    fn from(Data(bytes): Data) -> Self {
        let text = text(&bytes).map(String::from);
        let base64 = text.is_none().then(|| BASE64_STANDARD.encode(&bytes));
        Self { text, base64 }
    }
}

impl TryFrom<Encoded> for Data {
    type Error = String;

    fn try_from(Encoded { text, base64 }: Encoded) -> Result<Self, String> {
        match (text, base64) {
            (None, None) => Ok(Self(Bytes::new())),
            (text, base64) => decode(text, base64).map(Self),
        }
    }
}
