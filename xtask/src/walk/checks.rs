//! Compares the site with what its user may expect.

use std::path::PathBuf;

use anyhow::Result;

use super::{
    machines::Place,
    processes::{self, Node, Process},
    project::{FIRST_WEB_PORT, Fault, Role, Version},
    promise::{Check, Promise},
    reports::{Driver, History, Status},
    site::Site,
};

impl Site {
    /// Checks the promises that hold after every step.
    pub(super) fn check_invariants(&mut self) -> Result<()> {
        let history: History = self.client.query("history")?;
        if history.is_preparing() {
            Promise::Records.within(self.patience, || {
                Ok(Check::that(
                    !self.client.query::<History>("history")?.is_preparing(),
                    "a release is still preparing",
                ))
            })?;
        }
        let failed = history.failed();
        Promise::Records.require(
            failed.is_superset(&self.failed),
            format!("{:?} had failed, and now {failed:?} have", self.failed),
        )?;
        self.failed = failed;
        // A local driver also deploys an edit whose `up` has failed, with the env file as it is then.
        self.may_mix_secrets |= history.has_reloaded();
        for node in processes::nodes()? {
            let Some(version) = node.version else { continue };
            if let Some(secret) = node.secret.filter(|secret| *secret != version) {
                let is_barred = history.has_only_failed(secret) && !self.may_mix_secrets;
                Promise::SecretsBelong
                    .require(!is_barred, format!("{node:?} has the secret of a failed deploy"))?;
            }
            let fault = self.project.fault(version);
            let is_barred = fault == Fault::Setup
                || (fault == Fault::Migrate && !self.ungated.contains(&version));
            Promise::Gated.require(!is_barred, format!("{node:?} runs, but {fault:?} fails"))?;
        }
        Promise::Truthful.within(self.patience, || self.reports_are_true())?;

        if !history.is_open() && !self.machines.is_partitioned {
            Promise::KeepsVariable.within(self.patience, || self.has_variable())?;
        }
        for node in processes::nodes()? {
            if let Some(number) = node.release
                && let Check::Fails(why) = self.oracle.compare(number, &[node])
            {
                return Err(Promise::NamesWhatRuns.broken(format!("LEVELHEAD_RELEASE: {why}")));
            }
        }
        Ok(())
    }

    fn reports_are_true(&self) -> Result<Check> {
        let status: Status = self.client.query("status")?;
        if status.state != "converged" || status.driver.is_none() {
            return Ok(Check::Holds);
        }
        let nodes = processes::nodes()?;
        let started = status.nodes.iter().filter(|node| !node.off);
        let mut claimed: Vec<&str> = started.map(|node| node.slot.as_str()).collect();
        claimed.retain(|slot| !Role::of(slot).is_some_and(Role::is_job));
        claimed.sort_unstable();
        if claimed != slots(&nodes) {
            return Ok(Check::Fails(format!("status has {claimed:?}, but these run: {nodes:?}")));
        }
        let history: History = self.client.query("history")?;
        for node in &nodes {
            if let Some(running) = node.version
                && let Some(claimed) = history.version_of(node.group())
                && claimed != running
            {
                return Ok(Check::Fails(format!("history has version {claimed} for {node:?}")));
            }
            // A node on a host reaches the database through an address of that host.
            if self.machines.place == Place::Local
                && let Some(address) = &node.database
                && !status.resources.to_string().contains(address)
            {
                return Ok(Check::Fails(format!("{node:?} has an old address of the database")));
            }
        }

        // A stopped group keeps a release open, while the other groups already run it.
        if history.is_open() {
            return Ok(Check::Holds);
        }
        Ok(history.serving().map_or(Check::Holds, |number| self.oracle.compare(number, &nodes)))
    }

    pub(super) fn driver(&self) -> Result<Option<Driver>> {
        Ok(self.client.query::<Status>("status")?.driver)
    }

    /// The version that a visitor gets. A rollback may have restored an earlier port.
    fn served(&self) -> Result<Option<Version>> {
        for port in (FIRST_WEB_PORT..=self.project.web_port).rev() {
            if let Some(version) = self.served_at(port)? {
                return Ok(Some(version));
            }
        }
        Ok(None)
    }

    fn served_at(&self, port: u16) -> Result<Option<Version>> {
        let page = self.machines.get(port, "/release")?.unwrap_or_default();
        Ok(page.split(' ').next().and_then(|version| version.parse().ok()))
    }

    /// True if good code serves, and nothing that the walk has done can end that later.
    pub(super) fn is_healthy(&self) -> Result<bool> {
        if self.machines.is_partitioned || self.project.ever_had(Fault::LateWeb) {
            return Ok(false);
        }
        Ok(self.served()?.is_some_and(|version| self.project.fault(version) == Fault::None))
    }

    pub(super) fn serves(&self) -> Result<Check> {
        Ok(Check::that(self.served()?.is_some(), "the site does not respond"))
    }

    pub(super) fn serves_working_copy(&self) -> Result<Check> {
        let served = self.served_at(self.project.web_port)?;
        let wanted = self.project.version;
        Ok(Check::that(served == Some(wanted), format!("visitors get {served:?}, not {wanted}")))
    }

    pub(super) fn runs_only_working_copy(&self) -> Result<Check> {
        let wanted = self.project.version;
        let mut stale = processes::nodes()?;
        stale.retain(|node| node.version.is_some_and(|version| version != wanted));
        Ok(Check::that(stale.is_empty(), format!("{wanted} was deployed, but {stale:?} run")))
    }

    pub(super) fn runs_declared_slots(&self) -> Result<Check> {
        let nodes = processes::nodes()?;
        let declared = self.project.slots();
        Ok(Check::that(declared == slots(&nodes), format!("{nodes:?} run, not {declared:?}")))
    }

    pub(super) fn schedule_ran_working_copy(&self) -> Result<Check> {
        let logs = self.client.run(&format!("logs {}", self.project.name(Role::Tick)))?;
        let line = format!("tick of version {}.", self.project.version);
        Ok(Check::that(logs.text().contains(&line), format!("the job has not printed `{line}`")))
    }
}

fn slots(nodes: &[Node]) -> Vec<&str> {
    nodes.iter().map(|node| node.slot.as_str()).collect()
}

pub(super) fn is_replaced(killed: &Node) -> Result<Check> {
    let nodes = processes::nodes()?;
    let is_back = nodes.iter().any(|node| node.slot == killed.slot && node.pid != killed.pid);
    Ok(Check::that(is_back, format!("{} was killed and stays dead", killed.slot)))
}

pub(super) fn nothing_runs() -> Result<Check> {
    let left: Vec<String> = processes::of_run()?.iter().map(Process::describe).collect();
    Ok(Check::that(left.is_empty(), format!("these still run: {left:?}")))
}

/// The file with the database's content, as the running database sees it.
pub(super) fn rows_path() -> Result<PathBuf> {
    match processes::first_node(Role::Db)? {
        Some(database) => Ok(format!("/proc/{}/cwd/rows", database.pid).into()),
        None => Err(Promise::Converges.broken("the database does not run")),
    }
}
