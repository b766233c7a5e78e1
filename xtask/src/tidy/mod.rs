//! `cargo xtask tidy`: checks the rules that neither the compiler nor clippy can check.

mod banned_code;
mod banned_text;
mod cycles;
mod files;
mod guarantees;
mod layout;
mod linux_only;
mod own_text;
mod run;
mod size;
mod uses;

pub(crate) use run::run;
