//! Formatting of numbers.

/// A number with thousands separators.
pub(crate) fn count(number: impl TryInto<u64>) -> String {
    let Ok(number) = number.try_into() else { return "too many to count".into() };
    let digits = number.to_string();
    let mut grouped = String::new();
    for (place, digit) in digits.chars().enumerate() {
        if place > 0 && (digits.len() - place).is_multiple_of(3) {
            grouped.push(',');
        }
        grouped.push(digit);
    }
    grouped
}

/// Formats a count with its noun, as in "1 key" or "3 keys".
pub(crate) fn counted(number: usize, one: &str, many: &str) -> String {
    format!("{} {}", count(number as u64), if number == 1 { one } else { many })
}

/// Formats a number with `digits` significant digits, but never rounds away digits before the
/// decimal point. Examples for three digits: `1234`, `12.3`, `0.00123`, `1.23e-9`.
pub(crate) fn rounded(number: f64, digits: usize) -> String {
    if number == 0.0 || !number.is_finite() {
        return number.to_string();
    }
    let magnitude = number.abs().log10().floor() as i32;
    match (digits as i32 - 1 - magnitude).max(0) as usize {
        places if places > digits + 5 => format!("{number:.*e}", digits - 1),
        places => format!("{number:.places$}"),
    }
}

/// A time in seconds, with a meaningful precision.
pub(crate) fn seconds(seconds: f64) -> String {
    match seconds {
        short if short < 0.01 => "< 0.01 s".into(),
        short if short < 10.0 => format!("{short:.2} s"),
        long => format!("{long:.0} s"),
    }
}

/// A number of bytes in its largest binary unit.
pub(crate) fn bytes(bytes: u64) -> String {
    let units = [("GiB", 1 << 30), ("MiB", 1 << 20), ("KiB", 1 << 10)];
    match units.into_iter().find(|&(_, unit)| bytes >= unit) {
        Some((name, unit)) => format!("{} {name}", rounded(bytes as f64 / unit as f64, 3)),
        None => counted(bytes as usize, "byte", "bytes"),
    }
}

/// A confidence, rounded down so that it is never overstated.
pub(crate) fn surely(confidence: f64) -> String {
    let percent = (1000.0 * confidence + 1e-9).floor() / 10.0;
    format!("with a probability of at least {percent} %")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn digits_stand_in_groups() {
        let all = [0, 999, 1000, 1_008_085].map(|number: u64| count(number));
        assert_eq!(all, ["0", "999", "1,000", "1,008,085"]);
    }

    #[test]
    fn small_numbers_keep_their_digits() {
        let all = [0.0, 1234.4, 12.34, 0.5, 0.001_234, 0.000_012_34, 1.234e-9];
        let all = all.map(|number| rounded(number, 3));
        assert_eq!(all, ["0", "1234", "12.3", "0.500", "0.00123", "0.0000123", "1.23e-9"]);
    }
}
