//! Copies of a volume that changes while it is read.

use std::fs;

use super::support::{directory, run};
use crate::support::world::{World, until_true};

const SCHEDULE: &str = "schedule = '0 0 29 2 *', to = 'archives'";

/// A run whose node appends to a file without a pause. `volume` and `rest` follow the volume and the group.
fn busy(volume: &str, rest: &str) -> World {
    let world = World::new(&format!(
        "[volume.data]\n{volume}\n[group.db]\nboot.volumes = ['data']\nboot.settle = '50ms'\n\
         boot.workdir = '{{volume:data}}'\n\
         boot.command = ['sh', '-c', 'while :; do echo >> a-log; sleep 0.001; done']\n{rest}"
    ));
    run(&world, 0, "up --yes");
    let dir = directory(&world, "data");
    until_true("the node writes", || dir.join("a-log").exists());

    // The copy has to last for longer than the writer ever waits for a processor.
    fs::write(dir.join("ballast"), vec![7; 64 << 20]).unwrap();
    world
}

#[test]
fn busy_volume_is_copied_again_with_its_writer_stopped() {
    let before = "before = ['sh', '-c', 'echo >> {volume:data}/dumps']";
    let world = busy(&format!("backup = {{ {SCHEDULE}, {before} }}"), "");
    for line in ["volume snapshot data", "volume backup data data.tar", "volume backup data"] {
        let done = run(&world, 0, line);
        assert!(done.err.contains("stopping db-0") && !done.err.contains("warning"), "{done:?}");
    }
    assert_eq!(fs::read(directory(&world, "data").join("dumps")).unwrap(), b"\n\n");
    assert_eq!(world.status()["ready"], 1);
}

#[test]
fn stop_false_leaves_the_writer_running() {
    let world = busy(&format!("backup = {{ {SCHEDULE}, stop = false }}"), "");
    for line in ["volume snapshot data", "volume backup data"] {
        assert_eq!(run(&world, 0, line).err, "");
    }
}

#[test]
fn copy_fails_if_a_guardrail_forbids_the_stop() {
    let world = busy("", "[[guardrail]]\nreason = 'It serves.'\ndeny = ['stop']\n");
    let failed = run(&world, 71, "volume backup data data.tar");
    assert!(failed.err.contains("may not be stopped"), "{failed:?}");
    assert!(!world.dir().join("data.tar").exists());
}
