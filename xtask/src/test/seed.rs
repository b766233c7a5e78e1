//! Seeds the property tests and the simulator from the committed tree. Each change tries new cases,
//! and the same tree gets the same result on every machine.

use anyhow::Result;

use crate::shell::{Cmd, Shell};

/// Read by proptest and by the simulator's tests.
pub(super) const VARIABLE: &str = "PROPTEST_RNG_SEED";

/// Adds the seed to `cmd`, unless the user has set one or this is not a git checkout.
pub(super) fn seeded(shell: &Shell, cmd: Cmd) -> Result<Cmd> {
    let tree = Cmd::new("git rev-parse HEAD^{tree}");
    if std::env::var_os(VARIABLE).is_some() || !shell.succeeds(&tree) {
        return Ok(cmd);
    }
    let prefix: String = shell.read(&tree)?.chars().take(12).collect();
    Ok(cmd.env(VARIABLE, u64::from_str_radix(&prefix, 16)?))
}
