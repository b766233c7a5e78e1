//! Moves the driver.

use std::fs;

use super::support::{Checkout, WEB, accepted, assert_has, home, lines};
use crate::{ssh::support::Rig, support::world::until_true};

const SERVICE: &str = r#"
[group.api]
provider = "own"
boot.command = ["{levelhead}", "node", "--port", "{port}"]
boot.ports = ["http"]
boot.settle = "50ms"
[service.api]
listen = "127.0.0.1:7100"
domains = ["shop.test"]
tls = { cert = "tls/site.crt", key = "./tls/site.key" }
[ingress]
http = "127.0.0.1:7180"
https = "127.0.0.1:7143"
"#;
const CERTIFICATE: &str = "mkdir tls; openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 \
    -nodes -subj /CN=shop.test -addext subjectAltName=DNS:shop.test -keyout tls/site.key -out tls/site.crt";

#[test]
fn the_driver_moves_to_a_server_to_another_and_back_without_touching_a_node() {
    let Some(rig) = Rig::start(2) else { return };
    let ada = Checkout::new(&rig, "ada");
    let body = format!("{WEB}{SERVICE}[volume.data]\nprovider = 'own'\nhost = '10.77.0.11'\n");
    ada.declare(&rig, None, &body);
    ada.expect(0, &format!("{CERTIFICATE} && levelhead up -d --yes"));
    ada.write("app/version", "2");
    ada.expect(0, "levelhead up --yes");
    let (nodes, trusted) = (ada.nodes(), rig.dir().join("trusted.crt"));
    fs::copy(ada.path("tls/site.crt"), &trusted).unwrap();
    // Whether a machine has the service, and whether it has the ingress.
    let serves = |host| {
        let prefix = rig.prefix(host).join(" ");
        let curl = format!("{prefix} curl -sf -m 5 --noproxy '*' --cacert {}", trusted.display());
        let url = "--resolve shop.test:7143:127.0.0.1 https://shop.test:7143/";
        let has_ingress = ada.shell(&format!("{curl} {url}")).output().unwrap().status.success();
        [rig.get(host, "127.0.0.1:7100").contains("api-0"), has_ingress]
    };

    ada.expect(0, "levelhead volume snapshot data");
    ada.declare(&rig, Some(1), &body);
    assert_has(
        &ada.expect(71, "levelhead up").err,
        &["from this machine to root@10.77.0.11", "1 snapshot(s) of volume `data`"],
    );
    ada.expect(0, "levelhead up --yes");
    assert_eq!((ada.driver_host(&rig), accepted(&rig, 2)), (Some(1), vec![vec![1]; 2]));
    until_true("the server has the service", || serves(Some(1)) == [true; 2]);
    assert_eq!((serves(None), rig.tunnel_ports()), ([false; 2], 0));
    assert!(home(&rig, 1).join("project/tls/site.key").exists());

    // This checkout has never seen the first server.
    let bob = ada.copy_for("bob");
    // The hosts share this machine's files, so the driver must not find these.
    fs::remove_dir_all(ada.path("tls")).unwrap();
    bob.declare(&rig, Some(2), &body);
    bob.expect(
        0,
        "levelhead up --yes && mv tls hidden && levelhead driver --stop && levelhead driver -d",
    );
    until_true("the next server has the service", || serves(Some(2)) == [true; 2]);
    assert_eq!(serves(Some(1)), [false; 2]);
    bob.expect(0, "mv hidden tls");
    assert_eq!((ada.driver_host(&rig), accepted(&rig, 2)), (Some(2), vec![vec![2]; 2]));
    assert!(lines(&rig, 1, "crontab").is_empty());

    bob.declare(&rig, None, &body);
    bob.expect(0, "levelhead up --yes");
    assert_eq!((bob.driver_host(&rig), accepted(&rig, 2)), (None, vec![vec![]; 2]));
    until_true("this machine has the service", || serves(None) == [true; 2]);
    assert_has(&ada.expect(71, "levelhead status").err, &["has been moved to bob@hub"]);
    assert_eq!(bob.nodes(), nodes);
    bob.expect(0, "levelhead rollback --yes");
    assert_eq!(bob.expect(0, "levelhead exec web-0 -- cat version").out, "1");
}

#[test]
fn a_move_is_refused_for_local_nodes_and_an_interrupted_one_is_undone_or_finished() {
    let Some(rig) = Rig::start(1) else { return };
    let ada = Checkout::new(&rig, "ada");
    let local =
        format!("{WEB}[group.cache]\nboot.command = \"sleep 600\"\nboot.settle = \"50ms\"\n");
    ada.declare(&rig, None, &local);
    ada.expect(0, "levelhead up --yes");
    ada.declare(&rig, Some(1), WEB);
    assert_has(
        &ada.expect(71, "levelhead up --yes").err,
        &["also has cache-0", "levelhead migrate"],
    );
    ada.expect(0, "levelhead rm cache --yes");
    // The server keeps an old journal, as if it had been down at the end of a move from there.
    ada.expect(0, "levelhead up --yes");
    ada.declare(&rig, None, WEB);
    let state = home(&rig, 1).join("state");
    ada.expect(
        0,
        &format!("levelhead up --yes && cp {0}/quarantine/*/journal.db* {0}", state.display()),
    );
    ada.expect(0, "levelhead scale web=3 --yes");
    let nodes = ada.nodes();

    // The server fails at the last step, when the journal has already been closed here.
    let obstacle = home(&rig, 1).join("state/came-from.json");
    let interrupt = || {
        ada.declare(&rig, Some(1), WEB);
        rig.set_program(
            "ssh",
            &format!("mkdir -p {}; exec /usr/bin/ssh \"$@\"", obstacle.display()),
        );
        ada.expect(69, "levelhead up --yes");
        fs::remove_file(rig.dir().join("bin/ssh")).unwrap();
        fs::remove_dir(&obstacle).unwrap();
        assert_has(&ada.expect(71, "levelhead scale web=1 --yes").err, &["is being moved"]);
    };
    interrupt();
    ada.declare(&rig, None, WEB);
    assert_has(
        &ada.expect(0, "levelhead up --yes").err,
        &["No changes: 3 nodes", "in the background"],
    );
    assert_eq!((ada.driver_host(&rig), accepted(&rig, 1)), (None, vec![vec![]]));
    interrupt();
    ada.expect(0, "levelhead up --yes");
    assert_eq!((ada.driver_host(&rig), ada.nodes()), (Some(1), nodes));
}
