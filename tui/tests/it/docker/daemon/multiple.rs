//! One run on several engines, each a provider with its own connection settings.

use std::path::PathBuf;

use crate::{
    docker::support::{
        fleet::{Fleet, group, provider, sleepers},
        private_engine::PrivateEngine,
        tls_proxy::TlsProxy,
    },
    support::world::until,
};

fn two_engines(far: &str) -> String {
    let api = group("api", 2, r#"["sleep", "3600"]"#, "").replace("\"box\"", "\"far\"");
    provider("networks = [\"none\"]")
        + &format!("[provider.far]\nkind = \"docker\"\ninit = true\nnetworks = [\"none\"]\n{far}\n")
        + &group("web", 2, r#"["sleep", "3600"]"#, "")
        + &api
}

/// The second engine requires mutual TLS. `down` leaves nothing on either.
#[test]
fn two_engines_work_as_two_providers() {
    let Some(own) = PrivateEngine::new() else { return };
    let proxy = TlsProxy::open(own.socket());
    let Some(fleet) = Fleet::new(&two_engines(&proxy.options())) else { return };
    let world = &fleet.world;
    world.expect(0, &["up", "FILE", "--yes"]);
    assert_eq!(fleet.ids().into_keys().collect::<Vec<_>>(), ["web-0", "web-1"]);
    assert_eq!(own.running(), 2);
    world.expect(0, &["scale", "api=3", "web=1", "--file", "FILE", "--yes"]);
    assert_eq!((fleet.ids().len(), own.running()), (1, 3));
    world.expect(0, &["down", "FILE", "--yes"]);
    assert_eq!(own.running(), 0);
    fleet.assert_cleaned_up();
}

/// Nothing is concluded about that engine's nodes, and the other engine keeps working.
#[test]
fn engine_with_an_untrusted_certificate_is_not_used() {
    let Some(mut fleet) = Fleet::new("") else { return };
    let proxies = [(); 2].map(|()| TlsProxy::open(PathBuf::from("/var/run/docker.sock")));
    let port = |proxy: &TlsProxy| proxy.address.port().to_string();
    // The first proxy's address with the second one's certificates.
    let wrong = proxies[1].options().replacen(&port(&proxies[1]), &port(&proxies[0]), 1);
    fleet.world.write(&two_engines(&wrong));
    fleet.world.drive();
    let trouble = until("the provider error is reported", || {
        let view = fleet.world.status();
        let far = view["providers"].as_array()?.iter().find(|one| one["name"] == "far")?.clone();
        far["trouble"].as_str().map(str::to_owned)
    });
    assert!(trouble.contains("certificate"), "{trouble}");
    until("the file is refused, because it creates nodes on that engine", || {
        let problem = fleet.world.status()["file"].to_string();
        problem.contains("provider `far`, which cannot be listed").then_some(())
    });
    assert_eq!(fleet.nodes().len(), 0);
    // Restore the connection, so that the run can be taken down.
    fleet.world.write(&two_engines(&proxies[0].options()));
    fleet.world.end_driver(rustix::process::Signal::TERM);
    fleet.world.expect(0, &["down", "FILE", "--yes"]);
    fleet.assert_cleaned_up();
}

/// Without a configured host, the provider uses `DOCKER_HOST` and `DOCKER_CERT_PATH`.
#[test]
fn environment_selects_the_engine_and_certificates() {
    let Some(own) = PrivateEngine::new() else { return };
    let proxy = TlsProxy::open(own.socket());
    let Some(fleet) = Fleet::new(&sleepers(2)) else { return };
    let run = |words: &[&str]| {
        let mut command = fleet.world.command(words);
        command.env("DOCKER_HOST", format!("tcp://{}", proxy.address));
        let done = command.env("DOCKER_CERT_PATH", proxy.certificates()).output().unwrap();
        assert!(done.status.success(), "{words:?}: {}", String::from_utf8_lossy(&done.stderr));
    };
    run(&["up", "FILE", "--yes"]);
    assert_eq!((own.running(), fleet.nodes().len()), (2, 0));
    run(&["down", "FILE", "--yes"]);
    assert_eq!(own.running(), 0);
}
