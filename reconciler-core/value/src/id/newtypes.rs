//! One newtype per kind of id, so that they cannot be mixed up.
//!
//! Ids are validated once, when they are parsed.

use alloc::{borrow::ToOwned, format, string::String, sync::Arc};
use core::{cmp::Ordering, fmt, str::FromStr};

use serde::{Deserialize, Serialize, de, ser};
use sha2::{Digest, Sha256};

pub use super::slot::{AttemptId, LogicalNodeId};
use crate::{
    limits,
    util::hex::{with_hex, with_uuid},
};

/// A text is not a valid id.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("`{text}` is not a valid {what}: {rule}")]
pub struct IdError {
    /// The kind of id that was expected.
    pub what: &'static str,
    /// The text that was given.
    pub text: String,
    /// The rule that it breaks.
    pub rule: &'static str,
}

#[doc(hidden)]
pub fn fails(what: &'static str, text: &str, rule: &'static str) -> IdError {
    IdError { what, text: text.to_owned(), rule }
}

/// Checks that a name starts with a letter and has only letters, digits, underscores and single
/// inner hyphens.
fn check_name(what: &'static str, text: &str) -> Result<(), IdError> {
    let legal = |c: char| c.is_ascii_alphanumeric() || matches!(c, '-' | '_');
    if text.is_empty() {
        return Err(fails(what, text, "it must not be empty"));
    }
    if text.len() > limits::NAME_LEN_MAX {
        return Err(fails(what, text, "it is longer than 63 characters"));
    }
    if !text.starts_with(|c: char| c.is_ascii_alphabetic()) {
        return Err(fails(what, text, "it must start with a letter"));
    }
    if text.ends_with('-') || text.contains("--") || !text.chars().all(legal) {
        return Err(fails(
            what,
            text,
            "only letters, digits, `_` and single inner hyphens are allowed",
        ));
    }
    Ok(())
}

macro_rules! name_type {
    ($(#[$doc:meta])* $name:ident, $what:literal) => {
        $(#[$doc])*
        #[derive(Clone, Debug, Eq)]
        // `Arc<String>` is one word and `Arc<str>` two, and every slot id contains a name.
        pub struct $name(Arc<String>);

        impl PartialEq for $name {
            #[inline]
            fn eq(&self, other: &Self) -> bool {
                Arc::ptr_eq(&self.0, &other.0) || self.0 == other.0
            }
        }

        impl core::hash::Hash for $name {
            fn hash<H: core::hash::Hasher>(&self, state: &mut H) {
                self.0.hash(state);
            }
        }

        impl Ord for $name {
            #[inline]
            fn cmp(&self, other: &Self) -> Ordering {
                // Records, specs and sets usually share one allocation per name.
                if Arc::ptr_eq(&self.0, &other.0) { Ordering::Equal } else { self.0.cmp(&other.0) }
            }
        }

        impl PartialOrd for $name {
            #[inline]
            fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
                Some(self.cmp(other))
            }
        }

        impl $name {
            /// The name as text.
            pub fn as_str(&self) -> &str {
                &self.0
            }
        }

        impl FromStr for $name {
            type Err = IdError;
            fn from_str(text: &str) -> Result<Self, IdError> {
                check_name($what, text)?;
                Ok(Self(Arc::new(text.into())))
            }
        }

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.pad(&self.0)
            }
        }

        text_serde!($name);
    };
}

/// Serialises a type as its `Display` text and reads it through `FromStr`.
#[macro_export]
macro_rules! text_serde {
    ($name:ident) => {
        impl Serialize for $name {
            fn serialize<S: ser::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
                serializer.collect_str(self)
            }
        }

        impl<'de> Deserialize<'de> for $name {
            fn deserialize<D: de::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
                String::deserialize(deserializer)?.parse().map_err(de::Error::custom)
            }
        }
    };
}

pub use text_serde;

name_type!(
    /// The name of a run: one cluster, managed by one driver at a time.
    RunName, "run name"
);
name_type!(
    /// The name of a group of identical nodes.
    GroupId, "group name"
);
name_type!(
    /// The name under which a provider is configured (`process`, or the name of an exec provider).
    ProviderName, "provider name"
);
name_type!(
    /// The name of a volume, network or service.
    ResourceName, "name"
);

impl RunName {
    /// A run named after a group. Both kinds of name follow the same rule.
    #[inline]
    pub fn of_group(group: &GroupId) -> Self {
        Self(Arc::clone(&group.0))
    }
}

macro_rules! number_type {
    ($(#[$doc:meta])* $name:ident) => {
        $(#[$doc])*
        #[derive(
            Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
        )]
        #[serde(transparent)]
        pub struct $name(u64);

        impl $name {
            /// Wraps a raw number, as read from a file or a row.
            pub const fn new(raw: u64) -> Self {
                Self(raw)
            }

            /// The raw number.
            pub const fn get(self) -> u64 {
                self.0
            }

            /// The next number, saturating at the maximum.
            #[must_use]
            pub const fn next(self) -> Self {
                Self(self.0.saturating_add(1))
            }
        }

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                fmt::Display::fmt(&self.0, f)
            }
        }
    };
}

