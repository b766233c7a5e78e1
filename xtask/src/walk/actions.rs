//! Performs each action, and checks the promises that belong to it.
//!
//! An action need not make sense where it comes, such as `resume` with nothing paused. Levelhead may
//! refuse it, but must still keep every promise.

use std::{collections::BTreeSet, mem, thread, time::Duration};

use anyhow::Result;
use rustix::process::Signal;

use super::{
    advice::{self, Advice, Kind},
    checks,
    client::{Ended, Exit},
    machines::Place,
    processes,
    project::{Fault, Keys, Role},
    promise::Promise,
    site::Site,
    step::{Action, Interruption},
};

/// Lets a detached deploy begin, so that the next step meets it in progress.
const HEAD_START: Duration = Duration::from_millis(1_500);
/// Lets a driver read a saved file and act on it.
const RELOAD_TIME: Duration = Duration::from_secs(6);

impl Site {
    pub(super) fn perform(&mut self, action: Action) -> Result<()> {
        let must_keep_serving = matches!(
            action,
            Action::Bad { .. }
                | Action::Edit { .. }
                | Action::Rename { .. }
                | Action::Rollback { .. }
                | Action::RollbackTo { .. }
                | Action::EnvSet
                | Action::EnvSetBad
                | Action::EnvUnset
                | Action::RollbackEnv
        ) && self.is_healthy()?;
        self.may_mix_secrets |= self.loses_old_secrets(action);
        self.act(action)?;
        if must_keep_serving {
            Promise::KeepsServing.within(self.patience, || self.serves())?;
        }
        Ok(())
    }

    /// After `down`, no old node is left. Only a server stores secrets, so any other driver knows the old
    /// ones while it lives, and takes an edited env file with any deploy that succeeds.
    fn loses_old_secrets(&self, action: Action) -> bool {
        let is_lost_locally = matches!(
            action,
            Action::KillDriver
                | Action::Reboot
                | Action::Interrupt { .. }
                | Action::Detach { .. }
                | Action::Race { .. }
                | Action::Save { .. }
                | Action::Rolling { .. }
                | Action::Advice { .. }
        );
        action == Action::Down || (is_lost_locally && self.machines.place == Place::Local)
    }

    fn act(&mut self, action: Action) -> Result<()> {
        let advice = mem::take(&mut self.advice);
        self.has_live_edits |=
            matches!(action, Action::Scale { .. } | Action::Stop { .. } | Action::StopNode { .. });
        match action {
            Action::Minimal => {
                self.project.keys = Keys::Minimal;
                Ok(())
            }
            Action::Deploy | Action::Canary => self.deploy_good(action == Action::Canary),
            Action::Bad { fault } => {
                self.project.new_version(fault);
                self.try_up()
            }
            Action::Detach { fault } => self.detach(fault),
            Action::Interrupt { how, fault, millis } => {
                self.interrupt(how, fault, Duration::from_millis(millis))
            }
            Action::From { checkout } => self.deploy_from(checkout),
            Action::Edit { route, groups, fault } => self.deploy_edit(route, groups, fault),
            Action::Again => self.try_up(),
            Action::Race { fault, millis } => self.race(fault, Duration::from_millis(millis)),
            Action::ToggleAtomic => {
                self.project.is_atomic ^= true;
                Ok(())
            }
            Action::EnvEdit => self.edit_env_file(),
            Action::Tune { role } => self.tune(role),
            Action::EnvSet => self.set_variable(),
            Action::EnvSetBad => self.set_bad_variable(),
            Action::EnvUnset => self.unset_variable(),
            Action::RollbackEnv => self.undo_variable(),
            Action::Sweep { trials } => self.sweep(trials),
            Action::Revert => {
                self.project.version = self.last_good;
                self.try_up()
            }
            Action::Save { role } => self.save_edit(role),
            Action::Rename { role } => {
                toggle(&mut self.project.renamed, role);
                self.try_up()
            }
            Action::Toggle { role } => {
                toggle(&mut self.project.absent, role);
                self.try_up()
            }
            Action::MoveWebPort => {
                self.project.web_port += 1;
                self.try_up()
            }
            Action::MoveDbPort => {
                self.project.db_port += 1;
                self.try_up()
            }
            Action::RenamePort => {
                let name = &mut self.project.port_name;
                *name = if *name == "http" { "www" } else { "http" };
                self.try_up()
            }
            Action::Rollback { role: None } => self.try_change("rollback"),
            Action::Rollback { role } => self.try_on("rollback", role),
            Action::RollbackTo { release } => self.roll_back_to(release),
            Action::Pause => self.try_on("update --pause", Some(Role::Web)),
            Action::Resume => self.try_on("resume", Some(Role::Web)),
            Action::Scale { role, count } => {
                self.try_change(&format!("scale {}={count}", self.project.name(role)))
            }
            Action::Stop { role } => self.try_on("stop", role),
            Action::StopNode { role } => {
                self.try_change(&format!("stop {}-0", self.project.name(role)))
            }
            Action::Start { role } => self.try_on("start", role),
            Action::Restart { role } => self.try_on("restart", role),
            Action::Rolling { role } => self.try_on("restart --rolling", Some(role)),
            Action::Rm { role } => self.try_on("rm", Some(role)),
            Action::Run { role } => self.try_on("run", Some(role)),
            Action::OneOff => {
                let web = self.project.name(Role::Web);
                self.command(&format!("run {web} {} -- cat release", self.timeout())).map(drop)
            }
            Action::Backup => {
                let line = format!("volume backup data {:x}.tar --stop", fastrand::u64(..));
                self.command(&line).map(drop)
            }
            Action::Down => self.try_change("down"),
            Action::Kill { role } => self.kill_node(role),
            Action::KillDriver => self.kill_driver(),
            Action::Reboot => self.reboot(),
            Action::Partition => self.machines.set_partitioned(!self.machines.is_partitioned),
            Action::PowerCut { host } => self.cut_power(host),
            Action::FullDisk { host } => self.deploy_on_full_disk(host),
            Action::LoseHost { host } => self.lose_host(host),
            Action::Rewind { host } => self.rewind(host),
            Action::Readdress => self.readdress(),
            Action::Advice { .. } if advice.is_empty() => Ok(()),
            Action::Advice { index } => self.follow(&advice[index % advice.len()]),
        }
    }

