//! Turns any name into a DNS label. Objects are found by these labels, so they must never change.

use sha2::{Digest as _, Sha256};

/// The greatest length of a DNS label.
pub const MAX: usize = 63;

/// The key under which a lease has the full name of the slot `label`, if that label leads elsewhere.
pub fn full_name_key(label: &str) -> String {
    format!("peer.{label}")
}

/// `text` if it is a DNS label of at most `max` bytes that starts with a letter, and otherwise a
/// similar one that is. `max` is at least 10.
pub fn of(text: &str, max: usize) -> String {
    let is_legal = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '-';
    if text.len() <= max
        && text.starts_with(|c: char| c.is_ascii_lowercase())
        && !text.ends_with('-')
        && !text.contains("--")
        && text.chars().all(is_legal)
    {
        return text.to_owned();
    }
    let kept: String = text.chars().filter(|c| is_legal(*c) && *c != '-').take(max - 10).collect();
    format!("x{kept}-{:.8}", hex::encode(Sha256::digest(text)))
}
