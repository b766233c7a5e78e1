//! Chooses between the Linux back end and the portable one.
//!
//! A function that has both starts with its Linux path, under `if !is_posix()`. The portable path
//! follows, so it is compiled and can be tested on Linux.

use std::sync::OnceLock;

/// Selects the portable back end in a build with the feature `posix-on-request`.
const REQUEST_VAR: &str = "LEVELHEAD_POSIX";

/// True for the portable back end. It is a constant in every build but that of the tests.
#[inline]
pub fn is_posix() -> bool {
    static IS_REQUESTED: OnceLock<bool> = OnceLock::new();
    if !cfg!(target_os = "linux") {
        true
    } else if cfg!(feature = "posix-on-request") {
        *IS_REQUESTED.get_or_init(|| std::env::var_os(REQUEST_VAR).is_some())
    } else {
        cfg!(feature = "posix")
    }
}

/// The variable that gives a child with a new environment the same back end, if it needs one.
pub fn variable() -> Option<(&'static str, &'static str)> {
    (cfg!(feature = "posix-on-request") && is_posix()).then_some((REQUEST_VAR, "1"))
}
