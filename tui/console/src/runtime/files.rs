//! Writes exported views to new files with mode 0600. Existing files are never overwritten.

use std::{
    fs::File,
    io::{self, ErrorKind, Write as _},
    os::unix::fs::OpenOptionsExt as _,
};

/// The number of numbered file names to try before giving up.
const NAMES_MAX: u32 = 1_000;

/// Writes each part to a new file in the working directory, and returns the file names.
pub(crate) fn write(stem: &str, parts: &[(&'static str, String)]) -> io::Result<String> {
    let mut names = Vec::new();
    for (extension, text) in parts {
        let (name, mut file) = create_unique(stem, extension)?;
        file.write_all(text.as_bytes())?;
        names.push(name);
    }
    Ok(names.join(" and "))
}

fn create_unique(stem: &str, extension: &str) -> io::Result<(String, File)> {
    for nth in 0..NAMES_MAX {
        let number = if nth == 0 { String::new() } else { format!("-{nth}") };
        let name = format!("{stem}{number}.{extension}");
        match File::options().write(true).create_new(true).mode(0o600).open(&name) {
            Ok(file) => return Ok((name, file)),
            Err(error) if error.kind() == ErrorKind::AlreadyExists => {}
            Err(error) => return Err(error),
        }
    }
    Err(io::Error::new(
        ErrorKind::AlreadyExists,
        format!("{stem}.{extension} and its numbered alternatives already exist"),
    ))
}
