//! Logs and exec over the network need grants.

use std::{fs, os::unix::fs::PermissionsExt as _};

use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, DnType, IsCa, KeyPair};
use rustix::process::Signal;

use crate::support::world::{World, ended, free_port, group, send, until_true};

pub(crate) fn write_certificates(world: &World) {
    let mut params = CertificateParams::default();
    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    params.distinguished_name.push(DnType::CommonName, "authority");
    let ca = CertifiedIssuer::self_signed(params, KeyPair::generate().unwrap()).unwrap();
    fs::write(world.dir().join("ca.pem"), ca.pem()).unwrap();
    for name in ["server", "client", "other"] {
        let key = KeyPair::generate().unwrap();
        let params = CertificateParams::new(["127.0.0.1".to_owned()]).unwrap();
        let path = world.dir().join(name);
        fs::write(path.with_extension("pem"), params.signed_by(&key, &ca).unwrap().pem()).unwrap();
        fs::write(path.with_extension("key"), key.serialize_pem()).unwrap();
        fs::set_permissions(path.with_extension("key"), fs::Permissions::from_mode(0o600)).unwrap();
    }
}

#[test]
fn tokens_and_certificates_get_only_their_own_grants() {
    let world = World::new(&group("web", 1, r#"["sleep", "3600"]"#));
    write_certificates(&world);
    let run = |line: &str| world.run(&line.split(' ').collect::<Vec<_>>());
    let add = |name: &str, flags: &str| {
        fs::write(world.dir().join(name), run(&format!("token add {name}{flags}")).out).unwrap();
    };
    add("plain", "");
    add("ada", " --allow exec");
    add("reader", " --read-only --allow logs");
    assert_eq!(run("up --yes").code, 0);
    let address = format!("127.0.0.1:{}", free_port());
    let tls = "--tls-cert server.pem --tls-key server.key --client-ca ca.pem";
    let line = format!("driver --listen {address} {tls}");
    let mut driver = world.spawn("driver", &line.split(' ').collect::<Vec<_>>());
    let remote = |who: &str, verb: &str| {
        run(&format!("--attach https://{address} --ca ca.pem {who} {verb}"))
    };
    let codes =
        |who: &str| ["status", "logs web-0", "exec web true"].map(|it| remote(who, it).code);
    until_true("the driver listens", || remote("--token-file plain", "status").code == 0);

    assert_eq!(codes("--token-file plain"), [0, 71, 71]);
    assert_eq!(codes("--token-file ada"), [0, 71, 0]);
    assert_eq!(codes("--token-file reader"), [0, 0, 71]);
    let crash = group("bad", 1, r#"["sh", "-c", "echo GET /reset/$((6 * 7)); exit 1"]"#);
    world.write(
        &(group("web", 1, r#"["sleep", "3600"]"#)
            + &crash
            + "\n[group.bad.policy.restart]\nwhen = 'never'\n[deploy]\natomic = false"),
    );
    assert_ne!(run("up --yes").code, 0);
    for verb in ["events", "status --json", "explain bad-0"] {
        assert!(remote("--token-file reader", verb).out.contains("GET /reset/42"), "{verb}");
        let shown = remote("--token-file plain", verb).out;
        assert!(shown.contains("GET /...") && !shown.contains("/reset/42"), "{shown}");
    }
    assert_eq!(run("token grant reader --allow exec").code, 65);
    assert_eq!(run("token revoke ada").code, 0);
    add("ada", "");
    assert_eq!(codes("--token-file ada"), [0, 71, 71]);

    let client = "--client-cert client.pem --client-key client.key";
    assert_eq!(codes(client), [0, 71, 71]);
    assert_eq!(run("token grant deploy --cert client.pem --allow logs,exec").code, 0);
    assert_eq!(codes(client), [0, 0, 0]);
    assert_eq!(codes("--client-cert other.pem --client-key other.key"), [0, 71, 71]);
    assert!(run("token list").out.contains("grants: logs, exec (certificate)"));
    assert_eq!(run("token grant deploy --deny exec").code, 0);
    assert_eq!(codes(client), [0, 0, 71]);

    let events = world.events_of("exec", "web-0");
    let who = events.iter().map(|it| it["text"].as_str().unwrap().split(':').next().unwrap());
    assert_eq!(who.collect::<Vec<_>>(), ["token ada", "certificate deploy"]);
    send(&driver, Signal::TERM);
    ended(&mut driver);
}
