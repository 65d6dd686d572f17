//! Access control for HTTP requests.
//!
//! - The `Host` header must be an IP address, `localhost` or a configured name. This prevents DNS
//!   rebinding attacks through a browser. An HTTP/1.0 request may omit the header: browsers always
//!   send it, so such a request is not from a browser.
//! - Cross-site requests are rejected, except for following a link to the status page.
//! - Requests that change state always need the *token*, the server's shared secret. Health probes
//!   never need it.
//! - Reads need the token unless the server is *open*. A server is open if it is bound to a
//!   loopback address and its options do not require the token.

use std::fmt;
use std::future::pending;
use std::mem;
use std::net::IpAddr;
use std::str::FromStr;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use hyper::header::{AUTHORIZATION, CONNECTION, HOST, ORIGIN};
use hyper::http::request::Parts;
use hyper::http::uri::Authority;
use hyper::{StatusCode, Version};
use subtle::ConstantTimeEq;
use tokio::sync::watch;

use crate::agent::service::throttle::Throttle;

/// The minimum length of a token. A random token of this length is infeasible to guess.
const SHORTEST: usize = 16;

/// The maximum length of a host name in DNS. The log truncates longer names.
const LONGEST_NAME: usize = 253;

/// The headers that proxies add.
const FORWARDING: [&str; 6] =
    ["forwarded", "via", "x-forwarded-for", "x-forwarded-host", "x-forwarded-proto", "x-real-ip"];

/// The access policy of a server.
#[derive(Debug)]
pub(super) struct Guard {
    token: watch::Sender<Option<Token>>,
    /// Whether reads need no token.
    is_open: bool,
    /// Additional host names of the server.
    names: Vec<String>,
    proxy_warnings: Throttle,
    host_warnings: Throttle,
}

/// Proof that a request has passed the access check. If the request needed the token, this watches
/// the token, and is revoked when the token is replaced. Otherwise it holds `None`, and is never
/// revoked.
#[derive(Clone, Default)]
pub(super) struct Grant(Option<watch::Receiver<Option<Token>>>);

/// The bearer token of an HTTP server.
///
/// It is parsed from at least 16 printable ASCII characters, ignoring surrounding whitespace, and is never printed.
#[derive(Clone)]
pub struct Token(Vec<u8>);

/// The error for a string that is not a valid [`Token`].
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
#[error(
    "a token needs at least {SHORTEST} printable characters without spaces; create one with `openssl rand -hex 32`"
)]
#[non_exhaustive]
pub struct InvalidToken;

/// The kind of access that a request needs.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Access {
    /// A health probe.
    Probe,
    /// The static status page, which contains no data.
    Page,
    /// The state of the node or the cluster, or the messages of topics.
    Read,
    /// A change of state.
    Change,
}

/// Why a request is rejected.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
pub(super) enum Refusal {
    #[error("the request needs exactly one valid Host header")]
    InvalidHost,
    #[error(
        "the host in the URL is unknown; use the IP address, or start the node with --http-host NAME"
    )]
    Host,
    #[error("the request comes from another web site")]
    Site,
    #[error("the token is missing or wrong; send it as \"Authorization: Bearer TOKEN\"")]
    Token,
    #[error("a password does not permit changes; use \"Authorization: Bearer TOKEN\"")]
    Password,
    #[error("the node has no token; start it with --http-token-file FILE")]
    NoToken,
}

impl Refusal {
    pub(super) fn status(self) -> StatusCode {
        match self {
            Self::InvalidHost => StatusCode::BAD_REQUEST,
            Self::Host => StatusCode::MISDIRECTED_REQUEST,
            Self::Site | Self::NoToken => StatusCode::FORBIDDEN,
            Self::Token | Self::Password => StatusCode::UNAUTHORIZED,
        }
    }
}

impl Access {
    /// The `WWW-Authenticate` challenge. Reads use Basic authentication, because that makes a
    /// browser show a password prompt.
    pub(super) fn challenge(self) -> &'static str {
        match self {
            Self::Change => "Bearer realm=\"rumormill\"",
            _ => "Basic realm=\"rumormill\", charset=\"UTF-8\"",
        }
    }
}

