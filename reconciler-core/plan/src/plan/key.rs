//! The key of a step, such as `web-0.1.CreateLease`.

use alloc::string::{String, ToString};
use core::{fmt, str::FromStr};

use crate::{
    canonical::push_num,
    effect::ActionKind,
    id::{AttemptOrdinal, IdError, LogicalNodeId},
};

/// The key of a step, unique within its plan. Keys sort by slot, then by attempt.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct StepKey {
    /// The slot.
    pub slot: LogicalNodeId,
    /// The attempt's number within the slot.
    pub ordinal: AttemptOrdinal,
    /// The action.
    pub action: ActionKind,
    /// How often the plan has already applied this action to the attempt. A node that is restarted
    /// and then replaced is stopped twice.
    pub repeat: u8,
}

/// A borrowed [`StepKey`], with the same ordering.
pub(crate) type KeyRef<'a> = (&'a LogicalNodeId, AttemptOrdinal, ActionKind, u8);

impl StepKey {
    pub(super) const fn parts(&self) -> KeyRef<'_> {
        (&self.slot, self.ordinal, self.action, self.repeat)
    }

    pub(super) fn push(&self, out: &mut String) {
        push_stem(out, &self.slot, self.ordinal);
        push_ending(out, self.action, self.repeat);
    }
}

/// Appends the prefix that all keys of one attempt share.
pub(super) fn push_stem(out: &mut String, slot: &LogicalNodeId, ordinal: AttemptOrdinal) {
    slot.push(out);
    out.push('.');
    push_num(out, ordinal.get());
    out.push('.');
}

/// Appends the rest of the key.
pub(super) fn push_ending(out: &mut String, action: ActionKind, repeat: u8) {
    out.push_str(action.as_str());
    if repeat > 0 {
        out.push('+');
        push_num(out, repeat.into());
    }
}

impl fmt::Display for StepKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut text = String::new();
        self.push(&mut text);
        f.pad(&text)
    }
}

impl FromStr for StepKey {
    type Err = IdError;
    fn from_str(text: &str) -> Result<Self, IdError> {
        let rule = "it must be SLOT.ATTEMPT.ACTION, such as web-0.1.CreateLease";
        let bad = || IdError { what: "step", text: text.to_string(), rule };
        let (rest, repeat) = text.split_once('+').unwrap_or((text, "0"));
        let repeat = repeat.parse().map_err(|_bad| bad())?;
        let (rest, action) = rest.rsplit_once('.').ok_or_else(bad)?;
        let (slot, ordinal) = rest.rsplit_once('.').ok_or_else(bad)?;
        let ordinal = ordinal.parse().map_err(|_bad| bad())?;
        let action = ActionKind::from_name(action).ok_or_else(bad)?;
        Ok(Self { slot: slot.parse()?, ordinal: AttemptOrdinal::new(ordinal), action, repeat })
    }
}
