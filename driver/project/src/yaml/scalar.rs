//! The text of an unquoted value after Compose has read it as a number, a switch or a date.

/// Returns what a container gets for the plain scalar `text`, such as `18` for `022`.
pub(super) fn typed(text: &str) -> String {
    if matches!(text, "True" | "TRUE" | "False" | "FALSE") {
        return text.to_ascii_lowercase();
    }
    let is_date = text.replace(|c: char| c.is_ascii_digit(), "0") == "0000-00-00";
    if is_date {
        return format!("{text} 00:00:00 +0000 UTC");
    }
    if !text.starts_with(|c: char| c.is_ascii_digit() || "+-.".contains(c)) {
        return text.to_owned();
    }
    let digits = text.replace('_', "");
    integer(&digits).or_else(|| float(&digits)).unwrap_or_else(|| text.to_owned())
}

fn integer(text: &str) -> Option<String> {
    let unsigned = text.strip_prefix(['+', '-']).unwrap_or(text).to_ascii_lowercase();
    let prefixes = [("0x", 16), ("0o", 8), ("0b", 2), ("0", 8), ("", 10)];
    let (prefix, radix) = prefixes.into_iter().find(|(prefix, _)| unsigned.starts_with(prefix))?;
    let digits = unsigned.strip_prefix(prefix).filter(|digits| !digits.starts_with('+'))?;
    let number = i128::from(u64::from_str_radix(digits, radix).ok()?);
    Some(if text.starts_with('-') { -number } else { number }.to_string())
}

/// Go writes other magnitudes with an exponent, and those are left as they are.
fn float(text: &str) -> Option<String> {
    let number: f64 = text.parse().ok()?;
    (number == 0.0 || (1e-4..1e15).contains(&number.abs())).then(|| number.to_string())
}

#[cfg(test)]
mod tests {
    use super::typed;

    #[test]
    fn numbers_switches_and_dates_are_written_as_compose_passes_them() {
        let changed = [
            ("022", "18"),
            ("08", "8"),
            ("0x1f", "31"),
            ("1_000", "1000"),
            ("+5", "5"),
            ("1.10", "1.1"),
            ("1e3", "1000"),
            ("True", "true"),
            ("2024-01-01", "2024-01-01 00:00:00 +0000 UTC"),
        ];
        for (text, want) in changed {
            assert_eq!(typed(text), want);
        }
        for text in
            ["0", "-1", "yes", "22:22", "1.2.3", "10m", "-", ".", "./a", "-inf", "8000-8001"]
        {
            assert_eq!(typed(text), text);
        }
    }
}
