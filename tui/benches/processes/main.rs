//! Benchmarks of the process provider: startup, restart, mass failure, memory, idle CPU, takeover
//! and shutdown.
//!
//! The real binary is driven through its CLI and socket, and each node records its own start time.
//! Results are compared with a baseline of plain, unsupervised spawns, measured just before and
//! after.
//!
//! Run with `cargo bench -p tui --bench processes`. Results go to stdout as JSON lines and to
//! stderr as a table.

mod baseline;
mod cases;
mod proc;
mod report;
mod rig;
mod stub;

use std::io;

use report::Report;
use stub::Stub;

fn main() -> io::Result<()> {
    let home = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR"))?;
    let stub = Stub::build(home.path())?;
    let mut report = Report::default();
    report.note(format!("stub: {}", stub.what));
    report.note(format!("load: {}", proc::load()?));
    report.note(format!("state: {}", baseline::medium(home.path())?));
    report.note(format!("append 256 B + fdatasync, before: {}", baseline::sync_text(home.path())?));
    cases::empty(&mut report, home.path(), &stub)?;
    cases::hundred(&mut report, home.path(), &stub)?;
    cases::thousand(&mut report, home.path(), &stub)?;
    report.note(format!("append 256 B + fdatasync, after: {}", baseline::sync_text(home.path())?));
    report.note(format!("load: {}", proc::load()?));
    report.write(&mut io::stdout().lock(), &mut io::stderr().lock())
}
