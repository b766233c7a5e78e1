//! Runs the site tutorial on three hosts, and breaks them under load while the laptop is offline.
//!
//! The hub is the laptop. The fourth host is the internet, with the authority and the clients.

use std::fs;

use super::support::{APP, Authority, Load, sh};
use crate::{
    cli::guides::{blocks, section},
    ssh::{driver_host::support::Checkout, support::Rig},
    support::{
        page::Page,
        processes::workload_pids,
        world::{kill, until_true},
    },
};

const GUIDE: &str = include_str!("../../../../../docs/guides/site.md");
const INTERNET: Option<usize> = Some(4);
/// Each page shows this counter, which is on the one host that does not reboot.
const COUNTER: &str = r#"
[volume.data]
host = "web3"
[service.db]
[group.db]
provider = "servers"
boot.command = "redis-server --bind 127.0.0.1 --port {port} --dir {volume:data} --appendonly yes"
boot.volumes = ["data"]
policy.probes.readiness = { exec = "redis-cli -e -p {port} ping", interval = "1s" }
"#;
const DIGEST: &str =
    "import os\nos.system('psql $DATABASE_URL -l && redis-cli -u redis://$REDIS incr digests')\n";

fn commands(heading: &str) -> Vec<String> {
    let lines = section(GUIDE, heading).lines().filter_map(|line| line.strip_prefix("$ "));
    lines.map(str::to_owned).collect()
}

fn edit(checkout: &Checkout, name: &str, change: impl FnOnce(String) -> String) {
    checkout.write(name, &change(fs::read_to_string(checkout.path(name)).unwrap()));
}

/// The page at a host, whatever the state of its certificate.
fn page(rig: &Rig, host: usize) -> String {
    sh(
        rig,
        INTERNET,
        &format!(
            "curl -sSk -m 30 --resolve shop.test:443:{} https://shop.test/",
            Rig::address(host)
        ),
    )
}

/// How often the scheduled job has run.
fn digests(rig: &Rig) -> u32 {
    let page = page(rig, 3);
    page.rsplit(':').next().unwrap().parse().unwrap_or_else(|_| panic!("{page}"))
}

/// Follows the guide until the site has its database, and returns the run's UUID.
fn deploy(rig: &Rig, authority: &Authority, ada: &Checkout, guide: &mut Page) -> String {
    ada.write("Procfile", blocks(GUIDE, "text")[0]);
    ada.write("app.py", APP);
    ada.expect(0, &commands("Prepare the project")[0]);
    let [init, setup, up] = commands("Deploy").try_into().unwrap();
    let own_domain = init.replace("notes.example.com", "shop.test");
    guide.check(&init, &ada.expect(0, &format!("{own_domain} 2>&1")).out);
    for line in [&up, "levelhead doctor"] {
        let said = ada.expect(69, line).err;
        assert!(
            said.matches("may not listen on port 80").count() == 3 && said.contains(&setup),
            "{said}"
        );
    }
    assert!(ada.expect(71, &setup).err.contains("/etc/sysctl.d/levelhead.conf"));
    // The hosts share this machine's /etc, so root makes only the setting itself.
    (1..=3)
        .for_each(|host| drop(rig.on_host(host, "sysctl net.ipv4.ip_unprivileged_port_start=80")));
    ada.expect(0, &setup);
    fs::copy(rig.dir().join("ca.pem"), ada.path("ca.pem")).unwrap();
    let acme = authority.key().replace(&format!("{}/", rig.dir().display()), "");
    edit(ada, "cluster.toml", |text| text.replace("[ingress]\n", &format!("[ingress]\n{acme}")));
    let said = ada.follow(guide, &up);
    assert!(said.contains("https://shop.test (certificate until"), "{said}");
    assert!(!said.contains("tunnels"), "{said}");

    let more = blocks(GUIDE, "toml")[0].replace("30 2 * * *", "*/3 * * * * *") + COUNTER;
    ada.write("digest.py", DIGEST);
    let uses = "[template.app]\nboot.env.REDIS = \"{service:db}\"";
    edit(ada, "cluster.toml", |text| text.replace("[template.app]", uses) + &more);
    for line in commands("Add a database and a nightly job") {
        ada.expect(0, &line);
    }
    ada.json("levelhead status")["uuid"].as_str().unwrap().to_owned()
}

