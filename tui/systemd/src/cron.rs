//! The line in the user's crontab that starts a driver at boot, on a server without systemd.

use std::{
    env,
    io::{self, Write as _},
    path::Path,
    process::{Command, Stdio},
};

use tui_session::{context::Context, output::print};
use tui_text::command_hint::quoted;

use super::service::{self, CURRENT};

/// Adds the line unless it is there.
pub(super) fn add(context: &Context) -> io::Result<()> {
    let path = env::var_os("PATH").unwrap_or_default();
    let command = format!(
        "PATH={} {} driver -d {} --state-dir {}",
        quoted(Path::new(&path)),
        quoted(&service::path(context, CURRENT)),
        quoted(&context.file),
        quoted(context.paths.dir())
    );
    // For cron, a percent sign ends the command.
    edit(&mark(context), Some(&format!("@reboot {} >/dev/null 2>&1", command.replace('%', "\\%"))))
}

/// Removes the line. A failure is only reported.
pub(super) fn remove(context: &Context) {
    match edit(&mark(context), None) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => print::note(format!(
            "warning: cannot edit the server's crontab ({error}); remove the line with `{}`",
            mark(context)
        )),
        Ok(()) | Err(_) => {}
    }
}

fn mark(context: &Context) -> String {
    format!("# levelhead {}", context.loaded.shape.uuid)
}

/// Reads the user's crontab.
pub(super) fn table() -> io::Result<Vec<u8>> {
    // tidy: reads the output of crontab
    let listed = Command::new("crontab").arg("-l").env("LC_ALL", "C").output()?;
    let why = String::from_utf8_lossy(&listed.stderr);
    // A table that merely cannot be read must not be replaced.
    if !listed.status.success() && !why.contains("no crontab") && !why.contains("No such file") {
        return Err(io::Error::other(why.trim().to_owned()));
    }
    Ok(listed.stdout)
}

fn edit(mark: &str, line: Option<&str>) -> io::Result<()> {
    let Some(table) = edited(&table()?, mark, line) else { return Ok(()) };
    let mut crontab = Command::new("crontab");
    crontab.arg("-").stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::piped());
    let mut child = crontab.spawn()?;
    child.stdin.take().map(|mut stdin| stdin.write_all(&table)).transpose()?;
    let done = child.wait_with_output()?;
    if done.status.success() {
        return Ok(());
    }
    Err(io::Error::other(String::from_utf8_lossy(&done.stderr).trim().to_owned()))
}

/// `table` with `line` as its only line that ends in `mark`. `None` if it is like that already.
fn edited(table: &[u8], mark: &str, line: Option<&str>) -> Option<Vec<u8>> {
    let is_ours = |it: &&[u8]| it.trim_ascii_end().ends_with(mark.as_bytes());
    let (ours, others): (Vec<_>, Vec<_>) =
        table.split_inclusive(|it| *it == b'\n').partition(is_ours);
    let line = line.map(|line| format!("{line} {mark}\n")).unwrap_or_default();
    if ours.concat() == line.as_bytes() {
        return None;
    }
    let mut table = others.concat();
    table.extend(table.last().is_some_and(|last| *last != b'\n').then_some(b'\n'));
    table.extend(line.bytes());
    Some(table)
}

#[cfg(test)]
mod tests {
    use super::edited;

    #[test]
    fn only_the_line_of_the_run_changes() {
        let added = edited(b"@daily a # run 2\n@daily b", "# run 1", Some("@reboot c")).unwrap();
        assert_eq!(added, b"@daily a # run 2\n@daily b\n@reboot c # run 1\n");
        assert_eq!(edited(&added, "# run 1", Some("@reboot c")), None);
        assert_eq!(edited(&added, "# run 1", None).unwrap(), b"@daily a # run 2\n@daily b\n");
        assert_eq!(edited(b"@daily b\n", "# run 1", None), None);
    }
}
