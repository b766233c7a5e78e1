//! `cargo xtask fuzz`: every property of the core, over many more cases than the tests try, and over fresh ones.

use std::time::SystemTime;

use anyhow::Result;

use crate::{
    seed,
    shell::{Plain, Shell},
};

/// Tries `cases` of each property whose name has one of `names` in it.
pub(crate) fn run(shell: &Shell, cases: u32, names: &[String]) -> Result<()> {
    let seed = SystemTime::UNIX_EPOCH.elapsed()?.as_secs();
    let tests = ["cargo", "test", "-p", "reconciler-core", "--profile", "mutants", "--test", "it"];
    let plain = Plain::new(&tests).and(&["--".to_owned()]).and(names);
    let plain = plain.env("PROPTEST_CASES", &cases.to_string());
    shell.run(&plain.env(seed::VARIABLE, &seed.to_string()))
}
