//! Finds and redacts a set of known secret values.

use std::{fmt, ops::Range};

use reconciler_model::redact::MARK;

use super::{
    encodings,
    scan::{Forms, Found, rest, search},
};

/// A truncated value at the edge of a text is redacted if at least this many characters of it are
/// present.
pub(crate) const CUT_MIN: usize = 6;

/// The known values, in every form that is searched for. Its `Debug` output omits them.
#[derive(Clone, Default)]
pub struct Needles {
    forms: Forms,
    longest: usize,
}

impl Needles {
    /// Builds the set from `values`.
    pub fn of<'a>(values: impl IntoIterator<Item = &'a str>) -> Self {
        let mut needles = Self::default();
        for form in values.into_iter().flat_map(encodings::of) {
            // Base64 adds up to three characters: one shared with the next byte, and padding.
            needles.longest = needles.longest.max(form.chars.len().saturating_add(3));
            if let Some(first) = form.chars.first() {
                needles.forms.entry(*first).or_default().push(form);
            }
        }
        needles
    }

    /// True if there are no values.
    pub fn is_empty(&self) -> bool {
        self.forms.is_empty()
    }

    /// An upper bound on the bytes of text that one value can span.
    ///
    /// An escaped character takes up to twelve bytes, and there may be line breaks in between.
    pub fn max_span(&self) -> usize {
        self.longest.saturating_mul(13)
    }

    /// Finds the values in `text`.
    pub fn search(&self, text: &str) -> Found {
        if self.is_empty() { Found::default() } else { search(text, &self.forms) }
    }

    /// Redacts the values in `text`, including one that is truncated at its end.
    pub fn cleaned(&self, text: &str) -> String {
        without(&self.final_spans(text), text, 0..text.len())
    }

    /// Redacts the remainder of a value at the start of `text`, whose beginning was cut off.
    pub fn redact_remainder(&self, text: &mut String) {
        let Some(end) = rest(text, &self.forms, CUT_MIN) else { return };
        // If a complete value ends at the same place, the normal search handles it and the text
        // before it can stay.
        let whole = self.search(text).whole.first().filter(|span| span.start < end).cloned();
        if whole.as_ref().is_none_or(|span| span.end != end) {
            text.replace_range(..whole.map_or(end, |span| span.end.max(end)), MARK);
        }
    }

    /// The spans to redact, given that no more text follows.
    pub(crate) fn final_spans(&self, text: &str) -> Vec<Range<usize>> {
        let Found { mut whole, cut } = self.search(text);
        // A truncated value that starts inside a complete one is redacted from that one's end.
        let end = whole.last().map_or(0, |last| last.end);
        let cut = cut.filter(|(_, count)| *count >= CUT_MIN).map(|(at, _)| at.max(end)..text.len());
        whole.extend(cut.filter(|last| !last.is_empty()));
        whole
    }
}

/// Returns `part` of `text` with each of `spans` replaced by the redaction mark. No span may cross
/// the end of `part`.
pub(crate) fn without(spans: &[Range<usize>], text: &str, part: Range<usize>) -> String {
    let mut out = String::with_capacity(part.len());
    let mut done = part.start;
    for span in spans.iter().filter(|span| span.end > part.start && span.end <= part.end) {
        // A span may start before the part, in which case there is nothing to copy.
        out.push_str(text.get(done..span.start).unwrap_or_default());
        out.push_str(MARK);
        done = span.end;
    }
    out.push_str(text.get(done..part.end).unwrap_or_default());
    out
}

impl fmt::Debug for Needles {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Needles").field("longest", &self.longest).finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use base64::{Engine as _, engine::general_purpose::STANDARD};

    use super::*;

    const VALUE: &str = "pa\"ss/wörd+1 2\\3";

    fn cleaned(text: &str) -> String {
        Needles::of([VALUE]).cleaned(text)
    }