fn break_things(rig: &mut Rig, authority: &Authority, load: &mut Load, run: &str) {
    let web = |slot: &str| workload_pids(run).remove(slot).unwrap_or_default();
    let (serial, crashed) = (authority.serial(rig, &Rig::address(2)), web("web-1"));
    crashed.iter().copied().for_each(kill);
    until_true("the node is back", || web("web-1").iter().any(|pid| !crashed.contains(pid)));
    until_true("the certificate is renewed", || authority.serial(rig, &Rig::address(2)) != serial);
    for host in [2, 1] {
        load.set(&Rig::address(host), false);
        rig.reboot(host);
        until_true("the host serves every node again", || {
            let pages: Vec<_> = (0..6).map(|_| page(rig, host)).collect();
            ["web-0", "web-1", "web-2"].iter().all(|slot| pages.iter().any(|it| it.contains(slot)))
        });
        load.set(&Rig::address(host), true);
    }
    let fired = digests(rig);
    until_true("the job fires", || digests(rig) > fired);
}

/// Prints the state of the run if the test fails.
struct Witness(std::process::Command);

impl Drop for Witness {
    fn drop(&mut self) {
        if let Some(Ok(output)) = std::thread::panicking().then(|| self.0.output()) {
            eprintln!("{}", String::from_utf8_lossy(&[output.stdout, output.stderr].concat()));
        }
    }
}

#[test]
fn site_stays_up_without_the_laptop_and_a_colleague_deploys_it() {
    let Some(mut rig) = Rig::start(4) else { return };
    let Some(authority) = Authority::start(&rig, INTERNET, 45) else { return };
    authority.point_names_to(&rig, &Rig::address(3));
    (1..=3).for_each(|host| rig.add_user(host));
    let ada = Checkout::new(&rig, "ada");
    ada.know_host_names(&rig);
    let mut guide = Page::open("site");
    guide.allow_any_order();
    guide.alias("shop.test", "notes.example.com");
    guide.alias("ada@hub", "me@home");
    guide.alias("bob@hub", "me@home");
    ada.hide_paths(&rig, &mut guide);
    let report = "ip addr add 10.77.0.1/24 dev br0; levelhead status; levelhead events --limit 60";
    let _witness = Witness(ada.shell(report));
    let run = deploy(&rig, &authority, &ada, &mut guide);

    let mut load = authority.load(&rig, &[1, 2, 3].map(Rig::address));
    sh(&rig, None, "ip addr del 10.77.0.1/24 dev br0");
    break_things(&mut rig, &authority, &mut load, &run);
    sh(&rig, None, "ip addr add 10.77.0.1/24 dev br0");

    let bob = ada.copy_for("bob");
    bob.know_host_names(&rig);
    bob.hide_paths(&rig, &mut guide);
    edit(&bob, "app.py", |text| text.replace("hello", "newer"));
    let [up, requests, history, rollback] =
        commands("Ship a change, and take it back").try_into().unwrap();
    bob.follow(&mut guide, &up);
    assert!(page(&rig, 1).contains("newer"));
    assert_eq!(bob.follow(&mut guide, &requests).matches("GET shop.test/").count(), 5);
    assert!(bob.follow(&mut guide, &history).contains("bob@"));
    bob.follow(&mut guide, &rollback);
    assert!(page(&rig, 1).contains("hello"));
    load.finish();
    let secret = bob.expect(0, "levelhead exec web-1 -- printenv SECRET_KEY");
    assert_eq!(secret.out, "replace-with-your-own\n");
    for line in commands("Back it up") {
        bob.expect(0, &line);
    }
    bob.expect(0, "tar -tf ~/data.tar | grep PG_VERSION && test -s ~/journal.db");
    bob.expect(0, &commands("Take it down")[0]);
    assert!(workload_pids(&run).is_empty());
    guide.finish();
}
