//! Replays the shrunk scripts in `stories/`. Unlike seeds, they outlast changes of the generator.

#![cfg(test)]

use std::fs;

use driver_sim::{Script, play};

#[test]
fn invariants_hold_for_saved_scripts() {
    let folder = fs::read_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/tests/sim/stories")).unwrap();
    let files: Vec<_> = folder.map(|entry| entry.unwrap().path()).collect();
    assert!(!files.is_empty());
    for file in files {
        let outcome = play(&Script::read(&fs::read_to_string(&file).unwrap()).unwrap());
        assert_eq!(outcome.broken, None, "{}:\n{}", file.display(), outcome.trace);
    }
}
