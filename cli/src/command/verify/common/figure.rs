//! Formats the probabilities and expected values that the model checker computes. Each such
//! *answer* is normally an exact fraction, or an interval that is certain to contain the value.

use rumormill_engine::exact::Answer;

/// The number of significant digits shown beside a short fraction.
const FEW: usize = 4;

/// The number of digits shown in place of a long fraction or an interval.
const MANY: usize = 10;

/// The longest fraction that is printed as it is, in characters.
const SHORT: usize = 13;

/// An answer, as it is printed.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Figure {
    /// The exact value as a fraction or a word. Empty if only the decimal is shown.
    pub(crate) exactly: String,
    /// The decimal. The digits before an ellipsis are certain.
    pub(crate) decimal: String,
    /// The fraction, if it is too long to be printed.
    pub(crate) whole: Option<String>,
}

/// An answer as a short fraction with its decimal, or as the digits that are certain.
pub(crate) fn figure(answer: &Answer) -> Figure {
    let word = |word: &str| Figure { exactly: word.into(), decimal: String::new(), whole: None };
    match answer {
        Answer::Exact(fraction) if fraction.is_integer() => word(&fraction.to_string()),
        Answer::Exact(fraction) => {
            let text = fraction.to_string();
            let is_short = text.len() <= SHORT;
            let decimal = decimal(answer, if is_short { FEW } else { MANY });
            let (exactly, whole) =
                if is_short { (text, None) } else { (String::new(), Some(text)) };
            Figure { exactly, decimal, whole }
        }
        &Answer::Between(low, high) => {
            Figure { exactly: String::new(), decimal: between(low, high), whole: None }
        }
        Answer::Infinite => word("infinite"),
        Answer::Unknown => word("unknown"),
    }
}

/// Formats a non-integer fraction as a truncated decimal, with an ellipsis if more digits follow.
/// Prints `digits` digits after the point; for a number below 1, leading zeros do not count.
fn decimal(answer: &Answer, digits: usize) -> String {
    let Answer::Exact(fraction) = answer else { return String::new() };
    let mut scaled = fraction.numer() * 10_u64.pow(digits as u32);
    let mut places = digits;
    let least = fraction.denom() * 10_u64.pow(digits as u32 - 1);
    while scaled < least {
        scaled *= 10_u64;
        places += 1;
    }
    let quotient = &scaled / fraction.denom();
    let rest = &scaled % fraction.denom();
    let text = format!("{:0>width$}", quotient.to_string(), width = places + 1);
    let (before, after) = text.split_at(text.len() - places);
    if rest.bits() == 0 {
        return format!("{before}.{}", after.trim_end_matches('0'));
    }
    format!("{before}.{after}…")
}

/// Formats an interval as the leading digits that both bounds share. If they share too few, prints
/// both bounds instead, rounded outwards.
fn between(low: f64, high: f64) -> String {
    let zeros = if high > 0.0 { (-high.log10().floor() - 1.0).max(0.0) as usize } else { 0 };
    let places = MANY + zeros;
    let [from, to] = [low, high].map(|bound| format!("{bound:.*}", places + MANY));
    let shared = from.bytes().zip(to.bytes()).take_while(|(a, b)| a == b).count();
    let shared = &from[..shared];
    match shared.split_once('.') {
        Some((_, after)) if after.len() >= FEW + zeros => {
            let end = shared.len() - after.len().saturating_sub(places);
            format!("{}…", &shared[..end])
        }
        _ => {
            let outwards = 0.1_f64.powi(places as i32);
            format!("{:.places$} to {:.places$}", (low - outwards).max(0.0), high + outwards)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_certain_digits_are_printed() {
        assert_eq!(between(0.123_456_1, 0.123_456_9), "0.123456…");
        assert_eq!(between(0.499_999, 0.500_001), "0.4999989999 to 0.5000010001");
        assert_eq!(between(1.0, 7.5), "0.9999999999 to 7.5000000001");
        assert_eq!(between(0.1, 0.100_000_000_000_001), "0.1000000000…");
        assert_eq!(between(1.234_561e-7, 1.234_569e-7), "0.000000123456…");
    }

    #[test]
    fn a_small_fraction_keeps_its_digits() {
        for (fraction, digits) in [("1/30000", "0.00003333…"), ("2/3", "0.6666…"), ("1/8", "0.125")]
        {
            let answer = fraction.parse().map(Answer::Exact).expect("a fraction");
            assert_eq!(figure(&answer).decimal, digits);
        }
    }
}
