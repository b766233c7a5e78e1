//! Decides which of several state directories has the run.

use reconciler_core::id::Fence;
use serde::{Deserialize, Serialize};

/// The state directory of a run on one machine.
#[derive(Clone, Copy, Debug)]
pub struct Directory {
    pub has_run: bool,
    /// True if a mark says that the run has left, or is leaving. No driver starts there.
    pub is_marked: bool,
    /// The fence of a marked journal. Each arrival raises it.
    pub fence: Fence,
}

impl Directory {
    /// True if a driver may run there.
    pub const fn is_home(self) -> bool {
        self.has_run && !self.is_marked
    }
}

/// The position of the current journal in `chain`, where each directory's mark leads to the next.
///
/// A run that has not arrived is still where it was to leave. Other marked journals are left over
/// from earlier moves, and have lower fences.
pub fn current(chain: &[Directory]) -> Option<usize> {
    let journals = chain.iter().enumerate().filter(|(_, directory)| directory.has_run);
    let newest = journals.max_by_key(|(_, directory)| (directory.is_home(), directory.fence));
    newest.map(|(position, _)| position)
}

/// The place of a journal among the backups and copies that have the same origin.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Lineage {
    pub id: Option<String>,
    pub fence: Fence,
}

impl Lineage {
    /// True if this journal was recovered from a copy or a backup of `other`.
    pub fn supersedes(&self, other: &Self) -> bool {
        self.id == other.id && self.fence > other.fence
    }
}
