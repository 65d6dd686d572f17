//! Parses the query string of a URL. A parameter that the route does not declare is an error, so
//! that a misspelt one is not silently ignored.

use std::collections::BTreeMap;
use std::num::NonZero;
use std::str::FromStr;
use std::time::Duration;

use percent_encoding::percent_decode_str;

use crate::protocol::confirmation::Confirmation;
use crate::protocol::selection::Selection;

pub(super) struct Query {
    /// The parameters that have not been taken yet.
    rest: Vec<(String, String)>,
}

/// What is wrong with a URL.
#[derive(PartialEq, Debug, thiserror::Error)]
pub(super) enum BadUrl {
    #[error("the URL is not percent-encoded UTF-8")]
    Encoding,
    #[error("the parameter {0:?} is unknown; this request takes {1}")]
    Unknown(String, String),
    #[error("the parameter `{0}` is repeated; give it only once")]
    Repeated(&'static str),
    #[error("{1:?} is not a value of the parameter `{0}`; use {2}")]
    Choice(&'static str, String, String),
}

/// A type that the value of a parameter can have.
pub(super) trait Parameter: FromStr {
    /// Describes the valid values in an error message.
    const EXPECTED: &'static str;
}

impl Parameter for String {
    const EXPECTED: &'static str = "any text";
}

impl Parameter for f64 {
    const EXPECTED: &'static str = "a decimal number, such as 0.5";
}

impl Parameter for u64 {
    const EXPECTED: &'static str = "a whole number without a sign or a unit";
}

impl Parameter for usize {
    const EXPECTED: &'static str = "a whole number, 0 or more";
}

impl Parameter for NonZero<u8> {
    const EXPECTED: &'static str = "a small whole number, 1 or more";
}

impl Parameter for NonZero<u32> {
    const EXPECTED: &'static str = "a whole number from 1 to 4294967295";
}

impl Parameter for NonZero<u64> {
    const EXPECTED: &'static str = "a whole number without a unit, 1 or more";
}

pub(super) fn decode(text: &str) -> Result<String, BadUrl> {
    percent_decode_str(text).decode_utf8().map(Into::into).or(Err(BadUrl::Encoding))
}

/// Lists the names of parameters for an error message.
fn list(names: &[&str]) -> String {
    let mut names = names.to_vec();
    names.sort_unstable();
    if names.is_empty() { "none".into() } else { names.join(", ") }
}

impl Query {
    /// Parses a query string that may have the parameters `known`. As in a form, `+` is a space.
    pub(super) fn parse(query: &str, known: &[&str]) -> Result<Self, BadUrl> {
        let query = query.replace('+', " ");
        let mut rest = Vec::new();
        for pair in query.split('&').filter(|pair| !pair.is_empty()) {
            let (name, value) = pair.split_once('=').unwrap_or((pair, ""));
            let name = decode(name)?;
            if !known.contains(&name.as_str()) {
                return Err(BadUrl::Unknown(name, list(known)));
            }
            rest.push((name, decode(value)?));
        }
        Ok(Self { rest })
    }

    /// Takes all values of a parameter that may be repeated.
    pub(super) fn take_all(&mut self, name: &str) -> Vec<String> {
        let pairs = self.rest.extract_if(.., |(key, _)| key == name);
        pairs.map(|(_, value)| value).collect()
    }

    /// Takes a parameter that may be given once.
    pub(super) fn take<T: Parameter>(&mut self, name: &'static str) -> Result<Option<T>, BadUrl> {
        let mut values = self.take_all(name);
        if values.len() > 1 {
            return Err(BadUrl::Repeated(name));
        }
        let parse = |value: String| {
            T::from_str(&value).map_err(|_| BadUrl::Choice(name, value, T::EXPECTED.into()))
        };
        values.pop().map(parse).transpose()
    }

    /// Takes a Boolean parameter. A parameter without a value is true.
    pub(super) fn flag(&mut self, name: &'static str) -> Result<bool, BadUrl> {
        match self.take::<String>(name)?.as_deref() {
            None => Ok(false),
            Some(value) if value.eq_ignore_ascii_case("false") => Ok(false),
            Some(value) if value.is_empty() || value.eq_ignore_ascii_case("true") => Ok(true),
            Some(other) => Err(BadUrl::Choice(name, other.into(), "true or false".into())),
        }
    }

    /// Takes the `refuse_stale` flag, which makes a read fail if its answer may be stale.
    pub(super) fn refuse_stale(&mut self) -> Result<bool, BadUrl> {
        self.flag("refuse_stale")
    }

    /// Takes the `allow_stale` flag, which lets a node answer although it may lack keys.
    pub(super) fn allow_stale(&mut self) -> Result<bool, BadUrl> {
        self.flag("allow_stale")
    }

    /// Parses the remaining parameters as a delivery requirement, which says which members must
    /// confirm a message or write. Returns `None` if no parameters remain.
    pub(super) fn into_requirement(mut self) -> Result<Option<Confirmation>, BadUrl> {
        if self.rest.is_empty() {
            return Ok(None);
        }
        let within = self.take("within_ms")?.map(Duration::from_millis);
        let mut wanted = Confirmation::of_all(within.unwrap_or(Confirmation::WITHIN));
        wanted.share = self.take("share")?.unwrap_or(wanted.share);
        wanted.at_least = self.take("at_least")?;
        wanted.all = self.flag("all")?;
        wanted.stored = self.flag("stored")?;
        wanted.trust_list = self.flag("trust_list")?;
        wanted.tags = self.tags()?;
        Ok(Some(wanted))
    }

    /// Parses the remaining parameters as a selection of the members that a query is sent to.
    pub(super) fn into_selection(mut self) -> Result<Selection, BadUrl> {
        let tags = self.tags()?;
        let member = self.take("member")?;
        let all = self.flag("all")?;
        let within_ms = self.take("within_ms")?;
        let refuse_stale = self.refuse_stale()?;
        Ok(Selection { tags, member, all, within_ms, refuse_stale })
    }

    /// Takes the `prefix` parameter, which is empty by default.
    pub(super) fn prefix(&mut self) -> Result<String, BadUrl> {
        Ok(self.take("prefix")?.unwrap_or_default())
    }

    /// Takes each `tag=KEY=VALUE`.
    pub(super) fn tags(&mut self) -> Result<BTreeMap<String, String>, BadUrl> {
        let mut tags = BTreeMap::new();
        for tag in self.take_all("tag") {
            match tag.split_once('=') {
                Some((key, value)) if tags.insert(key.into(), value.into()).is_none() => {}
                _ => return Err(BadUrl::Choice("tag", tag, "KEY=VALUE, once for each key".into())),
            }
        }
        Ok(tags)
    }
}

#[cfg(test)]
mod tests {
    use hyper::Method;
    use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
    use proptest::prelude::*;

    use super::*;
    use crate::http::routes::Route;

    fn requirement(query: &str) -> Result<Option<Confirmation>, BadUrl> {
        Query::parse(query, &Route::Import.parameters(&Method::POST))?.into_requirement()
    }

    fn selection(query: &str) -> Result<Selection, BadUrl> {
        Query::parse(query, &Route::Query.parameters(&Method::POST))?.into_selection()
    }

    #[test]
    fn an_invalid_number_is_refused_with_advice() {
        for (query, advice) in [
            ("at_least=0", "`at_least`; use a whole number from 1"),
            ("share=half", "`share`; use a decimal number"),
            ("within_ms=5s", "`within_ms`; use a whole number without a sign or a unit"),
        ] {
            let error = requirement(query).expect_err(query);
            assert!(error.to_string().contains(advice), "{error}");
        }
    }

    proptest! {
        #[test]
        fn a_parameter_is_read_as_it_was_encoded(value: String) {
            let encoded = utf8_percent_encode(&value, NON_ALPHANUMERIC).to_string();
            prop_assert_eq!(&decode(&encoded)?, &value);
            let query = format!("all&prefix={}", encoded.replace("%20", "+"));
            let mut query = Query::parse(&query, &["all", "prefix"])?;
            prop_assert_eq!((query.take("prefix")?, query.flag("all")?), (Some(value), true));
        }

        #[test]
        fn a_boolean_has_any_letter_case(value in "[tT][rR][uU][eE]|[fF][aA][lL][sS][eE]") {
            let query = format!("all={value}");
            prop_assert_eq!(Query::parse(&query, &["all"])?.flag("all")?, value.len() == 4);
        }

        #[test]
        fn a_requirement_is_refused_or_has_only_known_parameters(
            query in "((share|tag|stored|at_least|x)(=(0|1|-1|a=b|true|%ff|%|))?&){0,4}",
        ) {
            if let Ok(wanted) = requirement(&query) {
                prop_assert!(!query.contains('x') && query.matches("share").count() <= 1);
                prop_assert_eq!(wanted.is_some_and(|it| it.stored), query.contains("stored"));
            }
        }

        #[test]
        fn a_selection_is_refused_or_has_only_known_parameters(
            query in "((member|tag|all|within_ms|x)(=(0|-1|a=b|true|%ff|))?&){0,4}",
        ) {
            if let Ok(selection) = selection(&query) {
                prop_assert!(!query.contains('x'));
                prop_assert_eq!(selection.tags.len(), query.matches("tag").count());
                prop_assert_eq!(selection.member.iter().count(), query.matches("member").count());
            }
        }
    }
}