    pub(super) fn deploy_good(&mut self, has_canary: bool) -> Result<()> {
        self.project.has_canary = has_canary;
        self.project.new_version(Fault::None);
        let ended = self.up("")?;
        let may_wait = has_canary || self.has_live_edits || self.machines.is_partitioned;
        if may_wait && ended.exit() == Exit::NeedsOperator {
            return Ok(());
        }
        ended.or_break(Promise::Converges)
    }

    fn save_edit(&mut self, role: Role) -> Result<()> {
        self.project.waits_for_up = false;
        *self.project.edits.entry(role).or_default() += 1;
        self.save()?;
        thread::sleep(RELOAD_TIME);
        Ok(())
    }

    fn detach(&mut self, fault: Fault) -> Result<()> {
        self.project.new_version(fault);
        self.save()?;
        self.change(&format!("{} --detach", self.up_line()))?;
        thread::sleep(HEAD_START);
        Ok(())
    }

    fn interrupt(&mut self, how: Interruption, fault: Fault, delay: Duration) -> Result<()> {
        self.project.new_version(fault);
        self.save()?;
        let mut up = self.client.spawn(&format!("{} --yes {}", self.up_line(), self.timeout()))?;
        thread::sleep(delay);
        match how {
            Interruption::CtrlC => up.signal(Signal::INT)?,
            Interruption::Kill => up.signal(Signal::KILL)?,
            Interruption::KillDriver => self.kill_driver()?,
        }
        up.finish().map(drop)
    }

    fn race(&mut self, fault: Fault, delay: Duration) -> Result<()> {
        self.project.new_version(fault);
        self.save()?;
        let line = format!("migration {} was interrupted", self.project.version);
        let mut first =
            self.client.spawn(&format!("{} --yes {}", self.up_line(), self.timeout()))?;
        first.wait_for_plan()?;
        thread::sleep(delay);
        let second = self.deploy_good(self.project.has_canary);
        first.finish()?;
        second?;
        let logs =
            self.client.run(&format!("logs {} --previous", self.project.name(Role::Migrate)))?;
        Promise::TakesTurns.require(!logs.text().contains(&line), line)
    }

    fn kill_driver(&self) -> Result<()> {
        let Some(driver) = self.driver()? else { return Ok(()) };
        processes::kill(driver.pid)
    }

