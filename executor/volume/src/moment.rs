//! Copies a volume as it is at one moment, without stopping its writers.
//!
//! 1. A [`Mirror`] copies the volume while they run, and catches up with them a few times.
//! 2. If it finds no change, the copy is done.
//! 3. Otherwise they are paused for its last update.
//!
//! The copy has what a crash of the writers at that moment would leave.

use std::{
    io,
    time::{Duration, Instant},
};

use super::{
    backend::{Part, Volume},
    error::VolumeError,
    mirror::Mirror,
    pause::{Pause, Writers, too_long},
    state::Gate,
    store::VolumeStore,
};

/// The most updates while the writers run.
const UPDATES_MAX: u32 = 5;
/// A pause of this length is not worth another update.
const SHORT: Duration = Duration::from_millis(100);
/// The most pauses for one copy. One is repeated if something has written during it.
const PAUSES_MAX: u32 = 3;

/// A volume at one moment.
pub(super) struct Moment<'a> {
    pub(super) mirror: Mirror<'a>,
    /// False if the writers were idle.
    pub(super) was_paused: bool,
}

impl VolumeStore {
    /// Copies `parts`. All pauses end within `limit` from the start of the first.
    pub(super) fn moment<'a>(
        &'a self,
        volume: &Volume,
        parts: &[Part<'a>],
        writers: &dyn Writers,
        limit: Duration,
    ) -> Result<Moment<'a>, VolumeError> {
        let state = self.state(volume);
        let cancelled = &self.signals.cancelled;
        let mut mirror = Mirror::new(&*self.backend, parts, state.mirror_dir(), cancelled)?;

        let Some(expected) = catch_up(&mut mirror)? else {
            return Ok(Moment { mirror, was_paused: false });
        };
        if expected > limit {
            return Err(too_long().into());
        }

        // A node that started now would not be paused.
        let gates = parts.iter().map(|part| state.close(Gate::Writers, *part));
        let _gates = gates.collect::<Result<Vec<_>, _>>()?;

        let deadline = Instant::now() + limit;
        for _ in 0..PAUSES_MAX {
            let began = Instant::now();
            let pause = Pause::begin(writers, parts, &state.pause_note(), deadline)?;
            mirror.update(Some(deadline))?;
            let is_consistent = mirror.is_current()? && pause.has_held()?;
            drop(pause);

            let millis = began.elapsed().as_millis();
            tracing::info!("paused the writers of {} for {millis} ms", volume.whole());
            if is_consistent {
                return Ok(Moment { mirror, was_paused: true });
            }
        }
        Err(io::Error::other("it also changed while its nodes were paused").into())
    }
}

/// Updates `mirror` for as long as that shortens the next update. Returns the time that the last one took,
/// or `None` if it found no change.
fn catch_up(mirror: &mut Mirror<'_>) -> io::Result<Option<Duration>> {
    let mut last = Duration::MAX;
    for round in 0..UPDATES_MAX {
        let began = Instant::now();
        match mirror.update(None) {
            Ok(false) => return Ok(None),
            Ok(true) => {}
            Err(error) if error.kind() == io::ErrorKind::StorageFull => return Err(error),
            // An engine breaks off its stream if a file shrinks. A lasting error fails each round.
            Err(error) if round + 1 < UPDATES_MAX => {
                tracing::debug!(%error, "repeating the copy of a changing volume");
                continue;
            }
            Err(error) => return Err(error),
        }

        let took = began.elapsed();
        let previous = std::mem::replace(&mut last, took);
        if round > 0 && (took < SHORT || took > previous / 2) {
            break;
        }
    }
    Ok(Some(last))
}
