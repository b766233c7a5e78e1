//! Hazards in the text of a file refuse the deploys that they would harm, and nothing else.

use crate::{
    cli::backend::account,
    support::world::{World, kill, until_true},
};

fn sleepers(word: &str, other: u32) -> String {
    format!(
        "[group.web]
         boot.command = ['sh', '-c', 'exec sleep 600', '{word}']
         boot.settle = '50ms'
         policy.update.observation = '0s'
         [group.other]
         count = {other}
         boot.command = 'sleep 600'
         boot.settle = '50ms'"
    )
}

#[test]
fn a_misspelt_placeholder_refuses_only_new_nodes_of_its_group() {
    let world = World::new(&sleepers("{dta}", 1));
    assert!(world.expect(0, &["validate"]).err.contains("`up` refuses"));

    let refused = world.expect(71, &["up", "--yes"]);
    assert!(
        refused.err.contains("cluster.toml:5:") && refused.err.contains("`{data}`"),
        "{refused:?}"
    );
    assert!(refused.next().contains("--allow unknown-placeholder"), "{refused:?}");
    world.expect(71, &["up", "--yes", "--force", "--allow", "empty-data"]);
    assert!(world.alive().is_empty());

    // A repair, and a change of another group, need no permission.
    world.expect(0, &["up", "--yes", "--allow", "unknown-placeholder"]);
    let lost = world.pids()["web-0"];
    kill(lost);
    until_true("the node has ended", || {
        world.alive().get("web-0").is_none_or(|pids| !pids.contains(&lost))
    });
    world.write(&sleepers("{dta}", 2));
    world.expect(0, &["up", "--yes"]);

    world.write(&sleepers("{brace}dta}", 2));
    assert!(!world.expect(0, &["validate"]).err.contains("warning"));
    world.expect(0, &["down", "--yes"]);
}

#[test]
fn a_total_budget_needs_a_price() {
    let body = account::file("cloud", "gpu");
    let world = World::new(&format!("{body}[budget]\nmax_total = 5\n"));
    let _account = account::Account::new(&world, "cloud");

    let refused = world.expect(71, &["up", "--yes"]);
    assert!(refused.err.contains("set `max_price` in [provider.cloud]"), "{refused:?}");
    assert!(refused.next().contains("--allow unpriced-budget"), "{refused:?}");
}

#[test]
fn an_unknown_code_is_a_usage_error_that_lists_the_codes() {
    let world = World::new(&sleepers("a", 1));
    let done = world.expect(64, &["up", "--yes", "--allow", "everything"]);
    assert!(done.err.contains("files-left-behind"), "{done:?}");
}
