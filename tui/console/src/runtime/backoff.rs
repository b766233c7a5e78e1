//! Exponential backoff with jitter for reconnecting to the driver.

use std::time::Duration;

const FIRST: u64 = 500;
const LONGEST: u64 = 5_000;
/// The delay after the driver refuses the connection. Retrying a bad token sooner would not help.
const REFUSED: u64 = 10_000;

/// Counts the attempts since the last successful connection.
#[derive(Clone, Copy, Debug)]
#[doc(hidden)]
pub struct Backoff {
    nth: u32,
    seed: u64,
}

impl Backoff {
    /// `seed` determines the jitter, so that consoles do not all reconnect at once.
    pub const fn new(seed: u64) -> Self {
        Self { nth: 0, seed }
    }

    pub const fn reset(&mut self) {
        self.nth = 0;
    }

    /// Returns the number of the next attempt, counted from 1, and the delay before it.
    pub fn next(&mut self, refused: bool) -> (u32, Duration) {
        let doubled = FIRST.saturating_mul(1_u64.checked_shl(self.nth.min(16)).unwrap_or(1));
        let whole = if refused { REFUSED } else { doubled.min(LONGEST) };
        self.nth = self.nth.saturating_add(1);
        // Jitter: 80% to 120% of the delay.
        let share = 80_u64.saturating_add(mixed(self.seed, self.nth) % 41);
        (self.nth, Duration::from_millis(whole.saturating_mul(share) / 100))
    }
}

/// A deterministic pseudo-random number (`SplitMix64`).
fn mixed(seed: u64, nth: u32) -> u64 {
    let mut z = seed.wrapping_add(u64::from(nth).wrapping_mul(0x9e37_79b9_7f4a_7c15));
    z = (z ^ (z >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    z = (z ^ (z >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    z ^ (z >> 31)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn delays_grow_to_a_limit_and_reset() {
        for seed in 0..200 {
            let mut backoff = Backoff::new(seed);
            let waits: Vec<u128> = (0..8).map(|_| backoff.next(false).1.as_millis()).collect();
            assert!((400..=600).contains(&waits[0]), "{waits:?}");
            assert!((800..=1_200).contains(&waits[1]), "{waits:?}");
            assert!(waits[4..].iter().all(|wait| (4_000..=6_000).contains(wait)), "{waits:?}");
            assert!(backoff.next(true).1 >= Duration::from_secs(8));
            backoff.reset();
            let (nth, wait) = backoff.next(false);
            assert!(nth == 1 && wait <= Duration::from_millis(600));
        }
    }

    #[test]
    fn seeds_spread_the_delays() {
        let first = |seed| Backoff::new(seed).next(false).1;
        let mut waits: Vec<Duration> = (4_000..4_020).map(first).collect();
        waits.sort();
        waits.dedup();
        assert!(waits.len() > 10, "{waits:?}");
    }
}
