//! Mistakes in the declaration of volumes, and the advice for them.

use super::support::run;
use crate::support::world::World;

const PROCESS: &str = "[group.a]\nboot.command = ['true']\n";
const CONTAINER: &str =
    "[provider.box]\nkind = 'docker'\n[group.a]\nprovider = 'box'\nshape.image = 'i'\n";

/// The start of a file, its rest, part of the error, and the edit that the advice asks for.
const ROWS: [(&str, &str, &str, (&str, &str)); 10] = [
    (PROCESS, "boot.volumes = ['d']\n#", "volume `d` is not declared", ("#", "[volume.d]")),
    (PROCESS, "boot.volumes = ['d:/x']\n[volume.d]", "a process cannot mount", (":/x", "")),
    (
        PROCESS,
        "boot.workdir = '{volume:d}/x'\n#\n[volume.d]",
        "does not mount",
        ("#", "boot.volumes = ['d']"),
    ),
    (
        PROCESS,
        "count = 2\nboot.volumes = ['d']\n[volume.d]\n#",
        "2 nodes would write",
        ("#", "access = 'per-slot'"),
    ),
    (
        PROCESS,
        "boot.volumes = ['d']\n[group.b]\nboot.command = ['true']\nboot.volumes = [\"d\"]\n[volume.d]",
        "mount it read-only",
        ("\"d\"", "'d:ro'"),
    ),
    (
        PROCESS,
        "boot.volumes = ['d']\npolicy.update = { max_surge = 1, max_unavailable = 0 }\n[volume.d]",
        "remove `max_surge` and `max_unavailable`",
        ("max_surge = 1, max_unavailable = 0", ""),
    ),
    (
        PROCESS,
        "[volume.d]\nexternal = true\n#",
        "needs the path",
        ("#", "name = '/path/to/directory'"),
    ),
    (
        PROCESS,
        "[provider.e]\nkind = 'exec'\nprogram = ['true']\n[volume.d]\nprovider = 'e'",
        "has no volumes",
        ("provider = 'e'", "provider = 'process'"),
    ),
    (
        CONTAINER,
        "boot.volumes = ['d:/x', 'e:/x/']\n[volume.d]\n[volume.e]",
        "two volumes are mounted at `/x`",
        ("/x/", "/y"),
    ),
    (
        CONTAINER,
        "boot.volumes = ['d:/x']\n[volume.d]\nprovider = 'process'",
        "remove `provider`",
        ("provider = 'process'", ""),
    ),
];

#[test]
fn each_mistake_is_refused_with_advice_that_works() {
    let world = World::new("");
    let write =
        |body: &str| world.write_raw(&format!("run = 'it'\nuuid = '{}'\n{body}\n", world.uuid()));
    for (start, rest, error, (from, to)) in ROWS {
        if start == CONTAINER && !cfg!(feature = "docker") {
            continue;
        }
        write(&format!("{start}{rest}"));
        let refused = run(&world, 65, "validate");
        assert!(refused.err.contains(error), "{rest}: {refused:?}");
        write(&format!("{start}{}", rest.replace(from, to)));
        run(&world, 0, "validate");
    }
}