impl Guard {
    pub(super) fn new(is_open: bool, names: &[String]) -> Self {
        let names = names.iter().map(|name| canonical(name)).collect();
        Self {
            token: watch::Sender::new(None),
            is_open,
            names,
            proxy_warnings: Throttle::default(),
            host_warnings: Throttle::default(),
        }
    }

    pub(super) fn is_open(&self) -> bool {
        self.is_open
    }

    /// Returns whether the token has changed.
    pub(super) fn set_token(&self, token: Option<Token>) -> bool {
        self.token.send_if_modified(|known| mem::replace(known, token) != *known)
    }

    pub(super) fn check(&self, head: &Parts, access: Access) -> Result<Grant, Refusal> {
        let header = |name| head.headers.get(name).and_then(|value| value.to_str().ok());
        let host = authority(head)?;
        if let Some(name) = host.as_ref().map(Authority::host).filter(|name| !self.knows(name)) {
            if self.host_warnings.allows() {
                tracing::warn!(
                    "refused an HTTP request for the unknown host `{name:.LONGEST_NAME$}`; if that is \
                     a name of this node, allow it with --http-host"
                );
            }
            return Err(Refusal::Host);
        }
        let is_own = |origin: &str| match (origin.split_once("://"), &host) {
            (Some((_, site)), Some(host)) => site.eq_ignore_ascii_case(host.as_str()),
            _ => false,
        };
        let follows_link = access == Access::Page && header("sec-fetch-mode") == Some("navigate");
        let is_from_elsewhere =
            matches!(header("sec-fetch-site"), Some("cross-site" | "same-site"));
        if head.headers.contains_key(ORIGIN) && !header(ORIGIN.as_str()).is_some_and(is_own)
            || is_from_elsewhere && !follows_link
        {
            return Err(Refusal::Site);
        }
        let by_token = || self.check_token(header(AUTHORIZATION.as_str()), access);
        match access {
            Access::Probe => Ok(Grant::default()),
            Access::Page | Access::Read if self.is_open => {
                if seems_forwarded(head) && by_token().is_err() && self.proxy_warnings.allows() {
                    tracing::warn!(
                        "a request that seems to come through a proxy has read without the token, so all clients of \
                         that proxy can read the map and the topics; start the node with --http-require-token"
                    );
                }
                Ok(Grant::default())
            }
            _ => by_token(),
        }
    }

    fn knows(&self, host: &str) -> bool {
        let host = canonical(host);
        let address = host.trim_start_matches('[').trim_end_matches(']');
        address.parse::<IpAddr>().is_ok() || host == "localhost" || self.names.contains(&host)
    }

    /// Checks the `Authorization` header `given` against the token. Basic credentials grant only
    /// read access, because browsers attach them automatically, even to cross-site requests.
    fn check_token(&self, given: Option<&str>, access: Access) -> Result<Grant, Refusal> {
        let token = self.token.borrow();
        let token = token.as_ref().ok_or(Refusal::NoToken)?;
        let (scheme, value) =
            given.and_then(|given| given.split_once(' ')).ok_or(Refusal::Token)?;
        let is_password = scheme.eq_ignore_ascii_case("basic");
        let is_right = if is_password {
            let both = BASE64_STANDARD.decode(value.trim()).unwrap_or_default();
            let colon = both.iter().position(|&byte| byte == b':');
            colon.is_some_and(|colon| token.is(&both[colon + 1..]))
        } else {
            scheme.eq_ignore_ascii_case("bearer") && token.is(value.trim().as_bytes())
        };
        match is_right {
            false => Err(Refusal::Token),
            true if is_password && access == Access::Change => Err(Refusal::Password),
            // `token` still holds the read lock here. No replacement can therefore slip in between
            // the check above and this subscription.
            true => Ok(Grant(Some(self.token.subscribe()))),
        }
    }
}

impl Grant {
    /// Returns when the token is replaced or removed.
    pub(super) async fn revoked(&mut self) {
        match &mut self.0 {
            Some(token) => token.changed().await.unwrap_or_default(),
            None => pending().await,
        }
    }
}

