//! `cargo xtask screenshot`: the image of the console in the README.

mod scene;
mod svg;
mod terminal;

pub(crate) use scene::{Args, run};
