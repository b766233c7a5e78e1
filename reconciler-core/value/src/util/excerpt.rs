//! Shortens messages that quote their input.

use alloc::{borrow::Cow, format, string::String, vec::Vec};

/// The longest word that is shown whole, in characters. Digests and ordinary paths are shorter.
const WORD_MAX: usize = 256;
/// The longest message that is shown whole. It has room for a quoted line of a workload's output.
const MESSAGE_MAX: usize = 1_200;

/// Returns `message` with the middle of each overlong word left out, and likewise of the message as
/// a whole.
///
/// The start of a message names its subject and the end says what is wrong, so both are kept.
pub fn excerpt(message: &str) -> Cow<'_, str> {
    if message.len() <= WORD_MAX {
        return Cow::Borrowed(message);
    }
    let words: Vec<_> = message.split(' ').map(|word| shorten(word, WORD_MAX, 60)).collect();
    Cow::Owned(shorten(&words.join(" "), MESSAGE_MAX, 240).into_owned())
}

/// Keeps `keep` characters at each end of a text that has more than `max`.
fn shorten(text: &str, max: usize, keep: usize) -> Cow<'_, str> {
    let length = text.chars().count();
    if length <= max {
        return Cow::Borrowed(text);
    }
    let head: String = text.chars().take(keep).collect();
    let tail: String = text.chars().skip(length.saturating_sub(keep)).collect();
    let omitted = length.saturating_sub(keep.saturating_mul(2));
    Cow::Owned(format!("{head}… ({omitted} characters left out) …{tail}"))
}
