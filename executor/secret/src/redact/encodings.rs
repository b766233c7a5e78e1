//! The encodings of a secret value that redaction searches for.
//!
//! A value can appear in plain text, or at any offset inside a longer base64 string. In base64 it
//! shares its first and last character with the neighbouring bytes, and those characters are
//! redacted too. JSON and URL escapes are decoded during the search (see `scan`), so they need no
//! form here. Whitespace and invisible characters are ignored, so a value is found even if it is
//! wrapped over lines.

use base64::{
    Engine as _,
    engine::general_purpose::{GeneralPurpose, STANDARD, URL_SAFE},
};
use reconciler_model::redact::shows;

/// Shorter values are not redacted, because they would match ordinary words.
const LEN_MIN: usize = 6;

/// One encoding of a value.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Form {
    /// The characters that depend on the value alone.
    pub(crate) chars: Box<[char]>,
    /// True if the preceding character contains bits of the value.
    pub(crate) shares_before: bool,
    /// True if the following character contains bits of the value. Padding may come after it.
    pub(crate) shares_after: bool,
}

/// True for a base64 digit of either alphabet. Padding does not count.
pub(crate) const fn is_base64(ch: char) -> bool {
    ch.is_ascii_alphanumeric() || matches!(ch, '+' | '/' | '-' | '_')
}

/// Every form of `value`. Empty if the value is too short.
pub(crate) fn of(value: &str) -> Vec<Form> {
    let mut forms = Vec::new();
    push(value, &mut forms);
    // Match each line separately too: one line of a key is sensitive, and logs prefix each line.
    let lines = value.lines().filter(|line| *line != value);
    lines.for_each(|line| push(line, &mut forms));
    forms
}

fn push(value: &str, forms: &mut Vec<Form>) {
    let plain: Box<[char]> = value.chars().filter(|c| shows(*c)).collect();
    if plain.len() < LEN_MIN {
        return;
    }
    let spaced = value.contains(' ').then(|| value.replace(' ', "+").chars().collect());
    let encoded = [&STANDARD, &URL_SAFE]
        .into_iter()
        .flat_map(|engine| (0..3).map(move |before| base64(value.as_bytes(), before, engine)));
    let whole = |chars| Form { chars, ..Form::default() };
    for form in [plain].into_iter().chain(spaced).map(whole).chain(encoded) {
        if !forms.contains(&form) {
            forms.push(form);
        }
    }
}

/// The base64 form of `value` when it is preceded by `before` bytes, modulo three.
fn base64(value: &[u8], before: usize, engine: &GeneralPurpose) -> Form {
    let bits = (before + value.len()) * 8;
    let (from, to) = ((before * 8).div_ceil(6), bits / 6);
    let encoded = engine.encode([vec![0; before].as_slice(), value].concat());
    let chars = encoded.chars().take(to).skip(from).collect();
    Form { chars, shares_before: before > 0, shares_after: !bits.is_multiple_of(6) }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The test vectors of RFC 4648, at each offset.
    #[test]
    fn base64_is_found_at_each_of_the_three_offsets() {
        let text = |value: &str, before, engine| -> String {
            base64(value.as_bytes(), before, engine).chars.iter().collect()
        };
        // Zm9vYmFy is `foobar`; eHhmb29iYXI= is `xxfoobar`, eGZvb2Jhcg== is `xfoobar`.
        assert_eq!(text("foobar", 0, &STANDARD), "Zm9vYmFy");
        assert_eq!(text("foobar", 1, &STANDARD), "Zvb2Jhc");
        assert_eq!(text("foobar", 2, &STANDARD), "mb29iYX");
        assert_eq!(text("fooba", 0, &STANDARD), "Zm9vYm");
        assert_eq!(text("\u{3f}\u{3f}\u{3e}\u{7f}\u{3f}\u{7f}", 0, &STANDARD), "Pz8+fz9/");
        assert_eq!(text("\u{3f}\u{3f}\u{3e}\u{7f}\u{3f}\u{7f}", 0, &URL_SAFE), "Pz8-fz9_");
    }

    #[test]
    fn short_values_have_no_form_and_each_line_of_a_long_one_has_its_own() {
        assert!(of("short").is_empty());
        assert!(of("a b c d e").is_empty());
        let has = |value: &str, form: &str| {
            of(value).iter().any(|one| one.chars.iter().collect::<String>() == form)
        };
        assert!(has("first-line\nx\nsecond-line", "second-line"));
        assert!(has("first-line\nx\nsecond-line", "first-linexsecond-line"));
        assert!(!has("first-line\nx\nsecond-line", "x"));
    }
}
