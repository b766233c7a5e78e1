//! End-to-end benchmarks: time to first frame, key latency under load, and idle cost.

use std::{
    io,
    process::Command,
    time::{Duration, Instant},
};

use crate::{
    fake_driver::FakeDriver,
    fleet::steady,
    pty::{Pty, cpu_seconds, resident, wakeups},
    report::{figure, ms, percentile, report},
};

const WIDTH: u16 = 120;
const HEIGHT: u16 = 36;
const KEYS: usize = 200;
const SPAN: Duration = Duration::from_secs(5);

/// The selected row of the fleet.
fn selected(screen: &str) -> Option<&str> {
    screen.lines().find_map(|line| line.strip_prefix('>'))
}

/// Measures a console attached to a synthetic fleet of `nodes` nodes.
pub(crate) fn measure(nodes: usize) -> io::Result<()> {
    let home = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR"))?;
    let fake_driver = FakeDriver::begin(home.path(), steady(nodes)?)?;
    let mut command = Command::new(env!("CARGO_BIN_EXE_levelhead"));
    command.args(["console", "--ascii", "--attach"]).arg(&fake_driver.socket);
    command.current_dir(home.path()).env("LC_ALL", "C.UTF-8").env_remove("NO_COLOR");
    let begun = Instant::now();
    let mut pty = Pty::start(command, WIDTH, HEIGHT)?;
    let first = pty.until(|screen| screen.contains("1:Nodes"))?;
    report("start to the first frame, attached", ms(first - begun), "ms", Some(100.0))?;
    pty.until(|screen| screen.contains("CONVERGED"))?;
    let case = |what: &str| format!("{what}, {nodes} nodes");
    report(&case("resident memory"), resident(pty.pid())?, "MiB", Some(64.0))?;
    idle(&mut pty)?;
    fake_driver.moves(100);
    pty.within(Duration::from_secs(1));
    let mut waits = keys(&mut pty)?;
    report(&case("key to bytes at 10 passes/s, p50"), percentile(&mut waits, 50), "ms", Some(5.0))?;
    report(
        &case("key to bytes at 10 passes/s, p99"),
        percentile(&mut waits, 99),
        "ms",
        Some(33.0),
    )?;
    let spent = cpu_seconds(pty.pid())?;
    let (bytes, writes) = pty.within(SPAN);
    let used = (cpu_seconds(pty.pid())? - spent) / SPAN.as_secs_f64() * 100.0;
    report(&case("CPU at 10 passes/s, each changing 1% of rows"), used, "%", Some(5.0))?;
    report("bytes per second under that load", figure(bytes) / SPAN.as_secs_f64(), "B", None)?;
    report(
        "frames per second under that load",
        figure(writes) / SPAN.as_secs_f64(),
        "",
        Some(60.0),
    )?;
    pty.leave()
}

/// Measures an idle console. Ages change once a minute, so the list is scrolled to where none is
/// due.
fn idle(pty: &mut Pty) -> io::Result<()> {
    pty.press("0")?;
    pty.within(Duration::from_secs(2));
    let (spent, woken) = (cpu_seconds(pty.pid())?, wakeups(pty.pid())?);
    let (bytes, _) = pty.within(SPAN);
    let used = (cpu_seconds(pty.pid())? - spent) / SPAN.as_secs_f64() * 100.0;
    #[expect(clippy::cast_precision_loss, reason = "a handful")]
    let woken = (wakeups(pty.pid())? - woken) as f64;
    report("CPU while idle", used, "%", Some(0.1))?;
    report("wake-ups in 5 s while idle", woken, "", Some(3.0))?;
    report("bytes in 5 s while idle", figure(bytes), "B", Some(0.0))?;
    pty.press("1")
}

/// Measures the latency from a key press to the output that reflects it.
fn keys(pty: &mut Pty) -> io::Result<Vec<f64>> {
    let mut waits = Vec::with_capacity(KEYS);
    for n in 0..KEYS {
        let before = selected(&pty.screen()).map(name).unwrap_or_default();
        let begun = Instant::now();
        pty.press(if n % 20 < 10 { "j" } else { "k" })?;
        let moved =
            pty.until(|screen| selected(screen).map(name).is_some_and(|it| it != before))?;
        waits.push(ms(moved - begun));
        pty.within(Duration::from_millis(7));
    }
    Ok(waits)
}

fn name(row: &str) -> String {
    row.split_whitespace().take(2).collect()
}
