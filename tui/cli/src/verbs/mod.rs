//! The verbs that operate on a run, by family. Each file declares its verbs and dispatches them.
//! Those that only show a run are in `commands/inspect`.

pub(crate) mod change;
pub(crate) mod manage;
pub(crate) mod target;
