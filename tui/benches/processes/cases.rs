//! The benchmark cases: an empty fleet, a cold start of 100 nodes, and the lifecycle of 1,000.

use std::{io, path::Path, thread, time::Duration};

use crate::{
    baseline,
    proc::{self, cpu_seconds, ms_between, pss_mib},
    report::{Report, median},
    rig::{Rig, Settle},
    stub::{Stub, wait_until},
};

const MANY: usize = 1_000;
const SOME: usize = 100;
const COLD_ROUNDS: usize = 5;
const KILL_ROUNDS: usize = 9;
/// The duration of the idle measurement. One 10 ms CPU tick in this time is 0.02% of a core.
const IDLE: Duration = Duration::from_secs(50);
/// The time after which every node is stable.
const PROVEN: Duration = Duration::from_secs(15);
/// The time for startup work to finish and for every node to count as healthy.
const REST: Duration = Duration::from_millis(2_500);

/// Measures the memory of a driver with no nodes.
pub(crate) fn empty(report: &mut Report, home: &Path, stub: &Stub) -> io::Result<()> {
    let mut rig = Rig::new(home, "empty", stub, 0, Settle::None)?;
    rig.drive()?;
    rig.wait_up(0)?;
    thread::sleep(REST);
    report.plain("memory with an empty fleet, PSS", pss_mib(rig.driver_pid()?)?, "MiB", 15.0);
    Ok(())
}

/// Measures `levelhead up` with 100 nodes, including process startup.
pub(crate) fn hundred(report: &mut Report, home: &Path, stub: &Stub) -> io::Result<()> {
    let (mut started, mut ended, mut baselines) = (Vec::new(), Vec::new(), Vec::new());
    for round in 0..COLD_ROUNDS {
        baselines.push(baseline::spawns(stub, home, SOME)?);
        let rig = Rig::new(home, &format!("cold{round}"), stub, SOME, Settle::None)?;
        let begun = proc::now();
        let status = rig.command(&["up", "--once", "--yes", "cluster.toml"])?.status()?;
        ended.push(ms_between(begun, proc::now()));
        let stamps = rig.stamps.read(0)?;
        if !status.success() || stamps.len() != SOME {
            return Err(io::Error::other(format!("up: {status}, {} started", stamps.len())));
        }
        let last = stamps.iter().map(|stamp| stamp.at).max().unwrap_or(begun);
        started.push(ms_between(begun, last));
    }
    let baseline = median(baselines);
    report.against("100 up, cold start to the last start", median(started), baseline, None);
    report.against("    the same to the end of the command", median(ended), baseline, None);
    Ok(())
}

/// Measures startup, restarts, idle cost, takeover and shutdown with 1,000 nodes.
pub(crate) fn thousand(report: &mut Report, home: &Path, stub: &Stub) -> io::Result<()> {
    let spawns = baseline::spawns(stub, home, MANY)?;
    let mut rig = Rig::new(home, "many", stub, MANY, Settle::None)?;
    let (up, ready) = bring_up(&mut rig)?;
    let spawns = spawns.midpoint(baseline::spawns(stub, home, MANY)?);
    report.against("1000 up, last start", up, spawns, 2.5);
    report.against("    the same until all are ready and journaled", ready, spawns, None);
    thread::sleep(REST);
    idle(report, &rig)?;
    restart(report, &rig)?;
    mass(report, &rig, home, stub)?;
    takeover(report, &mut rig)?;
    let taken = down(&rig)?;
    drop(rig);
    let mut rig = Rig::new(home, "settled", stub, MANY, Settle::Default)?;
    let (_, ready) = bring_up(&mut rig)?;
    report.plain("1000 stopped and their leases destroyed", down(&rig)?, "ms", 2_000.0);
    report.plain("    the same where another driver had started them", taken, "ms", None);
    report.against("    1000 ready at the default settle time", ready, spawns, None);
    Ok(())
}

/// Returns the milliseconds from starting the driver until the last node has started, and until all
/// are ready.
fn bring_up(rig: &mut Rig) -> io::Result<(f64, f64)> {
    let begun = rig.drive()?;
    rig.stamps.wait_for(MANY)?;
    let last = rig.stamps.read(0)?.iter().map(|stamp| stamp.at).max().unwrap_or(begun);
    rig.wait_up(MANY)?;
    Ok((ms_between(begun, last), ms_between(begun, proc::now())))
}

