//! The actions that deploy from another checkout, or that edit routes and groups along with the code.

use std::{fs, mem};

use anyhow::Result;
use clap::ValueEnum;

use super::{
    actions::toggle,
    client::Exit,
    processes,
    project::{DOMAIN, Fault, INGRESS_PORT, Role, Route, env_file},
    promise::{Check, Promise},
    reports::Status,
    site::Site,
};

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(super) enum Checkout {
    /// A colleague's, whose env file has a secret for development.
    Stale,
    /// That of a CI job, which has no env file.
    Ci,
    /// That of a CI job which creates an empty one.
    Empty,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(super) enum GroupEdit {
    Same,
    ToggleWorker,
    ToggleTick,
    RenameWorker,
}

#[derive(Debug, PartialEq, Eq)]
struct Appearance {
    route: Route,
    /// Each slot that runs, with its code.
    nodes: Vec<String>,
}

impl Site {
    /// Deploys good code from a checkout that lacks the present secret.
    pub(super) fn deploy_from(&mut self, checkout: Checkout) -> Result<()> {
        let dir = match checkout {
            Checkout::Stale => self.machines.dir.join("colleague"),
            Checkout::Ci | Checkout::Empty => {
                self.machines.dir.join(format!("job-{}", fastrand::u64(..)))
            }
        };
        fs::create_dir_all(&dir)?;
        match checkout {
            Checkout::Stale => fs::write(dir.join(".env"), env_file(0))?,
            Checkout::Empty => fs::write(dir.join(".env"), "")?,
            Checkout::Ci => {}
        }
        let own = mem::replace(&mut self.client.checkout, dir);
        let deployed = self.deploy_good(false);
        self.client.checkout = own;
        deployed
    }

    pub(super) fn deploy_edit(
        &mut self,
        route: Route,
        groups: GroupEdit,
        fault: Fault,
    ) -> Result<()> {
        let was_at_rest = self.is_healthy()?
            && !self.has_live_edits
            && !self.project.ever_had(Fault::LateWorker)
            && self.client.query::<Status>("status")?.state == "converged";
        let before = self.appearance()?;
        // A driver that watches the file would apply these edits by itself, with the old code.
        self.project.waits_for_up = true;
        self.project.has_canary = false;
        self.project.route = route;
        match groups {
            GroupEdit::Same => {}
            GroupEdit::ToggleWorker => toggle(&mut self.project.absent, Role::Worker),
            GroupEdit::ToggleTick => toggle(&mut self.project.absent, Role::Tick),
            GroupEdit::RenameWorker => toggle(&mut self.project.renamed, Role::Worker),
        }
        self.project.new_version(fault);
        let has_succeeded = self.up("")?.exit() == Exit::Done;
        if !was_at_rest {
            return Ok(());
        }
        if has_succeeded {
            return Promise::Ships.within(self.patience, || {
                let seen = self.route()?;
                Ok(Check::that(seen == route, format!("a stranger finds the route {seen:?}")))
            });
        }
        let is_opened = before.route == Route::Login && self.route()? == Route::Open;
        Promise::KeepsLogin.require(!is_opened, "a stranger reaches the old code")?;
        if self.project.is_atomic {
            Promise::Restores.within(self.patience, || {
                let after = self.appearance()?;
                Ok(Check::that(after == before, format!("{before:?} has become {after:?}")))
            })?;
        }
        Ok(())
    }

    fn appearance(&self) -> Result<Appearance> {
        let nodes = processes::nodes()?;
        let nodes = nodes.iter().map(|node| format!("{} at {:?}", node.slot, node.version));
        Ok(Appearance { route: self.route()?, nodes: nodes.collect() })
    }

    /// The route as a visitor without a password finds it.
    fn route(&self) -> Result<Route> {
        let mut curl = self.machines.curl();
        curl.args(["--output", "/dev/null", "--write-out", "%{http_code}"]);
        curl.arg("--header").arg(format!("Host: {DOMAIN}"));
        let status = curl.arg(format!("http://127.0.0.1:{INGRESS_PORT}/release")).output()?.stdout;
        Ok(match status.as_slice() {
            b"200" => Route::Open,
            b"401" => Route::Login,
            _ => Route::Absent,
        })
    }
}
