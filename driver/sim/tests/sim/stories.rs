//! Replays the shrunk scripts in `stories/`. Unlike seeds, they outlast changes of the generator.

#![cfg(test)]

use std::fs;

use driver_sim::{Outcome, Script, play};

#[test]
fn saved_scripts_reach_their_situation_and_keep_the_invariants() {
    let folder = fs::read_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/tests/sim/stories")).unwrap();
    let files: Vec<_> = folder.map(|entry| entry.unwrap().path()).collect();
    assert!(!files.is_empty());
    for file in files {
        let script = Script::read(&fs::read_to_string(&file).unwrap()).unwrap();
        let name = file.display();
        assert!(!script.expected.is_empty(), "{name} needs `expect` lines that show its situation");
        let Outcome { trace, broken } = play(&script);
        assert_eq!(broken, None, "{name}:\n{trace}");
        assert_eq!(script.first_missing(&trace), None, "{name} misses its situation:\n{trace}");
    }
}
