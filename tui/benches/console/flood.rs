//! The console following 100 real nodes that each write 1,000 lines a second.

use std::{
    fmt::Write as _,
    fs,
    io::{self, Write as _},
    path::Path,
    process::Command,
    thread,
    time::{Duration, Instant},
};

use crate::{
    pty::{Pty, cpu_seconds, resident},
    report::{ms, percentile, report},
};

/// The argument that makes this program one of the nodes.
pub(crate) const NODE: &str = "flood-node";
const SPAN: Duration = Duration::from_secs(5);
const KEYS: usize = 100;

/// Writes 20 coloured lines every 20 ms, for five minutes at most.
pub(crate) fn node() -> io::Result<()> {
    let begun = Instant::now();
    for round in 0..15_000_u32 {
        let mut text = String::new();
        for line in round * 20..(round + 1) * 20 {
            writeln!(text, "\u{1b}[32mINFO\u{1b}[0m GET /items/{line} 200 in {} ms", line % 97)
                .map_err(io::Error::other)?;
        }
        io::stdout().write_all(text.as_bytes())?;
        thread::sleep((Duration::from_millis(20) * (round + 1)).saturating_sub(begun.elapsed()));
    }
    Ok(())
}

pub(crate) fn measure() -> io::Result<()> {
    let home = tempfile::tempdir()?;
    let program = std::env::current_exe()?;
    let file = format!(
        "run = \"flood\"\n[group.web]\ncount = 100\nboot.command = ['{}', '{NODE}']\n",
        program.display()
    );
    fs::write(home.path().join("cluster.toml"), file)?;
    let measured = watch(home.path());
    let down = levelhead(home.path(), &["down", "--yes"]).output()?;
    measured?;
    if down.status.success() { Ok(()) } else { Err(io::Error::other(format!("{down:?}"))) }
}

fn levelhead(home: &Path, words: &[&str]) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_levelhead"));
    command.args(["--state-dir", "state"]).args(words).current_dir(home).env_remove("NO_COLOR");
    command
}

/// The number that follows `label` on the screen.
fn number_after(screen: &str, label: &str) -> Option<f64> {
    screen.split(label).nth(1)?.split(' ').next()?.parse().ok()
}

/// The console is also the driver, so its process reads and merges the logs too.
fn watch(home: &Path) -> io::Result<()> {
    let mut pty = Pty::start(levelhead(home, &["console", "--ascii"]), 120, 36)?;
    pty.until(|screen| screen.contains("100 of 100 nodes ready"))?;
    pty.press(":perf\rF")?;
    pty.until(|screen| screen.contains("GET /items") && screen.contains(" frame "))?;
    pty.within(Duration::from_secs(2));
    let case = |what: &str| format!("100 nodes x 1,000 lines/s: {what}");
    let (mut frames, begun, spent) = (Vec::new(), Instant::now(), cpu_seconds(pty.pid())?);
    while begun.elapsed() < SPAN * 2 {
        pty.within(Duration::from_millis(50));
        frames.extend(number_after(&pty.screen(), " frame "));
    }
    let used = (cpu_seconds(pty.pid())? - spent) / begun.elapsed().as_secs_f64() * 100.0;
    report(&case("frame, p50"), percentile(&mut frames, 50), "ms", Some(2.0))?;
    report(&case("frame, p99"), percentile(&mut frames, 99), "ms", Some(16.0))?;
    report(&case("CPU with the driver"), used, "%", None)?;
    let mut waits = Vec::new();
    for nth in 0..KEYS {
        let begun = Instant::now();
        pty.press("w")?;
        waits.push(ms(pty.until(|screen| screen.contains("[wrap]") == (nth % 2 == 0))? - begun));
        pty.within(Duration::from_millis(23));
    }
    report(&case("key to bytes, p50"), percentile(&mut waits, 50), "ms", Some(5.0))?;
    report(&case("key to bytes, p99"), percentile(&mut waits, 99), "ms", Some(33.0))?;
    pty.press("f")?;
    pty.within(SPAN);
    let lines = number_after(&pty.screen(), "[paused, ").unwrap_or_default();
    report(&case("lines received per second"), lines / SPAN.as_secs_f64(), "", None)?;
    report(&case("resident memory"), resident(pty.pid())?, "MiB", Some(64.0))
}
