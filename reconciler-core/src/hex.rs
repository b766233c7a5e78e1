//! Bytes as text. Plans hold tens of thousands of digests, so a block is written at a time.

/// The lower-case digit of a number below sixteen. Computed and not looked up, so that many are made at once.
const fn digit(n: u8) -> u8 {
    n.wrapping_add(if n < 10 { b'0' } else { b'a' - 10 })
}

/// Writes two digits for each of `bytes`.
fn fill(text: &mut [u8], bytes: &[u8]) {
    for (pair, byte) in text.chunks_exact_mut(2).zip(bytes) {
        pair.copy_from_slice(&[digit(byte >> 4), digit(byte & 0xf)]);
    }
}

/// Hands 32 bytes as hexadecimal digits to `write`.
pub(crate) fn with_hex<T>(bytes: &[u8; 32], write: impl FnOnce(&str) -> T) -> T {
    let mut text = [0; 64];
    fill(&mut text, bytes);
    write(core::str::from_utf8(&text).unwrap_or_default())
}

/// Sixteen bytes as a UUID: digits with hyphens after the bytes 4, 6, 8 and 10.
pub(crate) fn uuid_digits(bytes: &[u8; 16]) -> [u8; 36] {
    let (mut digits, mut text) = ([0; 32], [b'-'; 36]);
    fill(&mut digits, bytes);
    text[..8].copy_from_slice(&digits[..8]);
    text[9..13].copy_from_slice(&digits[8..12]);
    text[14..18].copy_from_slice(&digits[12..16]);
    text[19..23].copy_from_slice(&digits[16..20]);
    text[24..].copy_from_slice(&digits[20..]);
    text
}

/// Hands sixteen bytes as a UUID to `write`.
pub(crate) fn with_uuid<T>(bytes: &[u8; 16], write: impl FnOnce(&str) -> T) -> T {
    write(core::str::from_utf8(&uuid_digits(bytes)).unwrap_or_default())
}
