//! Container probes during updates, rollbacks and mass failures.

use serde_json::Value;

use crate::{
    docker::support::fleet::{Fleet, group, provider},
    support::world::until_true,
};

/// `count` servers of `page` that are ready while they serve `/image`. `policy` precedes their
/// probes.
fn servers(count: u32, page: &str, policy: &str) -> String {
    let serve = format!(r#"["httpd", "-f", "-p", "{{port}}", "-h", "{page}"]"#);
    provider("")
        + &group("web", count, &serve, "").replace("settle", "ports = [\"http\"]\nsettle")
        + policy
        + "[group.web.policy.probes]\n\
           readiness = { http = \"/image\", interval = \"100ms\", failures = 3 }\n"
}

/// The rollback starts at the deadline, with no loss of availability.
#[test]
fn update_that_never_becomes_ready_is_rolled_back() {
    let policy = "[group.web.policy.update]\nmax_surge = 1\nprogress_deadline = \"4s\"\n";
    let Some(mut fleet) = Fleet::new(&servers(2, "/etc", policy)) else { return };
    fleet.world.drive();
    fleet.world.until_state("converged");
    let before = fleet.ids();
    fleet.world.write(&servers(2, "/tmp", policy));
    let mut least = 2;
    until_true("the update is rolled back", || {
        least = least.min(fleet.world.status()["ready"].as_u64().unwrap());
        let reported = fleet.world.events_of("update", "group/web");
        reported.iter().any(|event| event["text"].as_str().unwrap().contains("back to"))
    });
    until_true("only the old nodes are left", || {
        fleet.nodes().values().map(Vec::len).sum::<usize>() == 2
    });
    assert_eq!((fleet.ids(), least), (before, 2), "availability never dropped");
    fleet.world.expect(0, &["down", "FILE", "--yes"]);
    fleet.assert_cleaned_up();
}

#[test]
fn recreate_removes_all_old_containers_first() {
    let policy = "[group.web.policy.update]\nmode = \"recreate\"\n";
    let Some(mut fleet) = Fleet::new(&servers(3, "/etc", policy)) else { return };
    fleet.world.drive();
    fleet.world.until_state("converged");
    let before = fleet.ids();
    // Serve the same page with a different command.
    fleet.world.write(&servers(3, "/etc/", policy));
    let is_old = |id: &String| before.values().any(|old| old == id);
    until_true("all are replaced", || {
        let all: Vec<String> = fleet.nodes().into_values().flatten().map(|one| one.id).collect();
        let old = all.iter().filter(|id| is_old(id)).count();
        assert!(old == 0 || old == all.len(), "both at once: {all:?}");
        old == 0 && all.len() == 3
    });
    fleet.world.until_state("converged");
    fleet.world.expect(0, &["down", "FILE", "--yes"]);
    fleet.assert_cleaned_up();
}

/// When too many liveness probes fail at once, the group is held instead. The hold clears when they
/// recover.
#[test]
fn containers_that_fail_together_are_held_and_not_replaced() {
    // A busy engine takes seconds for a command, which must not count as a failure.
    let live = "[group.web.policy.probes]\n\
        liveness = { exec = [\"test\", \"!\", \"-e\", \"/data/broken\"], \
        interval = \"8s\", timeout = \"8s\", failures = 2 }\n";
    let data = tempfile::tempdir().unwrap();
    let options = format!("networks = [\"none\"]\nbinds = [\"{}:/data\"]", data.path().display());
    let file = provider(&options) + &group("web", 5, r#"["sleep", "3600"]"#, "") + live;
    let Some(mut fleet) = Fleet::new(&file) else { return };
    fleet.world.drive();
    fleet.world.until_state("converged");
    let before = fleet.ids();
    std::fs::write(data.path().join("broken"), "").unwrap();
    until_true("the group is held", || {
        fleet.world.status()["holds"].to_string().contains("health.mass")
    });
    std::fs::remove_file(data.path().join("broken")).unwrap();
    until_true("the hold is over", || fleet.world.status()["holds"] == Value::Array(Vec::new()));
    let view = fleet.world.until_state("converged");
    let kept = fleet.ids().into_iter().filter(|(slot, id)| before[slot] == *id).count();
    assert!(kept >= 3, "at most two of five are replaced before the hold: {view}");
    fleet.world.expect(0, &["down", "FILE", "--yes"]);
    fleet.assert_cleaned_up();
}

/// Old nodes keep their own probes, so they stay ready until they are replaced.
#[test]
fn old_nodes_keep_their_probes() {
    let policy = "[group.web.policy.update]\nmax_surge = 1\n";
    let Some(mut fleet) = Fleet::new(&servers(3, "/etc", policy)) else { return };
    fleet.world.drive();
    fleet.world.until_state("converged");
    fleet.world.write(&servers(3, "/", policy).replace("\"/image", "\"/etc/image"));
    until_true("all are replaced", || {
        let view = fleet.world.status();
        assert_eq!(view["ready"], 3, "{view}");
        view["generation"] == 2 && view["state"] == "converged"
    });
}

/// If the update is held instead, commands do not wait for it.
#[test]
fn rollback_restores_the_old_probes() {
    // The update fails on a probe. A short deadline would also apply to the rollback.
    let policy = "[group.web.policy.restart]\nattempts = 1\n[group.web.policy.update]\n";
    let Some(fleet) = Fleet::new(&servers(1, "/etc", "")) else { return };
    fleet.world.expect(0, &["up", "FILE", "--yes"]);
    for (on_failure, ready, holds) in
        [("rollback", 1, &[][..]), ("hold", 0, &["restart.crash-loop", "update.stalled"])]
    {
        let bad = servers(1, "/etc/", &format!("{policy}on_failure = \"{on_failure}\"\n"));
        fleet.world.write(
            &bad.replace("readiness = { http = \"/image\"", "startup = { exec = [\"false\"]"),
        );
        fleet.world.expect(72, &["up", "FILE", "--yes"]);
        let view = fleet.world.status();
        assert_eq!(view["ready"], ready, "{view}");
        let found = view["holds"].as_array().unwrap().iter();
        let mut codes: Vec<_> = found.map(|hold| hold["code"].as_str().unwrap()).collect();
        codes.sort_unstable();
        assert_eq!(codes, holds, "{view}");
    }
}

/// The engine's proxy accepting a connection does not mean that the node listens.
#[test]
fn tcp_probe_passes_only_if_the_node_listens() {
    let web = group("web", 1, r#"["sleep", "3600"]"#, "");
    let file = provider("ports.http = 80")
        + &web.replace("settle", "ports = [\"http\"]\nsettle")
        + "probes.readiness = { tcp = \"http\", interval = \"1s\", failures = 1 }\n";
    let Some(mut fleet) = Fleet::new(&file) else { return };
    fleet.world.drive();
    until_true("it fails", || fleet.world.status()["nodes"].to_string().contains("probe fails"));
    fleet.run_in(&fleet.node("web-0").id, &["httpd", "-f", "-p", "80"]);
    fleet.world.until_state("converged");
}

/// A port number is the container's own port, whether it is published under another number or not at all.
#[test]
fn probe_names_a_container_port_by_number() {
    let server = |name: &str, ports: &str| {
        let serve = r#"["httpd", "-f", "-p", "8087", "-h", "/etc"]"#;
        group(name, 1, serve, "").replace("settle", &format!("ports = [{ports}]\nsettle"))
            + &format!(
                "[group.{name}.policy.probes]\n\
                 readiness = {{ http = \"/image\", port = 8087, interval = \"200ms\" }}\n"
            )
    };
    let file =
        provider("ports.http = 8087") + &server("published", "\"http\"") + &server("private", "");
    let Some(fleet) = Fleet::new(&file) else { return };
    fleet.world.expect(0, &["up", "FILE", "--yes", "--timeout", "60s"]);
    fleet.world.expect(0, &["down", "FILE", "--yes"]);
    fleet.assert_cleaned_up();
}
