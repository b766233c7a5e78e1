//! Adds containers, a volume and processes on SSH hosts to the sweep. Two of their nodes are killed
//! in each round, so that leaders fail while they replace them.

use std::{env, net::SocketAddr, path::PathBuf, process::Command, thread};

use super::{
    members,
    relay::{self, Cut},
};
use crate::{
    ssh::{containers::start_engine, support::Rig},
    support::{
        processes::workload_pids,
        registry,
        world::{World, until_true},
    },
};

/// Gives the test inside the hub its SSH provider, and the rig's directory.
const PROVIDERS: &str = "LEVELHEAD_SWEEP_PROVIDERS";
const RIG: &str = "LEVELHEAD_SWEEP_RIG";

const GROUPS: &str = r#"
[volume.rows]
provider = "box"
[group.db]
provider = "box"
shape.image = "127.0.0.1:5000/app:1"
boot.command = ["/busybox", "sh", "-c", "/busybox cat /index.html >>/rows/starts; exec /busybox sleep 9999"]
boot.volumes = ["rows:/rows"]
boot.settle = "50ms"
boot.stop_grace = "100ms"
policy.restart = { initial = "100ms", cap = "1s", attempts = 999 }
[group.worker]
provider = "own"
count = 3
boot = { command = ["sleep", "9999"], settle = "50ms" }
policy.restart = { initial = "100ms", cap = "1s", attempts = 999 }
"#;

fn engine_address() -> SocketAddr {
    SocketAddr::new(Rig::address(1).parse().unwrap(), 2375)
}

pub(super) struct RealFleet {
    providers: String,
    engine: String,
    /// The pids of the workers that are never killed.
    steady: Vec<Vec<i32>>,
}

impl RealFleet {
    /// The number of its nodes.
    pub(super) const NODES: u64 = 4;

    /// Builds the hosts and runs the calling test again in their hub, where this returns the fleet.
    pub(super) fn enter() -> Option<Self> {
        if let (Ok(providers), Some(rig)) = (env::var(PROVIDERS), env::var_os(RIG)) {
            let engine = format!("unix://{}", PathBuf::from(rig).join("d.sock").display());
            return Some(Self { providers, engine, steady: Vec::new() });
        }
        let rig = Rig::start(2).filter(|_| registry::is_installed())?;
        let serve = format!("serve {} 5000", rig.dir().display());
        registry::run(rig.in_hub("sh"), &serve);
        rig.on_host(1, &registry::line(&serve));
        registry::run(rig.in_hub("sh"), "push 5000 one");
        start_engine(&rig, &format!("--tls=false -H tcp://{}", engine_address()));
        let providers = rig.provider("own");
        let mut again = rig.in_hub(env::current_exe().unwrap().to_str().unwrap());
        again.args(["--exact", thread::current().name().unwrap(), "--nocapture"]);
        let status = again.env(PROVIDERS, providers).env(RIG, rig.dir()).status().unwrap();
        assert!(status.success(), "the sweep failed in the hub");
        None
    }

    /// Its tables in the config file.
    pub(super) fn tables(&self) -> String {
        // On loopback the engine needs no TLS, and every driver can still use it.
        let listener = members::bind();
        let host = format!("tcp://{}", listener.local_addr().unwrap());
        relay::start(listener, engine_address(), Cut::default(), Vec::new());
        format!("{}[provider.box]\nkind = \"docker\"\nhost = \"{host}\"\n{GROUPS}", self.providers)
    }

    fn docker(&self, words: &[&str]) -> Vec<String> {
        let output =
            Command::new("docker").args(["-H", &self.engine]).args(words).output().unwrap();
        String::from_utf8(output.stdout).unwrap().lines().map(str::to_owned).collect()
    }

    fn steady(run: &str) -> Vec<Vec<i32>> {
        workload_pids(run)
            .into_iter()
            .filter(|it| it.0 != "worker-0" && it.0 != "db-0")
            .map(|it| it.1)
            .collect()
    }

    /// Waits for its nodes, and moves the image's tag, which no replacement may follow.
    pub(super) fn settle(&mut self, run: &str) {
        until_true("the real fleet is up", || {
            Self::steady(run).len() == 2 && self.docker(&["ps", "-q"]).len() == 1
        });
        self.steady = Self::steady(run);
        registry::run(Command::new("sh"), "push 5000 two");
        assert!(!self.docker(&["pull", "127.0.0.1:5000/app:1"]).is_empty());
    }

    /// Checks for duplicates, and kills the container and the first worker.
    pub(super) fn disturb(&self, run: &str) {
        let (containers, pids) = (self.docker(&["ps", "-q"]), workload_pids(run));
        assert!(containers.len() <= 1, "the volume has two writers: {containers:?}");
        let first = pids.get("worker-0").cloned().unwrap_or_default();
        assert!(first.len() <= 1, "a slot has two processes: {pids:?}");
        for pid in first {
            crate::support::world::kill(pid);
        }
        for container in containers {
            self.docker(&["kill", &container]);
        }
    }

    /// Checks the fleet once `leader` has converged.
    pub(super) fn check(&self, run: &str, leader: &World) {
        assert_eq!(Self::steady(run), self.steady, "a healthy node was replaced");
        let read = || leader.run(&["exec", "db-0", "--", "/busybox", "cat", "/rows/starts"]).out;
        until_true("the volume has the rows of several containers", || read().contains("oneone"));
        assert!(!read().contains("two"), "a replacement followed the tag");
    }

    /// Checks that `down` has left only the volume.
    pub(super) fn check_down(&self, run: &str) {
        assert_eq!((self.docker(&["ps", "-aq"]).len(), workload_pids(run).len()), (0, 0));
        assert_eq!(
            self.docker(&["volume", "ls", "-q"]).iter().filter(|it| it.contains("rows")).count(),
            1
        );
    }
}
