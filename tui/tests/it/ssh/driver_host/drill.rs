//! A site with a database loses each of its three servers in turn. `cargo xtask drill` runs this.
//!
//! The commands of each recovery are those of the tutorial's numbered steps.

use std::{
    fs,
    os::unix::fs::PermissionsExt as _,
    path::{Path, PathBuf},
    time::Instant,
};

use super::{
    etcd_members,
    ledger::{Ledger, Nodes, Return, Store},
    support::Checkout,
};
use crate::{
    cli::guides::blocks,
    ssh::support::Rig,
    support::world::{code, until, until_true},
};

const TUTORIAL: &str = include_str!("../../../../../docs/guides/site.md");
const VOLUMES: &str = include_str!("../../../../../docs/concepts/volumes.md");

/// The site's nodes beside the database. `writer` adds a row several times a second.
const APPLICATION: &str = r#"
[service.db]
[service.web]
domains = ["shop.test"]
tls = false
[group.web]
provider = "servers"
count = 3
boot.source = "app"
boot.command = ["{levelhead}", "node", "--port", "{port}"]
policy.probes.readiness = { http = "/", interval = "1s" }
[group.writer]
provider = "servers"
boot.command = ["sh", "-c", "while sleep 0.3; do psql -q $DB -c 'insert into notes default values'; done"]
boot.env.DB = "postgres://postgres@{service:db}/postgres?connect_timeout=2"
"#;

struct Site {
    checkout: Checkout,
    rig: Rig,
    has_etcd: bool,
    /// The servers that the file lists, and the ones that it names for each purpose.
    servers: Vec<usize>,
    driver: usize,
    database: usize,
    archives: usize,
}

impl Site {
    fn start(has_etcd: bool) -> Self {
        assert!(Path::new("/usr/lib/postgresql").exists(), "the drill needs PostgreSQL");
        let rig = Rig::start(3).expect("the drill needs root and sshd");
        rig.use_same_home_path();
        (1..=3).for_each(|host| rig.add_user(host));
        let checkout = Checkout::new(&rig, "ada");
        let script = concat!(env!("CARGO_MANIFEST_DIR"), "/../examples/django/postgres.sh");
        checkout.expect(0, &format!("mkdir db && cp {script} db"));
        let monitor = "setsid -f python3 -um http.server -b 10.77.0.1 9000 </dev/null >/dev/null";
        checkout.expect(0, &format!("mkdir monitor; cd monitor; : >beat; {monitor} 2>../beats"));
        if has_etcd {
            etcd_members::start(&rig, &checkout);
        }
        let servers = vec![1, 2, 3];
        let site = Self { checkout, rig, has_etcd, servers, driver: 1, database: 2, archives: 3 };
        fs::write(site.pager(), "").unwrap();
        fs::set_permissions(site.pager(), fs::Permissions::from_mode(0o666)).unwrap();
        site.write_file();
        site.checkout.expect(0, "levelhead up -d --yes");
        site.sql("create table notes (id serial)");
        site
    }

    /// The file to which `[notify]` appends.
    fn pager(&self) -> PathBuf {
        self.rig.dir().join("pager")
    }

    fn beats(&self) -> usize {
        fs::read_to_string(self.checkout.path("beats")).unwrap().matches("GET /beat").count()
    }

    fn write_file(&self) {
        let names: Vec<_> = self.servers.iter().copied().map(Rig::address).collect();
        let logins: Vec<_> = names.iter().map(|name| format!("deploy@{name}")).collect();
        let driver = Rig::address(self.driver);
        let standbys: Vec<_> = names.iter().filter(|name| **name != driver).collect();
        let failover = format!("standby = {standbys:?}\n{}", etcd_members::store_table());
        let block = |text: &str| {
            let block = blocks(VOLUMES, "toml").into_iter().find(|block| block.contains(text));
            let block = block.unwrap().replace("web3.example.com", &Rig::address(self.database));
            block.replace("web2.example.com", &Rig::address(self.archives))
        };
        self.checkout.write_file(&format!(
            "[driver]\nhost = '{driver}'\n{failover}\
             [provider.servers]\nkind = 'ssh'\nhosts = {logins:?}\n{options}\
             [ingress]\nhosts = {names:?}\nhttp = 8080\nhttps = 8443\n\
             [notify]\ncommand = ['sh', '-c', 'echo $LEVELHEAD_NOTIFICATION >> {pager}']\n\
             heartbeat = 'http://10.77.0.1:9000/beat'\n\
             [volume.data]\nhost = '{database}'\n{postgres}{backup}{APPLICATION}",
            failover = if self.has_etcd { &failover } else { "" },
            options = self.rig.options(),
            pager = self.pager().display(),
            database = Rig::address(self.database),
            postgres = block("postgres.sh {volume"),
            backup = block("volume.dumps.backup").replace("0 3 * * *", "*/30 * * * * *"),
        ));
    }

    fn sql(&self, text: &str) -> String {
        let psql = format!("psql -h 127.0.0.1 -p $PORT -U postgres -qAtc \"{text}\"");
        self.checkout.expect(0, &format!("levelhead exec db -- sh -c '{psql}'")).out.trim().into()
    }

    fn newest_archive(&self) -> String {
        let status = self.checkout.json("levelhead status");
        status["schedules"][0]["newest_backup"]["archive"].to_string()
    }

