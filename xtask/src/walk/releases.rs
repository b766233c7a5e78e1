//! The actions that make a release without new code: of one group, of a variable, or of a `matrix`.

use std::{fs, io};

use anyhow::Result;

use super::{
    client::Exit,
    oracle::Content,
    processes::{self, Node},
    project::{Role, SEEDED, TRIALS_FILE, env_file},
    promise::{Check, Promise},
    reports::{History, Status},
    site::Site,
};

/// The variable of `env set`.
pub(super) const VARIABLE: &str = "WALK_MODE";
/// The value with which the web server exits at once.
const BAD_VALUE: &str = "bad";

/// The run's value of [`VARIABLE`], as far as its user can know it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) enum Value {
    #[default]
    Unset,
    Set(String),
    /// A change has neither succeeded nor been undone while its command waited.
    Unknown,
}

impl Site {
    /// Deploys another value of a key of one group, and leaves the others alone.
    pub(super) fn tune(&mut self, role: Role) -> Result<()> {
        self.project.waits_for_up = true;
        *self.project.edits.entry(role).or_default() += 1;
        self.try_up()
    }

    pub(super) fn set_variable(&mut self) -> Result<()> {
        let value = format!("mode-{:x}", fastrand::u32(..));
        self.change_variable(&format!("env set {VARIABLE}={value}"), Value::Set(value))
    }

    pub(super) fn unset_variable(&mut self) -> Result<()> {
        self.change_variable(&format!("env unset {VARIABLE}"), Value::Unset)
    }

    pub(super) fn undo_variable(&mut self) -> Result<()> {
        self.change_variable("rollback --env", self.earlier_value.clone())?;
        self.earlier_value = Value::Unknown;
        Ok(())
    }

    /// With no code to restore, `--to` can only mean the variables of that release.
    pub(super) fn roll_back_to(&mut self, release: u32) -> Result<()> {
        let before = contents()?;
        let ended = self.change(&format!("rollback --to {release}"))?;
        if ended.exit() != Exit::Refused && contents()? == before {
            self.value = Value::Unknown;
        }
        Ok(())
    }

    /// Only a web server that runs can show that a value is bad.
    pub(super) fn set_bad_variable(&mut self) -> Result<()> {
        if !self.is_at_rest()? {
            return Ok(());
        }
        let ended = self.change(&format!("env set {VARIABLE}={BAD_VALUE}"))?;
        Promise::KeepsVariable.require(ended.exit() != Exit::Done, ended)?;
        Promise::KeepsVariable.within(self.patience, || self.has_variable())
    }

    fn change_variable(&mut self, line: &str, value: Value) -> Result<()> {
        let exit = self.change(line)?.exit();
        if exit == Exit::Refused {
            return Ok(());
        }

        // The update of a stopped group stays open, and a rollback may still undo it.
        let has_succeeded =
            exit == Exit::Done && !self.client.query::<History>("history")?.is_open();
        let is_known = has_succeeded && value != self.value;
        self.earlier_value = if is_known { self.value.clone() } else { Value::Unknown };
        self.value = if has_succeeded { value } else { Value::Unknown };
        Ok(())
    }

    /// Checks that each node of the application has the value of the last `env set`.
    pub(super) fn has_variable(&self) -> Result<Check> {
        let wanted = match &self.value {
            Value::Unset => None,
            Value::Set(value) => Some(value),
            Value::Unknown => return Ok(Check::Holds),
        };
        let mut others = processes::nodes()?;
        others.retain(|node| node.version.is_some() && node.mode.as_ref() != wanted);
        Ok(Check::that(others.is_empty(), format!("the run has {wanted:?}, but {others:?} run")))
    }

    /// On hosts, the secret of the first deploy stays, whatever an env file has later.
    pub(super) fn check_seeded_secret() -> Result<()> {
        for node in processes::nodes()? {
            let is_kept = node.secret.is_none_or(|secret| secret == SEEDED);
            Promise::KeepsValues.require(is_kept, format!("{node:?} has lost secret {SEEDED}"))?;
        }
        Ok(())
    }

    /// Runs `up` with another secret in the env file, which it cannot send. The next save undoes the edit.
    pub(super) fn edit_env_file(&mut self) -> Result<()> {
        if !self.is_at_rest()? {
            return Ok(());
        }
        fs::write(self.project.dir.join(".env"), env_file(SEEDED + 1))?;
        let ended = self.client.run(&format!("{} --yes {}", self.up_line(), self.timeout()))?;
        self.save()?;

        let is_refused =
            ended.exit() == Exit::Refused && ended.text().contains("env set WALK_TOKEN");
        Promise::KeepsValues.require(is_refused, ended)
    }

    /// Deploys a `matrix` with this many values. Only those that have never run may run.
    pub(super) fn sweep(&mut self, trials: u32) -> Result<()> {
        let was_at_rest = self.is_at_rest()?;
        let before = self.trials()?;
        self.project.waits_for_up = true;
        self.project.absent.remove(&Role::Sweep);
        self.project.trials = trials;
        if self.up("")?.exit() != Exit::Done || !was_at_rest {
            return Ok(());
        }

        let mut expected = before.clone();
        expected.extend((0..trials).filter(|seed| !before.contains(seed)));
        expected.sort_unstable();
        Promise::TrialsRunOnce.within(self.patience, || {
            let after = self.trials()?;
            Ok(Check::that(
                after == expected,
                format!("{before:?} had run, and now {after:?} have"),
            ))
        })
    }

    /// The value of each trial that has run, sorted.
    fn trials(&self) -> Result<Vec<u32>> {
        let text = match fs::read_to_string(self.machines.dir.join(TRIALS_FILE)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => String::new(),
            read => read?,
        };
        let mut seeds = text.lines().map(str::parse).collect::<Result<Vec<u32>, _>>()?;
        seeds.sort_unstable();
        Ok(seeds)
    }

    fn is_at_rest(&self) -> Result<bool> {
        Ok(self.is_healthy()?
            && !self.has_live_edits
            && self.client.query::<Status>("status")?.state == "converged")
    }
}

fn contents() -> Result<Vec<Content>> {
    Ok(processes::nodes()?.iter().map(Node::content).collect())
}
