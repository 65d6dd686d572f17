//! The status page: one response, assembled from the files in `page/`.

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use hyper::header::CONTENT_SECURITY_POLICY;
use rand::TryRng;
use rand::rngs::SysRng;

use super::response::{Response, content};
use crate::protocol::status::now;
use crate::service::Result;

const TEMPLATE: &str = include_str!("page/index.html");

const STYLE: &str = include_str!("page/style.css");

/// The files share one scope, and run in this order.
const SCRIPT: &str = concat!(
    include_str!("page/dom.js"),
    include_str!("page/text.js"),
    include_str!("page/names.js"),
    include_str!("page/requests.js"),
    include_str!("page/connection.js"),
    include_str!("page/reading.js"),
    include_str!("page/health.js"),
    include_str!("page/members.js"),
    include_str!("page/topology.js"),
    include_str!("page/messages.js"),
    include_str!("page/counters.js"),
    include_str!("page/reachability.js"),
    include_str!("page/placements.js"),
    include_str!("page/protocols.js"),
    include_str!("page/map.js"),
    include_str!("page/main.js"),
);

/// The status page. Its content security policy allows only the script and the style with this response's nonce.
pub(super) fn page() -> Result<Response> {
    let mut key = [0; 16];
    SysRng.try_fill_bytes(&mut key)?;
    let key = BASE64_STANDARD.encode(key);
    let policy = format!(
        "default-src 'none'; script-src 'nonce-{key}'; style-src 'nonce-{key}'; connect-src 'self'; img-src data:; \
         base-uri 'none'; form-action 'none'; frame-ancestors 'none'"
    );
    let page = TEMPLATE
        .replace("{{key}}", &key)
        .replace("{{now}}", &now().to_string())
        .replace("{{style}}", STYLE)
        .replace("{{script}}", SCRIPT);
    let mut response = content("text/html; charset=utf-8", page);
    response.headers_mut().insert(CONTENT_SECURITY_POLICY, policy.try_into()?);
    Ok(response)
}
