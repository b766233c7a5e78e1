//! The actions of a user, their text form such as `scale:web:3`, and their choice by a seed.

use std::{fmt, str::FromStr};

use anyhow::{Context, Result};
use clap::{Parser, ValueEnum};

use super::{
    machines::{Host, Place},
    project::{Fault, Role, Route},
    settings::{Checkout, GroupEdit},
};

/// The weight of each kind of step, and its pattern. `|` separates the choices for a word, and `..N`
/// is any number below `N`.
const PATTERNS: &[(usize, &str)] = &[
    (5, "deploy"),
    (4, "canary"),
    (12, "bad:web|web|worker|migrate|migrate|setup|deaf-web"),
    (10, "detach:none|slow-migrate|slow-web|deaf-web|web|late-web|late-worker"),
    (12, "interrupt:ctrl-c|kill|kill-driver:none|none|web|migrate|slow-setup:..1000|..4000"),
    (8, "race:none|slow-setup|slow-migrate|migrate|web:..2000"),
    (5, "toggle-atomic"),
    (6, "tune:web|worker"),
    (4, "sweep:1|2|3"),
    (8, "edit:open|login|login:same:none"),
    (
        20,
        "edit:absent|open|login:same|toggle-worker|toggle-tick|rename-worker:none|web|migrate|worker",
    ),
    (5, "again|revert"),
    (3, "save:web|db"),
    (4, "rename:web|worker|db|migrate"),
    (3, "toggle:worker|migrate|tick"),
    (4, "move-web-port|move-db-port|rename-port"),
    (7, "rollback"),
    (2, "rollback:web|worker"),
    (1, "rollback-to:1"),
    (3, "pause|pause|resume"),
    (5, "scale:web|web|worker:0|1|3"),
    (3, "stop:web|worker|db|tick"),
    (1, "stop-node:web"),
    (7, "start|restart|rolling:web|worker|db"),
    (3, "stop|start|restart"),
    (1, "rm:worker|tick"),
    (3, "run:migrate|tick"),
    (4, "one-off|backup"),
    (1, "down"),
    (4, "kill:web|web|worker|db"),
    (2, "kill-driver"),
    (4, "reboot"),
    (20, "advice:0|1|2"),
];
const PATTERNS_ON_HOSTS: &[(usize, &str)] = &[
    (30, "from:stale|ci|empty"),
    (20, "partition"),
    (10, "power-cut:driver|database|spare"),
    (8, "full-disk:driver|database|spare"),
    (6, "lose-host:driver|spare"),
    (8, "rewind:driver|spare"),
    (4, "readdress"),
    (20, "env-set|env-set|env-set-bad|env-unset|rollback-env"),
    (6, "env-edit"),
];

/// A wrong number shows only after several releases in a row, so every third seed has only these.
const RELEASE_PATTERNS: &[(usize, &str)] = &[
    (8, "tune:web|worker"),
    (3, "deploy"),
    (3, "bad:web|worker|migrate"),
    (2, "edit:absent:toggle-worker|rename-worker:none"),
    (8, "rollback"),
    (2, "rollback:web|worker"),
    (2, "rollback-to:1|2|3|4"),
    (2, "rolling:web|worker"),
    (1, "sweep:1|2|3"),
    (1, "toggle-atomic"),
];
const RELEASE_PATTERNS_ON_HOSTS: &[(usize, &str)] =
    &[(12, "env-set|env-set|env-set-bad|env-unset|rollback-env"), (1, "env-edit")];

