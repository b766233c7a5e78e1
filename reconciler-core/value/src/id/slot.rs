//! The ids of slots and their attempts.
//!
//! `LogicalNodeId` orders by group, then numerically by index, so `web-9` comes before `web-10`.

use alloc::{format, string::String};
use core::{fmt, str::FromStr};

use serde::{Deserialize, Serialize, de, ser};

use super::{AttemptOrdinal, Generation, GroupId, IdError, Uuid, fails, text_serde};
use crate::canonical::push_num;

/// A slot: the stable logical node `{group}-{index}`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct LogicalNodeId {
    /// The slot's group.
    pub group: GroupId,
    /// The slot's index in the group, from 0.
    pub index: u32,
}

impl LogicalNodeId {
    /// The slot `index` of `group`.
    pub const fn new(group: GroupId, index: u32) -> Self {
        Self { group, index }
    }

    /// Appends the text `{group}-{index}`.
    #[doc(hidden)]
    pub fn push(&self, out: &mut String) {
        out.push_str(self.group.as_str());
        out.push('-');
        push_num(out, self.index.into());
    }
}

impl fmt::Display for LogicalNodeId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if f.width().is_some() {
            return f.pad(&format!("{}-{}", self.group, self.index));
        }
        f.write_str(self.group.as_str())?;
        f.write_str("-")?;
        self.index.fmt(f)
    }
}

impl FromStr for LogicalNodeId {
    type Err = IdError;
    fn from_str(text: &str) -> Result<Self, IdError> {
        let rule = "it must be a group name, a hyphen and a number, such as web-0";
        let bad = || fails("slot", text, rule);
        let (group, index) = text.rsplit_once('-').ok_or_else(bad)?;
        let plain = index == "0" || !index.starts_with('0');
        if !plain || !index.bytes().all(|b| b.is_ascii_digit()) {
            return Err(bad());
        }
        let index = index.parse().map_err(|_bad| bad())?;
        Ok(Self { group: group.parse()?, index })
    }
}

text_serde!(LogicalNodeId);

/// The id of an attempt: one try at filling a slot.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct AttemptId {
    /// The attempt's number within the slot.
    pub ordinal: AttemptOrdinal,
    /// The UUID under which providers know it.
    pub uuid: Uuid,
}

impl AttemptId {
    /// Derives the id of attempt `ordinal` of `slot` in the run `run`.
    ///
    /// `born` is the generation in which the slot got its record.
    pub fn derive(
        run: Uuid,
        slot: &LogicalNodeId,
        born: Generation,
        ordinal: AttemptOrdinal,
    ) -> Self {
        Self { ordinal, uuid: Uuid::of_attempt(run, slot, born, ordinal) }
    }
}
