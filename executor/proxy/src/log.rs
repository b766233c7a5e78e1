//! The proxy's log, in its working directory.

use std::{
    fmt::Arguments,
    fs::{self, File},
    io::Write as _,
    time::SystemTime,
};

const FILE: &str = "proxy.log";
const PREVIOUS: &str = "proxy.log.1";
/// The size at which the log replaces the previous one.
const BYTES_MAX: u64 = 256 * 1024;

/// Appends a line with the Unix time. Errors are ignored, because traffic matters more.
pub fn log(line: Arguments<'_>) {
    if fs::metadata(FILE).is_ok_and(|file| file.len() >= BYTES_MAX) {
        drop(fs::rename(FILE, PREVIOUS));
    }
    let now = SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default().as_secs_f64();
    let file = File::options().create(true).append(true).open(FILE);
    drop(file.and_then(|mut file| file.write_all(format!("{now:.3} {line}\n").as_bytes())));
}