/// Measures idle memory and CPU. Waits first, because nodes are marked stable ten seconds after
/// they become ready, which is startup work.
fn idle(report: &mut Report, rig: &Rig) -> io::Result<()> {
    let pid = rig.driver_pid()?;
    thread::sleep(PROVEN);
    report.plain("own memory with 1000 nodes, PSS", pss_mib(pid)?, "MiB", 25.0);
    let before = cpu_seconds(pid)?;
    thread::sleep(IDLE);
    let share = (cpu_seconds(pid)? - before) / IDLE.as_secs_f64() * 100.0;
    report.plain("CPU while idle with 1000 nodes", share, "%", 0.1);
    Ok(())
}

/// Measures the replacement of one healthy node that is killed.
fn restart(report: &mut Report, rig: &Rig) -> io::Result<()> {
    let before = baseline::restart()?;
    let mut all = Vec::with_capacity(KILL_ROUNDS);
    for round in 0..KILL_ROUNDS {
        let alive = rig.alive()?;
        // Avoid recent replacements, which are at the end of the list and not yet stable.
        let victims = alive.get(round * alive.len() / 2 / KILL_ROUNDS..).unwrap_or_default();
        all.push(kill_and_wait(rig, victims.get(..1).unwrap_or_default())?);
        rig.wait_up(MANY)?;
    }
    let baseline = before.midpoint(baseline::restart()?);
    report.against("one killed to its replacement's start", median(all), baseline, 20.0);
    Ok(())
}

/// Measures recovery after a tenth of the nodes are killed at once.
fn mass(report: &mut Report, rig: &Rig, home: &Path, stub: &Stub) -> io::Result<()> {
    let before = baseline::spawns(stub, home, SOME)?;
    let mut all = Vec::new();
    for round in 0..3 {
        let alive = rig.alive()?;
        let victims: Vec<i32> = alive.iter().skip(round).step_by(8).take(SOME).copied().collect();
        all.push(kill_and_wait(rig, &victims)?);
        rig.wait_up(MANY)?;
        thread::sleep(REST);
    }
    let baseline = before.midpoint(baseline::spawns(stub, home, SOME)?);
    report.against("100 of 1000 killed to the last replacement", median(all), baseline, 3.0);
    Ok(())
}

/// Milliseconds from the first kill to the start of the last replacement.
fn kill_and_wait(rig: &Rig, victims: &[i32]) -> io::Result<f64> {
    let had = rig.stamps.count()?;
    let begun = proc::now();
    victims.iter().copied().for_each(proc::kill);
    rig.stamps.wait_for(had + victims.len())?;
    let last = rig.stamps.read(had)?.iter().map(|stamp| stamp.at).max().unwrap_or(begun);
    Ok(ms_between(begun, last))
}

/// Kills the driver, and measures how long a new one takes to adopt the nodes.
fn takeover(report: &mut Report, rig: &mut Rig) -> io::Result<()> {
    let had = rig.stamps.count()?;
    rig.kill_driver()?;
    let left = rig.alive()?.len();
    let begun = rig.drive()?;
    let view = rig.wait_up(MANY)?;
    let taken = ms_between(begun, proc::now());
    thread::sleep(REST);
    let (again, alive) = (rig.stamps.count()? - had, rig.alive()?.len());
    report.plain("killed driver, restart until all are adopted", taken, "ms", 1_000.0);
    let count = |n: usize| f64::from(u32::try_from(n).unwrap_or(u32::MAX));
    report.plain("    started a second time", count(again), "", 0.0);
    report.plain("    orphans", count(view.orphans.len() + alive.abs_diff(left)), "", 0.0);
    Ok(())
}

/// Returns the milliseconds that the driver takes to stop the fleet.
fn down(rig: &Rig) -> io::Result<f64> {
    let begun = proc::now();
    let status = rig.command(&["down", "--yes", "cluster.toml"])?.status()?;
    let taken = ms_between(begun, proc::now());
    if !status.success() {
        return Err(io::Error::other(format!("down: {status}")));
    }
    wait_until("the nodes to be gone", || Ok(rig.alive()?.is_empty()))?;
    Ok(taken)
}