number_type!(
    /// A fencing token. It increases each time a driver takes over the run.
    Fence
);
number_type!(
    /// The version of the desired shape. It increases whenever the content changes.
    Generation
);
number_type!(
    /// The number of a pass within one journal.
    PassNumber
);
number_type!(
    /// The number of an attempt within its slot, from 1. It is never reused while the slot has a
    /// record.
    AttemptOrdinal
);
number_type!(
    /// An operation's row number in the journal.
    OperationId
);
number_type!(
    /// A step's number within the journal, unique across operations.
    StepId
);
number_type!(
    /// The number of a bootstrap session within its attempt.
    SessionId
);
number_type!(
    /// The number of plans confirmed in this journal. It is part of every plan hash.
    PlanSerial
);

/// The UUID of a run or an attempt, written in the usual hyphenated form.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Uuid([u8; 16]);

impl Uuid {
    /// Wraps raw bytes.
    pub const fn from_bytes(bytes: [u8; 16]) -> Self {
        Self(bytes)
    }

    /// The raw bytes.
    pub const fn as_bytes(&self) -> &[u8; 16] {
        &self.0
    }

    /// Appends the hyphenated text.
    #[doc(hidden)]
    pub fn push(&self, out: &mut String) {
        with_uuid(&self.0, |text| out.push_str(text));
    }

    /// Derives the UUID of an attempt, so that a dry run gives the same one as the real run.
    ///
    /// A slot whose record was removed counts its attempts from 1 again. That always happens in a
    /// later generation, so `born`, the generation in which the slot got its record, keeps the UUID
    /// unique. Records stored without `born` have it at zero and keep their original UUIDs.
    pub fn of_attempt(
        run: Self,
        slot: &LogicalNodeId,
        born: Generation,
        ordinal: AttemptOrdinal,
    ) -> Self {
        let mut hash = Sha256::new();
        hash.update(b"levelhead/attempt/1\0");
        hash.update(run.0);
        hash.update(slot.group.as_str().as_bytes());
        hash.update([0]);
        hash.update(slot.index.to_be_bytes());
        hash.update(ordinal.get().to_be_bytes());
        if born != Generation::default() {
            hash.update(born.get().to_be_bytes());
        }
        let mut bytes = [0; 16];
        for (to, from) in bytes.iter_mut().zip(hash.finalize()) {
            *to = from;
        }
        // Version 8 (custom) and the standard variant, so that other tools accept it as a UUID.
        if let Some(byte) = bytes.get_mut(6) {
            *byte = (*byte & 0x0f) | 0x80;
        }
        if let Some(byte) = bytes.get_mut(8) {
            *byte = (*byte & 0x3f) | 0x80;
        }
        Self(bytes)
    }
}

impl fmt::Display for Uuid {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        with_uuid(&self.0, |text| f.write_str(text))
    }
}

impl fmt::Debug for Uuid {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

impl FromStr for Uuid {
    type Err = IdError;
    fn from_str(text: &str) -> Result<Self, IdError> {
        let rule = "it must be 32 hexadecimal digits in the form 8-4-4-4-12";
        let hyphens = [8, 13, 18, 23];
        let shaped = text.len() == 36
            && text
                .bytes()
                .enumerate()
                .all(|(i, b)| if hyphens.contains(&i) { b == b'-' } else { b.is_ascii_hexdigit() });
        if !shaped {
            return Err(fails("UUID", text, rule));
        }
        let digits: String = text.chars().filter(|c| *c != '-').collect();
        let raw = u128::from_str_radix(&digits, 16).map_err(|_bad| fails("UUID", text, rule))?;
        Ok(Self(raw.to_be_bytes()))
    }
}

text_serde!(Uuid);

macro_rules! digest_type {
    ($(#[$doc:meta])* $name:ident, $what:literal) => {
        $(#[$doc])*
        #[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub struct $name([u8; 32]);

        impl $name {
            /// Wraps the 32 bytes of a SHA-256.
            pub const fn from_bytes(bytes: [u8; 32]) -> Self {
                Self(bytes)
            }

            /// Hashes `bytes`.
            #[inline]
            pub fn of(bytes: &[u8]) -> Self {
                Self(Sha256::digest(bytes).into())
            }

            /// The raw bytes.
            pub const fn as_bytes(&self) -> &[u8; 32] {
                &self.0
            }

            /// The first twelve hexadecimal digits, for display.
            pub fn short(&self) -> String {
                format!("{self}").chars().take(12).collect()
            }
        }

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                with_hex(&self.0, |text| f.write_str(text))
            }
        }

        impl fmt::Debug for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                fmt::Display::fmt(self, f)
            }
        }

        impl FromStr for $name {
            type Err = IdError;
            fn from_str(text: &str) -> Result<Self, IdError> {
                let mut bytes = [0; 32];
                hex::decode_to_slice(text, &mut bytes)
                    .map_err(|_bad| fails($what, text, "it must be 64 hexadecimal digits"))?;
                Ok(Self(bytes))
            }
        }

        text_serde!($name);
    };
}

digest_type!(
    /// The hash of all the inputs of a plan. It is also the token that confirms the plan.
    PlanHash, "plan hash"
);
digest_type!(
    /// The digest of a node's spec. A node with an outdated digest is replaced.
    RevisionDigest, "revision"
);
digest_type!(
    /// The hash of a secret that only one agent knows. It distinguishes that agent from others with
    /// the same join token.
    AgentSeal, "agent seal"
);
digest_type!(
    /// The key by which a provider recognises a repeated request.
    IdempotencyKey, "idempotency key"
);
