//! Reading the file from disk.

use std::os::unix::{ffi::OsStrExt, fs::symlink};

use driver_config::{ConfigError, FILE_BYTES_MAX, ReadError, load, read};
use tempfile::TempDir;

use super::support::{HEAD, WEB, registry};

fn directory() -> TempDir {
    tempfile::tempdir().expect("a directory for the test")
}

fn size(bytes: u64) -> usize {
    usize::try_from(bytes).expect("it fits")
}

#[test]
fn regular_file_is_read_with_its_digest() {
    let dir = directory();
    let path = dir.path().join("cluster.toml");
    std::fs::write(&path, "abc").unwrap();
    let source = read(&path).unwrap();
    assert_eq!(source.text, "abc");
    // The published test vector of SHA-256.
    let digest = "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad";
    assert_eq!(source.digest, digest);
    std::fs::write(&path, format!("{HEAD}{WEB}")).unwrap();
    assert!(load(&path, &registry()).is_ok());
}

#[test]
fn links_are_followed_and_loops_directories_and_pipes_are_refused() {
    let dir = directory();
    let target = dir.path().join("target.toml");
    std::fs::write(&target, "version = 1\n").unwrap();
    let link = dir.path().join("link.toml");
    symlink(&target, &link).unwrap();
    assert_eq!(read(&link).unwrap().text, "version = 1\n");
    let cycle = dir.path().join("cycle.toml");
    symlink(&cycle, &cycle).unwrap();
    assert!(matches!(read(&cycle), Err(ReadError::Link { .. })));
    assert!(matches!(read(dir.path()), Err(ReadError::NotRegular { .. })));
    let pipe = dir.path().join("pipe");
    assert!(std::process::Command::new("mkfifo").arg(&pipe).status().unwrap().success());
    assert!(matches!(read(&pipe), Err(ReadError::NotRegular { .. })));
}

#[test]
fn missing_file_suggests_init() {
    let error = load(&directory().path().join("none.toml"), &registry()).unwrap_err();
    let shown = error.render(false);
    assert!(shown.contains("No such file") && shown.contains("levelhead init"), "{shown}");
    assert_eq!(error.to_json()[0]["line"], 0);
}

#[test]
fn oversized_file_is_refused() {
    let dir = directory();
    let path = dir.path().join("large.toml");
    std::fs::write(&path, vec![b'#'; size(FILE_BYTES_MAX)]).unwrap();
    assert!(read(&path).is_ok());
    std::fs::write(&path, vec![b'#'; size(FILE_BYTES_MAX) + 1]).unwrap();
    assert!(matches!(read(&path), Err(ReadError::TooLarge { .. })));
}

#[test]
fn first_invalid_utf8_byte_is_located() {
    let dir = directory();
    let path = dir.path().join("latin.toml");
    std::fs::write(&path, b"a = 1\nb = \"\xc3\xa9\xe9\"\n").unwrap();
    let error = load(&path, &registry()).unwrap_err();
    let ConfigError::Read(ReadError::NotUtf8 { line, column, offset, .. }) = error else {
        panic!("another error: {error}");
    };
    assert_eq!((line, column, offset), (2, 7, 13));
}

#[test]
fn escape_sequences_in_the_path_are_not_printed() {
    let path = std::path::Path::new(std::ffi::OsStr::from_bytes(b"/none/\x1b[31mred\xff"));
    let shown = load(path, &registry()).unwrap_err().render(false);
    assert!(!shown.contains('\u{1b}'), "{shown:?}");
}
