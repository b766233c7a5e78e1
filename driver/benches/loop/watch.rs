//! Measures the cost of clients: pass times with no, one and eight consoles, and with eight
//! consoles plus 200 idle connections.

use std::{
    collections::BTreeMap,
    io,
    path::Path,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use driver::{
    DriverClient,
    api::{Client, Seen},
};
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::UnixStream,
    runtime::Runtime,
    task::JoinHandle,
};

use crate::{fleet::Fleet, report, us};

const EXITS: u32 = 200;
/// The view keeps only recent passes, so read them after this many exits.
const BATCH: u32 = 25;
const IDLE: usize = 200;
const TIMEOUT: Duration = Duration::from_mins(1);

/// The measurements under one load.
struct Load {
    passes: Vec<f64>,
    waits: Vec<f64>,
    gaps: u64,
}

/// A headless console, which records the latest pass it saw and the number of gaps.
struct Console {
    pass: Arc<AtomicU64>,
    gaps: Arc<AtomicU64>,
    task: JoinHandle<()>,
}

impl Drop for Console {
    fn drop(&mut self) {
        self.task.abort();
    }
}

/// Measures and prints each load. The run without consoles is the baseline.
pub(crate) fn consoles(runtime: &Runtime, fleet: &Fleet) -> io::Result<()> {
    let mut baseline = None;
    for (consoles, idle) in [(0, 0), (1, 0), (8, 0), (8, IDLE)] {
        let mut load = runtime.block_on(measure(fleet, consoles, idle))?;
        let (pass, wait) = (p99(&mut load.passes), p99(&mut load.waits));
        let suffix = if idle > 0 { " and 200 idle clients" } else { "" };
        report(&format!("pass p99, {consoles} consoles{suffix}"), pass, "us", None)?;
        report(&format!("exit to command p99, {consoles} consoles{suffix}"), wait, "us", None)?;
        let baseline = *baseline.get_or_insert(pass);
        if consoles > 0 {
            let case = format!("pass p99 / baseline, {consoles} consoles{suffix}");
            report(&case, pass / baseline, "", Some(1.05))?;
            #[expect(clippy::cast_precision_loss, reason = "a handful")]
            let gaps = load.gaps as f64;
            report(&format!("watch gaps, {consoles} consoles{suffix}"), gaps, "", Some(0.0))?;
        }
    }
    Ok(())
}

fn p99(all: &mut [f64]) -> f64 {
    all.sort_by(f64::total_cmp);
    all.get(all.len() * 99 / 100).copied().unwrap_or_default()
}

async fn measure(fleet: &Fleet, consoles: usize, idle: usize) -> io::Result<Load> {
    let socket = fleet.socket();
    let watching: Vec<Console> = (0..consoles).map(|_| console(&socket)).collect();
    let mut idle_clients = Vec::with_capacity(idle);
    for _ in 0..idle {
        idle_clients.push(idle_client(&socket).await?);
    }
    wait_until_seen(&watching, fleet.passes()).await?;
    let mut pass_times: BTreeMap<u64, u64> = BTreeMap::new();
    let started = fleet.passes();
    let mut waits = Vec::with_capacity(EXITS as usize);
    for n in 0..EXITS {
        waits.push(us(fleet.exit_to_command(n * 7).await?));
        if n % BATCH == BATCH - 1 {
            pass_times.extend(fleet.pass_times());
        }
    }
    // Every console must catch up.
    wait_until_seen(&watching, fleet.passes()).await?;
    drop(idle_clients);
    let own = pass_times.into_iter().filter(|(pass, _)| *pass > started);
    #[expect(clippy::cast_precision_loss, reason = "a handful of microseconds")]
    let passes = own.map(|(_, micros)| micros as f64).collect();
    let gaps = watching.iter().map(|one| one.gaps.load(Ordering::Relaxed)).sum();
    Ok(Load { passes, waits, gaps })
}

fn console(socket: &Path) -> Console {
    let client = DriverClient::Attached(Client::new(socket));
    let (pass, gaps) = (Arc::new(AtomicU64::new(0)), Arc::new(AtomicU64::new(0)));
    let (seen, missed) = (Arc::clone(&pass), Arc::clone(&gaps));
    let task = tokio::spawn(async move {
        let mut watcher = client.watch();
        loop {
            match watcher.next().await {
                Ok(Seen::View(view)) => seen.store(view.pass.get(), Ordering::Relaxed),
                Ok(Seen::Alive) => {}
                Ok(Seen::Gap(_)) | Err(_) => drop(missed.fetch_add(1, Ordering::Relaxed)),
            }
            // The console's maximum frame rate.
            tokio::time::sleep(Duration::from_millis(33)).await;
        }
    });
    Console { pass, gaps, task }
}

/// Opens a connection that makes one request and then stays idle.
async fn idle_client(socket: &Path) -> io::Result<UnixStream> {
    let mut stream = UnixStream::connect(socket).await?;
    stream.write_all(b"GET /v1/health HTTP/1.1\r\nhost: x\r\n\r\n").await?;
    let mut answer = [0_u8; 1_024];
    let read = tokio::time::timeout(TIMEOUT, stream.read(&mut answer)).await??;
    if read == 0 {
        return Err(io::Error::other("an idle client got no response"));
    }
    Ok(stream)
}

/// Waits until every console has seen `pass`.
async fn wait_until_seen(consoles: &[Console], pass: u64) -> io::Result<()> {
    let all = async {
        while !consoles.iter().all(|one| one.pass.load(Ordering::Relaxed) >= pass) {
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    };
    tokio::time::timeout(TIMEOUT, all).await.map_err(io::Error::other)
}
