//! Formats digests and UUIDs on the stack, because a large plan holds tens of thousands of them.

/// Encodes `bytes` as `N` lower-case digits; `N` must be twice their length.
fn digits<const N: usize>(bytes: &[u8]) -> [u8; N] {
    let mut text = [0; N];
    let encoded = hex::encode_to_slice(bytes, &mut text);
    debug_assert!(encoded.is_ok());
    text
}

/// Calls `write` with the hexadecimal text of a digest.
#[doc(hidden)]
pub fn with_hex<T>(bytes: &[u8; 32], write: impl FnOnce(&str) -> T) -> T {
    write(core::str::from_utf8(&digits::<64>(bytes)).unwrap_or_default())
}

/// Encodes a UUID in the hyphenated 8-4-4-4-12 form.
pub fn uuid_digits(bytes: &[u8; 16]) -> [u8; 36] {
    let (digits, mut text) = (digits::<32>(bytes), [b'-'; 36]);
    text[..8].copy_from_slice(&digits[..8]);
    text[9..13].copy_from_slice(&digits[8..12]);
    text[14..18].copy_from_slice(&digits[12..16]);
    text[19..23].copy_from_slice(&digits[16..20]);
    text[24..].copy_from_slice(&digits[20..]);
    text
}

/// Calls `write` with the hyphenated text of a UUID.
pub(crate) fn with_uuid<T>(bytes: &[u8; 16], write: impl FnOnce(&str) -> T) -> T {
    write(core::str::from_utf8(&uuid_digits(bytes)).unwrap_or_default())
}
