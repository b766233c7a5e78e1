//! Follows `docs/guides/move-to-kubernetes.md` under load, from an SSH host with a database to the
//! cluster.

use std::{
    collections::BTreeSet,
    fs,
    process::Command,
    sync::{Arc, Mutex},
    thread,
    time::Duration,
};

use super::{
    mixed::join_networks,
    support::{POD, alone_in_cluster, world, write},
};
use crate::{
    cli::guides::follow,
    ssh::support::Rig,
    support::{
        page::Page,
        world::{World, until_true},
    },
};

/// The image has no `postgres`, so the Pods take this machine's.
const PROGRAMS: &str = "boot.mounts = ['/usr:/usr:ro', '/lib:/lib:ro', '/lib64:/lib64:ro', '/etc/passwd:/etc/passwd:ro']";

fn database(name: &str, place: &str) -> String {
    format!(
        r#"[volume.{name}]
[service.{name}]
[group.{name}]
{place}
boot.user = "65534"
boot.volumes = ["{name}"]
boot.ports = ["sql"]
policy.probes.readiness = {{ tcp = "sql", interval = "1s" }}
boot.command = ["/bin/busybox", "sh", "-ec", '''
export PGDATA={{volume:{name}}}/pg; cd /usr/lib/postgresql/*/bin
if [ ! -e $PGDATA ]; then
  ./initdb -N -A trust -U app --locale C; echo 'host all all all trust' >>$PGDATA/pg_hba.conf
  echo 'create table orders (n int)' | ./postgres --single postgres
fi
exec ./postgres -h '*' -k '' -p {{port}}''']
"#
    )
}

/// Each request stores its number, and gets all numbers so far.
fn web(place: &str, database: &str, service: &str) -> String {
    format!(
        r#"[service.web]
domains = ["shop.test"]
tls = false
{service}
[group.web]
{place}
count = 2
boot.ports = ["http"]
boot.env.DB = "postgres://app@{{service:{database}}}/postgres"
policy.probes.readiness = {{ http = "/", interval = "1s" }}
policy.update.observation = "1s"
boot.command = ["/bin/busybox", "sh", "-ec", '''
test -z "$BROKEN"; cd $(mktemp -d); mkdir cgi-bin; echo $PAGE >index.html
cat >cgi-bin/order <<'END'
#!/bin/sh
rows=$(/usr/lib/postgresql/*/bin/psql -qAt $DB -c "insert into orders values ($QUERY_STRING); select n from orders") || echo Status: 500 Failed
echo; echo $rows
END
chmod +x cgi-bin/order; exec /bin/busybox httpd -f -p {{port}}''']
"#
    )
}

fn get(address: &str, path: &str) -> Result<String, String> {
    let done = Command::new("curl")
        .args(["-fsS", "-m", "30", "-H", "Host: shop.test", &format!("http://{address}/{path}")])
        .output()
        .unwrap();
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).trim().to_owned();
    if done.status.success() { Ok(text(&done.stdout)) } else { Err(text(&done.stderr)) }
}

#[derive(Default)]
struct Visitors {
    /// It stands for the DNS record.
    address: String,
    acknowledged: BTreeSet<String>,
    failures: Vec<String>,
}

fn start_visitors(address: &str) -> Arc<Mutex<Visitors>> {
    let visitors =
        Arc::new(Mutex::new(Visitors { address: address.to_owned(), ..Visitors::default() }));
    let weak = Arc::downgrade(&visitors);
    thread::spawn(move || {
        for number in 1..u32::MAX {
            thread::sleep(Duration::from_millis(100));
            let Some(visitors) = weak.upgrade() else { return };
            let mut visitors = visitors.lock().unwrap();
            match get(&visitors.address, &format!("cgi-bin/order?{number}")) {
                Ok(_) => drop(visitors.acknowledged.insert(number.to_string())),
                Err(why) => visitors.failures.push(why),
            }
        }
    });
    visitors
}

/// Routes between the host and the cluster. Returns a checkout with a kubeconfig.
fn checkout(rig: &Rig) -> World {
    join_networks(rig);
    rig.on_host(1, "ip route add 10.78.0.0/15 via 10.77.0.2");
    let world = world("");
    fs::copy(std::env::var("KUBECONFIG").unwrap(), world.dir().join("kubeconfig")).unwrap();
    world
}

