//! `cargo xtask dist`: builds a tarball and a Debian package, and tries both.

mod package;
mod smoke_test;

pub(crate) use package::{STATIC_FLAGS, run};
