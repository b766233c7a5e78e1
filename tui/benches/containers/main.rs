//! Benchmarks of the Docker provider against direct API calls, Compose and swarm mode.
//!
//! It measures starting, scaling by 10% and removing 10, 50 and 100 containers, replacing a killed
//! container, and the driver's idle cost. The contenders take turns, and each result is the median
//! of five rounds.
//!
//! Run with `cargo bench -p tui --bench containers`. Arguments after `--` select sizes and peers
//! (`compose`, `swarm`). A missing engine or peer is reported and skipped.

mod baseline;
#[path = "../../../executor/docker/tests/it/engine.rs"]
#[expect(
    dead_code,
    clippy::unwrap_used,
    reason = "shared with the tests, which use the rest of it and fail by panicking"
)]
mod engine;
mod peers;
#[path = "../processes/report.rs"]
mod report;
mod rig;

use std::{io, path::Path, time::Instant};

use baseline::Baseline;
use peers::{Compose, Peer, Swarm};
use report::{Report, median};
use rig::Rig;

/// The number of rounds per case. The median is reported.
const ROUNDS: usize = 5;
/// The largest size.
const MANY: usize = 100;
/// The maximum ratio of our time to the baseline.
const BASELINE_RATIO_MAX: f64 = 1.15;
/// The maximum ratio of our time to a peer's: in general, and to swarm mode's for many containers.
const PEER_RATIO_MAX: (f64, f64) = (1.0, 0.5);
/// The maximum CPU (percent of a core) and memory (MiB) with 100 idle containers.
const IDLE: (f64, f64) = (0.2, 30.0);

fn main() -> io::Result<()> {
    let runtime = tokio::runtime::Runtime::new()?;
    let Some(docker) = runtime.block_on(engine::engine()) else {
        return Ok(());
    };
    let home = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR"))?;
    let baseline = Baseline { docker: &docker, runtime: &runtime };
    let mut rig = Rig::new(home.path())?;
    let mut report = Report::default();
    rig.drive()?;
    let version = runtime.block_on(docker.version()).map_err(io::Error::other)?.version;
    let (engine, at_once) = (version.unwrap_or_default(), rig::PARALLELISM);
    report.note(format!("Docker Engine {engine}; {at_once} calls at once on both sides"));
    let wanted: Vec<String> = std::env::args().skip(1).collect();
    let sizes: Vec<usize> = wanted.iter().filter_map(|word| word.parse().ok()).collect();
    let is_wanted = |n: &usize| sizes.is_empty() || sizes.contains(n);
    let peers = peers(&wanted, home.path(), &mut report)?;
    for names in CASES.iter().filter(|names| is_wanted(&names.n)) {
        let mut times = Times::of(&peers);
        for _ in 0..ROUNDS {
            times.round(names.n, &rig, &baseline, &peers)?;
        }
        times.add_to(names, &mut report);
    }
    if is_wanted(&MANY) {
        idle_and_lost(&mut report, &rig, &baseline, &peers)?;
    }
    report.write(&mut io::stdout().lock(), &mut io::stderr().lock())
}

/// The case names for one size.
struct Names {
    n: usize,
    up: &'static str,
    more: &'static str,
    down: &'static str,
}

const CASES: [Names; 3] = [
    Names {
        n: 10,
        up: "10 containers started and ready",
        more: "scale from 10 to 11",
        down: "10 containers removed",
    },
    Names {
        n: 50,
        up: "50 containers started and ready",
        more: "scale from 50 to 55",
        down: "50 containers removed",
    },
    Names {
        n: 100,
        up: "100 containers started and ready",
        more: "scale from 100 to 110",
        down: "100 containers removed",
    },
];

/// Returns the selected peers that are available.
fn peers(wanted: &[String], home: &Path, report: &mut Report) -> io::Result<Vec<Box<dyn Peer>>> {
    let all = !wanted.iter().any(|word| ["none", "compose", "swarm"].contains(&word.as_str()));
    let is_wanted = |name: &str| all || wanted.iter().any(|word| word == name);
    let mut peers: Vec<Box<dyn Peer>> = Vec::new();
    if is_wanted("compose") {
        match Compose::new(home)? {
            Some(compose) => peers.push(Box::new(compose)),
            None => report.note("skipped Compose: `docker-compose` is not installed".to_owned()),
        }
    }
    if is_wanted("swarm") {
        match Swarm::new() {
            Some(swarm) => peers.push(Box::new(swarm)),
            None => report.note("skipped swarm mode: cannot create a swarm".to_owned()),
        }
    }
    Ok(peers)
}

