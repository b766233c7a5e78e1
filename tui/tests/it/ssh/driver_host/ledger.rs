//! A site on three servers whose database keeps a list of numbers, and a client that adds to it everywhere.

use std::{collections::BTreeSet, fs};

use super::{
    etcd_members,
    support::{Checkout, assert_has},
};
use crate::{ssh::support::Rig, support::world::until_true};

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Store {
    Sqlite,
    Etcd,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Nodes {
    Processes,
    Containers,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Return {
    BeforeForget,
    BeforeRestore,
    AfterRecovery,
}

/// The seconds between two firings of the job.
const PERIOD: u64 = 15;

const GROUPS: &str = r#"
[service.db]
[service.web]
domains = ["shop.test"]
tls = false
[group.db]
extends = "server"
boot.env.DATA = "{volume:data}"
boot.volumes = ["MOUNT"]
[group.web]
extends = "server"
count = 3
boot.env = { DB = "{service:db}", RELEASE = "NUMBER" }
[group.tick]
extends = "node"
kind = "job"
schedule = "*/15 * * * * *"
boot.command = ["/bin/busybox", "sh", "-c", "/bin/busybox date +%s >> SHARED/ticks"]
[template.server]
extends = "node"
boot.command = "/bin/busybox httpd -f -p {port} -h SHARED"
policy.probes.readiness = { tcp = "main", interval = "1s" }
policy.update.observation = "0s"
[template.node]
boot.stop_grace = "1s"
provider = "own"
"#;

/// Writes through all three addresses until its file is gone, and notes each acknowledged number.
const CLIENT: &str = r#"n=$(date +%s)000
while [ -e writing ]; do for address; do
    n=$((n + 1))
    [ "$(curl -sm 3 -H 'Host: shop.test' "$address:8080/cgi-bin/order?$n")" = ok ] && echo $n >> acknowledged
done; sleep 0.3; done"#;

pub(super) struct Ledger {
    pub(super) checkout: Checkout,
    pub(super) rig: Rig,
    store: Store,
    nodes: Nodes,
    servers: Vec<usize>,
    driver: usize,
    database: usize,
    release: u32,
}

impl Ledger {
    pub(super) fn start(store: Store, nodes: Nodes) -> Option<Self> {
        let rig = Rig::start(3)?;
        rig.use_same_home_path();
        let checkout = Checkout::new(&rig, "ada");
        for (name, script) in [
            (
                "order",
                "/bin/busybox printf 'GET /cgi-bin/add?%s HTTP/1.0\\r\\n\\r\\n' $QUERY_STRING | /bin/busybox nc ${DB%:*} ${DB#*:} | /bin/busybox tail -n 1",
            ),
            ("add", "echo $QUERY_STRING >> $DATA/rows && echo ok"),
        ] {
            checkout.write(
                &format!("shared/cgi-bin/{name}"),
                &format!("#!/bin/busybox sh\necho\n{script}\n"),
            );
        }
        checkout.write("client.sh", CLIENT);
        checkout.expect(0, "chmod -R 777 shared; mkdir -p image/bin; cp /bin/busybox image/bin; tar -cf image.tar -C image .");
        if store == Store::Etcd {
            etcd_members::start(&rig, &checkout);
        }
        let site = Self {
            checkout,
            rig,
            store,
            nodes,
            servers: vec![1, 2, 3],
            driver: 1,
            database: 1,
            release: 1,
        };
        (1..=3).for_each(|host| site.start_engine(host));
        site.write_file();
        site.checkout.expect(0, "levelhead up -d --yes");
        Some(site)
    }

    /// The engine's data outlives a power cut. All logins see their socket at one path.
    fn start_engine(&self, host: usize) {
        if self.nodes == Nodes::Processes {
            return;
        }
        let dir = self.rig.dir().join(format!("engine{host}")).display().to_string();
        let socket = self.rig.home(host).join("engine.sock").display().to_string();
        self.rig.on_host(host, &format!(
            "mkdir -p {dir}; cd {dir}; echo '{{}}' >daemon.json; : >log
             unshare --mount --pid --fork --kill-child --mount-proc sh -c 'mount -t tmpfs none /run &&
               exec /usr/sbin/dockerd --config-file daemon.json --data-root {dir}/data -H unix://{socket} \
               --storage-driver vfs --iptables=false --bip 10.88.0.1/24' >log 2>&1 &"
        ));
        until_true("the engine listens", || {
            fs::read_to_string(format!("{dir}/log")).unwrap().contains("API listen on")
        });
        let image = self.checkout.path("image.tar");
        self.rig.on_host(
            host,
            &format!(
                "export DOCKER_HOST=unix://{socket}; docker inspect box:1 || docker import {} box:1",
                image.display()
            ),
        );
    }

    fn write_file(&self) {
        let names: Vec<_> = self.servers.iter().copied().map(Rig::address).collect();
        let logins: Vec<_> = self.servers.iter().copied().map(Rig::target).collect();
        let driver = Rig::address(self.driver);
        let standbys: Vec<_> = names.iter().filter(|name| **name != driver).collect();
        let failover = match self.store {
            Store::Etcd => format!("standby = {standbys:?}\n{}", etcd_members::store_table()),
            Store::Sqlite => String::new(),
        };
        let (mount, image) = match self.nodes {
            Nodes::Containers => {
                ("data:/data", "shape.image = 'box:1'\nboot.mounts = ['SHARED:SHARED']")
            }
            Nodes::Processes => ("data", ""),
        };
        let text = format!(
            "[driver]\nhost = '{driver}'\n{failover}[provider.own]\nkind = 'ssh'\nhosts = {logins:?}\n{}\
             lock_images = false\ndocker.host = 'unix://{}/login/engine.sock'\n[ingress]\nhosts = {names:?}\nhttp = 8080\nhttps = 8443\n\
             [notify]\ncommand = ['sh', '-c', 'echo $LEVELHEAD_NOTIFICATION >> SHARED/pages']\n\
             [volume.data]\nhost = '{}'\n{GROUPS}{image}",
            self.rig.options(),
            self.rig.dir().display(),
            Rig::address(self.database),
        );
        let text = text.replace("MOUNT", mount).replace("NUMBER", &self.release.to_string());
        self.checkout
            .write_file(&text.replace("SHARED", self.checkout.path("shared").to_str().unwrap()));
    }

    pub(super) fn read(&self, name: &str) -> String {
        fs::read_to_string(self.checkout.path(name)).unwrap_or_default()
    }

    /// A command may end with `held:` while something waits for the lost server.
    fn step(&self, words: &str) {
        let done = self.checkout.expect(0, &format!("levelhead {words} 2>&1 || test $? = 72"));
        println!("$ levelhead {words}\n{}", done.out);
    }

    fn until_status(&self, words: &str) {
        until_true(words, || {
            self.checkout.expect(0, "levelhead status || true").out.contains(words)
        });
    }

    pub(super) fn await_writes(&self) {
        let wanted = self.read("acknowledged").lines().count() + 20;
        until_true("writes are acknowledged", || {
            self.read("acknowledged").lines().count() > wanted
        });
    }

    fn power_on(&mut self, host: usize) {
        self.rig.reboot(host);
        self.start_engine(host);
        if self.store == Store::Etcd {
            etcd_members::start_member(&self.rig, &self.checkout, host, "");
        }
    }

    /// The server with the database loses power, is replaced by the next one, returns, and joins again.
    pub(super) fn lose_and_return(&mut self, lost: usize, moment: Return) {
        let (name, next) = (Rig::address(lost), lost % 3 + 1);
        self.step(&format!("volume backup data {lost}.tar --stop"));
        self.rig.power_off(lost);
        self.checkout.write("writing", "");
        self.checkout.write("acknowledged", "");
        let addresses = [1, 2, 3].map(Rig::address).join(" ");
        let mut client = self.checkout.shell(&format!("sh client.sh {addresses}")).spawn().unwrap();
        self.driver = next;
        if self.store == Store::Sqlite {
            self.write_file();
            self.step("driver -d");
        }
        self.until_status(&format!("host {name} is unreachable"));
        if moment != Return::BeforeForget {
            self.step(&format!("host forget {name} --yes"));
            if moment == Return::BeforeRestore {
                self.power_on(lost);
            }
            self.step(&format!(
                "volume restore data {lost}.tar --host {} --yes",
                Rig::address(next)
            ));
            self.database = next;
            self.servers.retain(|host| *host != lost);
            self.write_file();
            self.step("up -d --yes");
        }
        if moment != Return::BeforeRestore {
            self.power_on(lost);
        }
        if moment != Return::BeforeForget {
            self.until_status(&format!("host {name} is back"));
            assert_has(
                &self.checkout.expect(0, "levelhead status").out,
                &["still has volume data"],
            );
            self.await_writes();
        }
        self.servers = vec![1, 2, 3];
        self.release += 1;
        self.write_file();
        self.checkout.expect(0, "levelhead up -d --yes");
        until_true("it has joined", || {
            !self.checkout.expect(0, "levelhead status").out.contains("is unreachable")
        });
        self.await_writes();
        fs::remove_file(self.checkout.path("writing")).unwrap();
        client.wait().unwrap();
        self.assert_nothing_lost_or_doubled();
    }

    fn assert_nothing_lost_or_doubled(&self) {
        let rows = self
            .checkout
            .expect(0, "levelhead exec db -- /bin/busybox sh -c '/bin/busybox cat $DATA/rows'")
            .out;
        let rows: BTreeSet<_> = rows.lines().collect();
        let acknowledged = self.read("acknowledged");
        let missing: Vec<_> = acknowledged.lines().filter(|row| !rows.contains(row)).collect();
        assert!(missing.is_empty(), "{missing:?}");
        until_true("the job has run twice", || self.read("shared/ticks").lines().count() > 1);
        let periods: Vec<_> = self
            .read("shared/ticks")
            .lines()
            .map(|at| at.parse::<u64>().unwrap() / PERIOD)
            .collect();
        // A late run may share the period of the next firing, if its own had none.
        let mut taken = BTreeSet::new();
        for period in &periods {
            assert!(
                taken.insert(*period) || taken.insert(period - 1),
                "a firing ran twice: {periods:?}"
            );
        }
        println!(
            "{} writes acknowledged and kept, {} firings",
            acknowledged.lines().count(),
            periods.len()
        );
    }
}