/// Guesses whether a request came through a proxy. Most proxies add a forwarding header, but nginx
/// by default does not. It is recognised by its unusual combination of HTTP/1.0 and `Connection:
/// close`.
fn seems_forwarded(Parts { headers, version, .. }: &Parts) -> bool {
    FORWARDING.iter().any(|name| headers.contains_key(*name))
        || *version == Version::HTTP_10 && headers.get(CONNECTION).is_some_and(|it| it == "close")
}

/// The host and port that a request addresses. An absolute URL overrides the header (RFC 9112, 3.2).
fn authority(head: &Parts) -> Result<Option<Authority>, Refusal> {
    let mut hosts = head.headers.get_all(HOST).iter();
    let host = match (hosts.next(), hosts.next()) {
        (None, _) if head.version == Version::HTTP_10 => None,
        (Some(host), None) if !host.as_bytes().contains(&b'@') => {
            Some(Authority::try_from(host.as_bytes()).or(Err(Refusal::InvalidHost))?)
        }
        _ => return Err(Refusal::InvalidHost),
    };
    Ok(head.uri.authority().cloned().or(host))
}

/// A host name in lower case, without the dot that marks it as fully qualified.
fn canonical(name: &str) -> String {
    name.strip_suffix('.').unwrap_or(name).to_ascii_lowercase()
}

impl FromStr for Token {
    type Err = InvalidToken;

    fn from_str(text: &str) -> Result<Self, InvalidToken> {
        let token = text.trim();
        let is_valid = token.len() >= SHORTEST && token.chars().all(|c| c.is_ascii_graphic());
        is_valid.then(|| Self(token.into())).ok_or(InvalidToken)
    }
}

impl fmt::Debug for Token {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Token")
    }
}

impl Token {
    fn is(&self, given: &[u8]) -> bool {
        self.0.ct_eq(given).into()
    }
}

impl PartialEq for Token {
    fn eq(&self, other: &Self) -> bool {
        self.is(&other.0)
    }
}

#[cfg(test)]
mod tests {
    use hyper::Request;

    use super::*;

    const SECRET: &str = "0123456789abcdef";

    fn guard(is_open: bool) -> Guard {
        let guard = Guard::new(is_open, &["node.example".into()]);
        guard.set_token(Some(Token(SECRET.into())));
        guard
    }

    fn check(guard: &Guard, access: Access, headers: &[(&str, &str)]) -> Result<(), Refusal> {
        let mut request = Request::builder().uri("/");
        for (name, value) in headers {
            request = request.header(*name, *value);
        }
        guard.check(&request.body(()).expect("a request").into_parts().0, access).map(drop)
    }

    proptest::proptest! {
        #[test]
        fn a_token_is_refused_or_works_in_a_header(text in "\\s?[ -~ü]{12,20}\\s?") {
            if let Ok(token) = text.parse::<Token>() {
                assert!(token.0.len() >= SHORTEST && format!("{token:?}") == "Token");
                let (guard, bearer) = (guard(true), format!("Bearer {}", text.trim()));
                guard.set_token(Some(token));
                let headers = [("host", "localhost"), ("authorization", &bearer)];
                assert_eq!(check(&guard, Access::Change, &headers), Ok(()));
            }
        }
    }

    #[test]
    fn only_a_forwarded_read_without_the_token_is_warned_of() {
        let (proxy, bearer) = (("x-forwarded-for", "192.0.2.1"), format!("Bearer {SECRET}"));
        for (access, headers, warns) in [
            (Access::Read, vec![proxy], true),
            (Access::Read, vec![proxy, ("authorization", "Bearer wrong")], true),
            (Access::Read, vec![proxy, ("authorization", &bearer)], false),
            (Access::Read, vec![("connection", "close")], false),
            (Access::Probe, vec![proxy], false),
        ] {
            let (guard, headers) = (guard(true), [vec![("host", "localhost")], headers].concat());
            assert_eq!(check(&guard, access, &headers), Ok(()));
            assert_eq!(!guard.proxy_warnings.allows(), warns, "{headers:?}");
        }
    }

