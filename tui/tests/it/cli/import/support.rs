//! Writes input files, and imports them as a run's config file.

use std::fs;

use crate::support::world::{Done, World};

/// Writes each file into the run's directory.
pub(crate) fn write_files(world: &World, files: &[(&str, &str)]) {
    for (name, text) in files {
        let path = world.dir().join(name);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, text).unwrap();
    }
}

/// Runs `import` with `words`, saves its output with the run's UUID, and validates that.
pub(crate) fn import(world: &World, words: &[&str]) -> Done {
    let done = world.expect(0, &[&["import"], words].concat());
    assert!(!done.err.contains("not valid yet"), "{}", done.err);
    world.write_raw(&format!("uuid = \"{}\"\n{}", world.uuid(), done.out));
    let validated = world.run(&["validate"]);
    assert_eq!(validated.code, 0, "{}{}", done.out, validated.err);
    done
}

/// Asserts that `text` contains each of `parts`.
#[track_caller]
pub(crate) fn assert_has(text: &str, parts: &[&str]) {
    for part in parts {
        assert!(text.contains(part), "`{part}` is not in:\n{text}");
    }
}
