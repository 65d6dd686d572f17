//! Access control for HTTP requests.
//!
//! - The `Host` header must be an IP address, `localhost` or a configured name. This prevents DNS
//!   rebinding attacks through a browser. An HTTP/1.0 request may omit the header: browsers always
//!   send it, so such a request is not from a browser.
//! - Cross-site requests are rejected, except for following a link to the status page.
//! - Health probes never need a token. Requests that change state always need the full token.
//! - If the server has a token, everything else needs one of its tokens.
//! - A server without a token is bound to a loopback address. It serves the metrics. It serves the other reads only
//!   if the node has no key and no certificates, since any local user could then join the cluster anyway.

use std::future::pending;
use std::net::IpAddr;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use hyper::header::{AUTHORIZATION, CONNECTION, HOST, ORIGIN};
use hyper::http::request::Parts;
use hyper::http::uri::Authority;
use hyper::{StatusCode, Version};
use tokio::sync::watch;

use super::tokens::{Role, Tokens};
use crate::service::throttle::Throttle;

/// The maximum length of a host name in DNS. The log truncates longer names.
const LONGEST_NAME: usize = 253;

/// The headers that proxies add.
const FORWARDING: [&str; 6] =
    ["forwarded", "via", "x-forwarded-for", "x-forwarded-host", "x-forwarded-proto", "x-real-ip"];

/// The access policy of a server.
#[derive(Debug)]
pub(super) struct Guard {
    tokens: watch::Sender<Tokens>,
    /// Additional host names of the server.
    names: Vec<String>,
    proxy_warnings: Throttle,
    host_warnings: Throttle,
}

/// Proof that a request has passed the access check. It is revoked when new tokens change the role of
/// its client. The grant of a health probe holds `None`, and is never revoked.
#[derive(Clone, Default)]
pub(super) struct Grant(Option<Admitted>);

#[derive(Clone)]
struct Admitted {
    tokens: watch::Receiver<Tokens>,
    secret: Vec<u8>,
    role: Role,
}

/// The content of an `Authorization` header.
#[derive(Default)]
struct Credentials {
    /// Empty if the header is missing or malformed.
    secret: Vec<u8>,
    /// Basic credentials grant only read access, because browsers attach them automatically, even to
    /// cross-site requests.
    is_password: bool,
}

/// The kind of access that a request needs.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Access {
    /// A health probe.
    Probe,
    /// The static status page, which contains no data.
    Page,
    /// The metrics, which contain none of the users' data.
    Metrics,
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
    #[error(
        "the token is missing or wrong; in a browser, reload the page, and enter the token as the password, with any user \
         name; otherwise send it as \"Authorization: Bearer TOKEN\""
    )]
    PageToken,
    /// A wrong token in the form of the status page. Status 401 would make the browser forget the
    /// password with which it reads.
    #[error("the token is refused; enter the current token from --http-token-file")]
    FormToken,
    #[error("a password does not permit changes; use \"Authorization: Bearer TOKEN\"")]
    Password,
    #[error(
        "this token permits only reads; changes need the full token, which --http-token-file sets"
    )]
    ReadOnly,
    #[error(
        "this request needs a token, and the node has none; create one with `(umask 077; openssl rand -hex 32 > token)`, \
         and start the node with --http-token-file token"
    )]
    NoToken,
}

