//! `cargo xtask bench core --counts`: counts the instructions of small, fixed workloads.
//!
//! Unlike times, instruction counts do not depend on the machine's load. The limits leave 5 to 20%
//! of room for another compiler or allocator. They catch changes in complexity, such as a scan of
//! the fleet for each node. The workloads are in `reconciler-core/benches/pass/count.rs`.

use std::fs;

use anyhow::{Context, Result, ensure};
use cargo_metadata::Message;
use serde_json::json;

use crate::shell::{Cmd, Shell};

/// Callgrind counts only inside this function of the benchmark.
const COUNTED: &str = "*count::counted*";

/// One workload, run with a small and a large number of nodes.
struct Case {
    workload: &'static str,
    nodes: [u32; 2],
    /// The number of nodes that the workload touches, if not all of them.
    touched: Option<u32>,
    /// Limit on instructions per touched node, at the large size.
    each_max: f64,
    /// Limit on the ratio of the large count to the small count.
    growth_max: f64,
}

const fn case(workload: &'static str, nodes: [u32; 2], each_max: f64, growth_max: f64) -> Case {
    Case { workload, nodes, touched: None, each_max, growth_max }
}

/// Valgrind has no SHA instructions, so these limits include SHA-256 in software.
const CASES: [Case; 8] = [
    case("steady", [10_000, 40_000], 0.3, 5.0),
    case("burst", [2_000, 8_000], 245.0, 4.4),
    case("mixed", [3_000, 12_000], 930.0, 4.4),
    Case { touched: Some(1), ..case("change", [1_000, 16_000], 15_500.0, 1.1) },
    case("life", [1_000, 4_000], 62_000.0, 4.4),
    case("plan", [1_000, 4_000], 98_500.0, 4.4),
    case("update", [250, 1_000], 238_000.0, 4.4),
    case("observed", [250, 1_000], 278_000.0, 4.4),
];

/// Prints a line of JSON for each workload, and fails if any exceeds its limits.
#[expect(clippy::cast_precision_loss, reason = "counts are far below 2^53")]
pub(crate) fn count(shell: &Shell, bench: Option<&str>) -> Result<()> {
    ensure!(bench == Some("core"), "--counts works only with the `core` benchmark");
    ensure!(shell.succeeds(&Cmd::new("valgrind --version")), "--counts needs valgrind");
    let bench = build(shell)?;
    let mut exceeded = Vec::new();
    for Case { workload, nodes, touched, each_max, growth_max } in CASES {
        let [small, large] = nodes.map(|nodes| instructions(shell, &bench, workload, nodes));
        let (small, large) = (small?, large?);
        let each = large as f64 / f64::from(touched.unwrap_or(nodes[1]));
        let growth = large as f64 / small as f64;
        let line = json!({
            "what": workload, "nodes": nodes, "instructions": [small, large],
            "each": each, "each_must": each_max, "growth": growth, "growth_must": growth_max,
        });
        Shell::print(&line.to_string())?;
        if each > each_max || growth > growth_max {
            exceeded.push(workload);
        }
    }
    ensure!(exceeded.is_empty(), "over the instruction limit: {}", exceeded.join(", "));
    Ok(())
}

/// Builds the benchmark with the profile that the limits were set for, and returns its path.
fn build(shell: &Shell) -> Result<String> {
    let build = "cargo bench -p reconciler-core --bench pass --no-run --profile dist";
    let build = Cmd::new(build).args(["--message-format=json"]);
    // Callgrind finds the counted function by its symbol.
    let output = shell.read(&build.env("CARGO_PROFILE_DIST_STRIP", false))?;
    let executable = Message::parse_stream(output.as_bytes()).find_map(|message| {
        let Ok(Message::CompilerArtifact(artifact)) = message else { return None };
        artifact.executable
    });
    Ok(executable.context("cargo did not report the benchmark's path")?.into_string())
}

fn instructions(shell: &Shell, bench: &str, workload: &str, nodes: u32) -> Result<u64> {
    let file = tempfile::NamedTempFile::new()?;
    let valgrind = Cmd::new(&format!("valgrind -q --tool=callgrind --toggle-collect={COUNTED}"))
        .args([format!("--callgrind-out-file={}", file.path().display())])
        .args([bench, "count", workload, &nodes.to_string()]);
    shell.run(&valgrind)?;
    let text = fs::read_to_string(file.path())?;
    let total = text.lines().find_map(|line| line.strip_prefix("totals:"));
    let total = total.context("callgrind's output has no total")?.trim().parse()?;
    ensure!(total > 0, "nothing was counted: the benchmark has no function {COUNTED}");
    Ok(total)
}
