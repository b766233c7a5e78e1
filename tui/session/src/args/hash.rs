//! A hash as typed on the command line: complete, or abbreviated like a Git commit.

use std::str::FromStr;

use reconciler_core::id::PlanHash;

const DIGITS_MIN: usize = 12;
const DIGITS_ALL: usize = 64;

/// The first 12 to 64 hexadecimal digits of a hash.
#[derive(Clone, Copy, Debug)]
pub struct HashPrefix {
    /// The digits, padded with zeros.
    padded: PlanHash,
    digits: usize,
}

impl HashPrefix {
    /// The hash, if all of its digits were given.
    pub fn complete(self) -> Option<PlanHash> {
        (self.digits == DIGITS_ALL).then_some(self.padded)
    }

    pub fn matches(self, hash: PlanHash) -> bool {
        hash.to_string().get(..self.digits) == self.padded.to_string().get(..self.digits)
    }

    /// Returns `expected` if it has this prefix, and otherwise a hash that differs from it.
    ///
    /// Callers pass the result to the check for complete hashes, so a wrong prefix is refused by
    /// the same code, with the same error.
    pub fn expand(self, expected: PlanHash) -> PlanHash {
        if self.matches(expected) { expected } else { self.padded }
    }

    /// Like [`Self::expand`], but calls `expected` only if the hash is abbreviated.
    pub fn expand_with<E>(
        self,
        expected: impl FnOnce() -> Result<PlanHash, E>,
    ) -> Result<PlanHash, E> {
        self.complete().map_or_else(|| expected().map(|hash| self.expand(hash)), Ok)
    }
}

impl FromStr for HashPrefix {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let Ok(padded) = format!("{text:0<DIGITS_ALL$}").parse() else {
            return Err(format!("expected {DIGITS_MIN} to {DIGITS_ALL} hexadecimal digits"));
        };
        if text.len() < DIGITS_MIN {
            return Err(format!(
                "too short: give at least the first {DIGITS_MIN} digits of the hash"
            ));
        }
        Ok(Self { padded, digits: text.len() })
    }
}

#[cfg(test)]
mod tests {
    use reconciler_core::id::PlanHash;

    use super::HashPrefix;

    #[test]
    fn a_prefix_expands_only_to_a_hash_that_starts_with_it() {
        let (hash, other) = (PlanHash::of(b"plan"), PlanHash::of(b"other"));
        for digits in 12..=64 {
            let text: String = hash.to_string().chars().take(digits).collect();
            let prefix: HashPrefix = text.to_uppercase().parse().unwrap();
            assert_eq!(prefix.expand(hash), hash);
            assert_ne!(prefix.expand(other), other);
            assert_eq!(prefix.complete(), (digits == 64).then_some(hash));
        }
    }

    #[test]
    fn short_long_and_non_hexadecimal_hashes_are_rejected() {
        let error = |text: &str| text.parse::<HashPrefix>().unwrap_err();
        assert!(error("").contains("too short"));
        assert!(error(&"a".repeat(11)).contains("too short"));
        assert!(error(&"a".repeat(65)).contains("hexadecimal"));
        assert!(error("0123456789ag").contains("hexadecimal"));
    }
}
