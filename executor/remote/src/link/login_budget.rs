//! Spaces the logins to a host that refuses connections.
//!
//! `ufw limit ssh` refuses the sixth connection within 30 seconds, and counts refused ones too. Quick
//! retries after a reboot would lock out the driver for good, and everybody else at its address. Four tries
//! in that time leave room for the second connection that a host needs.

use std::{collections::BTreeMap, sync::Mutex, time::Duration};

use executor_util::mutex::locked;
use tokio::time::Instant;

use super::{error::LinkError, target::Target};

/// The pauses after the first tries, in seconds. The last one is repeated.
const PAUSES: [u64; 5] = [1, 6, 11, 13, 8];

/// All links of this process to one host share a budget.
static REFUSING: Mutex<BTreeMap<Target, Refusals>> = Mutex::new(BTreeMap::new());

struct Refusals {
    error: LinkError,
    tries: usize,
    last: Instant,
}

impl Refusals {
    fn pause(&self) -> Duration {
        Duration::from_secs(PAUSES[self.tries.min(PAUSES.len()) - 1])
    }
}

/// Counts a login that begins now, or returns the last refusal if it is too early for one.
pub(super) fn admit(target: &Target) -> Result<(), LinkError> {
    let mut refusing = locked(&REFUSING);
    let Some(refusals) = refusing.get_mut(target) else { return Ok(()) };
    if refusals.last.elapsed() < refusals.pause() {
        return Err(refusals.error.clone());
    }
    refusals.tries += 1;
    refusals.last = Instant::now();
    Ok(())
}

pub(super) fn note_refusal(target: &Target, error: &LinkError) {
    let first = || Refusals { error: error.clone(), tries: 1, last: Instant::now() };
    locked(&REFUSING).entry(target.clone()).or_insert_with(first).error = error.clone();
}

/// Ends the limit, because the host's sshd has answered.
pub(super) fn note_answer(target: &Target) {
    locked(&REFUSING).remove(target);
}

pub(super) fn is_limited(target: &Target) -> bool {
    locked(&REFUSING).contains_key(target)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn any_number_of_callers_make_at_most_four_tries_in_thirty_seconds() {
        let target: Target = "budget.invalid".parse().unwrap();
        let mut tries = Vec::new();
        for _ in 0..3_000 {
            if admit(&target).is_ok() {
                tries.push(Instant::now());
                note_refusal(&target, &LinkError::unreachable("refused".to_owned()));
            }
            tokio::time::advance(Duration::from_millis(100)).await;
        }
        assert!(tries.len() > 30);
        assert!(tries.windows(5).all(|five| five[4] - five[0] > Duration::from_secs(30)));
        note_answer(&target);
        assert_eq!([admit(&target), admit(&target)], [Ok(()), Ok(())]);
    }
}
