//! Choosing and reaching an engine as the `docker` command does.

use std::{fs, path::Path};

use serde_json::json;

use crate::{
    docker::support::{
        fleet::{Fleet, group, provider, sleepers},
        tls_proxy::TlsProxy,
    },
    support::world::World,
};

const SOCKET: &str = "/var/run/docker.sock";
/// The directory of the context `far`: the SHA-256 of its name.
const FAR: &str = "512eea46ceb3921dff4363c7069d89d4964d1d9fccaa0f411851a7aa60a5c868";

/// Runs a command with the docker config directory `docker` of the world. Returns its exit code and all output.
fn run(world: &World, words: &[&str], env: &[(&str, &str)]) -> (i32, String) {
    let mut command = world.command(words);
    command.env_remove("DOCKER_HOST").env("DOCKER_CONFIG", world.dir().join("docker"));
    let done = command.envs(env.iter().copied()).output().unwrap();
    (done.status.code().unwrap(), String::from_utf8([done.stdout, done.stderr].concat()).unwrap())
}

fn copy_certificates(proxy: &TlsProxy, to: &Path) {
    fs::create_dir_all(to).unwrap();
    for name in ["ca.pem", "cert.pem", "key.pem"] {
        fs::copy(proxy.certificates().join(name), to.join(name)).unwrap();
    }
}

/// Does what `docker context create far` and `docker context use far` do.
fn use_context(world: &World, proxy: &TlsProxy) {
    let config = world.dir().join("docker");
    copy_certificates(proxy, &config.join("contexts/tls").join(FAR).join("docker"));
    let meta = config.join("contexts/meta").join(FAR);
    fs::create_dir_all(&meta).unwrap();
    let endpoints = json!({"docker": {"Host": format!("tcp://{}", proxy.address)}});
    fs::write(meta.join("meta.json"), json!({"Endpoints": endpoints}).to_string()).unwrap();
    fs::write(config.join("config.json"), r#"{"currentContext": "far"}"#).unwrap();
}

#[test]
fn current_docker_context_names_the_engine() {
    let Some(fleet) = Fleet::new(&sleepers(1)) else { return };
    let (world, proxy) = (&fleet.world, TlsProxy::open(SOCKET.into()));
    use_context(world, &proxy);
    let doctor = |env: &[(&str, &str)]| run(world, &["doctor"], env).1;
    let far = format!("tcp://{} (docker context `far`)", proxy.address);
    assert!(doctor(&[]).contains(&far), "{}", doctor(&[]));
    assert!(doctor(&[("DOCKER_CONTEXT", "default")]).contains(SOCKET));
    assert!(doctor(&[("DOCKER_HOST", "unix:///a")]).contains("unix:///a (DOCKER_HOST)"));
    let (code, text) = run(world, &["plan", "FILE"], &[("DOCKER_CONTEXT", "typo")]);
    assert!(code != 0 && text.contains("docker context `typo` cannot be read"), "{text}");
    assert_eq!(run(world, &["up", "FILE", "--yes"], &[]).0, 0);
    assert!(doctor(&[]).contains(&far));
    // A state directory from release 0.1 has no marker, and its containers are on the local engine.
    let state = world.json(&["doctor"])["state"].as_str().unwrap().to_owned();
    fs::remove_file(Path::new(&state).join("providers/box/follows-docker-context")).unwrap();
    assert!(doctor(&[]).contains(SOCKET) && doctor(&[]).contains("`far` is not used"));
}

#[test]
fn tls_follows_the_conventions_of_the_docker_command() {
    let Some(fleet) = Fleet::new(&sleepers(1)) else { return };
    let [proxy, other] = [(); 2].map(|()| TlsProxy::open(SOCKET.into()));
    let config = fleet.world.dir().join("docker");
    copy_certificates(&proxy, &config);
    let (host, signer) = (format!("tcp://{}", proxy.address), proxy.certificates().join("ca.pem"));
    let env = [
        ("DOCKER_HOST", host.as_str()),
        ("DOCKER_TLS_VERIFY", "1"),
        ("SSL_CERT_FILE", signer.to_str().unwrap()),
    ];
    let plan = || run(&fleet.world, &["plan", "FILE"], &env).1;
    assert!(plan().contains("image sha256:"), "{}", plan());
    // The system's root certificates are no fallback for a wrong CA.
    fs::copy(other.certificates().join("ca.pem"), config.join("ca.pem")).unwrap();
    assert!(plan().contains("invalid peer certificate"), "{}", plan());
    fs::remove_file(config.join("key.pem")).unwrap();
    assert!(plan().contains("key.pem cannot be read: No such file"), "{}", plan());
}

#[test]
fn probes_of_ports_on_a_remote_loopback_address_are_refused() {
    let remote =
        "host = \"tcp://engine.invalid:2376\"\ntls = { ca = \"a\", cert = \"b\", key = \"c\" }\n";
    let web = group("web", 1, r#"["httpd", "-f", "-p", "{port}"]"#, "");
    let probed = web.clone() + "probes.readiness = { http = \"/\" }\n";
    let refused = World::new(&(provider(remote) + &probed)).expect(65, &["validate"]).err;
    assert!(refused.contains("`publish`"), "{refused}");
    let published = provider(&format!("{remote}publish = \"0.0.0.0\""));
    for file in [provider(remote) + &web, published + &probed] {
        World::new(&file).expect(0, &["validate"]);
    }
}
