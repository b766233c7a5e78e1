//! Agents as process 1 of a container.

use bollard::{
    Docker,
    models::{NetworkConnectRequest, NetworkCreateRequest, NetworkDisconnectRequest},
    query_parameters::{InspectContainerOptions, InspectNetworkOptions, RestartContainerOptions},
};
use rustix::process::Signal;
use tokio::runtime::Runtime;

use crate::{
    docker::{
        engine::engine,
        support::fleet::{Fleet, group, provider},
    },
    support::world::{node, until, until_true},
};

pub(crate) const JOIN: &str = "join = { mode = \"agent\" }";

/// A Docker network that is removed on drop.
pub(crate) struct Network {
    docker: Docker,
    runtime: Runtime,
    pub(crate) name: String,
}

impl Network {
    /// Creates a network, and returns it with the host's address on it.
    pub(crate) fn new() -> Option<(Self, String)> {
        let runtime = Runtime::new().unwrap();
        let docker = runtime.block_on(engine())?;
        let name = format!("levelhead-test-{}", uuid::Uuid::new_v4());
        let request = NetworkCreateRequest { name: name.clone(), ..Default::default() };
        runtime.block_on(docker.create_network(request)).unwrap();
        let network = Self { docker, runtime, name };
        let seen = network.docker.inspect_network(&network.name, None::<InspectNetworkOptions>);
        let seen = network.runtime.block_on(seen).unwrap();
        let config = seen.ipam.unwrap().config.unwrap().remove(0);
        Some((network, config.gateway.unwrap()))
    }

    pub(crate) fn cut(&self, container: &str) {
        let container = container.to_owned();
        let request = NetworkDisconnectRequest { container, force: Some(true) };
        self.runtime.block_on(self.docker.disconnect_network(&self.name, request)).unwrap();
    }

    fn reconnect(&self, container: &str) {
        let container = container.to_owned();
        let request = NetworkConnectRequest { container, ..Default::default() };
        self.runtime.block_on(self.docker.connect_network(&self.name, request)).unwrap();
    }
}

impl Drop for Network {
    fn drop(&mut self) {
        if let Err(error) = self.runtime.block_on(self.docker.remove_network(&self.name)) {
            eprintln!("the network {} is left: {error}", self.name);
        }
    }
}

/// Writes a config whose nodes reach the host over `network`, with the libraries that the test
/// binary needs.
pub(crate) fn write(fleet: &Fleet, network: &Network, gateway: &str, groups: &str) {
    let libraries =
        "binds = [\"/lib64:/lib64:ro\", \"/lib/x86_64-linux-gnu:/lib/x86_64-linux-gnu:ro\"]";
    let options = format!("networks = [\"{}\"]\n{libraries}", network.name);
    let provider = provider(&options).replace("init = true\n", "");
    let agent = format!("[agent]\nlisten = \"{gateway}:0\"\n");
    fleet.world.write(&(agent + &provider + groups));
}

pub(crate) fn explained(fleet: &Fleet, slot: &str) -> String {
    let reported = fleet.world.expect(0, &["explain", slot, "--file", "FILE"]).out;
    reported.split_whitespace().collect::<Vec<_>>().join(" ")
}

