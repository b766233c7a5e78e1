//! Measures the merged logs of 100 nodes beside `cat` on the same files. Both write to a pipe.

use std::{
    fs,
    io::Read as _,
    path::{Path, PathBuf},
    process::{Command, Stdio},
    thread,
    time::{Duration, Instant},
};

use anyhow::{Context, Result, ensure};

use crate::shell::{Cmd, Shell};

const NODES: usize = 100;
/// The number of lines that each node writes.
const LINES: usize = 25_000;
const LINE: &str = "127.0.0.1 - - [31/Jan/2026:09:30:00 +0000] \"GET /products/4711?page=2 HTTP/1.1\" 200 5120 0.004 curl\n";
/// Each figure is the median of this many runs. The programs take turns.
const ROUNDS: usize = 5;

/// Runs the benchmark on `binary`, or on a new release build.
pub(super) fn run(shell: &Shell, binary: Option<&Path>) -> Result<()> {
    let (binary, dir) = (shell.levelhead(binary, "release")?, tempfile::tempdir()?);
    let cluster = format!(
        "run = \"bench\"\n[group.web]\ncount = {NODES}\n\
         boot.command = [\"sh\", \"-c\", \"cat lines; exec sleep 3600\"]\n"
    );
    fs::write(dir.path().join("cluster.toml"), cluster)?;
    fs::write(dir.path().join("lines"), LINE.repeat(LINES))?;
    let levelhead = Cmd::new("").args([binary.display()]).args(["--state-dir", "state"]);
    let shell = Shell::at(dir.path());
    let measured = shell
        .read(&levelhead.clone().args(["up", "--once", "--yes"]))
        .and_then(|_| compare(&binary, dir.path()));
    shell.read(&levelhead.args(["down", "--yes"]))?;
    measured
}

fn compare(binary: &Path, dir: &Path) -> Result<()> {
    let log = |node| dir.join(format!("state/providers/process/web-{node}.1/stdout.log"));
    let logs: Vec<PathBuf> = (0..NODES).map(log).collect();
    let (len, deadline) = (LINE.len() * LINES, Instant::now() + Duration::from_mins(1));
    while !logs.iter().all(|log| fs::metadata(log).is_ok_and(|it| it.len() == len as u64)) {
        ensure!(Instant::now() < deadline, "the nodes have not written their logs");
        thread::sleep(Duration::from_millis(50));
    }
    Shell::print("| Nodes take turns | Levelhead, MB/s | `cat` | Ratio |\n|---|---|---|---|")?;
    for (case, is_interleaved) in [("As they wrote", false), ("After every line", true)] {
        if is_interleaved {
            interleave(&logs)?;
        }
        let (mut ours, mut theirs) = (Vec::new(), Vec::new());
        for _ in 0..ROUNDS {
            let mut levelhead = Command::new(binary);
            ours.push(measure(levelhead.args(["--state-dir", "state", "logs"]).current_dir(dir))?);
            theirs.push(measure(Command::new("cat").args(&logs))?);
        }
        let megabytes = f64::from(u32::try_from(len * NODES)?) / 1e6;
        let [rate, peer] = [ours, theirs].map(|mut times| {
            times.sort_unstable();
            megabytes / times[ROUNDS / 2].as_secs_f64()
        });
        Shell::print(&format!("| {case} | {rate:.0} | {peer:.0} | {:.2} |", rate / peer))?;
    }
    Ok(())
}

/// Rewrites the times of the logs to the worst case for a merge: each line is a write of its own.
fn interleave(logs: &[PathBuf]) -> Result<()> {
    for (node, log) in logs.iter().enumerate() {
        let entries = (0..LINES).flat_map(|line| [line * LINE.len(), line * NODES + node]);
        let index: Vec<u8> = entries.flat_map(|number| (number as u64).to_le_bytes()).collect();
        fs::write(log.with_extension("log.times"), index)?;
    }
    Ok(())
}

/// The time until `command` has printed all logs.
fn measure(command: &mut Command) -> Result<Duration> {
    let (began, mut buffer, mut total) = (Instant::now(), vec![0; 1 << 20], 0);
    let mut child = command.stdout(Stdio::piped()).spawn()?;
    let mut pipe = child.stdout.take().context("no pipe")?;
    while let len @ 1.. = pipe.read(&mut buffer)? {
        total += len;
    }
    ensure!(child.wait()?.success() && total >= NODES * LINES * LINE.len(), "{command:?} failed");
    Ok(began.elapsed())
}
