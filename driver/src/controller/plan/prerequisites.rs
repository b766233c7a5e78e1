//! What a confirmation has asked for away from the loop, and what it still has to.

use super::{images::Images, secrets::Needs};

/// How far the checks of a confirmation have come.
#[derive(Debug, Default)]
pub(crate) struct Checks {
    /// The images that were looked up.
    pub(crate) images: Images,
    /// True if they are locked, and all secrets were there a moment ago.
    pub(crate) is_at_hand: bool,
}

/// What a confirmation waits for.
#[derive(Debug)]
pub(crate) enum MissingPrerequisite {
    /// A look at these images, without which its hash is not known.
    Look(Images),
    /// It is consented to: these images are to be locked, and these secrets asked for.
    Supply(Images, Needs),
}
