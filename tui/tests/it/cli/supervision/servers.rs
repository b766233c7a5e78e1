//! The three servers from the guide survive crashes, a lost driver and an upgrade.

use std::{
    io::{Read as _, Write as _},
    net::TcpStream,
    path::Path,
    process::{Command, Stdio},
};

use rustix::process::geteuid;

use super::host::{Host, children_of, is_alive, parent_of};
use crate::support::world::{kill, until_true};

const FILE: &str = include_str!("../../../../../examples/servers/cluster.toml");
const SLOTS: [&str; 3] = ["db-0", "cache-0", "web-0"];

fn are_installed() -> bool {
    let programs =
        ["/usr/lib/postgresql", "/usr/bin/psql", "/usr/bin/redis-server", "/usr/sbin/nginx"];
    let missing = programs.into_iter().find(|program| !Path::new(program).exists());
    missing.inspect(|program| crate::skip::missing(program)).is_none()
}

fn output(program: &str, words: &[&str]) -> String {
    let output = Command::new(program).args(words).output().unwrap();
    assert!(output.status.success(), "{program} {words:?}: {output:?}");
    String::from_utf8(output.stdout).unwrap().trim().to_owned()
}

/// Adds a row and a counter step, checks that all earlier ones are there, and returns the main processes.
fn serve(host: &Host, attempt: u64, round: u32) -> [i32; 3] {
    let [db, cache, web] = SLOTS.map(|slot| host.ready(slot, attempt));
    let sql =
        "create table if not exists t (n int); insert into t values (1); select count(*) from t";
    let rows =
        output("psql", &["-XqtA", "-h", "127.0.0.1", "-U", "postgres", "-p", &db.1, "-c", sql]);
    assert_eq!(rows, round.to_string());
    assert_eq!(output("redis-cli", &["-p", &cache.1, "incr", "n"]), round.to_string());
    let (mut socket, mut page) =
        (TcpStream::connect(format!("127.0.0.1:{}", web.1)).unwrap(), String::new());
    socket.write_all(b"GET / HTTP/1.0\r\n\r\n").unwrap();
    socket.read_to_string(&mut page).unwrap();
    assert!(page.ends_with("hello from web-0\n"), "{page}");
    [db.0, cache.0, web.0]
}

fn with_children(mains: [i32; 3]) -> Vec<i32> {
    mains.into_iter().flat_map(children_of).chain(mains).collect()
}

fn survive(mut host: Host, groups: &str) {
    host.install("postgres.sh", include_str!("../../../../../examples/servers/postgres.sh"));
    host.install("nginx.sh", include_str!("../../../../../examples/servers/nginx.sh"));
    host.declare_in(2, &groups[groups.find("[group.db").unwrap()..]);
    host.drive();
    let first = serve(&host, 1, 1);
    let old = with_children(first);
    assert!(old.len() > 6, "PostgreSQL and nginx have workers: {old:?}");

    first.into_iter().for_each(kill);
    let second = serve(&host, 2, 2);
    assert!(!old.into_iter().any(is_alive), "no worker outlives its crashed server");

    host.kill_driver();
    host.drive();
    host.replace_binary();
    assert_eq!(serve(&host, 2, 3), second, "the nodes are adopted without a restart");

    // An idle client keeps PostgreSQL from shutting down on SIGTERM.
    let mut idle = Command::new("psql");
    idle.args(["-XqtA", "-h", "127.0.0.1", "-U", "postgres", "-p", &host.ready("db-0", 2).1]);
    let mut idle = idle.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
    idle.stdin.as_mut().unwrap().write_all(b"select 1;\n").unwrap();
    idle.stdout.as_mut().unwrap().read_exact(&mut [0]).unwrap();
    let running = with_children(second);
    let stopped = host.run("stop db cache web --yes");
    drop((idle.kill(), idle.wait()));
    assert!(!stopped.contains("SIGKILL"), "{stopped}");
    assert!(!running.into_iter().any(is_alive));
    let log = host.run("logs db-0");
    assert!(log.contains("fast shutdown") && log.contains("database system is shut down"), "{log}");

    host.run("start db cache web --yes");
    let third = serve(&host, 2, 4);
    let (running, shim) = (with_children(third), parent_of(third[0]).unwrap());
    host.run("down --yes");
    assert!(!running.into_iter().any(is_alive));
    until_true("the shim is gone", || !is_alive(shim));
}

#[test]
fn three_servers_survive_as_root() {
    if !geteuid().is_root() {
        return crate::skip::because("needs root");
    }
    if are_installed() {
        survive(Host::new(false), &FILE.replace("# user =", "user ="));
    }
}

#[test]
fn three_servers_survive_as_an_ordinary_user() {
    if are_installed() {
        survive(Host::new(true), FILE);
    }
}
