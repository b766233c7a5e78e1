//! One walk, from the first `up` to `down`.

use std::{collections::BTreeSet, fs, path::Path, time::Duration};

use anyhow::Result;

use super::{
    advice::Advice,
    checks,
    client::Client,
    machines::{Machines, Place},
    oracle::Oracle,
    processes,
    project::{Fault, Keys, Project, Role, Version},
    promise::{Broken, Promise},
    releases::Value,
    step::{Action, Sequence},
};
use crate::shell::Shell;

/// The content of the database.
const ROWS: &str = "written after the first deploy\n";

/// A deployed project, and what its user knows about it.
pub(super) struct Site {
    pub(super) machines: Machines,
    pub(super) project: Project,
    pub(super) client: Client,
    /// The timeout of each command, and of each wait for a condition.
    pub(super) patience: Duration,
    pub(super) last_good: Version,
    /// True after a `scale` or a `stop`. They outlast `up`, until `--reset`.
    pub(super) has_live_edits: bool,
    /// The versions that existed while the file had no migration, and so may run without theirs.
    pub(super) ungated: BTreeSet<Version>,
    /// True once an old node may rightly have the secret of a later version.
    pub(super) may_mix_secrets: bool,
    /// The releases that `history` has called failed.
    pub(super) failed: BTreeSet<u64>,
    pub(super) oracle: Oracle,
    /// The value of `env set`, and the one that `rollback --env` returns to.
    pub(super) value: Value,
    pub(super) earlier_value: Value,
    /// The changes that the last command suggested.
    pub(super) advice: Vec<Advice>,
}

impl Site {
    pub(super) fn new(binary: &Path, place: Place, patience: Duration) -> Result<Self> {
        let machines = Machines::start(place, binary)?;
        let project = Project::new(machines.dir.join("checkout"))?;
        let client = Client {
            binary: binary.to_owned(),
            checkout: project.dir.clone(),
            home: machines.dir.clone(),
            limit: patience * 2,
        };
        Ok(Self {
            machines,
            project,
            client,
            patience,
            last_good: 0,
            has_live_edits: false,
            ungated: BTreeSet::new(),
            advice: Vec::new(),
            may_mix_secrets: place == Place::Hosts,
            failed: BTreeSet::new(),
            oracle: Oracle::default(),
            value: Value::Unset,
            earlier_value: Value::Unknown,
        })
    }

    /// Returns the first promise that was broken.
    pub(super) fn judge(mut self, sequence: &Sequence) -> Result<Option<Broken>> {
        let Err(error) = self.walk(sequence) else { return Ok(None) };
        let broken: Broken = error.downcast()?;
        Shell::log(&format!("\n## {broken}"))?;
        // `down` removes the run's cgroups, which would outlive the namespaces.
        for line in ["status", "history", "events", "down --yes --volumes --timeout 20s"] {
            if let Err(error) = self.client.run(line) {
                Shell::log(&format!("{error:#}"))?;
            }
        }
        Ok(Some(broken))
    }

    fn walk(&mut self, sequence: &Sequence) -> Result<()> {
        if sequence.steps.first().is_some_and(|step| step.action == Action::Minimal) {
            self.project.keys = Keys::Minimal;
        }

        Shell::log("## the first deploy")?;
        self.deploy_and_verify()?;
        fs::write(checks::rows_path()?, ROWS)?;
        for step in &sequence.steps {
            Shell::log(&format!("\n## {}", step.text))?;
            self.perform(step.action)?;
            self.check_invariants()?;
        }
        Shell::log("\n## the last deploy")?;
        self.machines.set_partitioned(false)?;
        self.deploy_and_verify()?;
        self.end()
    }

    /// Deploys good code, after which the site must be exactly as declared.
    fn deploy_and_verify(&mut self) -> Result<()> {
        self.project.has_canary = false;
        self.project.new_version(Fault::None);
        self.up(if self.has_live_edits { "--reset" } else { "" })?.or_break(Promise::Converges)?;
        Promise::Converges.require(self.driver()?.is_some(), "`up` left no driver")?;
        Promise::Converges.within(self.patience, || self.runs_declared_slots())?;
        Promise::Ships.within(self.patience, || self.serves_working_copy())?;
        for node in processes::nodes()? {
            let is_current = node.secret == node.version || self.machines.place == Place::Hosts;
            Promise::Ships.require(is_current, format!("{node:?} has an old secret"))?;
        }
        self.check_invariants()
    }

    fn end(&mut self) -> Result<()> {
        if self.project.has(Role::Tick) {
            Promise::Ships.within(self.patience, || self.schedule_ran_working_copy())?;
        }
        let rows = fs::read_to_string(checks::rows_path()?);
        let is_intact = rows.as_ref().is_ok_and(|rows| rows == ROWS);
        Promise::KeepsData.require(is_intact, format!("reading the rows gives {rows:?}"))?;
        self.client.run("plan --detailed-exitcode")?.or_break(Promise::Settles)?;
        self.change("down --volumes")?.or_break(Promise::LeavesNothing)?;
        Promise::LeavesNothing.within(self.patience, checks::nothing_runs)?;
        self.client.run("journal verify")?.or_break(Promise::JournalIntact)
    }
}