impl Refusal {
    pub(super) fn status(self) -> StatusCode {
        match self {
            Self::InvalidHost => StatusCode::BAD_REQUEST,
            Self::Host => StatusCode::MISDIRECTED_REQUEST,
            Self::Site | Self::FormToken | Self::ReadOnly | Self::NoToken => StatusCode::FORBIDDEN,
            Self::Token | Self::PageToken | Self::Password => StatusCode::UNAUTHORIZED,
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
    pub(super) fn new(names: &[String]) -> Self {
        let names = names.iter().map(|name| canonical(name)).collect();
        Self {
            tokens: watch::Sender::default(),
            names,
            proxy_warnings: Throttle::default(),
            host_warnings: Throttle::default(),
        }
    }

    /// Returns the previous tokens.
    pub(super) fn set_tokens(&self, tokens: Tokens) -> Tokens {
        self.tokens.send_replace(tokens)
    }

    /// `has_key` says whether the node has a key or certificates.
    pub(super) fn check(
        &self,
        head: &Parts,
        access: Access,
        has_key: bool,
    ) -> Result<Grant, Refusal> {
        self.check_site(head, access)?;
        if access == Access::Probe {
            return Ok(Grant::default());
        }
        let Credentials { secret, is_password } = Credentials::of(head);
        let role = self.tokens.borrow().role(&secret);
        // Browsers add this header to every change, and `check_site` has refused those of other sites.
        let is_from_page = head.headers.contains_key(ORIGIN);
        match (role, access) {
            (Role::Stranger, Access::Page) => return Err(Refusal::PageToken),
            (Role::Stranger, Access::Change) if is_from_page => return Err(Refusal::FormToken),
            (Role::Stranger, _) => return Err(Refusal::Token),
            (Role::Reader, Access::Change) => return Err(Refusal::ReadOnly),
            (Role::Writer, Access::Change) if is_password => return Err(Refusal::Password),
            (Role::Reader | Role::Writer, _) | (Role::Anybody, Access::Metrics) => {}
            (Role::Anybody, Access::Page | Access::Read) if !has_key => self.warn_of_proxy(head),
            (Role::Anybody, _) => return Err(Refusal::NoToken),
        }
        Ok(Grant(Some(Admitted { tokens: self.tokens.subscribe(), secret, role })))
    }

    /// Refuses the requests that another web site can make a browser send.
    fn check_site(&self, head: &Parts, access: Access) -> Result<(), Refusal> {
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
        Ok(())
    }

    fn warn_of_proxy(&self, head: &Parts) {
        if seems_forwarded(head) && self.proxy_warnings.allows() {
            tracing::warn!(
                "a request seems to come through a proxy, and the node has no token, so all clients of that proxy can \
                 read the map and the topics; start the node with --http-token-file"
            );
        }
    }

    fn knows(&self, host: &str) -> bool {
        let host = canonical(host);
        let address = host.trim_start_matches('[').trim_end_matches(']');
        address.parse::<IpAddr>().is_ok() || host == "localhost" || self.names.contains(&host)
    }
}

impl Credentials {
    fn of(head: &Parts) -> Self {
        let header = head.headers.get(AUTHORIZATION).and_then(|value| value.to_str().ok());
        match header.and_then(|it| it.split_once(' ')) {
            Some((scheme, token)) if scheme.eq_ignore_ascii_case("bearer") => {
                Self { secret: token.trim().into(), is_password: false }
            }
            Some((scheme, encoded)) if scheme.eq_ignore_ascii_case("basic") => {
                let decoded = BASE64_STANDARD.decode(encoded.trim()).unwrap_or_default();
                let password = decoded.splitn(2, |&byte| byte == b':').nth(1);
                Self { secret: password.unwrap_or_default().into(), is_password: true }
            }
            _ => Self::default(),
        }
    }
}

impl Grant {
    /// Returns when the grant is revoked.
    pub(super) async fn revoked(&mut self) {
        match &mut self.0 {
            Some(Admitted { tokens, secret, role }) => {
                _ = tokens.wait_for(|tokens| tokens.role(secret) != *role).await;
            }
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

#[cfg(test)]
mod tests {
    use hyper::Request;

    use super::*;
    use crate::Token;

    const SECRET: &str = "0123456789abcdef";
    const READER: &str = "fedcba9876543210";

    fn guard(has_tokens: bool) -> Guard {
        let guard = Guard::new(&["node.example".into()]);
        if has_tokens {
            guard.set_tokens(Tokens { full: SECRET.parse().ok(), read: READER.parse().ok() });
        }
        guard
    }

    fn head(headers: &[(&str, &str)]) -> Parts {
        let mut request = Request::builder().uri("/");
        for (name, value) in headers {
            request = request.header(*name, *value);
        }
        request.body(()).expect("a request").into_parts().0
    }

    fn check(guard: &Guard, access: Access, headers: &[(&str, &str)]) -> Result<(), Refusal> {
        guard.check(&head(headers), access, false).map(drop)
    }

    proptest::proptest! {
        #[test]
        fn a_token_is_refused_or_works_in_a_header(text in "\\s?[ -~ü]{12,20}\\s?") {
            if let Ok(token) = text.parse::<Token>() {
                assert!(text.trim().len() >= 16 && format!("{token:?}") == "Token");
                let (guard, bearer) = (guard(false), format!("Bearer {}", text.trim()));
                guard.set_tokens(Tokens { full: Some(token), read: None });
                let headers = [("host", "localhost"), ("authorization", &bearer)];
                assert_eq!(check(&guard, Access::Change, &headers), Ok(()));
            }
        }
    }

    #[test]
    fn only_a_forwarded_read_without_a_token_is_warned_of() {
        let (proxy, bearer) = (("x-forwarded-for", "192.0.2.1"), format!("Bearer {SECRET}"));
        for (has_tokens, access, headers, warns) in [
            (false, Access::Read, vec![proxy], true),
            (true, Access::Read, vec![proxy, ("authorization", &bearer)], false),
            (false, Access::Read, vec![("connection", "close")], false),
            (false, Access::Probe, vec![proxy], false),
        ] {
            let (guard, headers) =
                (guard(has_tokens), [vec![("host", "localhost")], headers].concat());
            assert_eq!(check(&guard, access, &headers), Ok(()));
            assert_eq!(!guard.proxy_warnings.allows(), warns, "{headers:?}");
        }
    }

    #[test]
    fn only_own_names_are_served() {
        let guard = guard(false);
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
            guard(false)
                .check(&request.body(()).expect("a request").into_parts().0, Access::Read, false)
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
        let guard = guard(false);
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
    fn a_server_with_tokens_needs_one_for_all_but_the_probes() {
        let basic = |password: &str| format!("Basic {}", BASE64_STANDARD.encode(password));
        let with = |access, header: &str| {
            check(&guard(true), access, &[("host", "localhost"), ("authorization", header)])
        };
        let [writer, reader] = [SECRET, READER].map(|it| format!("Bearer {it}"));
        let password = basic(&format!("any:{SECRET}"));
        assert_eq!(with(Access::Probe, "none"), Ok(()));
        for access in [Access::Page, Access::Metrics, Access::Read, Access::Change] {
            assert_eq!(with(access, &writer), Ok(()));
            let refusal = if access == Access::Page { Refusal::PageToken } else { Refusal::Token };
            for wrong in ["", "none", "Bearer ", &SECRET[1..], &basic("any:"), &basic(SECRET)] {
                assert_eq!(with(access, wrong), Err(refusal), "{wrong}");
            }
        }
        for access in [Access::Page, Access::Metrics, Access::Read] {
            assert_eq!([with(access, &reader), with(access, &password)], [Ok(()); 2]);
        }
        assert_eq!(with(Access::Change, &reader), Err(Refusal::ReadOnly));
        assert_eq!(with(Access::Change, &password), Err(Refusal::Password));
    }

    #[test]
    fn a_wrong_token_from_the_page_is_refused_without_a_challenge() {
        let headers =
            [("host", "localhost"), ("origin", "http://localhost"), ("authorization", "Bearer no")];
        let status = |access| check(&guard(true), access, &headers).map_err(Refusal::status);
        assert_eq!(status(Access::Change), Err(StatusCode::FORBIDDEN));
        assert_eq!(status(Access::Read), Err(StatusCode::UNAUTHORIZED));
    }

    #[test]
    fn a_node_with_a_key_and_no_token_serves_only_the_probes_and_the_metrics() {
        let of =
            |access| guard(false).check(&head(&[("host", "localhost")]), access, true).map(drop);
        assert_eq!([Access::Probe, Access::Metrics].map(of), [Ok(()); 2]);
        assert_eq!(
            [Access::Page, Access::Read, Access::Change].map(of),
            [Err(Refusal::NoToken); 3]
        );
    }
}
