//! Methods of release 0.1 that have since been renamed.

use reconciler_model::{effect::Inspection, id::GroupId};

use crate::{Missing, Secrets};

impl Missing {
    #[doc(hidden)]
    pub fn told(all: &[Self]) -> String {
        Self::summary(all)
    }
}

impl Secrets {
    #[doc(hidden)]
    pub fn look(&self, group: &GroupId, look: Inspection) -> Inspection {
        self.redact_inspection(group, look)
    }
}
