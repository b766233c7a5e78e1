//! Maintenance windows on the command line.

use rustix::process::Signal;

use crate::{
    cli::guides::follow,
    support::world::{World, servers, until_true},
};

const PAGE: &str = include_str!("../../../../../docs/concepts/maintenance.md");

/// A window that opens in about twelve hours.
pub(crate) fn closed() -> String {
    let hour = (driver::system_clock()().as_millis() / 3_600_000 + 12) % 24;
    format!(
        "[maintenance]\ntimezone = \"UTC\"\n[[maintenance.window]]\nat = \"{hour}:00\"\nlength = \"1h\"\n"
    )
}

fn assert_has(text: &str, wanted: &str) {
    assert!(text.contains(wanted), "no {wanted:?} in:\n{text}");
}

#[test]
fn the_example_works_and_mistakes_in_it_are_explained() {
    let example = PAGE.split("```").nth(1).unwrap().trim_start_matches("toml");
    let body = format!("{}{example}", servers("web", 1));
    let (world, mut seen) = (World::new(&body), String::new());
    follow(&world, PAGE, |_, text| seen.push_str(text));
    assert_has(&seen, "mon,tue,wed,thu,fri  23:30");
    assert_has(&seen, "no change is deferred");
    for (right, wrong, message) in [
        ("Europe/Berlin", "Europe/Berlim", "unknown time zone `Europe/Berlim`"),
        ("mon-fri", "mon-fry", "is not a day of the week"),
        ("23:30", "24:30", "is not a time of day"),
        ("\"3h\"", "3", "a window cannot be open for 3s"),
        ("[\"restart\"]", "[\"restrat\"]", "did you mean `restart`?"),
        ("[\"restart\"]", "[]", "`allow` is empty"),
    ] {
        world.write(&body.replace(right, wrong));
        assert_has(&world.expect(65, &["validate", "FILE"]).err, message);
    }
}

#[test]
fn changes_are_refused_deferred_cancelled_and_overridden() {
    let windows = closed();
    let mut world = World::new(&format!("{}{windows}", servers("web", 2)));
    world.expect(0, &["up", "--yes", "FILE"]);
    let pids = world.pids();
    let refused = world.expect(71, &["stop", "web", "--yes", "--file", "FILE"]);
    assert_has(&refused.err, "--override-maintenance REASON");

    world.drive();
    world.write(&format!("{}{windows}", servers("web", 1)));
    let deferred = |world: &World| world.status()["maintenance"]["deferred"].clone();
    until_true("the file is deferred", || deferred(&world)["until"].is_u64());
    let line = "the file's change (remove) is deferred until ";
    assert_eq!(world.expect(0, &["status", "FILE"]).out.matches(line).count(), 1);
    assert_has(&world.expect(0, &["explain", "web-1", "--file", "FILE"]).out, line);
    world.end_driver(Signal::TERM);
    world.expect(0, &["maintenance", "cancel", "--file", "FILE"]);
    assert_eq!(deferred(&world)["cancelled"], true);
    assert_eq!(world.pids(), pids);

    world.drive();
    world.expect(71, &["up", "--yes", "FILE"]);
    let plan = world
        .expect(0, &["up", "--dry-run", "--detach", "--override-maintenance", "costs", "FILE"]);
    let next = plan.out.lines().find_map(|line| line.strip_prefix("next: ")).unwrap();
    assert_has(next, "up --detach --override-maintenance=costs --confirm");
    world.expect(0, &["up", "--yes", "--override-maintenance", "it costs too much", "FILE"]);
    assert!(deferred(&world).is_null());
    let events = world.events_of("maintenance", "run");
    assert_eq!(events.len(), 3, "{events:?}");
    assert_has(&format!("{events:?}"), "(remove): it costs too much");
}

#[test]
fn a_ttl_ignores_windows() {
    let web = servers("web", 1).replace("count = 1", "count = 1\nttl = \"1s\"");
    let mut world = World::new(&format!("{web}{}", closed()));
    world.drive();
    until_true("the group is expired and empty", || {
        let status = world.status();
        status["cost"]["next"].is_string() && status["nodes"] == serde_json::json!([])
    });
    assert_eq!(world.status()["maintenance"]["open"], false);
}

#[test]
fn max_total_ignores_windows() {
    let budget = "[budget]\nmax_total = 0.5\n";
    let body = crate::cli::backend::account::file("cloud", "gpu")
        .replace("secrets = true", "max_price = 1000\nsecrets = true");
    let mut world = World::new(&format!("{body}{budget}{}", closed()));
    let account = crate::cli::backend::account::Account::new(&world, "cloud");
    account.set("price", "900");
    world.drive();
    until_true("the run is exhausted and empty", || {
        let status = world.status();
        status["cost"]["exhausted_at"].is_u64() && status["nodes"] == serde_json::json!([])
    });
    assert_eq!(world.status()["maintenance"]["open"], false);
}
