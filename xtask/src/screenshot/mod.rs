//! `cargo xtask screenshot`: the animated recording of the console in the README.

mod film;
mod scene;
mod svg;
mod terminal;

pub(crate) use scene::{Args, run};
