//! `levelhead support`: writes a redacted archive that describes a run, and deletes it again.

mod bundle;
mod collect;
mod known_values;
mod logs;
mod receipt;
mod run;
mod scrub;
mod verb;

pub use run::Run;
pub use verb::{SupportVerb, preview};
