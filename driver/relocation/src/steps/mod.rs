//! The procedures that run while the run has no driver, each as a pure `next_step(observed)`.
//!
//! The caller observes, performs the step, and asks again. A command may die at any point. The next
//! one knows only what the machines have stored, so every step is safe to repeat.

pub mod directory;
pub mod moving;
pub mod recovery;
pub mod retirement;
pub mod reversion;
pub mod revocation;
