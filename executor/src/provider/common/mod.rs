//! Code that the built-in providers share.

pub(crate) mod fence_file;
pub(crate) mod image_locks;
pub(crate) mod ledger;
pub(crate) mod mutex;
pub(crate) mod options;
pub(crate) mod program;
pub(crate) mod template;
pub(crate) mod unique;
pub(crate) mod volumes;
