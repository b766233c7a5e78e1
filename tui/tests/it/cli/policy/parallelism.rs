//! The limits on concurrent calls, with a provider whose creates do not return.

use std::fs;

use crate::support::world::{World, until_true};

/// Each create adds a line to `creates`, and lasts as long as that file.
const PROGRAM: &str = r#"read -r ask
case $ask in
*'"call":"list-owned"'*) echo '{"ok":{"complete":true,"owned":[]}}' ;;
*'"call":"create-lease"'*) echo >>creates; while [ -e creates ]; do sleep 1; done; exit 1 ;;
*) echo '{"ok":{"present":false}}' ;;
esac"#;

#[test]
fn slow_creates_overlap_up_to_the_limit_of_the_provider_and_of_the_run() {
    for (top, expected) in [("", 40), ("parallelism = 5", 5)] {
        let mut world = World::new(&format!(
            "{top}\n[provider.cloud]\nkind = \"exec\"\nprogram = [\"/bin/sh\", \"slow.sh\"]\n\
             parallelism = 40\nrate_per_second = 1000\nrate_burst = 1000\n\
             [group.vm]\ncount = 45\nprovider = \"cloud\"\nboot.command = [\"serve\"]\n"
        ));
        fs::write(world.dir().join("slow.sh"), PROGRAM).unwrap();
        world.drive();
        let creates = || fs::read(world.dir().join("creates")).map_or(0, |lines| lines.len());
        until_true("the creates overlap", || creates() >= expected);
        let queued = || world.status()["nodes"].to_string().matches("queued: ").count();
        until_true("the others are queued", || queued() == 45 - expected);
        assert_eq!(creates(), expected);
    }
}
