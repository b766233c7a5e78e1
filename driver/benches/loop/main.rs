//! Benchmarks the event loop: latency, idle cost, restart time and the longest stall.
//!
//! Most cases use an in-memory store and a provider that responds immediately, so that only the
//! loop is measured. The restart case opens a journal on disk.
//!
//! Run with `cargo bench -p driver --bench loop`. Results go to stdout as JSON lines and to stderr
//! as a table.
#![expect(
    clippy::disallowed_methods,
    reason = "the benchmark spawns and aborts its own driver task"
)]

mod fleet;
mod provider;
mod store;
mod watch;

use std::{
    io::{self, Write as _},
    time::{Duration, Instant},
};

use fleet::Fleet;
use rustix::time::{ClockId, clock_gettime};

const NODES: u32 = 10_000;
const EXITS: u32 = 1_000;
const RETRIES: u32 = 100;
const ROUNDS: usize = 5;
const IDLE: Duration = Duration::from_secs(6);

fn main() -> io::Result<()> {
    let runtime =
        tokio::runtime::Builder::new_multi_thread().worker_threads(2).enable_all().build()?;
    steps()?;
    let fleet = runtime.block_on(Fleet::up(NODES))?;
    runtime.block_on(idle(&fleet))?;
    let mut waits: Vec<f64> = Vec::with_capacity(EXITS as usize);
    for n in 0..EXITS {
        waits.push(us(runtime.block_on(fleet.exit_to_command(n * 7 % NODES))?));
    }
    waits.sort_by(f64::total_cmp);
    let at = |share: usize| waits.get(waits.len() * share / 100).copied().unwrap_or_default();
    report("exit to next command, median", at(50), "us", None)?;
    report("exit to next command, p99", at(99), "us", Some(1_000.0))?;
    let stall = runtime.block_on(fleet.stall())? / 1e3;
    report("longest stall when 10000 nodes exit at once", stall, "ms", Some(50.0))?;
    runtime.block_on(late(&fleet))?;
    watch::consoles(&runtime, &fleet)?;
    let records = fleet.records();
    drop(fleet);
    drop(runtime);
    let home = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR"))?;
    let mut all = Vec::with_capacity(ROUNDS);
    for _ in 0..ROUNDS {
        all.push(us(fleet::restart(home.path(), &records, NODES)?) / 1e3);
    }
    report("restart to first command, 10000 records", median(all), "ms", Some(200.0))
}

/// Measures the cost of a step without disk or provider, on one thread like a headless driver.
fn steps() -> io::Result<()> {
    let mut all = Vec::with_capacity(ROUNDS);
    for _ in 0..ROUNDS {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
        let started = Instant::now();
        let fleet = runtime.block_on(Fleet::up(NODES))?;
        let steps = u32::try_from(fleet.steps()).map_err(io::Error::other)?;
        all.push(us(started.elapsed()) / f64::from(steps));
    }
    report("time per step, 10000 nodes, no disk or provider", median(all), "us", None)
}

fn median(mut all: Vec<f64>) -> f64 {
    all.sort_by(f64::total_cmp);
    all.get(all.len() / 2).copied().unwrap_or_default()
}

/// Measures how late retries start. The baseline is how late plain timers fire on the same runtime.
async fn late(fleet: &Fleet) -> io::Result<()> {
    let mut timers = Vec::new();
    for n in 0..RETRIES {
        let due = tokio::time::Instant::now() + Duration::from_millis(800 + u64::from(n));
        timers.push(tokio::spawn(async move {
            tokio::time::sleep_until(due).await;
            us(due.elapsed())
        }));
    }
    let mut baseline = Vec::new();
    for timer in timers {
        baseline.push(timer.await.map_err(io::Error::other)? / 1e3);
    }
    let mut late: Vec<f64> =
        fleet.late_retries(RETRIES).await?.into_iter().map(|micros| micros / 1e3).collect();
    let p99 = |all: &mut Vec<f64>| {
        all.sort_by(f64::total_cmp);
        all.get(all.len() * 99 / 100).copied().unwrap_or_default()
    };
    let (baseline, late) = (p99(&mut baseline), p99(&mut late));
    report("baseline: timer lateness, p99", baseline, "ms", None)?;
    report("retry lateness, p99", late, "ms", Some(baseline + 5.0))
}

/// Measures passes and CPU time while nothing is due.
async fn idle(fleet: &Fleet) -> io::Result<()> {
    // Let the work that follows startup, such as audits, finish first.
    tokio::time::sleep(Duration::from_secs(2)).await;
    let (passes, spent) = (fleet.passes(), cpu_time());
    tokio::time::sleep(IDLE).await;
    let share = cpu_time().saturating_sub(spent).as_secs_f64() / IDLE.as_secs_f64() * 100.0;
    #[expect(clippy::cast_precision_loss, reason = "a handful of passes at most")]
    let more = (fleet.passes() - passes) as f64;
    report("passes while idle, 10000 nodes", more, "", Some(0.0))?;
    report("CPU use while idle, share of one core", share, "%", Some(0.1))
}

fn cpu_time() -> Duration {
    let spent = clock_gettime(ClockId::ProcessCPUTime);
    let nanos = u32::try_from(spent.tv_nsec).unwrap_or_default();
    Duration::new(spent.tv_sec.cast_unsigned(), nanos)
}

fn us(time: Duration) -> f64 {
    time.as_secs_f64() * 1e6
}

/// Prints one result as a table row and as JSON. `target` is its upper limit.
fn report(case: &str, value: f64, unit: &str, target: Option<f64>) -> io::Result<()> {
    let (limit, verdict) = match target {
        Some(target) if value > target => (format!("target <= {target:.2}"), "MISSED"),
        Some(target) => (format!("target <= {target:.2}"), "ok"),
        None => (String::new(), ""),
    };
    let figure = format!("{value:.3} {unit}");
    writeln!(io::stderr().lock(), "{case:<56}{figure:>16}{limit:>18}  {verdict}")?;
    let target = target.map_or("null".to_owned(), |target| target.to_string());
    writeln!(
        io::stdout().lock(),
        "{{\"case\":\"{case}\",\"unit\":\"{unit}\",\"value\":{value:.3},\"must\":{target}}}"
    )
}
