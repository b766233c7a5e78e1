//! The work on images, secrets, backups and written files that runs outside the event loop before a plan is
//! confirmed.

use reconciler_core::id::PlanHash;

use super::{
    images::Images,
    secrets::SecretNeeds,
    written::{Survey, Surveyed},
};

/// The progress of those checks for one confirmation.
#[derive(Debug, Default)]
pub struct Checks {
    /// The images that were resolved.
    pub images: Images,
    /// True if the images are locked, all secrets were readable a moment ago, and any backup is made.
    pub is_complete: bool,
    /// The hash of the confirmed plan, once its machines are prepared. Nothing makes it stale any more.
    pub prepared: Option<PlanHash>,
    /// The files of the replaced nodes and the dropped volumes, once they were asked.
    pub written: Option<Surveyed>,
}

/// The check that a confirmation needs next.
#[derive(Debug)]
pub enum MissingPrerequisite {
    /// Resolve these images. The plan's hash depends on them.
    Images(Images),
    /// The plan is approved. Lock these images, and check that these secrets are readable.
    /// If `backs_up`, also back up the journal, because the plan lowers its retention.
    LockAndSecrets { images: Images, secrets: SecretNeeds, backs_up: bool },
    /// All else is done. Carry `survey` out, and add its result to `checked`.
    Files { survey: Survey, checked: Checks },
}
