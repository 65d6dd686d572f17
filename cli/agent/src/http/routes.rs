//! The routing table: each path, its methods, its parameters, and the access that it requires.
//! `openapi.json` documents every route.

use hyper::Method;

use super::guard::Access;

/// The methods of a path that only reads.
const READ: &str = "GET, HEAD";

/// The parameters of a delivery requirement.
const REQUIREMENT: &[&str] = &["all", "at_least", "share", "tag", "trust_list", "within_ms"];

/// The parameters that say how far a write must have spread, besides a requirement.
const WRITE: &[&str] = &["local", "stored"];

/// The parameters that select the members to ask.
const SELECTION: &[&str] = &["all", "member", "refuse_stale", "tag", "within_ms"];

/// The routes by the first segment of their path. A segment that ends with a slash is followed by a
/// name.
pub(super) const ROUTES: &[(&str, Route)] = &[
    ("live", Route::Live),
    ("ready", Route::Ready),
    ("", Route::Page),
    ("openapi.json", Route::Description),
    ("metrics", Route::Metrics),
    ("status", Route::Status),
    ("updates", Route::Updates),
    ("members", Route::Members),
    ("members/", Route::Member),
    ("owners/", Route::Owners),
    ("messages", Route::Messages),
    ("events", Route::Events),
    ("kv/", Route::Key),
    ("kv", Route::List),
    ("watch", Route::Watch),
    ("export", Route::Export),
    ("import", Route::Import),
    ("publish/", Route::Publish),
    ("subscribe/", Route::Subscribe),
    ("query/", Route::Query),
    ("respond/", Route::Respond),
    ("reply/", Route::Reply),
    ("stats/", Route::Stats),
    ("reachability", Route::Reachability),
    ("tags", Route::Tags),
    ("tags/", Route::Tag),
    ("gauges", Route::Gauges),
    ("gauges/", Route::Gauge),
];

#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub(super) enum Route {
    Live,
    Ready,
    Page,
    Description,
    Metrics,
    Status,
    Updates,
    Members,
    Member,
    Owners,
    Messages,
    Events,
    Key,
    List,
    Watch,
    Export,
    Import,
    Publish,
    Subscribe,
    Query,
    Respond,
    Reply,
    Stats,
    Reachability,
    Tags,
    Tag,
    Gauges,
    Gauge,
}

impl Route {
    /// The route of a path, and the percent-encoded name that follows its first segment.
    pub(super) fn of(path: &str) -> Option<(Self, &str)> {
        let path = path.strip_prefix('/')?;
        let (first, name) = path.split_at(path.find('/').map_or(path.len(), |slash| slash + 1));
        ROUTES.iter().find(|(segment, _)| *segment == first).map(|(_, route)| (*route, name))
    }

    pub(super) fn methods(self) -> &'static str {
        match self {
            Self::Messages | Self::Import | Self::Publish | Self::Query | Self::Reply => "POST",
            Self::Key => "GET, HEAD, PUT, DELETE",
            Self::List | Self::Members => "GET, HEAD, DELETE",
            Self::Member => "DELETE",
            Self::Tag | Self::Gauge => "PUT, DELETE",
            Self::Reachability => "GET, HEAD, POST",
            Self::Respond => "GET",
            _ => READ,
        }
    }

    /// The names of the URL parameters that a request may have. Any other parameter is refused
    /// before the route's handler runs.
    pub(super) fn parameters(self, method: &Method) -> Vec<&'static str> {
        match (self, method) {
            (Self::Members, &Method::DELETE) => vec!["failed", "force"],
            (Self::Members, _) => vec!["refuse_stale", "state", "tag"],
            (Self::Owners, _) => vec!["count", "placement", "refuse_stale"],
            (Self::Messages, _) => [REQUIREMENT, &["doubt", "processed"]].concat(),
            (Self::Key, &Method::PUT) => [REQUIREMENT, WRITE, &["ephemeral", "ttl_ms"]].concat(),
            (Self::Key, &Method::DELETE) | (Self::Import, _) => [REQUIREMENT, WRITE].concat(),
            (Self::Key, _) => vec!["allow_stale", "refuse_stale"],
            (Self::List, &Method::DELETE) => {
                [REQUIREMENT, WRITE, &["allow_stale", "everything", "prefix"]].concat()
            }
            (Self::List, _) => {
                vec!["after", "allow_stale", "limit", "prefix", "preview", "refuse_stale"]
            }
            (Self::Watch, _) => vec!["allow_stale", "freshness", "prefix", "refuse_stale"],
            (Self::Export, _) => vec!["allow_empty", "allow_stale", "prefix", "refuse_stale"],
            (Self::Publish, _) => [REQUIREMENT, &["skip_lagging"]].concat(),
            (Self::Subscribe, _) => vec!["drop_oldest"],
            (Self::Query, _) => SELECTION.into(),
            (Self::Respond, _) => vec!["take_over"],
            (Self::Reply, _) => vec!["error"],
            (Self::Stats, _) => [SELECTION, &["by"]].concat(),
            _ => Vec::new(),
        }
    }

    pub(super) fn access(self, method: &Method) -> Access {
        match self {
            Self::Live | Self::Ready => Access::Probe,
            Self::Page => Access::Page,
            Self::Metrics => Access::Metrics,
            Self::Key | Self::Reachability if matches!(*method, Method::GET | Method::HEAD) => {
                Access::Read
            }
            Self::List | Self::Members if method != Method::DELETE => Access::Read,
            _ if self.methods() == READ => Access::Read,
            _ => Access::Change,
        }
    }
}
