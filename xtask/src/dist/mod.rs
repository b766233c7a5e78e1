//! `cargo xtask dist`: builds the files of a release, and tries them.

mod assets;
mod hosts;
#[cfg(test)]
mod install_script;
mod package;
mod run;
mod server;
mod trial;

pub(crate) use run::{Args, run};
