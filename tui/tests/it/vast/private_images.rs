//! Registry logins reach the service, and nothing that is stored or shown.

use std::process::Command;

use serde_json::json;

use super::support::{SLEEPS, Vast, set_secret, shows};

const LOGINS: &str = r#"registries."localhost" = { username = "me", password = "file:pull.key" }"#;

#[test]
fn login_is_sent_only_for_its_registry_and_is_stored_only_privately() {
    let Some(vast) = Vast::start() else { return };
    let world = vast.world();
    let write = |image: &str| {
        let group = format!("{SLEEPS}\nvast.image = \"{image}\"\npolicy.restart.attempts = 1");
        vast.write(&world, LOGINS, &group);
    };
    vast.order(&json!({"logins": {"localhost/me/app": "-u me -p pull-only-right localhost"}}));
    write("localhost/me/app");
    shows(&world, 72, "up --yes", "pull.key");
    assert!(vast.instances().is_empty());
    shows(&world, 0, "down --yes", "converged");

    // The mock quotes a wrong login in the instance's status.
    set_secret(&world, "pull.key", "pull-only-wrong");
    let refused = world.expect(72, &["up", "--yes"]);
    assert!(refused.err.contains("pull access denied"), "{refused:?}");
    assert!(!format!("{refused:?}").contains("pull-only"), "{refused:?}");
    shows(&world, 0, "down --yes", "converged");

    set_secret(&world, "pull.key", "pull-only-right");
    shows(&world, 0, "up --yes", "converged: 1 of 1");
    set_secret(&world, "pull.key", "pull-only-rotated");
    shows(&world, 0, "plan", "No changes");
    write("cuda:12");
    shows(&world, 0, "up --yes", "converged: 1 of 1");
    assert!(vast.live()[0]["order"]["image_login"].is_null());
    let search = ["-rl", "--exclude=node-secrets.json", "pull-only"];
    let found = Command::new("grep").args(search).arg(world.state()).output();
    let found = found.unwrap();
    assert_eq!(found.status.code(), Some(1), "{found:?}");
}