    #[test]
    fn only_own_names_are_served() {
        let guard = guard(true);
        for host in
            ["127.0.0.1:80", "[::1]:80", "[::1]", "10.0.0.1", "LocalHost:1", "Node.Example."]
        {
            assert_eq!(check(&guard, Access::Read, &[("host", host)]), Ok(()), "{host}");
        }
        for host in ["evil.example", "127.0.0.1.evil.example", "localhost.evil.example:80", "."] {
            assert_eq!(
                check(&guard, Access::Probe, &[("host", host)]),
                Err(Refusal::Host),
                "{host}"
            );
        }
    }

    #[test]
    fn only_http_1_0_may_lack_a_host() {
        let of = |version, url: &str, headers: &[(&str, &str)]| {
            let request = Request::builder().version(version).uri(url);
            let request =
                headers.iter().fold(request, |it, (name, value)| it.header(*name, *value));
            guard(true)
                .check(&request.body(()).expect("a request").into_parts().0, Access::Read)
                .map(drop)
        };
        let (old, new, own) = (Version::HTTP_10, Version::HTTP_11, ("host", "localhost"));
        assert_eq!(of(old, "/", &[]), Ok(()));
        assert_eq!(of(old, "/", &[("origin", "http://localhost")]), Err(Refusal::Site));
        assert_eq!(of(old, "/", &[("host", "evil.example")]), Err(Refusal::Host));
        assert_eq!(of(new, "http://evil.example/", &[own]), Err(Refusal::Host));
        assert_eq!(of(new, "http://localhost/", &[("host", "proxy.example")]), Ok(()));
        let malformed = ["", "a b", "a@localhost"].map(|host| vec![("host", host)]);
        for invalid in [vec![], vec![own, own]].iter().chain(&malformed) {
            assert_eq!(of(new, "/", invalid), Err(Refusal::InvalidHost), "{invalid:?}");
        }
    }

    #[test]
    fn other_sites_get_only_a_link_to_the_page() {
        let guard = guard(true);
        let host = ("host", "127.0.0.1:80");
        let of = |access, headers: &[_]| check(&guard, access, &[&[host], headers].concat());
        assert_eq!(of(Access::Read, &[("origin", "http://127.0.0.1:80")]), Ok(()));
        for origin in ["http://127.0.0.1:81", "http://evil.example", "null", "127.0.0.1:80"] {
            assert_eq!(of(Access::Read, &[("origin", origin)]), Err(Refusal::Site), "{origin}");
        }
        let (elsewhere, link) = (("sec-fetch-site", "cross-site"), ("sec-fetch-mode", "navigate"));
        assert_eq!(of(Access::Page, &[elsewhere, link]), Ok(()));
        assert_eq!(of(Access::Page, &[elsewhere]), Err(Refusal::Site));
        assert_eq!(of(Access::Read, &[elsewhere, link]), Err(Refusal::Site));
        assert_eq!(of(Access::Read, &[("sec-fetch-site", "same-origin")]), Ok(()));
    }

    #[test]
    fn changes_need_the_token_and_so_does_everything_beyond_this_computer() {
        let basic = |password: &str| format!("Basic {}", BASE64_STANDARD.encode(password));
        let (bearer, password) = (format!("Bearer {SECRET}"), basic(&format!("any:{SECRET}")));
        let with = |is_open, access, token: &str| {
            check(&guard(is_open), access, &[("host", "10.0.0.1"), ("authorization", token)])
        };
        assert_eq!(with(true, Access::Read, "none"), Ok(()));
        assert_eq!(with(false, Access::Probe, "none"), Ok(()));
        for (is_open, access) in
            [(false, Access::Read), (false, Access::Page), (true, Access::Change)]
        {
            assert_eq!(with(is_open, access, &bearer), Ok(()));
            for wrong in ["", "none", "Bearer ", &SECRET[1..], &basic("any:"), &basic(SECRET)] {
                assert_eq!(with(is_open, access, wrong), Err(Refusal::Token), "{wrong}");
            }
        }
        assert_eq!(with(false, Access::Read, &password), Ok(()));
        assert_eq!(with(true, Access::Change, &password), Err(Refusal::Password));
    }
}
