//! Canonical JSON (RFC 8785) for the values that Levelhead hashes.
//!
//! There are no floats, and 64-bit integers are written as decimal strings. The RFC converts
//! numbers to doubles, so two different counters could otherwise produce the same bytes.
//!
//! [`Canon`] holds a value as a tree. [`write_object`] writes the same text without building a
//! tree, for large plans. [`read`] accepts canonical text only.

mod read;
mod stream;
mod value;

pub use read::{ReadError, read};
pub use stream::{Members, push_list, push_num, write_object};
pub use value::{Canon, Key};
