//! Starts the mock, gives it orders, and reads its records.

use std::{
    cell::RefCell,
    fs,
    io::{BufRead as _, BufReader, Write as _},
    os::unix::fs::PermissionsExt as _,
    process::{Child, ChildStdout, Stdio},
};

use serde_json::{Value, json};

use crate::{
    ssh::support::{Rig, binary_digest},
    support::world::{Done, World},
};

pub(super) const KEY: &str = "mock-key-1234";
const MOCK: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/it/vast/mock.py");

/// Declare it before the [`World`] that uses it, so that it is dropped later.
pub(super) struct Vast {
    mock: RefCell<(Child, BufReader<ChildStdout>)>,
    url: String,
    pub(super) rig: Rig,
}

impl Vast {
    /// `None` if the test must be skipped.
    pub(super) fn start() -> Option<Self> {
        Self::with_hosts(0)
    }

    /// The same, beside `hosts` SSH hosts.
    pub(super) fn with_hosts(hosts: usize) -> Option<Self> {
        let rig = Rig::start(hosts)?;
        let mut python = rig.in_hub("python3");
        python.args(["-B", MOCK]).arg(rig.dir());
        python.args([env!("CARGO_BIN_EXE_levelhead"), &binary_digest()]);
        let mut child = python.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
        let (mut replies, mut url) = (BufReader::new(child.stdout.take().unwrap()), String::new());
        replies.read_line(&mut url).unwrap();
        assert!(url.starts_with("http://127.0.0.1:"), "the mock did not start");
        Some(Self { mock: RefCell::new((child, replies)), url: url.trim().to_owned(), rig })
    }

    /// The options that point a provider to the mock, and ignore Docker Hub and the user's SSH settings.
    pub(super) fn options(&self) -> String {
        let rest = "ssh_config = \"/dev/null\"\nvisibility = \"1s\"\nlock_images = false";
        format!("url = \"{}\"\n{rest}\n", self.url)
    }

    /// A run with an API key in the file `vast.key`.
    pub(super) fn world(&self) -> World {
        let world = self.rig.world("");
        set_key(&world, KEY);
        world
    }

    /// Writes a file with further provider `options`, and a group `gpu` with the lines `group`.
    pub(super) fn write(&self, world: &World, options: &str, group: &str) {
        world.write_raw(&format!(
            "run = \"it\"\nuuid = \"{}\"\n\
             [provider.vast]\nkind = \"vast\"\napi_key = \"file:vast.key\"\n\
             list_interval = \"500ms\"\n{}{options}\n\
             [group.gpu]\nprovider = \"vast\"\nshape.image = \"cuda:12\"\nvast.max_price = 1\n\
             boot.settle = \"50ms\"\npolicy.restart.initial = \"20ms\"\n\
             policy.restart.cap = \"200ms\"\n{group}\n",
            world.uuid(),
            self.options()
        ));
    }

    /// Sends an order, and returns the mock's records.
    pub(super) fn order(&self, order: &Value) -> Value {
        let (child, replies) = &mut *self.mock.borrow_mut();
        writeln!(child.stdin.as_mut().unwrap(), "{order}").unwrap();
        let mut line = String::new();
        replies.read_line(&mut line).unwrap();
        serde_json::from_str(&line).unwrap()
    }

    pub(super) fn records(&self) -> Value {
        self.order(&json!({}))
    }

    /// Every instance that was ever created.
    pub(super) fn instances(&self) -> Vec<Value> {
        self.records()["instances"].as_array().unwrap().clone()
    }

    /// The instances that still cost money.
    pub(super) fn live(&self) -> Vec<Value> {
        self.instances().into_iter().filter(|it| it["state"] != "destroyed").collect()
    }

    /// The sorted slots of the instances that still cost money.
    pub(super) fn slots(&self) -> Vec<String> {
        let slot = |it: &Value| it["order"]["label"].as_str()?.split('/').nth(2).map(String::from);
        let mut slots: Vec<_> = self.live().iter().map(|it| slot(it).unwrap()).collect();
        slots.sort();
        slots
    }

    /// True once every fault that was ordered has been played.
    pub(super) fn has_played_faults(&self) -> bool {
        self.records()["faults"].as_object().unwrap().values().all(|left| *left == json!([]))
    }
}

impl Drop for Vast {
    fn drop(&mut self) {
        let (child, _) = self.mock.get_mut();
        drop(child.stdin.take());
        drop(child.wait());
    }
}

pub(super) const SLEEPS: &str = "boot.command = \"sleep 3600\"";

/// Runs the command `line`, and asserts its exit code and that its output has `wanted`.
#[track_caller]
pub(super) fn shows(world: &World, code: i32, line: &str, wanted: &str) {
    let Done { out, err, .. } = world.expect(code, &line.split(' ').collect::<Vec<_>>());
    assert!(out.contains(wanted) || err.contains(wanted), "no {wanted:?} in:\n{out}{err}");
}

pub(super) fn set_key(world: &World, key: &str) {
    set_secret(world, "vast.key", key);
}

pub(super) fn set_secret(world: &World, file: &str, key: &str) {
    let new = world.dir().join("new.key");
    fs::write(&new, format!("{key}\n")).unwrap();
    fs::set_permissions(&new, fs::Permissions::from_mode(0o600)).unwrap();
    fs::rename(new, world.dir().join(file)).unwrap();
}

/// The physical machines of `instances`.
pub(super) fn machines(instances: &[Value]) -> Vec<u64> {
    instances.iter().map(|it| it["machine"].as_u64().unwrap()).collect()
}
