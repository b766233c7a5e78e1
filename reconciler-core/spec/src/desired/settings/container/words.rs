//! Stores a list of strings as one setting that stays readable in a plan.

use alloc::{string::String, vec::Vec};

/// Joins `words` with spaces. A backslash escapes a space or another backslash.
pub(super) fn join<T: AsRef<str>>(words: impl IntoIterator<Item = T>) -> String {
    let escape = |word: T| word.as_ref().replace('\\', "\\\\").replace(' ', "\\ ");
    words.into_iter().map(escape).collect::<Vec<_>>().join(" ")
}

/// The inverse of [`join`], except that one empty word reads as none.
pub(super) fn split(text: &str) -> Vec<String> {
    let (mut words, mut word, mut chars) = (Vec::new(), String::new(), text.chars());
    while let Some(c) = chars.next() {
        match c {
            ' ' => words.push(core::mem::take(&mut word)),
            '\\' => word.extend(chars.next()),
            _ => word.push(c),
        }
    }
    words.extend((!text.is_empty()).then_some(word));
    words
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn any_words_are_read_back() {
        let lists: [&[&str]; 4] = [&[], &["a"], &["a b", "", "c\\ d\\", "\n"], &["a", ""]];
        for words in lists {
            assert_eq!(split(&join(words)), words);
        }
    }
}
