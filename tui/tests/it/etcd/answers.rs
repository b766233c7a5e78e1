//! A command says that nothing was changed only if no later leader can carry its change out.

use std::{
    fs,
    io::{Read as _, Write as _},
    net::{Shutdown, TcpListener, TcpStream},
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    thread,
};

use rustix::process::Signal;

use super::rig::{Machine, Rig};
use crate::support::world::{code, ended, servers, until_true};

/// `/levelhead/it/log/` in base64. Only the leader's commits put such a key.
const APPEND: &[u8] = br#""request_put":{"key":"L2xldmVsaGVhZC9pdC9sb2cv"#;

/// A link to etcd. Once it is armed, it passes one more commit on, and after that no response.
#[derive(Default)]
struct Link {
    is_armed: AtomicBool,
    is_cut: AtomicBool,
}

impl Link {
    /// Returns the link and its URL.
    fn to(etcd: &str) -> (Arc<Self>, String) {
        let (link, listener) = (Arc::<Self>::default(), TcpListener::bind("127.0.0.1:0").unwrap());
        let url = format!("http://{}", listener.local_addr().unwrap());
        let (shared, etcd) = (Arc::clone(&link), etcd.trim_start_matches("http://").to_owned());
        thread::spawn(move || {
            for client in listener.incoming().flatten() {
                let Ok(server) = TcpStream::connect(&etcd) else { continue };
                shared.copy(client.try_clone().unwrap(), server.try_clone().unwrap());
                shared.copy(server, client);
            }
        });
        (link, url)
    }

    fn copy(self: &Arc<Self>, mut from: TcpStream, mut to: TcpStream) {
        let link = Arc::clone(self);
        to.set_nodelay(true).unwrap();
        thread::spawn(move || {
            let mut buffer = vec![0; 1 << 16];
            while let Ok(count @ 1..) = from.read(&mut buffer) {
                let is_append = buffer[..count].windows(APPEND.len()).any(|it| it == APPEND);
                let cuts = is_append && link.is_armed.load(Ordering::SeqCst);
                if !link.is_cut.fetch_or(cuts, Ordering::SeqCst) {
                    drop(to.write_all(&buffer[..count]));
                }
            }
            // etcd would drop a request whose client has gone.
            if !link.is_cut.load(Ordering::SeqCst) {
                drop(to.shutdown(Shutdown::Both));
            }
        });
    }
}

/// Makes a change whose commit reaches etcd without a response, and then runs `fault` on the leader.
fn assert_unknown_after(fault: impl FnOnce(&Machine)) {
    let (mut rig, body) = (Rig::new(1), servers("web", 0));
    // Long enough for a busy machine, since the lead must not change before the fault.
    rig.store = rig.store.replace("4s", "8s");
    let (reader, direct) = (rig.machine(&body), rig.etcd.endpoints().remove(0));
    let (link, url) = Link::to(&direct);
    rig.store = rig.store.replace(&direct, &url);
    let mut leader = rig.machine(&body);
    leader.start(&[]);
    rig.until_leader(&leader);
    leader.until_state("converged");
    until_true("the driver is idle", || leader.events().iter().any(|it| it["kind"] == "converged"));

    link.is_armed.store(true, Ordering::SeqCst);
    let mut scale = leader.spawn("scale", &["scale", "web=1", "--yes", "--file", "FILE"]);
    until_true("etcd has the change", || reader.status()["want"] == 1);
    fault(&leader);
    let exit = code(ended(&mut scale));
    let err = fs::read_to_string(leader.dir().join("scale.err")).unwrap();
    assert!(exit == 69 && err.contains("may or may not"), "{exit}: {err}");
    assert!(!err.contains("nothing was changed"), "{err}");
}

#[test]
fn the_outcome_is_unknown_if_the_lease_ends_during_the_commit() {
    assert_unknown_after(|_| {});
}

#[test]
fn the_outcome_is_unknown_if_the_leader_dies_during_the_commit() {
    assert_unknown_after(|leader| leader.signal(Signal::KILL));
}
