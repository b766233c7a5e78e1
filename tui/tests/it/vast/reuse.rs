//! A machine that is paid for serves the next trial, and the next run.

use std::{fs, time::Duration};

use rustix::process::Signal;

use super::support::{Vast, shows};
use crate::support::world::World;

fn read(world: &World, path: &str) -> String {
    fs::read_to_string(world.dir().join(path)).unwrap_or_default()
}

/// The keys of a job whose `boot.install` adds a line to the file `installs`.
fn job(world: &World, script: &str) -> String {
    let dir = world.dir().display();
    fs::create_dir_all(world.dir().join("app")).unwrap();
    fs::write(world.dir().join("app/requirements"), "").unwrap();
    fs::write(world.dir().join("app/run.sh"), script).unwrap();
    format!(
        "kind = 'job'\nboot.source = 'app'\nboot.command = 'sh run.sh {{data}} {{index}} {dir}'\n\
         boot.install = {{ command = ['sh', '-c', 'mkdir env; echo >>{dir}/installs'], \
         inputs = ['requirements'], creates = ['env'] }}\n"
    )
}

/// A trial notes its start, and reports what the other trials have left on its machine.
const TRIAL: &str = "echo $2 >>$3/starts; echo trial $2; test -d env || exit 1\n\
                     find ~ -name 'mark-*' >$1/out/others; touch $1/mark-$2; echo $2 >$1/out/done";
const SWEEP: &str = "count = 6\nat_once = 2\noutputs = 'out'\n[budget]\nmax_per_hour = 2";

#[track_caller]
fn assert_swept(world: &World) {
    for index in 0..6 {
        assert_eq!(read(world, &format!("results/gpu-{index}/done")), format!("{index}\n"));
        assert_eq!(read(world, &format!("results/gpu-{index}/others")), "");
    }
    assert_eq!(read(world, "starts").lines().count(), 6, "{}", read(world, "starts"));
    assert_eq!(world.json(&["orphans", "list"])["orphans"].as_array().unwrap().len(), 0);
}

#[test]
fn six_trials_run_on_two_rentals() {
    let Some(vast) = Vast::start() else { return };
    let world = vast.world();
    let write = |keys: &str| vast.write(&world, "", &(job(&world, TRIAL) + keys));
    write(&SWEEP.replace("at_once = 2", ""));
    assert!(world.run(&["plan"]).err.contains("budget.max_per_hour is"));
    write(SWEEP);
    shows(&world, 0, "up --yes", "goes to the next trial");
    assert_swept(&world);
    assert_eq!((vast.instances().len(), vast.live().len()), (2, 0));
    assert_eq!(read(&world, "installs"), "\n\n");
    for index in 0..6 {
        assert_eq!(
            world.expect(0, &["logs", &format!("gpu-{index}")]).out,
            format!("trial {index}\n")
        );
    }
}

#[test]
fn a_crashed_trial_blocks_no_other_and_a_new_price_repeats_no_completed_one() {
    let Some(vast) = Vast::start() else { return };
    let world = vast.world();
    let script = "echo $2 >>$3/starts; echo $2 >$1/out/done; test $2 != 1 || test -e $3/fixed";
    let keys = "count = 3\nat_once = 1\noutputs = 'out'\nrelease_after = '1h'\n\
                policy.restart.attempts = 1\n";
    vast.write(&world, "", &(job(&world, script) + keys));
    world.expect(72, &["up", "--yes"]);
    assert_eq!(read(&world, "starts"), "0\n1\n2\n");

    fs::write(world.dir().join("fixed"), "").unwrap();
    let file = fs::read_to_string(world.file()).unwrap();
    world.write_raw(&file.replace("max_price = 1", "max_price = 1.5"));
    shows(&world, 0, "up --yes", "2 unchanged");
    assert_eq!((read(&world, "starts"), vast.live().len()), ("0\n1\n2\n1\n".to_owned(), 1));
    world.expect(0, &["down", "--yes"]);
}

#[test]
fn edits_and_crashes_stay_on_one_machine_until_the_job_needs_another() {
    let Some(vast) = Vast::start() else { return };
    let world = vast.world();
    let up = |script: &str, keys: &str, code: i32, wanted: &str| {
        let keys = format!("release_after = '1h'\noutputs = 'out'\n{keys}");
        vast.write(&world, "", &(job(&world, script) + &keys));
        shows(&world, code, "up --yes", wanted);
    };
    up("touch $1/left; echo no such layer; exit 3", "", 72, "no such layer");
    shows(&world, 0, "status", "gpu-0 keeps its machine for");
    world.expect(0, &["exec", "gpu-0", "--", "sh", "-c", "test -e $LEVELHEAD_DATA/left"]);
    up("true", "boot.setup = 'false'", 72, "kept in place of a new rental");
    up("ls $1 >$1/out/seen", "", 0, "kept in place of a new rental");
    assert_eq!(read(&world, "results/gpu-0/seen"), "out\n");
    world.expect(0, &["run", "gpu", "--yes"]);
    assert_eq!((vast.instances().len(), read(&world, "installs")), (1, "\n".to_owned()));

    up("ls $1 >$1/out/seen", "shape.disk = '30G'", 0, "do not run again");
    assert_eq!((vast.instances().len(), vast.live().len()), (1, 0));
    up("exit 0", "shape.disk = '30G'", 0, "converged");
    world.expect(0, &["down", "--yes"]);
    assert_eq!((vast.instances().len(), vast.live().len()), (2, 0));
}

#[test]
fn driver_kills_leave_no_trial_duplicated_billed_or_unfetched() {
    let Some(vast) = Vast::start() else { return };
    let mut kills: u64 =
        std::env::var("LEVELHEAD_DRIVER_KILLS").map_or(5, |count| count.parse().unwrap());
    while kills > 0 {
        let mut world = vast.world();
        let before = vast.instances().len();
        vast.write(&world, "", &(job(&world, TRIAL) + SWEEP));
        world.drive();
        world.expect(0, &["up", "--yes", "--detach"]);
        world.end_driver(Signal::KILL);
        while kills > 0 && (vast.instances().len() == before || !vast.live().is_empty()) {
            world.drive();
            // This spreads the kills over the sweep. Nothing is expected to have happened by then.
            std::thread::sleep(Duration::from_millis(kills * 373 % 1_900));
            world.end_driver(Signal::KILL);
            kills -= 1;
        }
        world.expect(0, &["up", "--yes"]);
        assert_swept(&world);
        assert_eq!((vast.instances().len() - before, vast.live().len()), (2, 0));
        world.expect(0, &["down", "--yes"]);
    }
}
