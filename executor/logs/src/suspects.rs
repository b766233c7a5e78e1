//! Finds the few lines that need a closer look, so that all others pass without being copied.

use std::sync::LazyLock;

use regex::bytes::Regex;

/// Every name that `reconciler_core::redact::output_line` reacts to contains one of these.
static KEYS: LazyLock<Regex> = LazyLock::new(|| {
    Regex::new("token|pass|secret|credential|authorization|bearer|key").expect("a valid pattern")
});

const fn each(byte: u8) -> u64 {
    u64::from_ne_bytes([byte; 8])
}

/// Ascending offsets in `bytes`, at least one in each line that has anything but printable ASCII and
/// tabs, or that may contain a credential. `lower` is scratch space.
pub(super) fn find(bytes: &[u8], lower: &mut Vec<u8>) -> Vec<usize> {
    if lower.len() < bytes.len() {
        lower.resize(bytes.len(), 0);
    }
    let (lower, _) = lower.split_at_mut(bytes.len());
    let mut found: Vec<usize> = memchr::memchr_iter(b'@', bytes).collect();
    let mut check = |from: usize, bytes: &[u8]| {
        let is_odd = |(_, byte): &(usize, &u8)| !matches!(byte, b' '..=b'~' | b'\n' | b'\t');
        found.extend((from..).zip(bytes).filter(is_odd).map(|(at, _)| at));
    };
    let ((words, rest), (lower_words, lower_rest)) = (bytes.as_chunks(), lower.as_chunks_mut());
    for (at, (bytes, lower)) in words.iter().zip(lower_words).enumerate() {
        let word = u64::from_ne_bytes(*bytes);
        *lower = (word | each(0x20)).to_ne_bytes();
        // In each byte, the top bit gives the answer. Only a byte that is odd itself can carry.
        let is_control = !word.wrapping_add(each(0x60));
        let is_no_newline = (word ^ each(b'\n')).wrapping_add(each(0x7f));
        let is_high = word | word.wrapping_add(each(1));
        if ((is_control & is_no_newline) | is_high) & each(0x80) != 0 {
            check(at * 8, bytes);
        }
    }
    check(bytes.len() - rest.len(), rest);
    lower_rest.iter_mut().zip(rest).for_each(|(lower, byte)| *lower = byte | 0x20);
    found.extend(KEYS.find_iter(lower).map(|key| key.start()));
    found.sort_unstable();
    found
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_odd_byte_is_found_at_every_offset() {
        for (at, byte) in (0..19).flat_map(|at| (0..=u8::MAX).map(move |byte| (at, byte))) {
            let mut text = *b"a line\nand~ one \n\nx";
            text[at] = byte;
            let is_plain = byte != b'@' && matches!(byte, b' '..=b'~' | b'\n' | b'\t');
            assert_eq!(find(&text, &mut Vec::new()), if is_plain { vec![] } else { vec![at] });
        }
        assert_eq!(find(b"my API_KEY=1 Token", &mut Vec::new()), [7, 13]);
    }
}
