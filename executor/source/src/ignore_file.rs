//! Refuses an ignore file whose rules would be lost, because one of them may keep a secret out.

use std::{fs, io, path::Path};

use crate::files::unreadable;

/// Passes if there is no file at `path`.
pub(crate) fn check(path: &Path) -> io::Result<()> {
    if !path.is_file() {
        return Ok(());
    }
    let content = fs::read(path).map_err(unreadable(path))?;
    let content = content.strip_prefix("\u{feff}".as_bytes()).unwrap_or(&content);
    for (number, line) in (1..).zip(content.split(|byte| *byte == b'\n')) {
        if let Some(fault) = fault(line) {
            let place = format!("{}:{number}", path.display());
            let text =
                format!("{place}: {fault}; save the file as UTF-8 with LF or CRLF line ends");
            return Err(io::Error::new(io::ErrorKind::InvalidData, text));
        }
    }
    Ok(())
}

fn fault(line: &[u8]) -> Option<&'static str> {
    // The usual rule for the icons of macOS has a CR at its end, or in brackets.
    let is_line_end = |pair: &[u8]| matches!(pair, [b'\r', next] if !b"\r]".contains(next));
    if line.contains(&0) {
        Some("the text looks like UTF-16")
    } else if line.windows(2).any(is_line_end) {
        Some("a line ends with CR alone")
    } else if !line.starts_with(b"#") && str::from_utf8(line).is_err() {
        Some("the rule is not UTF-8")
    } else {
        None
    }
}
