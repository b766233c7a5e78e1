//! The `[service.NAME]` tables, the placeholders for addresses, and the defaults of a served group.

use std::sync::Arc;

use driver_config::{Source, check};
use driver_sections::ProviderRegistry;
use executor_plugin::ProviderFactory;
use executor_process::ProcessFactory;
use reconciler_core::desired::Probe;

use super::support::{HEAD, checked, problems};

const WEB: &str = "[group.web]\ncount = 1\nboot.command = 'serve'\n";
const PORTS: &str = "boot.ports = { dns = 'auto/udp', http = 'auto' }\n";

fn file(version: u32, body: &str) -> String {
    format!("{}{WEB}{body}\n", HEAD.replace("version = 1", &format!("version = {version}")))
}

#[test]
fn a_service_defaults_to_its_own_group_and_the_first_tcp_port() {
    let rows = [
        ("", "127.0.0.1:0"),
        ("listen = 8080", "127.0.0.1:8080"),
        ("listen = 'localhost:81'", "127.0.0.1:81"),
        ("listen = '*:82'", "[::]:82"),
        ("listen = '[::1]:83'", "[::1]:83"),
    ];
    for (line, listen) in rows {
        let loaded = checked(&file(2, &format!("{PORTS}[service.web]\n{line}"))).unwrap();
        let (_, service) = loaded.shape.services().next().unwrap();
        assert_eq!((service.group.as_str(), service.port.as_str()), ("web", "http"));
        assert_eq!(service.listen.to_string(), listen);
    }
}

#[test]
fn version_2_surges_behind_a_domain_unless_nodes_cannot_overlap() {
    let rows = [
        (2, "boot.ports = ['http']", (1, 0)),
        (2, "boot.ports = ['http']\npolicy.update.max_unavailable = 1", (1, 1)),
        (1, "boot.ports = ['http']", (0, 1)),
        (2, "boot.ports = ['http']\npolicy.update.max_surge = 0", (0, 1)),
        (2, "boot.ports = ['http']\npolicy.update.mode = 'recreate'", (0, 1)),
        (2, "boot.ports = { http = 8080 }", (0, 1)),
        (2, "boot.ports = ['http']\nboot.env.DIR = '{data}'", (0, 1)),
        (2, "boot.ports = ['http']\nboot.workdir = '{data}'", (0, 1)),
        (2, "boot.ports = ['http']\nboot.volumes = ['v']\n[volume.v]", (0, 1)),
        (2, "boot.ports = ['http']\nboot.volumes = ['v']\n[volume.v]\naccess = 'shared'", (1, 0)),
    ];
    let registry = ProviderRegistry::new([Arc::new(ProcessFactory) as Arc<dyn ProviderFactory>]);
    for (version, lines, want) in rows {
        let text = file(version, &format!("{lines}\n[service.web]\ndomains = 'a.test'"));
        let loaded = check(&Source::new("cluster.toml", &text), &registry);
        let loaded = loaded.unwrap_or_else(|error| panic!("{}", error.render(false)));
        let update = &loaded.shape.groups().next().unwrap().policy.update;
        assert_eq!((update.surge(1), update.unavailable(1)), want, "{version}: {lines}");
    }
}

#[test]
fn only_a_group_that_speaks_http_surges_by_default() {
    let rows = [
        ("[service.web]", 0, 0),
        ("policy.probes.readiness.tcp = 'http'\n[service.web]", 0, 0),
        ("policy.probes.readiness.exec = ['ping']\n[service.web]", 0, 0),
        ("policy.probes.startup.http = '/'\n[service.web]", 1, 1),
        ("[service.web]\n[service.site]\ngroup = 'web'\ndomains = 'a.test'", 1, 1),
        ("policy.update.max_surge = 1\n[service.web]", 1, 1),
        ("", 0, 0),
        ("policy.probes.readiness.http = '/'", 0, 1),
    ];
    let registry = ProviderRegistry::new([Arc::new(ProcessFactory) as Arc<dyn ProviderFactory>]);
    for (lines, in_update, in_restart) in rows {
        let text = file(2, &format!("boot.ports = ['http']\n{lines}"));
        let shape = check(&Source::new("cluster.toml", &text), &registry).unwrap().shape;
        let restarted = shape.restarted_rolling(&["web".parse().unwrap()]);

        let surges =
            [shape, restarted].map(|shape| shape.groups().next().unwrap().policy.update.surge(1));
        assert_eq!(surges, [in_update, in_restart], "{lines}");
    }
}