/// The times for starting, scaling up and removing.
type Three = [Vec<f64>; 3];

/// All measurements for one size.
struct Times {
    ours: Three,
    baseline: Three,
    peers: Vec<(&'static str, Three)>,
}

impl Times {
    fn of(peers: &[Box<dyn Peer>]) -> Self {
        let none = || [const { Vec::new() }; 3];
        let peers = peers.iter().map(|peer| (peer.name(), none())).collect();
        Self { ours: none(), baseline: none(), peers }
    }

    fn round(
        &mut self,
        n: usize,
        rig: &Rig,
        baseline: &Baseline<'_>,
        peers: &[Box<dyn Peer>],
    ) -> io::Result<()> {
        let more = (n / 10).max(1);
        let [up, tenth, down] = &mut self.baseline;
        let ids = baseline.up(n, up)?;
        let beside = baseline.up(more, tenth)?;
        baseline.down(&beside, &mut Vec::new())?;
        baseline.down(&ids, down)?;
        let [up, tenth, down] = &mut self.ours;
        up.push(rig.scale(n)?);
        tenth.push(rig.scale(n + more)?);
        rig.scale(n)?;
        down.push(rig.scale(0)?);
        let engine = (baseline.docker, baseline.runtime);
        for (peer, (_, times)) in peers.iter().zip(&mut self.peers) {
            let [up, tenth, down] = times;
            up.push(peers::timed(&**peer, engine, n)?);
            tenth.push(peers::timed(&**peer, engine, n + more)?);
            down.push(peers::timed(&**peer, engine, 0)?);
        }
        Ok(())
    }

    fn add_to(self, names: &Names, report: &mut Report) {
        let cases = [names.up, names.more, names.down];
        let ours = self.ours.map(median);
        for ((case, ours), baseline) in cases.iter().zip(&ours).zip(self.baseline) {
            report.against(case, *ours, median(baseline), BASELINE_RATIO_MAX);
        }
        for (name, times) in self.peers {
            for ((case, ours), peer) in cases.iter().zip(&ours).zip(times) {
                let many = name == "swarm" && *case == names.up && names.n == MANY;
                let must = if many { PEER_RATIO_MAX.1 } else { PEER_RATIO_MAX.0 };
                report.against(&format!("{case}; {name}"), *ours, median(peer), must);
            }
        }
    }
}

/// The name of the case that replaces a killed container.
const LOST: &str = "one of 100 killed, replaced and running";

/// Measures the driver's idle cost, and the time to replace a killed container.
fn idle_and_lost(
    report: &mut Report,
    rig: &Rig,
    baseline: &Baseline<'_>,
    peers: &[Box<dyn Peer>],
) -> io::Result<()> {
    let Baseline { docker, runtime } = baseline;
    rig.scale(MANY)?;
    let (share, memory) = rig.idle()?;
    report.plain("driver over 100 idle containers, CPU", share, "%", IDLE.0);
    report.plain("driver over 100 idle containers, memory", memory, "MiB", IDLE.1);
    let [mut replaced, mut floor_one] = [const { Vec::new() }; 2];
    for _ in 0..ROUNDS {
        let ids = baseline.up(1, &mut floor_one)?;
        baseline.down(&ids, &mut Vec::new())?;
        let begun = Instant::now();
        let old = runtime.block_on(baseline::kill_one(docker, &rig.run))?;
        runtime.block_on(baseline::until_replaced(docker, &rig.run, &old, MANY))?;
        replaced.push(millis(begun));
    }
    let ours = median(replaced);
    report.against(LOST, ours, median(floor_one), None);
    rig.scale(0)?;
    // Compose does not replace containers.
    for peer in peers.iter().filter(|peer| peer.name() == "swarm") {
        let engine = (*docker, *runtime);
        peers::timed(&**peer, engine, MANY)?;
        let mut times = Vec::new();
        for _ in 0..ROUNDS {
            times.push(peers::replaced(&**peer, engine, MANY)?);
        }
        peers::timed(&**peer, engine, 0)?;
        report.against(&format!("{LOST}; {}", peer.name()), ours, median(times), PEER_RATIO_MAX.0);
    }
    Ok(())
}

/// Milliseconds since `begun`.
fn millis(begun: Instant) -> f64 {
    begun.elapsed().as_secs_f64() * 1_000.0
}
