//! Parsers of Levelhead's own text, for data from before it had fields.
//!
//! Drivers of releases 7a3f68c and 0c5449bb send some facts only inside their messages, and their
//! journal rows do the same. Each parser here knows the wording of those releases, which never
//! changes, and is used only if the field is absent. Nothing else may match on our own messages.

mod event;
pub(crate) mod plan_header;
pub(crate) mod plan_wording;
mod quotes;
pub(crate) mod refusal;
pub(crate) mod run;

pub use event::{event_data, failed_update, stage_change};
pub use quotes::QUOTED_OUTPUT;
pub use run::ROLLBACK_ADVICE;
