//! Bytes as text. Plans hold tens of thousands of digests, so a block is written at a time.

/// A one in each byte of a word.
const ONES: u64 = u64::MAX / 0xff;

/// The eight lower-case digits of four bytes, all made at once: each half of a byte is spread to a byte of its own.
fn digits(bytes: [u8; 4]) -> [u8; 8] {
    let spread = |word: u64, by: u32, mask: u64| (word | (word << by)) & mask;
    let pairs = spread(u32::from_be_bytes(bytes).into(), 16, 0x0000_ffff_0000_ffff);
    let halves = spread(spread(pairs, 8, 0x00ff_00ff_00ff_00ff), 4, ONES * 0xf);
    // Six more carry over from ten on, where letters begin.
    let letters = (halves.wrapping_add(ONES * 6) >> 4) & ONES;
    let gaps = letters.wrapping_mul((b'a' - b'9' - 1).into());
    halves.wrapping_add(ONES.wrapping_mul(b'0'.into())).wrapping_add(gaps).to_be_bytes()
}

/// Writes two digits for each of `bytes`, which come in fours.
fn fill(text: &mut [u8], bytes: &[u8]) {
    for (eight, four) in text.as_chunks_mut().0.iter_mut().zip(bytes.as_chunks().0) {
        *eight = digits(*four);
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

#[cfg(test)]
mod tests {
    use alloc::format;

    #[test]
    fn every_byte_has_its_digits_in_every_place() {
        for word in (0..256_u32).flat_map(|byte| [0, 8, 16, 24].map(|by| byte << by)) {
            for word in [word, !word] {
                assert_eq!(super::digits(word.to_be_bytes()), format!("{word:08x}").as_bytes());
            }
        }
    }
}
