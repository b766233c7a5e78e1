//! Kills the driver during `up`, an update and `down`, and judges the result by the records of the
//! provider's backend.

use std::{
    collections::BTreeMap,
    env, thread,
    time::{Duration, Instant},
};

use super::world::{World, until_true};

/// One thing that the backend has for the run: a process, a machine or a pod.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Found {
    pub(crate) slot: String,
    /// The backend's own id for it.
    pub(crate) id: String,
    /// The version that its workload was given.
    pub(crate) version: u32,
}

/// The number of kills. `cargo xtask kills` asks for more.
fn kills() -> u32 {
    env::var("LEVELHEAD_DRIVER_KILLS").map_or(3, |kills| kills.parse().unwrap())
}

/// Runs the sweep. `write` writes the file for a version of one group of `count` nodes, which must
/// not surge. `backend` asks the backend itself, never Levelhead.
pub(crate) fn sweep(
    world: &World,
    count: usize,
    write: impl Fn(u32),
    backend: impl Fn() -> Vec<Found>,
) {
    let (up, down) = (["up", "--yes", "FILE"], ["down", "--yes", "FILE"]);
    let phases = [(up, Some(1)), (up, Some(2)), (down, None)];
    let mut lengths = [Duration::from_secs(1); 3];
    let (mut killed, mut turn) = (0, 0_u32);
    while killed < kills() || turn % 3 != 0 {
        let phase = turn as usize % 3;
        let (words, version) = phases[phase];
        write(version.unwrap_or(2));
        // Multiples of the golden ratio spread the kills evenly over a phase.
        let moment = lengths[phase].mul_f64((f64::from(turn + 1) * 0.618_034).fract());
        let begun = Instant::now();
        let was_killed = kill_after(world, &words, moment);
        killed += u32::from(was_killed);
        let before = backend();
        let context = format!("turn {turn}, killed after {moment:?}");
        by_slot(&before, &context);
        world.expect(0, &words);
        lengths[phase] = begun.elapsed().min(lengths[phase] * 2).mul_f64(0.9);
        if let Some(version) = version {
            let after = backend();
            let slots = by_slot(&after, &context);
            assert_eq!(slots.len(), count, "{context}: {after:?}");
            assert!(after.iter().all(|it| it.version == version), "{context}: {after:?}");
            for kept in before.iter().filter(|it| it.version == version) {
                assert_eq!(slots[kept.slot.as_str()], kept, "{context}: not adopted");
            }
        } else {
            until_true("the backend has nothing left", || backend().is_empty());
        }
        turn += 1;
    }
}

fn by_slot<'a>(found: &'a [Found], context: &str) -> BTreeMap<&'a str, &'a Found> {
    let slots: BTreeMap<_, _> = found.iter().map(|it| (it.slot.as_str(), it)).collect();
    assert_eq!(slots.len(), found.len(), "{context}: a slot is duplicated: {found:?}");
    slots
}

/// Runs `words` and kills the command after `after`. Returns false if it exited first.
pub(crate) fn kill_after(world: &World, words: &[&str], after: Duration) -> bool {
    let mut child = world.spawn("broken-off", words);
    let moment = Instant::now() + after;
    while Instant::now() < moment {
        if child.try_wait().unwrap().is_some() {
            return false;
        }
        thread::sleep(Duration::from_millis(1));
    }
    child.kill().unwrap();
    child.wait().unwrap();
    true
}
