//! A client that keeps scaling one group through whichever driver answers, and notices if an
//! acknowledged change is lost.

use std::{
    io::{Read as _, Write as _},
    os::unix::net::UnixStream,
    path::{Path, PathBuf},
    sync::{
        Arc, Mutex,
        atomic::{AtomicBool, Ordering},
    },
    thread::{self, JoinHandle},
    time::Duration,
};

use serde_json::{Value, json};

/// The counts that the group takes in turn. The file's is not among them.
const COUNTS: [u64; 5] = [2, 4, 3, 5, 3];

/// The last acknowledged change.
#[derive(Clone, Debug, Default)]
pub(super) struct Acknowledged {
    /// Its number, from 1.
    pub(super) changes: usize,
    pub(super) generation: u64,
    pub(super) machine: usize,
    /// Its count, and those of later requests whose outcome is unknown.
    pub(super) counts: Vec<u64>,
}

pub(super) struct Client {
    last: Arc<Mutex<Acknowledged>>,
    stop: Arc<AtomicBool>,
    thread: JoinHandle<()>,
}

impl Client {
    pub(super) fn start(sockets: Vec<PathBuf>) -> Self {
        let (last, stop) = (Arc::<Mutex<Acknowledged>>::default(), Arc::<AtomicBool>::default());
        let (shared, stopped) = (Arc::clone(&last), Arc::downgrade(&stop));
        let thread = thread::spawn(move || {
            let (mut known, mut machine) = (Acknowledged::default(), 0);
            while stopped.upgrade().is_some_and(|stop| !stop.load(Ordering::SeqCst)) {
                if change(&sockets[machine], &mut known).is_some() {
                    known.machine = machine;
                    thread::sleep(Duration::from_millis(250));
                } else {
                    machine = (machine + 1) % sockets.len();
                    thread::sleep(Duration::from_millis(40));
                }
                shared.lock().unwrap().clone_from(&known);
            }
        });
        Self { last, stop, thread }
    }

    pub(super) fn last(&self) -> Acknowledged {
        assert!(!self.thread.is_finished(), "the client has found a lost change");
        self.last.lock().unwrap().clone()
    }

    pub(super) fn finish(self) -> Acknowledged {
        self.stop.store(true, Ordering::SeqCst);
        self.thread.join().unwrap();
        self.last.lock().unwrap().clone()
    }
}

/// Makes the next change, if the driver on `socket` acknowledges it.
fn change(socket: &Path, known: &mut Acknowledged) -> Option<()> {
    let count = COUNTS[(known.changes + known.counts.len()) % COUNTS.len()];
    let edit = json!({"edit": "counts", "counts": {"busy": count}});
    let plan = call(socket, "POST /v1/plan", &json!({"edit": edit}))?;
    // A leader that has just been deposed may still plan on an older state. If the state is really
    // lost, no change is made any more, and the sweep times out.
    let base = plan["base"].as_u64().filter(|base| *base >= known.generation)?;
    let group = plan["groups"].as_array()?.iter().find(|it| it["group"] == "busy");
    let live = group.map_or(count, |group| group["from"].as_u64().unwrap());
    assert!(known.changes == 0 || known.counts.contains(&live), "lost {known:?}: {plan}");
    known.counts.push(count);
    if live == count {
        return None;
    }
    let source = json!({"face": "cli", "who": "sweep"});
    let request = json!({"edit": edit, "hash": plan["hash"], "since": base, "source": source});
    let generation = call(socket, "POST /v1/apply", &request)?["generation"].as_u64()?;
    assert!(generation > known.generation, "generation {generation} again after {known:?}");
    *known = Acknowledged { changes: known.changes + 1, generation, counts: vec![count], ..*known };
    Some(())
}

/// The body of a successful response.
pub(super) fn call(socket: &Path, route: &str, body: &Value) -> Option<Value> {
    let mut stream = UnixStream::connect(socket).ok()?;
    // A paused driver accepts the connection, and never answers.
    let patience = if route.ends_with("apply") { 4 } else { 1 };
    stream.set_read_timeout(Some(Duration::from_secs(patience))).unwrap();
    let body = if body.is_null() { String::new() } else { body.to_string() };
    let request = format!(
        "{route} HTTP/1.0\r\nhost: x\r\ncontent-type: application/json\r\n\
         content-length: {}\r\n\r\n{body}",
        body.len()
    );
    stream.write_all(request.as_bytes()).ok()?;
    let mut response = String::new();
    stream.read_to_string(&mut response).ok()?;
    let (head, body) = response.split_once("\r\n\r\n")?;
    serde_json::from_str(body).ok().filter(|_| head.split(' ').nth(1) == Some("200"))
}
