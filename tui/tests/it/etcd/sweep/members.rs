//! Three etcd members that reach each other only through relays.

use std::{
    fs::File,
    net::{SocketAddr, TcpListener},
    process::{Child, Command, Stdio},
    sync::Arc,
};

use tempfile::TempDir;

use super::relay::{self, Cut};
use crate::etcd::cluster::tool;

/// Binds a port on a loopback address of this process, so that no other test takes the port of a
/// stopped member.
pub(super) fn bind() -> TcpListener {
    let [_, a, b, c] = std::process::id().to_be_bytes();
    TcpListener::bind(format!("127.{}.{b}.{c}:0", a | 128)).unwrap()
}

pub(super) struct Member {
    pub(super) client: SocketAddr,
    /// Cuts it off from the other members. Drivers still reach it.
    pub(super) cut: Cut,
    pub(super) process: Child,
    command: Command,
    _data: TempDir,
}

impl Member {
    pub(super) fn restart(&mut self) {
        self.process = self.command.spawn().unwrap();
    }
}

impl Drop for Member {
    fn drop(&mut self) {
        drop(self.process.kill());
        drop(self.process.wait());
    }
}

pub(super) fn start() -> Vec<Member> {
    let address = |listener: &TcpListener| listener.local_addr().unwrap();
    let ports = [(); 3].map(|()| [bind(), bind(), bind()]);
    // A member names its own address in each Raft request.
    let sender = |[relay, ..]: &[TcpListener; 3]| {
        (format!("X-Peerurls: http://{}\r", address(relay)), Cut::default())
    };
    let senders: Vec<_> = ports.iter().map(sender).collect();
    let all: Vec<_> = (0..3).map(|n| format!("m{n}=http://{}", address(&ports[n][0]))).collect();
    let start = |(n, listeners): (usize, [TcpListener; 3])| {
        let [advertised, peer, client] = listeners.each_ref().map(address);
        let listener = listeners.into_iter().next().unwrap();
        let (cut, data) = (Arc::clone(&senders[n].1), tempfile::tempdir().unwrap());
        relay::start(listener, peer, Arc::clone(&cut), senders.clone());
        let mut command = Command::new(tool("etcd"));
        command.args([
            format!("--name=m{n}"),
            format!("--data-dir={}/data", data.path().display()),
            format!("--initial-cluster={}", all.join(",")),
            format!("--initial-advertise-peer-urls=http://{advertised}"),
            format!("--listen-peer-urls=http://{peer}"),
            format!("--listen-client-urls=http://{client}"),
            format!("--advertise-client-urls=http://{client}"),
        ]);
        command.args(["--heartbeat-interval=100", "--election-timeout=500"]);
        command.stdout(Stdio::null()).stderr(File::create(data.path().join("log")).unwrap());
        Member { client, cut, process: command.spawn().unwrap(), command, _data: data }
    };
    ports.into_iter().enumerate().map(start).collect()
}
