//! Verbs that show a run.

pub(crate) mod console;
pub(crate) mod doctor;
pub(crate) mod events;
pub(crate) mod explain;
pub(crate) mod explain_past;
pub(crate) mod export;
pub(crate) mod metrics;
pub(crate) mod offers;
pub(crate) mod port;
pub(crate) mod status;
pub(crate) mod status_all;
pub(crate) mod status_text;
pub(crate) mod top;
pub(crate) mod trace;
pub(crate) mod watch;
