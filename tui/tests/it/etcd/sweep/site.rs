//! Three machines with a driver each, their etcd and their cloud, and the faults that hit them.

use std::{
    fs,
    path::PathBuf,
    process::Child,
    sync::{Arc, atomic::Ordering},
    thread,
    time::Duration,
};

use rustix::process::Signal;

use super::{
    cloud::Cloud,
    members::{self, Member},
    relay::{self, Cut},
};
use crate::support::world::{World, ended, send};

pub(super) const LEASE: Duration = Duration::from_secs(2);

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Kind {
    Pause,
    Partition,
    Kill,
    Terminate,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Target {
    Driver(usize),
    Member(usize),
}

pub(super) struct Machine {
    driver: Child,
    /// Cuts it off from every member.
    cut: Cut,
    pub(super) world: World,
}

impl Drop for Machine {
    fn drop(&mut self) {
        drop(self.driver.kill());
        drop(self.driver.wait());
        if thread::panicking() {
            let log = fs::read_to_string(self.world.dir().join("driver.err")).unwrap_or_default();
            let lines: Vec<_> = log.lines().collect();
            let end = lines[lines.len().saturating_sub(25)..].join("\n");
            eprintln!("--- the driver with pid {}\n{end}", self.driver.id());
        }
    }
}

pub(super) struct Site {
    /// The UUID of the run.
    pub(super) run: String,
    pub(super) machines: Vec<Machine>,
    /// Every driver that has been started.
    pub(super) pids: Vec<u32>,
    members: Vec<Member>,
    pub(super) cloud: Cloud,
}

impl Site {
    /// Starts the run with two nodes of `steady`, which nothing changes, one of `busy`, and the
    /// tables in `more`.
    pub(super) fn start(more: &str) -> Self {
        let (members, cloud) = (members::start(), Cloud::new());
        let group = |name, count| {
            format!(
                "[group.{name}]\ncount = {count}\nprovider = \"cloud\"\n\
                 boot = {{ command = [\"serve\"], ports = [\"http\"], settle = \"50ms\" }}\n\
                 policy.restart = {{ initial = \"100ms\", cap = \"1s\" }}\n"
            )
        };
        let fleet =
            [cloud.provider(), group("steady", 2), group("busy", 1), more.to_owned()].concat();
        let uuid = uuid::Uuid::new_v4();
        let machine = |number| {
            let (world, cut) = (World::new(""), Cut::default());
            let endpoint = |member: &Member| {
                let listener = members::bind();
                let url = format!("http://{}", listener.local_addr().unwrap());
                relay::start(listener, member.client, Arc::clone(&cut), Vec::new());
                url
            };
            let mut endpoints: Vec<_> = members.iter().map(endpoint).collect();
            endpoints.rotate_left(number);
            world.write_raw(&format!(
                "version = 2\nrun = \"it\"\nuuid = \"{uuid}\"\n\
                 [store]\nkind = \"etcd\"\nendpoints = {endpoints:?}\nlease = \"{LEASE:?}\"\n{fleet}"
            ));
            Machine { driver: world.spawn("driver", &["driver", "FILE"]), cut, world }
        };
        let machines: Vec<_> = (0..3).map(machine).collect();
        let pids = machines.iter().map(|it| it.driver.id()).collect();
        Self { run: uuid.to_string(), machines, pids, members, cloud }
    }

    pub(super) fn sockets(&self) -> Vec<PathBuf> {
        self.machines.iter().map(|it| it.world.state().join("control.sock")).collect()
    }

    /// Holds back the machine's effects until its fault is healed. Returns the file that appears
    /// once one is held.
    pub(super) fn delay_effects(&self, machine: usize) -> PathBuf {
        let dir = self.machines[machine].world.dir();
        fs::remove_file(dir.join("delayed")).unwrap_or_default();
        fs::write(dir.join("delay"), "").unwrap();
        dir.join("delayed")
    }

    pub(super) fn inject(&mut self, kind: Kind, target: Target) {
        let (process, cut) = self.parts(target);
        match kind {
            Kind::Pause => send(process, Signal::STOP),
            Kind::Partition => cut.store(true, Ordering::SeqCst),
            Kind::Kill => send(process, Signal::KILL),
            Kind::Terminate => send(process, Signal::TERM),
        }
    }

    pub(super) fn heal(&mut self, kind: Kind, target: Target) {
        if let Target::Driver(n) = target {
            fs::remove_file(self.machines[n].world.dir().join("delay")).unwrap_or_default();
        }
        let (process, cut) = self.parts(target);
        match (kind, target) {
            (Kind::Pause, _) => send(process, Signal::CONT),
            (Kind::Partition, _) => cut.store(false, Ordering::SeqCst),
            (Kind::Kill | Kind::Terminate, Target::Member(n)) => {
                // A member can take long to stop if it finds no successor.
                process.kill().unwrap();
                ended(process);
                self.members[n].restart();
            }
            (Kind::Kill | Kind::Terminate, Target::Driver(n)) => {
                ended(process);
                let machine = &mut self.machines[n];
                machine.driver = machine.world.spawn("driver", &["driver", "FILE"]);
                self.pids.push(machine.driver.id());
            }
        }
    }

    /// Fails if a process has exited, other than those in `faults`.
    pub(super) fn check_running(&mut self, faults: &[(Kind, Target)]) {
        let all = (0..3).flat_map(|n| [Target::Driver(n), Target::Member(n)]);
        for target in all.filter(|target| faults.iter().all(|(_, hit)| hit != target)) {
            assert_eq!(self.parts(target).0.try_wait().unwrap(), None, "{target:?} has exited");
        }
    }

    fn parts(&mut self, target: Target) -> (&mut Child, &Cut) {
        match target {
            Target::Driver(n) => {
                let machine = &mut self.machines[n];
                (&mut machine.driver, &machine.cut)
            }
            Target::Member(n) => {
                let member = &mut self.members[n];
                (&mut member.process, &member.cut)
            }
        }
    }
}