#[test]
fn a_served_group_is_probed_on_its_port_and_keeps_its_revision() {
    let site = "[service.admin]\ngroup = 'web'\n[service.web]\nport = 'b'\ndomains = 'a.test'";
    let rows = [
        (2, "[service.web]", Some("a")),
        (1, "[service.web]", Some("a")),
        (2, "policy.probes.liveness.tcp = 'b'\n[service.web]", Some("a")),
        (2, site, Some("b")),
        (2, "policy.probes.readiness.tcp = 'b'\n[service.web]", None),
        (2, "kind = 'job'\n[service.web]", None),
        (2, "", None),
    ];
    let group = |version, lines: &str| {
        let text = file(version, &format!("boot.ports = ['a', 'b']\n{lines}"));
        Arc::clone(checked(&text).unwrap().shape.groups().next().unwrap())
    };
    for (version, lines, port) in rows {
        let served = group(version, lines);

        let probe = served.policy.probes.readiness.as_deref().filter(|probe| probe.is_implied());
        let wanted = port.map(|port| Probe::of_served_port(port.to_owned()));
        assert_eq!(probe, wanted.as_ref(), "{lines}");
        assert_eq!(served.revision, group(version, "").revision, "{lines}");
    }
}

#[test]
fn a_request_gets_five_minutes_to_drain_unless_the_file_sets_a_limit() {
    let rows = [("", (10, 300)), ("drain = '10s'", (10, 10)), ("drain = '20m'", (1_200, 1_200))];
    for (line, seconds) in rows {
        let loaded = checked(&file(2, &format!("{PORTS}[service.web]\n{line}"))).unwrap();
        let (_, service) = loaded.shape.services().next().unwrap();
        let limits = (service.drain.get() / 1_000, service.drain_limit().get() / 1_000);
        assert_eq!(limits, seconds, "{line}");
    }
}

#[test]
fn a_lone_process_that_stops_first_has_a_short_deadline() {
    let rows = [
        ("[service.web]", 45),
        ("[service.web]\ndomains = 'a.test'", 300),
        ("policy.update.progress_deadline = '5m'\n[service.web]", 300),
        ("policy.probes.startup.tcp = 'http'\n[service.web]", 300),
        ("", 300),
    ];
    let registry = ProviderRegistry::new([Arc::new(ProcessFactory) as Arc<dyn ProviderFactory>]);
    for (lines, seconds) in rows {
        let text = file(2, &format!("boot.ports = ['http']\n{lines}"));
        let shape = check(&Source::new("cluster.toml", &text), &registry).unwrap().shape;

        let update = &shape.groups().next().unwrap().policy.update;
        assert_eq!(update.progress_deadline.get() / 1_000, seconds, "{lines}");
    }
}

#[test]
fn each_mistake_gets_one_error() {
    let rows = [
        ("[service.wbe]", "there is no group `wbe`"),
        ("[service.web]\nport = 'dns'", "has no TCP port `dns`"),
        ("[service.web]\nlisten = 'example:80'", "not a valid address"),
        ("[service.web]\ndrain = '2h'", "at most 1h"),
        ("[service.web]\nlisten = 81\n[service.b]\ngroup = 'web'\nlisten = '*:81'", "port 81"),
        ("boot.env.A = '{service:db.host}'", "names a service that is not declared"),
        ("boot.env.A = '{service:web.url}'\n[service.web]", "is not a placeholder"),
        ("policy.hooks.pre_stop.command = ['a', '{nodes:db}']", "a group that is not declared"),
        ("boot.env.A = '{nodes:web.raft}'", "has no port `raft`"),
        ("boot.env.A = '{data}'\npolicy.update.max_surge = 1", "cannot surge"),
    ];
    for (lines, message) in rows {
        let found = problems(&file(2, &format!("{PORTS}{lines}")));
        assert!(found.len() == 1 && found[0].message.contains(message), "{lines}: {found:?}");
    }
    assert_eq!(problems(&file(1, "boot.env.A = '{service:a.b}'")).len(), 0, "text in 0.1");
}
