//! Compares "edit, then `up`" with a fresh run of the edited file, for each sample and in both
//! directions.
//!
//! It runs the quick samples. With `LEVELHEAD_EDITS=all` it runs every one, and with another value
//! those whose name contains it. Separate several values with `|`.

use std::{
    collections::BTreeMap,
    env,
    panic::{AssertUnwindSafe, catch_unwind},
    path::Path,
    sync::Mutex,
    thread,
    time::{Duration, Instant},
};

use serde_json::Value;
use toml::Table;

use super::samples::{self, FOLDER, Sample};
use crate::{
    skip,
    ssh::{containers::start_engine, support::Rig},
    support::world::{TIMEOUT, World, until},
};

/// The samples that run at one time. They mostly wait.
const WORKERS: usize = 4;

const PATH: &str = "PATH=/usr/sbin:/usr/bin:/sbin:/bin";

/// The facts that `observe.py` has found, by name.
type Observation = BTreeMap<String, Value>;

/// One host, on which all nodes run. The driver runs there too, unless it uses SSH.
struct Site {
    rig: Rig,
    has_engine: bool,
}

impl Site {
    fn start() -> Option<Self> {
        Some(Self { rig: Rig::start(1)?, has_engine: false })
    }

    /// A project for `sample`, without a run.
    fn project(&mut self, sample: &Sample) -> World {
        let text = sample.after.to_string();
        if text.contains("d.sock") && !self.has_engine {
            start_engine(&self.rig, "");
            self.observer(&["load"]);
            self.has_engine = true;
        }

        let mut world = World::new("");
        let host = if text.contains("ssh_config") { None } else { Some(1) };
        let dir = world.dir().display().to_string();
        // Gateways are shared through `HOME`, and a failure prints what the nodes have inherited.
        let environment =
            ["env", "-i", PATH, "INHERITED=1", &format!("HOME={dir}")].map(str::to_owned);
        world.run_under([self.rig.prefix(host), environment.into()].concat());
        self.rig
            .on_host(1, &format!("cd {dir}; chmod 755 .; cp {FOLDER}/node.py .\n{}", sample.setup));
        world
    }

    fn observer(&self, words: &[&str]) -> String {
        let (rig, words) = (self.rig.dir().display(), words.join(" "));
        self.rig.on_host(1, &format!("{PATH} python3 -BS {FOLDER}/observe.py {rig} {words}"))
    }

    fn observe(&self, world: &World) -> Observation {
        let dir = world.dir().to_str().unwrap();
        let found = self.observer(&["observe", env!("CARGO_BIN_EXE_levelhead"), dir, world.uuid()]);
        serde_json::from_str(&found).unwrap()
    }

    /// Applies `file`, and returns what `up` has printed.
    fn up(&self, world: &World, file: &Table) -> String {
        let text = format!("uuid = \"{}\"\n{file}", world.uuid());
        let text = text.replace("@RIG@", self.rig.dir().to_str().unwrap());
        world.write_raw(&text.replace("@DIR@", world.dir().to_str().unwrap()));
        world.expect(0, &["up", "-d", "--yes"]).err
    }

    /// Starts a run of `from`, and edits it to `to`. Returns the run, and what it was when fresh.
    fn edited(&mut self, sample: &Sample, from: &Table, to: &Table) -> (World, Observation) {
        let world = self.project(sample);
        self.up(&world, from);
        let mut last = None;
        let fresh = until("the fresh run is steady", || {
            let found = self.observe(&world);
            let is_steady = !found.contains_key("unsettled") && last.as_ref() == Some(&found);
            last = Some(found);
            last.clone().filter(|_| is_steady)
        });

        let printed = self.up(&world, to);
        let advice = advised_commands(&world);
        assert!(sample.is_visible || advice.is_empty(), "false drift: {printed}");
        for command in &advice {
            assert!(printed.contains(command), "`up` does not advise {command}: {printed}");
            let done = world.paste(&format!("{command} --yes"));
            assert_eq!(done.code, 0, "{command}: {done:?}");
        }
        if !advice.is_empty() {
            assert!(advised_commands(&world).is_empty(), "{}", world.json(&["status"])["drift"]);
        }
        assert_eq!(world.json(&["plan"])["empty"], true, "the edit is not fully applied");
        (world, fresh)
    }

