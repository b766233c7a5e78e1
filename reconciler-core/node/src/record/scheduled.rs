//! Relates the record of a scheduled job to its run.

use crate::{
    hold::{Hold, HoldCode},
    record::NodeRecord,
};

impl NodeRecord {
    /// The hold that says that the attempt's job has failed. Any other needs an operator.
    #[doc(hidden)]
    pub fn failure_hold(&self) -> Option<&Hold> {
        let codes = [HoldCode::CrashLoop, HoldCode::Refused, HoldCode::ExitUnknown];
        self.hold.as_deref().filter(|hold| codes.contains(&hold.code))
    }
}
