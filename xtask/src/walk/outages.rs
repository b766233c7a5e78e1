//! The actions in which a host loses its power, its free space, its latest writes, its address or everything.

use anyhow::Result;

use super::{
    machines::Host,
    oracle::Oracle,
    processes,
    project::{Fault, Role},
    promise::{Check, Promise},
    releases::Value,
    reports::History,
    site::Site,
};

impl Site {
    pub(super) fn cut_power(&mut self, host: Host) -> Result<()> {
        self.machines.set_partitioned(false)?;
        let must_return = self.is_healthy()?
            && processes::first_node(Role::Db)?.is_some()
            && self.driver()?.is_some();
        self.machines.cut_power(host)?;
        if must_return {
            Promise::Repairs.within(self.patience, || self.serves())?;
            Promise::Repairs.within(self.patience, || {
                Ok(Check::that(processes::first_node(Role::Db)?.is_some(), "no database runs"))
            })?;
        }
        Ok(())
    }

    /// The deploy may fail in any way, but the site must go on, and the next deploy must work.
    pub(super) fn deploy_on_full_disk(&mut self, host: Host) -> Result<()> {
        self.machines.set_partitioned(false)?;
        let must_keep_serving = self.is_healthy()?;
        self.machines.fill_disk(host)?;
        self.project.new_version(Fault::None);
        self.try_up()?;
        self.driver()?;
        if must_keep_serving {
            Promise::KeepsServing.within(self.patience, || self.serves())?;
        }
        self.machines.free_disk(host)?;
        self.deploy_good(false)
    }

    /// The site must return by itself, with the release that the snapshot lacks.
    pub(super) fn rewind(&mut self, host: Host) -> Result<()> {
        self.machines.set_partitioned(false)?;
        self.deploy_good(false)?;
        self.machines.take_snapshot(host)?;
        self.deploy_good(false)?;
        let newest = self.client.query::<History>("history")?.newest();

        self.machines.rewind(host)?;
        Promise::Repairs.within(self.patience, || {
            // The driver restarts once, and cannot answer meanwhile.
            let history = self.client.query::<History>("history");
            let is_back = history.is_ok_and(|history| history.newest() == newest);
            Ok(Check::that(is_back, "the last release has left the history"))
        })?;
        Promise::Repairs.within(self.patience, || self.serves_working_copy())?;

        // A snapshot from before a deploy may lack its secrets.
        self.start_driver()?;
        self.deploy_good(false)
    }

    pub(super) fn readdress(&mut self) -> Result<()> {
        self.machines.set_partitioned(false)?;
        self.deploy_good(false)?;
        self.machines.readdress_database()?;
        self.deploy_good(false)
    }

    pub(super) fn lose_host(&mut self, host: Host) -> Result<()> {
        self.machines.set_partitioned(false)?;
        // A run that is down has no copies of its journal.
        self.deploy_good(false)?;
        if host == Host::Driver {
            // The run's variables are lost with its server, and the env file seeds it again.
            self.unset_variable()?;
            self.earlier_value = Value::Unknown;
            self.oracle = Oracle::default();
        }
        let database = processes::first_node(Role::Db)?.map(|node| node.pid);
        let lost = self.machines.address(host);
        self.machines.destroy(host)?;

        // `try_up` would first ask the lost server for its history.
        self.save()?;
        self.command(&format!("{} --yes {}", self.up_line(), self.timeout()))?;
        self.try_change(&format!("host forget {lost}"))?;
        self.machines.has_spare = false;
        self.try_up()?;
        let now = processes::first_node(Role::Db)?.map(|node| node.pid);
        Promise::KeepsServing.require(now == database, "the database has restarted")?;
        self.machines.install_spare()?;
        self.machines.has_spare = true;
        self.deploy_good(false)
    }
}