#[derive(Clone, Copy, Debug, PartialEq, Eq, Parser)]
#[command(name = "STEP", no_binary_name = true, about = "Join a step and its arguments with `:`")]
pub(super) enum Action {
    /// Leave probes, waits and `confirm` to the defaults; as the first step, also in the first deploy
    Minimal,
    /// Deploy good code
    Deploy,
    /// Deploy good code, and pause after the first node
    Canary,
    /// Deploy code that fails
    Bad { fault: Fault },
    /// Deploy without waiting for the result
    Detach { fault: Fault },
    /// Start a deploy, and disturb it after some milliseconds
    Interrupt { how: Interruption, fault: Fault, millis: u64 },
    /// Start a deploy, and after some milliseconds deploy good code from a second client
    Race { fault: Fault, millis: u64 },
    /// Turn `deploy.atomic` off or on again for the next deploy
    ToggleAtomic,
    /// Try to deploy another secret from the env file; only on hosts
    EnvEdit,
    /// Deploy an edit of one group, without new code
    Tune { role: Role },
    /// Give a variable a new value; only on hosts
    EnvSet,
    /// Give it a value with which the web server fails; only on hosts
    EnvSetBad,
    /// Remove that variable; only on hosts
    EnvUnset,
    /// Undo the last change of that variable; only on hosts
    RollbackEnv,
    /// Deploy a job whose `matrix` has this many values
    Sweep { trials: u32 },
    /// Deploy good code from another checkout; only on hosts
    From { checkout: Checkout },
    /// Deploy code together with edits of the route and the groups
    Edit { route: Route, groups: GroupEdit, fault: Fault },
    /// Repeat `up`
    Again,
    /// Deploy the last good code again
    Revert,
    /// Edit a group in the file, without `up`
    Save { role: Role },
    /// Deploy a group under another name
    Rename { role: Role },
    /// Deploy the file without a group, or with it again
    Toggle { role: Role },
    /// Deploy the web service on another port
    MoveWebPort,
    /// Deploy the database's service on another port
    MoveDbPort,
    /// Deploy the web group with another name for its port
    RenamePort,
    /// Roll back a group, or the last release
    Rollback { role: Option<Role> },
    /// Roll back to a release
    RollbackTo { release: u32 },
    /// Pause the update of the web group
    Pause,
    /// Resume the update of the web group
    Resume,
    /// Change the count of a group
    Scale { role: Role, count: u32 },
    /// Stop a group, or all
    Stop { role: Option<Role> },
    /// Stop the first node of a group
    StopNode { role: Role },
    /// Start a group, or all
    Start { role: Option<Role> },
    /// Restart a group, or all
    Restart { role: Option<Role> },
    /// Replace the nodes of a group one by one
    Rolling { role: Role },
    /// Remove a group, without editing the file
    Rm { role: Role },
    /// Run a job now
    Run { role: Role },
    /// Run a command in a new node of the web group
    OneOff,
    /// Back up the volume
    Backup,
    /// Take the run down, and keep its data
    Down,
    /// Kill one node of a group
    Kill { role: Role },
    /// Kill the driver
    KillDriver,
    /// Kill every process of the run, and start a driver
    Reboot,
    /// Cut off the host that has neither the driver nor the database, or reconnect it
    Partition,
    /// Kill every process of a host, and boot it
    PowerCut { host: Host },
    /// Fill the disk of a host, deploy good code, and make room again
    FullDisk { host: Host },
    /// Destroy the driver's host or the spare one, recover as the tutorial says, and add an empty host
    LoseHost { host: Host },
    /// Take a snapshot of the driver's host or the spare one, deploy, and boot it from that snapshot
    Rewind { host: Host },
    /// Boot the database's host at its other address, and deploy with that
    Readdress,
    /// Apply one of the commands that the previous step suggested, if any
    Advice { index: usize },
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(super) enum Interruption {
    CtrlC,
    Kill,
    KillDriver,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Step {
    pub(super) text: String,
    pub(super) action: Action,
}

impl FromStr for Step {
    type Err = clap::Error;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        Ok(Self { text: text.to_owned(), action: Action::try_parse_from(text.split(':'))? })
    }
}

/// Steps in order. Its text form separates them with spaces.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Sequence {
    pub(super) steps: Vec<Step>,
}

impl Sequence {
    pub(super) fn of_seed(seed: u64, length: usize, place: Place) -> Result<Self> {
        let (anywhere, on_hosts) = if seed % 3 == 2 {
            (RELEASE_PATTERNS, RELEASE_PATTERNS_ON_HOSTS)
        } else {
            (PATTERNS, PATTERNS_ON_HOSTS)
        };
        let more = if place == Place::Hosts { on_hosts } else { &[] };
        let mut patterns = Vec::new();
        for (weight, pattern) in anywhere.iter().chain(more) {
            patterns.extend(std::iter::repeat_n(*pattern, *weight));
        }
        let mut random = fastrand::Rng::with_seed(seed);
        let mut steps = Vec::new();
        if seed.is_multiple_of(2) {
            steps.push("minimal".parse()?);
        }
        for _ in 0..length {
            let pattern = random.choice(&patterns).context("there are no patterns")?;
            let mut words = Vec::new();
            for choices in pattern.split(':') {
                let word =
                    random.choice(choices.split('|').collect::<Vec<_>>()).unwrap_or_default();
                words.push(match word.strip_prefix("..") {
                    Some(limit) => random.u64(..limit.parse::<u64>()?).to_string(),
                    None => word.to_owned(),
                });
            }
            steps.push(words.join(":").parse()?);
        }
        Ok(Self { steps })
    }

    /// Drops each step without which the sequence `still_fails`.
    pub(super) fn shrunk(mut self, still_fails: impl Fn(&Self) -> Result<bool>) -> Result<Self> {
        for index in (0..self.steps.len()).rev() {
            let mut shorter = self.clone();
            shorter.steps.remove(index);
            if still_fails(&shorter)? {
                self = shorter;
            }
        }
        Ok(self)
    }
}

impl FromStr for Sequence {
    type Err = clap::Error;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        Ok(Self { steps: text.split_whitespace().map(str::parse).collect::<Result<_, _>>()? })
    }
}

impl fmt::Display for Sequence {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let texts: Vec<&str> = self.steps.iter().map(|step| step.text.as_str()).collect();
        f.write_str(&texts.join(" "))
    }
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory;

    use super::{Action, Place, Sequence};

    #[test]
    fn seeds_reach_every_action() {
        let Sequence { steps } = Sequence::of_seed(0, 3_000, Place::Hosts).unwrap();
        for action in Action::command().get_subcommands() {
            let name = action.get_name();
            assert!(steps.iter().any(|step| step.text.split(':').next() == Some(name)), "{name}");
        }
    }

    #[test]
    fn printed_steps_repeat_their_seed() {
        let of_seed = || Sequence::of_seed(7, 20, Place::Local).unwrap();
        assert_eq!(of_seed().to_string().parse::<Sequence>().unwrap(), of_seed());
    }

    #[test]
    fn shrinking_keeps_only_the_steps_that_matter() {
        let sequence: Sequence = "deploy canary stop:web reboot again".parse().unwrap();
        let shrunk = sequence.shrunk(|shorter| {
            let has = |action| shorter.steps.iter().any(|step| step.action == action);
            Ok(has(Action::Canary) && has(Action::Reboot))
        });
        assert_eq!(shrunk.unwrap().to_string(), "canary reboot");
    }
}