/// The agent is reported as lost and later reconnects. Its node is neither stopped nor replaced.
#[test]
fn network_partition_replaces_no_node() {
    let Some((network, gateway)) = Network::new() else { return };
    let Some(mut fleet) = Fleet::new("") else { return };
    let probe =
        "[group.web.policy.probes]\nreadiness = { exec = [\"true\"], interval = \"200ms\" }\n";
    let web = group("web", 1, r#"["sleep", "3600"]"#, JOIN) + probe;
    write(&fleet, &network, &gateway, &web);
    fleet.world.drive();
    fleet.world.until_state("converged");
    let before = fleet.node("web-0");
    let inspected = fleet.docker.inspect_container(&before.id, None::<InspectContainerOptions>);
    let mut seen = fleet.ask(inspected).unwrap();
    let env = seen.config.as_mut().unwrap().env.take().unwrap();
    let token = env.iter().find_map(|line| line.strip_prefix("LEVELHEAD_AGENT_TOKEN=")).unwrap();
    assert!(!serde_json::to_string(&seen).unwrap().contains(token), "it is elsewhere too");
    network.cut(&before.id);
    until_true("its agent is lost", || explained(&fleet, "web-0").contains("agent lost since"));
    let view = fleet.world.status();
    assert_eq!(
        (&node(&view, "web-0")["ready"], &node(&view, "web-0")["attempt"]),
        (&true.into(), &1.into())
    );
    network.reconnect(&before.id);
    until_true("its agent is back", || !explained(&fleet, "web-0").contains("agent lost since"));
    let after = fleet.node("web-0");
    assert!(after.id == before.id && after.runs, "{after:?}");
    fleet.world.until_written();
    let reported = fleet.world.events_of("agent", "web-0");
    let texts: Vec<_> = reported.iter().map(|event| event["text"].as_str().unwrap()).collect();
    assert!(texts.contains(&"the agent reconnected"), "{texts:?}");
    fleet.world.expect(0, &["down", "FILE", "--yes"]);
}

/// The same agent reports to the next driver.
#[test]
fn agent_survives_a_killed_driver() {
    let Some((network, gateway)) = Network::new() else { return };
    let Some(mut fleet) = Fleet::new("") else { return };
    let probe = "[group.web.policy.probes]\n\
        readiness = { exec = [\"test\", \"!\", \"-e\", \"/tmp/closed\"], interval = \"200ms\" }\n";
    let web = group("web", 1, r#"["sleep", "3600"]"#, JOIN) + probe;
    write(&fleet, &network, &gateway, &web);
    fleet.world.drive();
    fleet.world.until_state("converged");
    let before = fleet.node("web-0");
    fleet.world.end_driver(Signal::KILL);
    assert_eq!(fleet.node("web-0"), before, "it goes on without a driver");
    fleet.world.drive();
    let is_ready = |fleet: &Fleet| node(&fleet.world.status(), "web-0")["ready"] == true;
    fleet.run_in(&before.id, &["touch", "/tmp/closed"]);
    until_true("the next driver sees it as not ready", || !is_ready(&fleet));
    fleet.run_in(&before.id, &["rm", "/tmp/closed"]);
    until_true("it is ready again", || is_ready(&fleet));
    assert_eq!(fleet.node("web-0"), before);
    assert_eq!(node(&fleet.world.status(), "web-0")["attempt"], 1);
    fleet.world.expect(0, &["down", "FILE", "--yes"]);
    fleet.assert_cleaned_up();
}

/// The node's ports are unreachable from outside its network.
#[test]
fn agent_probes_inside_its_container() {
    let Some((network, gateway)) = Network::new() else { return };
    let Some(mut fleet) = Fleet::new("") else { return };
    let serve = r#"["sh", "-c", "until [ -e /tmp/begun ]; do sleep 0.1; done; exec httpd -f -p {port} -h /etc"]"#;
    let web = group("web", 1, serve, JOIN).replace("settle", "ports = [\"http\"]\nsettle")
        + "[group.web.policy.probes]\n\
           startup = { tcp = \"http\", interval = \"500ms\", failures = 100 }\n\
           readiness = { http = \"/image\", interval = \"100ms\" }\n";
    write(&fleet, &network, &gateway, &web);
    let file = std::fs::read_to_string(fleet.world.file()).unwrap();
    fleet.world.write_raw(&file.replacen("networks", "ports.http = 80\nnetworks", 1));
    fleet.world.drive();
    let waits = |fleet: &Fleet, what: &str| {
        let view = fleet.world.status();
        node(&view, "web-0")["reason"].as_str().is_some_and(|why| why.contains(what))
    };
    until_true("its startup probe fails", || waits(&fleet, "startup probe"));
    let id = fleet.node("web-0").id;
    fleet.run_in(&id, &["touch", "/tmp/begun"]);
    fleet.world.until_state("converged");
    assert_eq!(fleet.node("web-0").id, id);
    fleet.world.expect(0, &["down", "FILE", "--yes"]);
    fleet.assert_cleaned_up();
}

/// The restarted agent presents a used token, starts nothing and exits with 71.
#[test]
fn manually_restarted_agent_is_rejected() {
    let Some((network, gateway)) = Network::new() else { return };
    let Some(mut fleet) = Fleet::new("") else { return };
    // A job with an unknown exit status is held, which keeps its container for inspection.
    let job = group("job", 1, r#"["sleep", "3600"]"#, &format!("kind = \"job\"\n{JOIN}"));
    write(&fleet, &network, &gateway, &job);
    fleet.world.drive();
    let runs = |fleet: &Fleet| {
        let view = fleet.world.status();
        node(&view, "job-0")["reason"]
            .as_str()
            .is_some_and(|why| why.contains("job is still running"))
    };
    until_true("the job runs", || runs(&fleet));
    let id = fleet.node("job-0").id;
    fleet.world.end_driver(Signal::KILL);
    let at_once = RestartContainerOptions { signal: None, t: Some(0) };
    fleet.ask(fleet.docker.restart_container(&id, Some(at_once))).unwrap();
    fleet.world.drive();
    let code = until("its agent has ended", || {
        let seen = fleet.docker.inspect_container(&id, None::<InspectContainerOptions>);
        let state = fleet.ask(seen).unwrap().state.unwrap();
        state.exit_code.filter(|_| state.running == Some(false))
    });
    assert_eq!(code, 71);
    let view = fleet.world.status();
    assert_eq!(node(&view, "job-0")["attempt"], 1, "{view}");
    fleet.world.expect(0, &["down", "FILE", "--yes"]);
    fleet.assert_cleaned_up();
}

#[test]
fn agent_reaps_orphans_and_reports_the_exit() {
    let Some((network, gateway)) = Network::new() else { return };
    let Some(fleet) = Fleet::new("") else { return };
    let script = "(sh -c 'sleep 0.1 & sleep 0.1 & sleep 0.1 &'); sleep 1; \
                  [ $(cat /proc/1/comm) = .levelhead-agen ] || exit 8; \
                  grep -l 'State:.Z' /proc/[0-9]*/status && exit 9; exit 0";
    let job = group(
        "job",
        1,
        &format!("[\"sh\", \"-c\", {script:?}]"),
        &format!("kind = \"job\"\n{JOIN}"),
    );
    write(&fleet, &network, &gateway, &job);
    fleet.world.expect(0, &["up", "FILE", "--yes"]);
    until_true("it is completed", || {
        let view = fleet.world.status();
        node(&view, "job-0")["reason"].as_str().is_some_and(|why| why.contains("completed"))
    });
    assert_eq!(node(&fleet.world.status(), "job-0")["attempt"], 1);
    fleet.world.expect(0, &["down", "FILE", "--yes"]);
    fleet.assert_cleaned_up();
}

/// With the agent paused too, the driver runs the liveness probe itself.
#[test]
fn paused_container_is_replaced() {
    let Some((network, gateway)) = Network::new() else { return };
    let Some(mut fleet) = Fleet::new("") else { return };
    let web = group("web", 1, r#"["sleep", "3600"]"#, JOIN)
        + "probes.liveness = { exec = [\"true\"], interval = \"1s\", failures = 2 }\n";
    write(&fleet, &network, &gateway, &web);
    fleet.world.drive();
    fleet.world.until_state("converged");
    let first = fleet.node("web-0").id;
    fleet.ask(fleet.docker.pause_container(&first)).unwrap();
    fleet.until_replaced("web-0", &first);
}
