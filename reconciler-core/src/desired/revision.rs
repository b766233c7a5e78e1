//! The version of the revision digest, and the way over from another one (C13).
//!
//! The digest covers what a node *is* in canonical form, and the version is part of its bytes. A program with
//! another version makes every stored digest anew from the stored spec before it compares anything, so that an
//! upgrade alone never replaces a node. Whoever changes which fields the digest covers, or how they are written,
//! raises the version; nothing else has to be done. A part that is left out where it is empty changes no digest of
//! a spec that does not have it, and needs no new version.

/// The version of the digests that this program makes.
pub const VERSION: u32 = 1;

/// The version of records that were written before versions were.
pub(crate) const fn first_version() -> u32 {
    1
}

/// True for the version that goes without saying in a stored record.
#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde hands a reference over")]
pub(crate) const fn is_first(version: &u32) -> bool {
    *version == 1
}
