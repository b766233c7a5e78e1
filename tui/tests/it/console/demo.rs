//! The README's first command, with the binary of the tests.

use std::fs;

use super::tmux::Terminal;
use crate::support::{
    processes::mentioning,
    world::{World, until_true},
};

#[test]
fn the_demo_leaves_nothing_after_a_quit_or_a_closed_terminal() {
    for quits in [true, false] {
        let world = World::new("");
        let Some(terminal) = Terminal::open(&world, 120, 36) else { return };
        let scratch = world.dir().join("t");
        fs::create_dir(&scratch).unwrap();
        let script = concat!(env!("CARGO_MANIFEST_DIR"), "/../examples/demo.sh");
        let binary = env!("CARGO_BIN_EXE_levelhead");
        terminal.enter(&format!(
            "HOME=$PWD/t TMPDIR=$PWD/t LEVELHEAD_FILE=$PWD/cluster.toml {script} {binary}; \
             echo ended=$?"
        ));
        terminal.shows(&["CONVERGED", "5 of 5 nodes ready"]);
        assert!(mentioning(&scratch).len() > 5);
        if quits {
            terminal.leave();
        }
        drop(terminal);
        until_true("the demo's processes have ended", || mentioning(&scratch).is_empty());
        assert_eq!(fs::read_dir(&scratch).unwrap().count(), 0);
    }
}