    fn kill_node(&self, role: Role) -> Result<()> {
        let Some(node) = processes::first_node(role)? else { return Ok(()) };
        // A replacement needs good code, a reachable host, the database and a driver.
        let can_return = node.version.is_none_or(|code| self.project.fault(code) == Fault::None)
            && !self.machines.is_partitioned
            && processes::first_node(Role::Db)?.is_some()
            && self.driver()?.is_some();
        processes::kill(node.pid)?;
        if can_return {
            Promise::Repairs.within(self.patience, || checks::is_replaced(&node))?;
        }
        Ok(())
    }

    fn reboot(&mut self) -> Result<()> {
        let must_return = self.is_healthy()? && processes::first_node(Role::Db)?.is_some();
        // The driver goes first, so that it sees no exit. A process may fork until it is killed.
        self.kill_driver()?;
        Promise::LeavesNothing.within(self.patience, || {
            processes::of_run()?.iter().try_for_each(|process| processes::kill(process.pid))?;
            checks::nothing_runs()
        })?;
        self.start_driver()?;
        if must_return {
            Promise::Repairs.within(self.patience, || self.serves())?;
        }
        Ok(())
    }

    pub(super) fn start_driver(&mut self) -> Result<()> {
        self.project.has_own_driver = true;
        self.command("driver -d").map(drop)
    }

    fn follow(&mut self, advice: &Advice) -> Result<()> {
        let ended = match advice.kind {
            Kind::Up => {
                // The working copy may have a setup that fails, so a refusal proves nothing.
                let resets = advice.line.split(' ').any(|word| word == "--reset");
                return self.up(if resets { "--reset" } else { "" }).map(drop);
            }
            Kind::Change => {
                self.has_live_edits |=
                    matches!(advice.line.split(' ').next(), Some("stop" | "scale"));
                return self.try_change(&advice.line);
            }
            Kind::Read => self.client.run(&advice.line)?,
            Kind::Release => self.client.run(&format!("{} --yes", advice.line))?,
        };
        Promise::AdviceWorks.require(ended.exit() != Exit::Refused, ended)
    }

    pub(super) fn save(&mut self) -> Result<()> {
        if !self.project.has(Role::Migrate) {
            self.ungated.extend(self.project.versions());
        }
        self.project.save(&self.client.checkout, &self.machines)
    }

    pub(super) fn up_line(&self) -> String {
        format!("up -m {}", self.project.version)
    }

    pub(super) fn timeout(&self) -> String {
        format!("--timeout {}s", self.patience.as_secs())
    }

    /// Deploys the working copy, and waits for the result.
    pub(super) fn up(&mut self, flags: &str) -> Result<Ended> {
        self.save()?;
        let ended = self.change(format!("{} {flags}", self.up_line()).trim_end())?;
        if ended.exit() == Exit::Done {
            Promise::Ships.within(self.patience, || self.runs_only_working_copy())?;
            if self.project.fault(self.project.version) == Fault::None {
                self.last_good = self.project.version;
            }
            if self.machines.place == Place::Hosts {
                Self::check_seeded_secret()?;
            }
        }
        Ok(ended)
    }

    pub(super) fn try_up(&mut self) -> Result<()> {
        self.up("").map(drop)
    }

    /// Applies `verb` to a group, or to all.
    fn try_on(&mut self, verb: &str, role: Option<Role>) -> Result<()> {
        let subject = role.map_or_else(|| "--all".to_owned(), |role| self.project.name(role));
        self.try_change(&format!("{verb} {subject}"))
    }

    pub(super) fn try_change(&mut self, line: &str) -> Result<()> {
        self.change(line).map(drop)
    }

    /// Runs a command, and tries its suggestions as far as that changes nothing.
    pub(super) fn command(&mut self, line: &str) -> Result<Ended> {
        let ended = self.client.run(line)?;
        let text = ended.text();
        // Outside an update, no deadline ends the wait for a node that never listens.
        let may_time_out =
            self.project.ever_had(Fault::DeafWeb) && text.contains("readiness probe fails");
        Promise::Returns.require(ended.exit() != Exit::TimedOut || may_time_out, &ended)?;
        for advice in advice::find(&text) {
            if advice.kind == Kind::Read {
                self.follow(&advice)?;
                continue;
            }
            if advice.kind != Kind::Release && !advice.is_for_later {
                let plan = self.client.run(&format!("{} --dry-run", advice.line))?;
                Promise::AdviceWorks.require(plan.exit() != Exit::Refused, plan)?;
            }
            self.advice.push(advice);
        }
        Ok(ended)
    }
}

pub(super) fn toggle(roles: &mut BTreeSet<Role>, role: Role) {
    if !roles.remove(&role) {
        roles.insert(role);
    }
}
