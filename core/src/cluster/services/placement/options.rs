//! The options with which a member takes part in a *placement*, an assignment of shards to members.
//!
//! The member announces them in the tag `placement.NAME=WEIGHT[/SHARDS[/serve][/wait]]`. `serve`
//! means that the member runs shards with state, and `wait` stands for
//! [`Options::wait_for_failed`]. A [damped](super::damping) member writes its weight as `00`.

use alloc::format;
use alloc::string::{String, ToString};

use super::table::check_shards;

/// The beginning of the tag's key.
pub(super) const PREFIX: &str = "placement.";

/// The weight in the tag of a damped member.
const DAMPED: &str = "00";

/// How a node serves a placement.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[must_use]
pub struct Options {
    pub(super) tag: Tag,
    pub(super) min_members: Option<u32>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct Tag {
    pub(super) weight: u8,
    /// Whether the weight is 0 only because of damping, so that the member would take shards in need.
    pub(super) is_damped: bool,
    pub(super) layout: Layout,
}

/// The options that must be the same on all participants.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) struct Layout {
    pub(super) shards: u32,
    /// Whether the participants keep state for their shards, and hand it over when a shard moves.
    pub(super) is_served: bool,
    pub(super) waits_for_failed: bool,
}

impl Options {
    /// The number of shards: a power of two up to 65,536, and the same on all participants. Default: 4,096.
    pub fn shards(mut self, shards: u32) -> Self {
        self.tag.layout.shards = shards;
        self
    }

    /// Sets this node's weight, to which its share of the shards is proportional. Default: 1.
    pub fn weight(mut self, weight: u8) -> Self {
        self.tag.weight = weight;
        self
    }

    /// Sets how many live participants this node must see, counting itself, before it starts a
    /// shard with an empty state.
    ///
    /// The default is 2, because a restarted node without seeds is alone at first and would
    /// otherwise start every shard. With an [expected size](crate::cluster::Config::expected_size)
    /// of 1, the default is 1.
    ///
    /// With 1, the node also keeps answering calls while most participants have failed.
    pub fn min_members(self, members: u32) -> Self {
        Self { min_members: Some(members), ..self }
    }

    /// Whether a failed member keeps its shards until it recovers, restarts or is removed from the
    /// member list. All participants must use the same setting.
    ///
    /// While a failed member keeps its shards, calls to them fail. In addition, no node starts a
    /// shard with an empty state, and no node can finish draining (giving away all its shards).
    pub fn wait_for_failed(mut self, waits: bool) -> Self {
        self.tag.layout.waits_for_failed = waits;
        self
    }
}

impl Default for Options {
    fn default() -> Self {
        let layout = Layout { is_served: true, ..Layout::default() };
        Self { tag: Tag::new(1, layout), min_members: None }
    }
}

impl Default for Layout {
    fn default() -> Self {
        Self { shards: 4096, is_served: false, waits_for_failed: false }
    }
}

impl Tag {
    pub(super) fn new(weight: u8, layout: Layout) -> Self {
        Self { weight, is_damped: false, layout }
    }

    /// The tag that a damped member announces instead. A member that drains keeps its tag.
    pub(super) fn damped(self) -> Self {
        Self { weight: 0, is_damped: self.weight > 0, ..self }
    }

    pub(super) fn key(placement: &str) -> String {
        format!("{PREFIX}{placement}")
    }

    pub(super) fn read(text: &str) -> Option<Self> {
        let mut fields = text.split('/').peekable();
        let weight = fields.next()?;
        let shards = fields.next().map_or(Ok(Layout::default().shards), str::parse).ok()?;
        check_shards(shards).ok()?;
        let [is_served, waits_for_failed] =
            ["serve", "wait"].map(|it| fields.next_if_eq(&it).is_some());
        let layout = Layout { shards, is_served, waits_for_failed };
        let is_damped = is_served && weight == DAMPED;
        let weight = weight.parse().ok()?;
        fields.next().is_none().then_some(Self { weight, is_damped, layout })
    }

    pub(super) fn text(self) -> String {
        let serve = if self.layout.is_served { "/serve" } else { "" };
        let wait = if self.layout.waits_for_failed { "/wait" } else { "" };
        let weight = if self.is_damped { DAMPED.into() } else { self.weight.to_string() };
        format!("{weight}/{}{serve}{wait}", self.layout.shards)
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn a_tag_reads_back(text in "(0|1|255)/(1|64|65536)(/serve)?(/wait)?|00/64/serve") {
            prop_assert_eq!(Tag::read(&text).map(Tag::text), Some(text));
        }

        #[test]
        fn any_other_text_is_refused(text in "(|256|-1|x.*)(/64)?|1/(|0|3|131072|wait)|1/64/[^sw]*") {
            prop_assert_eq!(Tag::read(&text), None);
        }
    }
}
