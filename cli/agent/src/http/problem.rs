//! Errors as problem details (RFC 9457), for clients that name that media type in `Accept`. Other
//! clients get plain text.

use hyper::HeaderMap;
use hyper::header::ACCEPT;
use serde_json::json;

use super::response::{Detail, Response, content};
use crate::protocol::line;

const PROBLEM: &str = "application/problem+json";

pub(super) fn is_accepted(headers: &HeaderMap) -> bool {
    let is_refusal = |parameter: &str| {
        let (name, weight) = parameter.split_once('=').unwrap_or_default();
        name.eq_ignore_ascii_case("q") && weight.parse::<f64>() == Ok(0.0)
    };
    let lists = headers.get_all(ACCEPT).iter().filter_map(|list| list.to_str().ok());
    lists.flat_map(|list| list.split(',')).any(|range| {
        let mut parts = range.split(';').map(str::trim);
        parts.next().is_some_and(|it| it.eq_ignore_ascii_case(PROBLEM)) && !parts.any(is_refusal)
    })
}

/// Converts a plain-text error into problem details. Any other response stays as it is.
pub(super) fn convert(response: &mut Response) {
    let Some(Detail(detail)) = response.extensions_mut().remove() else { return };
    let status = response.status().as_u16();
    let title = response.status().canonical_reason();
    let problem =
        json!({"type": "about:blank", "title": title, "status": status, "detail": detail});
    let (head, body) = content(PROBLEM, line(&problem)).into_parts();
    response.headers_mut().extend(head.headers);
    *response.body_mut() = body;
}

#[cfg(test)]
mod tests {
    use super::*;

    proptest::proptest! {
        #[test]
        fn the_type_must_be_named_with_a_weight_above_zero(
            others in r"((\*/\*|application/json|text/plain;q=0|[ -~]{0,9}), ?){0,3}",
            name in r"([aA]pplication/problem\+(json|JSON))?",
            weight in r"( ?; ?[qQ]=(0|0\.0|0\.5|1))?",
        ) {
            let headers = HeaderMap::from_iter([(ACCEPT, format!("{others}{name}{weight}").parse()?)]);
            assert_eq!(is_accepted(&headers), !name.is_empty() && !weight.ends_with('0'));
        }
    }
}
