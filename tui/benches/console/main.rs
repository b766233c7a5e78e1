//! Benchmarks of the console: frame time, input latency, and CPU use when idle and busy.
//!
//! Frames and snapshots are measured in process. The rest runs the real binary on a
//! pseudo-terminal, attached to a fake driver with 10,000 nodes. The driver's `loop` benchmark
//! measures the load that consoles put on a driver.
//!
//! Run with `cargo bench -p tui --bench console`. Results go to stdout as JSON lines and to stderr
//! as a table. With `-- flood`, only the case of 100 real nodes that flood their logs runs.

mod fake_driver;
mod fleet;
mod flood;
mod frames;
mod pty;
mod report;
mod screen;

use std::io;

fn main() -> io::Result<()> {
    match std::env::args().nth(1).as_deref() {
        Some(flood::NODE) => return flood::node(),
        Some("flood") => return flood::measure(),
        _ => {}
    }
    frames::measure(10_000)?;
    frames::measure(100_000)?;
    frames::one_changed_node()?;
    screen::measure(10_000)?;
    flood::measure()
}
