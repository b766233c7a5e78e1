//! `top` reports the CPU, memory and uptime of containers.

use crate::{
    cli::output::usage::until_busy,
    docker::support::fleet::{Fleet, group, provider},
    support::world::node,
};

#[test]
fn top_measures_containers() {
    let work = r#"["sh", "-c", 'big=$(yes | head -c 32000000); while sleep 0.1; do :; done']"#;
    let file = provider("networks = [\"none\"]")
        + &group("busy", 1, work, "")
        + &group("idle", 1, r#"["sleep", "3600"]"#, "");
    let Some(fleet) = Fleet::new(&file) else { return };
    fleet.world.expect(0, &["up", "FILE", "--yes"]);
    let usage = until_busy(&fleet.world, "busy-0", &[]);
    assert!(node(&usage, "busy-0")["uptime_ms"].is_u64(), "{usage}");
    fleet.ask(fleet.docker.kill_container(&fleet.node("idle-0").id, None)).unwrap();
    let usage = fleet.world.json(&["top", "idle"]);
    assert_eq!(usage["groups"][0]["running"], 0, "{usage}");
}