#[test]
fn a_live_site_moves_to_the_cluster() {
    alone_in_cluster(|cluster| {
        let Some(rig) = Rig::start(1) else { return };
        let ada = checkout(&rig);
        let host = Rig::address(1);
        let options = "lock_images = false\ncopy_image = 'localhost/bb:1'\n";
        let top = format!(
            "{options}kubeconfig = 'kubeconfig'\ndriver_address = '{host}'\n{}[driver]\nhost = '{host}'\n",
            rig.provider("own")
        );
        let up = |code, parts: &[&str]| {
            write(&ada, &parts.concat());
            ada.expect(code, &["up", "-d", "--yes"])
        };
        let pod = &format!("{POD}\n{PROGRAMS}");
        let old = &database("db", "provider = 'own'");
        let new = &database("pg", pod);
        up(
            0,
            &[
                &top,
                old,
                &web(
                    &format!("provider = 'own'\nboot.env.TMPDIR = '{}'", rig.dir().display()),
                    "db",
                    "",
                ),
            ],
        );
        let visitors = start_visitors(&host);
        let assert_served =
            |step: &str| assert_eq!(visitors.lock().unwrap().failures, [""; 0], "{step}");
        let recover = |address: &str| {
            until_true("the site answers", || get(address, "cgi-bin/order?0").is_ok());
            visitors.lock().unwrap().failures.clear();
        };

        up(
            72,
            &[
                &top,
                old,
                &web(
                    &format!("{pod}\nboot.env.BROKEN = '1'\npolicy.update.on_failure = 'rollback'"),
                    "db",
                    "",
                ),
            ],
        );
        assert_served("a failed move");
        until_true("it has left nothing", || cluster.objects("pods,ingresses").is_empty());
        let moved = format!("{:?}", up(0, &[&top, old, &web(pod, "db", "")]));
        assert!(moved.contains("The gateway serves the Pods"), "{moved}");
        assert_served("the move");
        assert_eq!(cluster.objects("ingresses").len(), 1);

        cluster.add_disk(&format!("pg-{:.8}", ada.uuid()));
        up(0, &[&top, old, new, &web(pod, "db", "")]);
        assert_served("the new database");
        copy_data(&ada);
        up(0, &[&top, new, &web(pod, "pg", "")]);
        recover(&host);

        let inside = &format!("{options}[driver]\nhost = 'k8s'\n");
        cluster.add_disk("levelhead-it");
        assert!(
            up(71, &[inside, new, &web(pod, "pg", "")]).err.contains("ingress.gateway = false")
        );
        let service = cluster
            .kubectl("get service it-web -o jsonpath={.spec.clusterIP}:{.spec.ports[0].port}");
        visitors.lock().unwrap().address.clone_from(&service);
        let site = |page| web(&format!("{pod}\n{page}"), "pg", "ingress.gateway = false");
        assert!(up(71, &[&top, new, &site("")]).err.contains("has no address"));
        ada.expect(0, &["up", "--yes", "--force"]);
        until_true("the gateway is closed", || get(&host, "").is_err());
        ada.expect(0, &["volume", "delete", "db", "--yes"]);
        let uids =
            || ["web-0", "web-1", "pg-0"].map(|slot| cluster.pod(slot)["metadata"]["uid"].clone());
        let before = uids();
        up(0, &[inside, new, &site("")]);
        assert_eq!(uids(), before);
        assert_served("the move of the driver");

        cluster.kubectl("delete pods --all");
        recover(&service);
        let bob = world("");
        bob.write_raw(
            &fs::read_to_string(ada.file())
                .unwrap()
                .replace(&site(""), &site("boot.env.PAGE = 'green'")),
        );
        bob.expect(0, &["up", "--yes"]);
        assert_eq!(get(&service, "").unwrap(), "green");
        ada.expect(0, &["rollback", "--yes"]);
        assert_eq!(get(&service, "").unwrap(), "");
        assert_served("a deploy and its rollback");

        assert_no_write_is_lost(&visitors, &service);
        bob.expect(0, &["down", "--yes"]);
    });
}

fn copy_data(ada: &World) {
    let mut page = Page::open("move-to-kubernetes");
    page.allow_any_order();
    page.alias(ada.dir().to_str().unwrap(), "/home/me/project");
    page.alias(&Rig::address(1), "10.0.0.11");
    let commands: Vec<_> = page.text().lines().map(|line| line.trim_start().to_owned()).collect();
    follow(ada, &commands.join("\n"), |line, text| page.check(line, text));
    page.finish();
}

fn assert_no_write_is_lost(visitors: &Mutex<Visitors>, service: &str) {
    let acknowledged = visitors.lock().unwrap().acknowledged.clone();
    let stored: BTreeSet<_> =
        get(service, "cgi-bin/order?0").unwrap().split(' ').map(str::to_owned).collect();
    assert!(
        acknowledged.len() > 50 && acknowledged.is_subset(&stored),
        "{:?}",
        &acknowledged - &stored
    );
}
