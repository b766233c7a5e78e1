//! A run in a real etcd cluster, and machines that each have a state directory and a copy of its file.

use std::{fs, ops::Deref, path::PathBuf, process::Child};

use checkpoint::etcd::{Cluster, Drivers, Settings};
use rustix::process::Signal;
use tempfile::TempDir;

use super::cluster::Etcd;
use crate::support::{
    processes::kill_all,
    world::{World, code, ended, send, until, until_true},
};

/// The prefix of the run, which is named `it`.
pub(crate) const PREFIX: &str = "/levelhead/it";

/// Declare it before its machines, so that it is dropped after them.
pub(crate) struct Rig {
    pub(crate) etcd: Etcd,
    pub(crate) uuid: String,
    /// The `[store]` table of the files that are written from now on.
    pub(crate) store: String,
}

/// One machine. It runs commands like a [`World`], but [`Rig::write`] writes its file.
pub(crate) struct Machine {
    driver: Option<Child>,
    uuid: String,
    world: World,
}

impl Rig {
    /// Starts a cluster with this many members.
    pub(crate) fn new(members: usize) -> Self {
        Self::on(Etcd::start(members, &[]))
    }

    pub(crate) fn on(etcd: Etcd) -> Self {
        let endpoints = etcd.endpoints();
        let store =
            format!("[store]\nkind = \"etcd\"\nendpoints = {endpoints:?}\nlease = \"4s\"\n");
        Self { etcd, uuid: uuid::Uuid::new_v4().to_string(), store }
    }

    /// A new machine, whose file has the tables of `body`.
    pub(crate) fn machine(&self, body: &str) -> Machine {
        let machine = Machine { driver: None, uuid: self.uuid.clone(), world: World::new("") };
        self.write(&machine, body);
        machine
    }

    /// Like [`Self::machine`], with the state directory `state` in the directory `dir`.
    pub(crate) fn machine_at(&self, dir: TempDir, state: PathBuf, body: &str) -> Machine {
        let world = World::at(dir, state, "");
        let machine = Machine { driver: None, uuid: self.uuid.clone(), world };
        self.write(&machine, body);
        machine
    }

    /// Replaces the file of `machine`.
    pub(crate) fn write(&self, machine: &Machine, body: &str) {
        let Self { uuid, store, .. } = self;
        machine.write_raw(&format!("version = 2\nrun = \"it\"\nuuid = \"{uuid}\"\n{store}{body}"));
    }

    /// The leader and the standbys, as etcd has them.
    pub(crate) fn drivers(&self) -> Drivers {
        let settings = Settings::new(self.etcd.endpoints(), PREFIX);
        let dir = tempfile::tempdir().unwrap();
        let cluster = Cluster::new(settings, self.uuid.parse().unwrap(), dir.path()).unwrap();
        until("etcd lists the drivers", || cluster.drivers().ok())
    }

    /// Waits until the driver of `machine` leads and answers.
    pub(crate) fn until_leader(&self, machine: &Machine) {
        let pid = machine.pid();
        until_true("the driver leads", || self.drivers().leader.is_some_and(|it| it.pid == pid));
        until_true("the leader answers", || {
            let view = serde_json::from_str(&machine.run(&["status", "FILE", "--json"]).out);
            view.is_ok_and(|view: serde_json::Value| view["driver"]["pid"] == pid)
                && machine.state().join("control.sock").exists()
        });
    }

    /// Waits until the driver of `machine` has either role. With local nodes, it soon gets the lead.
    pub(crate) fn until_joined(&self, machine: &Machine) {
        until_true("the driver has joined", || {
            let Drivers { leader, standbys, .. } = self.drivers();
            leader.iter().chain(&standbys).any(|it| it.pid == machine.pid())
        });
    }

    /// Waits until the driver of `machine` stands by.
    pub(crate) fn until_standby(&self, machine: &Machine) {
        let pid = machine.pid();
        until_true("the driver stands by", || {
            let drivers = self.drivers();
            drivers.leader.is_some() && drivers.standbys.iter().any(|it| it.pid == pid)
        });
    }
}

impl Machine {
    /// Starts `levelhead driver` with `flags`, and does not wait.
    pub(crate) fn start(&mut self, flags: &[&str]) {
        assert!(self.driver.is_none(), "the machine already has a driver");
        self.driver = Some(self.world.spawn("driver", &[&["driver", "FILE"], flags].concat()));
    }

    /// See [`World::run_under`].
    pub(crate) fn run_under(&mut self, prefix: Vec<String>) {
        self.world.run_under(prefix);
    }

    /// The tokens in this machine's copy of the journal.
    pub(crate) fn tokens(&self) -> driver::api::Tokens {
        driver::api::Tokens::of(&checkpoint::local::paths::StatePaths::new(self.state()))
    }

    pub(crate) fn pid(&self) -> u32 {
        self.driver.as_ref().unwrap().id()
    }

    pub(crate) fn signal(&self, signal: Signal) {
        send(self.driver.as_ref().unwrap(), signal);
    }

    /// Waits for the driver to exit, and returns its exit code.
    pub(crate) fn exited(&mut self) -> i32 {
        code(ended(&mut self.driver.take().unwrap()))
    }

    /// The output of the latest driver.
    pub(crate) fn log(&self) -> String {
        let read = |name| fs::read_to_string(self.dir().join(name)).unwrap_or_default();
        read("driver.out") + &read("driver.err")
    }
}

impl Deref for Machine {
    type Target = World;

    fn deref(&self) -> &World {
        &self.world
    }
}

impl Drop for Machine {
    /// Also kills the nodes of the whole run.
    fn drop(&mut self) {
        if let Some(mut driver) = self.driver.take() {
            // The driver may already have exited.
            drop(driver.kill());
            drop(driver.wait());
        }
        if std::thread::panicking() {
            eprintln!("the driver in {}:\n{}", self.dir().display(), self.log());
        }
        if self.state().join("background.fifo").exists() {
            drop(self.command(&["driver", "--stop", "FILE"]).output());
        }
        kill_all(&self.uuid);
    }
}
