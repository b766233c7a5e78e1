//! The forms in which a value may stand in a text, as signs to search for.
//!
//! A value stands plain, or in base64 at any place of a longer run of bytes; there it shares the signs at its two ends
//! with what stands beside it, and these go with it. Escapes of JSON and of URLs are undone
//! while a text is searched (`scan`), so they need no form of their own. White space and signs that nobody sees
//! count nowhere: a value that is wrapped over lines is still the value.

use base64::{
    Engine as _,
    engine::general_purpose::{GeneralPurpose, STANDARD, URL_SAFE},
};
use reconciler_core::redact::shows;

/// Shortest value that is searched for: shorter ones are words, and a text without words says nothing.
const LEN_MIN: usize = 6;

/// A form of a value.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Form {
    /// The signs that the value alone decides.
    pub(crate) signs: Box<[char]>,
    /// True if the sign before them is partly the value's.
    pub(crate) shares_before: bool,
    /// True if the sign after them is partly the value's; signs that fill the run up may follow it.
    pub(crate) shares_after: bool,
}

/// True for a sign of base64 that stands for bits.
pub(crate) const fn is_base64(sign: char) -> bool {
    sign.is_ascii_alphanumeric() || matches!(sign, '+' | '/' | '-' | '_')
}

/// Every form of `value`; none if it is too short.
pub(crate) fn of(value: &str) -> Vec<Form> {
    let mut forms = Vec::new();
    push(value, &mut forms);
    // One line of a key is as good as the key to who guesses the rest, and logs put words between lines.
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
    let whole = |signs| Form { signs, ..Form::default() };
    for form in [plain].into_iter().chain(spaced).map(whole).chain(encoded) {
        if !forms.contains(&form) {
            forms.push(form);
        }
    }
}

/// The signs of base64 that `value` alone decides where `before` bytes, modulo three, stand before it.
fn base64(value: &[u8], before: usize, engine: &GeneralPurpose) -> Form {
    let bits = (before + value.len()) * 8;
    let (from, to) = ((before * 8).div_ceil(6), bits / 6);
    let encoded = engine.encode([vec![0; before].as_slice(), value].concat());
    let signs = encoded.chars().take(to).skip(from).collect();
    Form { signs, shares_before: before > 0, shares_after: !bits.is_multiple_of(6) }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// R91: the vectors of RFC 4648, and the same bytes further on in a longer run.
    #[test]
    fn base64_is_found_at_each_of_the_three_places() {
        let text = |value: &str, before, engine| -> String {
            base64(value.as_bytes(), before, engine).signs.iter().collect()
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
            of(value).iter().any(|one| one.signs.iter().collect::<String>() == form)
        };
        assert!(has("first-line\nx\nsecond-line", "second-line"));
        assert!(has("first-line\nx\nsecond-line", "first-linexsecond-line"));
        assert!(!has("first-line\nx\nsecond-line", "x"));
    }
}
