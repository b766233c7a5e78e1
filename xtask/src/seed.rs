//! Where properties and the simulator take their cases from: each change looks somewhere else, and the same files get
//! the same verdict on every machine.

use anyhow::Result;

use crate::shell::{Plain, Shell};

/// Read by every property, and by the simulator's fresh seeds.
pub(crate) const VARIABLE: &str = "PROPTEST_RNG_SEED";

/// `plain` with the seed of what is committed; as it is where a seed is given, or nothing is committed.
pub(crate) fn seeded(shell: &Shell, plain: Plain) -> Result<Plain> {
    let tree = Plain::new(&["git", "rev-parse", "HEAD^{tree}"]);
    if std::env::var_os(VARIABLE).is_some() || !shell.works(&tree)? {
        return Ok(plain);
    }
    Ok(plain.env(VARIABLE, &of(&shell.read(&tree)?)?.to_string()))
}

fn of(digest: &str) -> Result<u64> {
    Ok(u64::from_str_radix(&digest.chars().take(12).collect::<String>(), 16)?)
}

#[cfg(test)]
mod tests {
    use super::of;

    #[test]
    fn a_seed_is_the_beginning_of_a_digest() {
        assert_eq!(of("0000000001ff6eb9a060e54bf8d69288fbee4904\n").expect("a seed"), 511);
        assert!(of("").is_err());
    }
}
