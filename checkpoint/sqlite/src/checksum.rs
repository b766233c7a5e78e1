//! Row checksums, which detect corruption on disk.
//!
//! `SQLite` verifies its log and its page structure, but not the contents of rows. The checksum is
//! not cryptographic; file permissions protect against tampering.

use rusqlite::{Row, types::Type};

use super::codec::decode_error;

/// An odd constant with well-mixed bits, so that multiplying by it is a bijection.
const SPREAD: u64 = 0x9e37_79b9_7f4a_7c15;

/// The checksum of `parts` and their lengths. A change confined to one 8-byte word always changes
/// it.
pub(crate) fn sum(parts: &[&[u8]]) -> i64 {
    let mut state = SPREAD;
    for part in parts {
        let (words, rest) = part.as_chunks();
        state = words.iter().map(|word| u64::from_le_bytes(*word)).fold(state, mix);
        if !rest.is_empty() {
            state = mix(state, rest.iter().rfold(0, |word, byte| word << 8 | u64::from(*byte)));
        }
        state = mix(state, part.len() as u64);
    }
    (state ^ (state >> 32)).cast_signed()
}

/// One round. It is a bijection in `state` for a fixed `word`, and the other way round.
const fn mix(state: u64, word: u64) -> u64 {
    (state.rotate_left(23) ^ word).wrapping_mul(SPREAD)
}

/// Verifies `parts` against the row's `sum` column. Rows written by older versions have no
/// checksum.
pub(crate) fn check(row: &Row<'_>, parts: &[&[u8]]) -> rusqlite::Result<()> {
    match row.get::<_, Option<i64>>("sum")? {
        Some(stored) if stored != sum(parts) => {
            Err(decode_error(Type::Integer, "checksum mismatch"))
        }
        Some(_) | None => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::sum;

    /// A flipped bit is detected, and so is a byte that moves from one part to the next.
    #[test]
    fn every_flipped_bit_changes_the_checksum() {
        let text: Vec<u8> = (0..61).collect();
        let whole = sum(&[b"web-0", &text]);
        for at in 0..text.len() {
            for bit in 0..8 {
                let mut flipped = text.clone();
                flipped[at] ^= 1 << bit;
                assert_ne!(sum(&[b"web-0", &flipped]), whole, "bit {bit} of byte {at}");
            }
        }
        assert_ne!(sum(&[b"web-", &[b"0", text.as_slice()].concat()]), whole);
        assert_ne!(sum(&[b"web-0", &[text.as_slice(), &[0]].concat()]), whole);
    }
}