    /// Each form of a value, alone and in the middle of a text.
    #[test]
    fn a_value_is_redacted_in_every_form() {
        let forms = [
            VALUE,
            r#"pa\"ss/wörd+1 2\\3"#,
            r#"pa\"ss\/w\u00f6rd+1 2\\3"#,
            "pa%22ss%2Fw%C3%B6rd%2B1%202%5C3",
            "pa%22ss%2fw%c3%b6rd%2b1%202%5c3",
            "pa%22ss/w%C3%B6rd%2B1+2%5C3",
            "pa\"ss/\r\n  wö\u{200b}rd+1 2\\3",
            // `echo -n VALUE | base64`, then the same after one and two other bytes.
            "cGEic3Mvd8O2cmQrMSAyXDM=",
            "eHBhInNzL3fDtnJkKzEgMlwz",
            "eHhwYSJzcy93w7ZyZCsxIDJcMw==",
            "eHhwYSJzcy93w7ZyZCsx\nIDJcMw==",
            "cGEic3Mvd8O2cmQrMSAyXDM%3D",
        ];
        for form in forms {
            for text in [form.to_owned(), format!("see {form} there"), format!("\"{form}\"")] {
                let clean = cleaned(&text);
                assert!(clean.contains(MARK), "{text}: {clean}");
                let left = clean.replace(MARK, "");
                let left: String = left.chars().filter(char::is_ascii_alphanumeric).collect();
                assert!(left.len() <= "seethere".len() + 6, "{text}: {clean}");
            }
        }
    }

    #[test]
    fn other_text_is_unchanged() {
        let texts = ["", "pa", "pa\"ss/wör", "100% of %zz %", r"C:\u\path\", "dw==", "pässword"];
        for text in texts.into_iter().filter(|text| *text != "pa\"ss/wör") {
            assert_eq!(cleaned(text), text);
        }
        assert_eq!(cleaned("said pa\"ss/wör"), format!("said {MARK}"), "cut off by the end");
        assert_eq!(Needles::default().cleaned(VALUE), VALUE);
    }

    /// A character outside the Basic Multilingual Plane takes two escapes in JSON and four in a
    /// URL.
    #[test]
    fn a_surrogate_pair_is_one_character() {
        let needles = Needles::of(["secret-\u{1f600}-x"]);
        for text in ["secret-\\ud83d\\ude00-x", "secret-%F0%9F%98%80-x", "secret-\u{1f600}-x"] {
            assert_eq!(needles.cleaned(text), MARK);
        }
        assert_eq!(needles.cleaned("secret-\\ud83d-x"), "secret-\\ud83d-x");
    }

    /// No character with bits of the value remains, at any offset, with or without padding.
    #[test]
    fn shared_base64_characters_are_redacted() {
        for value in ["tiger-lily", "tiger-lily9", "tiger-lily10"] {
            let needles = Needles::of([value]);
            for (before, after) in ["", "x", "xy"]
                .into_iter()
                .flat_map(|before| ["", "\n", "z", "zz", "zzz"].map(|after| (before, after)))
            {
                let encoded = STANDARD.encode(format!("{before}{value}{after}"));
                let touched = sextets(before.len(), value.len());
                let free = |at: usize| !touched.contains(&at);
                for text in [encoded.clone(), encoded.trim_end_matches('=').to_owned()] {
                    let kept: String = text
                        .chars()
                        .enumerate()
                        .filter(|(at, _)| free(*at))
                        .map(|(_, c)| c)
                        .collect();
                    let left = needles.cleaned(&text).replace(MARK, "");
                    let kept = if after.is_empty() { kept.trim_end_matches('=') } else { &kept };
                    assert_eq!(left, kept, "{before}|{value}|{after}: {text}");
                }
            }
        }
    }

    /// The base64 characters that hold bits of `len` bytes at offset `before`.
    fn sextets(before: usize, len: usize) -> Range<usize> {
        before * 8 / 6..((before + len) * 8).div_ceil(6)
    }

    /// Nested and overlapping values are redacted completely.
    #[test]
    fn overlapping_values_are_redacted() {
        let needles = Needles::of(["abcdefgh", "efghijkl", "bcdefg"]);
        assert_eq!(needles.cleaned("-abcdefgh-efghijkl-bcdefg-").matches(MARK).count(), 3);
        assert!(!needles.cleaned("abcdefghijkl").contains("ijkl"), "the rest of the second");
    }
}
