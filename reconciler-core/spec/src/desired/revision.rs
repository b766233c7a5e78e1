//! The version of the revision digest.
//!
//! The digest covers a node's spec in canonical form, including this version. A program with
//! another version recomputes every stored digest from the stored spec before comparing any, so an
//! upgrade alone never replaces a node.
//!
//! If you change which fields the digest covers, or how they are written, raise [`VERSION`];
//! nothing else is needed. A new field that is omitted when empty changes no existing digest, and
//! needs no new version.

/// The version of the digests that this program computes.
pub const VERSION: u32 = 1;

/// The version of records that were stored without one.
#[doc(hidden)]
pub const fn first_version() -> u32 {
    1
}

/// Whether the version is omitted from a stored record.
#[doc(hidden)]
pub const fn is_first(version: &u32) -> bool {
    *version == 1
}