    /// Waits until `world` is observed as `fresh`, and then removes it.
    fn assert_becomes(&self, world: World, fresh: &Observation, direction: &str) {
        let deadline = Instant::now() + TIMEOUT / 3;
        loop {
            let found = self.observe(&world);
            if found == *fresh {
                return remove(world);
            }
            assert!(Instant::now() < deadline, "{direction}:\n{}", differences(&found, fresh));
            thread::sleep(Duration::from_millis(200));
        }
    }
}

fn remove(world: World) {
    world.expect(0, &["down", "--volumes", "--yes"]);
    drop(world);
}

/// The commands that `status` gives for drift.
fn advised_commands(world: &World) -> Vec<String> {
    let status = world.json(&["status"]);
    let drift = status["drift"].as_array().unwrap().iter();
    let mut commands: Vec<_> =
        drift.filter_map(|drift| Some(drift["way_out"].as_str()?.to_owned())).collect();
    commands.dedup();
    commands
}

fn differences(edited: &Observation, fresh: &Observation) -> String {
    let only_fresh = fresh.keys().filter(|name| !edited.contains_key(*name));
    let show = |value: Option<&Value>| value.map_or_else(|| "nothing".to_owned(), Value::to_string);
    let lines: Vec<_> = edited
        .keys()
        .chain(only_fresh)
        .filter(|name| edited.get(*name) != fresh.get(*name))
        .map(|name| {
            format!("{name}: {}, but fresh {}", show(edited.get(name)), show(fresh.get(name)))
        })
        .collect();
    lines.join("\n")
}

/// Each direction has a site of its own, so both runs can have the same ports at one time.
fn compare(sample: &Sample, [one, other]: &mut [Site; 2]) {
    let (forward, fresh_before) = one.edited(sample, &sample.before, &sample.after);
    let (backward, fresh_after) = other.edited(sample, &sample.after, &sample.before);

    let changed = differences(&fresh_before, &fresh_after);
    assert!(!sample.is_visible || !changed.is_empty(), "nothing observes this edit");
    assert!(sample.is_visible || changed.is_empty(), "this edit is visible:\n{changed}");

    one.assert_becomes(forward, &fresh_after, "after the edit");
    other.assert_becomes(backward, &fresh_before, "after the reverse edit");
}

/// Compares samples from `queue` until it is empty, and returns the names of those that failed.
fn work(queue: &Mutex<Vec<Sample>>) -> Vec<String> {
    let start = || Some([Site::start()?, Site::start()?]);
    let next = || queue.lock().unwrap().pop();
    let mut failed = Vec::new();
    let mut sites = None;
    while let Some(sample) = next() {
        let Some(mut used) = sites.take().or_else(start) else { break };
        if catch_unwind(AssertUnwindSafe(|| compare(&sample, &mut used))).is_ok() {
            eprintln!("passed: {}", sample.name);
            sites = Some(used);
        } else {
            // The panic is printed above. Its runs may have left something on the sites.
            eprintln!("FAILED: {}", sample.name);
            failed.push(sample.name);
        }
    }
    failed
}

#[test]
fn an_edit_converges_or_shows_as_drift() {
    let mut samples = samples::all();
    match env::var("LEVELHEAD_EDITS").as_deref() {
        Ok("all") => {}
        Ok(parts) => samples.retain(|one| parts.split('|').any(|part| one.name.contains(part))),
        Err(_) => samples.retain(|sample| sample.is_quick),
    }
    assert!(!samples.is_empty(), "LEVELHEAD_EDITS matches no sample");

    if let Some(tool) =
        ["/usr/sbin/dockerd", "/bin/busybox"].iter().find(|tool| !Path::new(tool).exists())
    {
        return skip::missing(tool);
    }
    if Site::start().is_none() {
        return;
    }

    let queue = Mutex::new(samples);
    let failed: Vec<String> = thread::scope(|scope| {
        let workers: Vec<_> = (0..WORKERS).map(|_| scope.spawn(|| work(&queue))).collect();
        workers.into_iter().flat_map(|worker| worker.join().unwrap()).collect()
    });
    assert!(failed.is_empty(), "these edits do not converge:\n{}", failed.join("\n"));
}
