//! The verbs that operate on a run, by family. Each file declares its verbs and dispatches them.

pub(crate) mod change;
pub(crate) mod inspect;
pub(crate) mod manage;
