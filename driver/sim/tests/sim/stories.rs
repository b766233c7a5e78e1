//! Replays the shrunk scripts in `stories/`. Unlike seeds, they outlast changes of the generator.

#![cfg(test)]

use std::fs;

use driver_sim::{Outcome, Script, play};

/// Declares tests that share the stories among them, so that those run side by side.
macro_rules! parts {
    ($($name:ident),*) => {
        const PARTS: &[&str] = &[$(stringify!($name)),*];
        $(
            #[test]
            fn $name() {
                assert_part(stringify!($name));
            }
        )*
    };
}

parts!(part_1_holds, part_2_holds, part_3_holds, part_4_holds, part_5_holds, part_6_holds);

/// Asserts that each story of one part reaches its situation and keeps the invariants.
fn assert_part(part: &str) {
    let folder = fs::read_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/tests/sim/stories")).unwrap();
    let mut files: Vec<_> = folder.map(|entry| entry.unwrap().path()).collect();
    files.sort();
    assert!(files.len() >= PARTS.len());
    let first = PARTS.iter().position(|name| *name == part).unwrap();
    for file in files.into_iter().skip(first).step_by(PARTS.len()) {
        let script = Script::read(&fs::read_to_string(&file).unwrap()).unwrap();
        let name = file.display();
        assert!(!script.expected.is_empty(), "{name} needs `expect` lines that show its situation");
        let Outcome { trace, broken } = play(&script);
        assert_eq!(broken, None, "{name}:\n{trace}");
        assert_eq!(script.first_missing(&trace), None, "{name} misses its situation:\n{trace}");
    }
}
