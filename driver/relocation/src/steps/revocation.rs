//! Decides when to remove a server's key from a host that no longer needs it.

use reconciler_core::time::{Millis, Timestamp};
use serde::{Deserialize, Serialize};

/// After this time, a host counts as gone for good.
const GIVE_UP_AFTER: Millis = Millis::from_secs(30 * 24 * 3_600);
/// A host that is gone must not delay every deploy.
const DEPLOY_PERIOD: Millis = Millis::from_secs(24 * 3_600);
/// The driver leaves the first try to the command that has begun it.
const FIRST_TRY: Millis = Millis::from_secs(5);
const PAUSE_MIN: Millis = Millis::from_secs(5);
const PAUSE_MAX: Millis = Millis::from_secs(3_600);

/// A revocation that has begun, and has not succeeded.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Pending {
    pub since: Timestamp,
    /// The last try by a command.
    pub tried_at: Timestamp,
}

impl Pending {
    /// The driver's pause after a failure. It grows, since the address may have a new owner.
    pub fn pause(self, now: Timestamp) -> Millis {
        Millis::new(now.since(self.since).get() / 4).clamp(PAUSE_MIN, PAUSE_MAX)
    }
}

/// The process that could revoke. Commands use the person's login, and a driver the key itself.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Actor {
    Driver,
    /// A command that has deployed the file.
    Deploy,
    /// A command that may change a run which is down, and which therefore has no driver.
    CommandWithoutDriver,
    OtherCommand,
}

#[derive(Clone, Copy, Debug)]
pub struct Observed {
    pub actor: Actor,
    pub pending: Option<Pending>,
    /// True if it has the host key of a host in use, and so may be that under an earlier address.
    pub may_be_in_use: bool,
    pub now: Timestamp,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Step {
    /// Record the try, and then remove the key.
    Revoke,
    Wait,
    /// Warn the person, and forget the host.
    GiveUp,
}

pub fn next_step(observed: Observed) -> Step {
    let Observed { actor, pending, may_be_in_use, now } = observed;
    let Some(Pending { since, tried_at }) = pending else {
        // Only commands know the hosts that a plan is using.
        return if actor == Actor::Driver { Step::Wait } else { Step::Revoke };
    };
    let is_turn = match actor {
        Actor::Driver => now.since(since) >= FIRST_TRY,
        Actor::Deploy => now.since(tried_at) >= DEPLOY_PERIOD,
        Actor::CommandWithoutDriver => true,
        Actor::OtherCommand => false,
    };
    if is_turn && now.since(since) >= GIVE_UP_AFTER {
        Step::GiveUp
    } else if is_turn && !may_be_in_use {
        Step::Revoke
    } else {
        Step::Wait
    }
}