    /// Waits for a backup that begins after now. The first one to end may have begun earlier.
    fn await_backup(&self) {
        for _ in 0..2 {
            let before = self.newest_archive();
            until_true("a backup has ended", || self.newest_archive() != before);
        }
    }

    /// Runs the command of a numbered step of the tutorial.
    fn follow_step(&self, number: usize, lost: usize) {
        let steps = TUTORIAL.split_once("### A server is lost").unwrap().1;
        let step = steps.lines().find(|line| line.starts_with(&format!("{number}. "))).unwrap();
        let command = step.split('`').find(|part| part.starts_with("levelhead ")).unwrap();
        let command = command
            .replace("postgres", "dumps")
            .replace("web3", &Rig::address(lost))
            .replace("web1", &Rig::address(self.database));
        let yes = if number == 2 { "" } else { "--yes" };
        let output = self.checkout.shell(&format!("{command} {yes} 2>&1")).output().unwrap();
        let text = String::from_utf8_lossy(&output.stdout);
        println!("$ {command}\n{text}");
        assert!([0, 72].contains(&code(output.status)), "step {number}: {:?}", output.status);
    }

    fn lose_and_recover(&mut self, lost: usize) {
        let survivors: Vec<usize> = vec![lost % 3 + 1, (lost + 1) % 3 + 1];
        let earlier = self.sql("select count(*) from notes");
        until_true("rows arrive", || self.sql("select count(*) from notes") != earlier);
        let highest = self.sql("select max(id) from notes");
        let count = format!("select count(*) from notes where id <= {highest}");
        let rows = self.sql(&count);
        self.await_backup();
        let mut nodes = self.checkout.nodes();
        nodes.retain(|slot, pids| {
            !slot.starts_with("db") && pids.iter().all(|pid| self.rig.host_of(*pid) != Some(lost))
        });
        let address = |host: &usize| format!("{}:8080", Rig::address(*host));
        let loads: Vec<_> = survivors.iter().map(|host| self.rig.load(&address(host))).collect();
        fs::write(self.pager(), "").unwrap();

        let begun = Instant::now();
        self.rig.destroy(lost);
        let beats = self.beats();
        if self.driver == lost {
            self.driver = survivors[0];
            if !self.has_etcd {
                self.checkout.expect(69, "levelhead status");
                assert_eq!(self.beats(), beats, "the heartbeat has not stopped");
                self.write_file();
                self.follow_step(2, lost);
            }
            until_true("the heartbeat is back", || self.beats() > beats);
        }
        let report = format!("host {} is unreachable", Rig::address(lost));
        until_true(&report, || fs::read_to_string(self.pager()).unwrap().contains(&report));
        self.follow_step(3, lost);
        let had_database = self.database == lost;
        if had_database {
            self.database = self.archives;
            self.follow_step(4, lost);
        }
        self.archives = *survivors.iter().find(|host| **host != self.database).unwrap();
        self.servers = survivors;
        self.write_file();
        self.follow_step(5, lost);
        if had_database {
            self.checkout.expect(0, "levelhead volume delete data --yes || [ $? = 72 ]");
        }
        self.checkout.expect(0, "levelhead wait --timeout 90s");

        assert_eq!(self.sql(&count), rows);
        let now = self.checkout.nodes();
        for (slot, pids) in nodes.iter().filter(|(slot, _)| slot.starts_with("web")) {
            assert_eq!(&now[slot], pids, "{slot} has restarted");
        }
        let mut answers = 0;
        for load in loads {
            answers += load.finish();
        }
        let seconds = begun.elapsed().as_secs();
        println!("server {lost}: {rows} rows kept, {answers} requests answered, {seconds} s");
    }

    /// Adds an empty server at the address of a lost one.
    fn replace(&mut self, lost: usize) {
        self.rig.add_user(lost);
        if self.has_etcd {
            etcd_members::replace_member(&self.rig, &self.checkout, lost);
        }
        self.servers = vec![1, 2, 3];
        self.write_file();
        self.checkout.expect(0, "levelhead up -d --yes");
        until("the site is whole", || {
            let status = self.checkout.expect(0, "levelhead status").out;
            let standbys = status.matches("can take over").count();
            (standbys == if self.has_etcd { 2 } else { 0 }).then_some(())
        });
    }
}

fn drill(has_etcd: bool) {
    let mut site = Site::start(has_etcd);
    for lost in 1..=3 {
        site.lose_and_recover(lost);
        site.replace(lost);
    }
    site.checkout.expect(0, "levelhead down --yes");
    assert!(site.checkout.nodes().is_empty());
}

#[test]
fn a_site_loses_each_server() {
    drill(false);
}

#[test]
fn a_site_with_etcd_loses_each_server() {
    drill(true);
}

/// Each server has the database when it is lost, and is powered on again at another step.
fn returns(store: Store, nodes: Nodes) {
    let mut site = Ledger::start(store, nodes).expect("the drill needs root and sshd");
    for (lost, moment) in
        [(1, Return::AfterRecovery), (2, Return::BeforeRestore), (3, Return::BeforeForget)]
    {
        site.lose_and_return(lost, moment);
    }
}

#[test]
fn servers_return() {
    returns(Store::Sqlite, Nodes::Processes);
}

#[test]
fn servers_with_containers_return() {
    returns(Store::Sqlite, Nodes::Containers);
}

#[test]
fn servers_with_etcd_return() {
    returns(Store::Etcd, Nodes::Processes);
}

#[test]
fn servers_with_etcd_and_containers_return() {
    returns(Store::Etcd, Nodes::Containers);
}
