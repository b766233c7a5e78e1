//! Tests `xtask/install.sh` against a local server. The packages hold small scripts; `dist` tries
//! the real ones.

use std::{
    env, fs,
    io::{BufRead as _, BufReader, Read as _, Write as _},
    os::unix::{fs::symlink, process::CommandExt as _},
    path::{Path, PathBuf},
    process::{Command, Stdio},
    sync::mpsc,
    thread,
    time::Duration,
};

use rustix::process::{Pid, Signal, kill_process_group};
use tempfile::TempDir;

use super::{
    assets::{self, CHECKSUMS, Platform},
    hosts,
    package::write,
    server::{self, send_whole},
};
use crate::{
    cross::Arch,
    shell::{Cmd, Shell},
    test::skipped,
};

const SCRIPT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/install.sh");
const GZIP_MAGIC: &[u8] = b"\x1f\x8b";
const UTILITIES: &str = "sh cat cut find grep gzip ln mkdir mktemp mv readlink rm sleep";

struct Release {
    dir: TempDir,
    url: String,
}

impl Release {
    /// A release for `platform` in which each binary is the shell command `program`.
    fn of(platform: Platform, program: &str) -> Self {
        let dir = tempfile::tempdir().unwrap();
        let prefix = dir.path().join(platform.folder());
        let command = prefix.join(hosts::COMMAND);
        write(&command, format!("#!/bin/sh\n{program}\n")).unwrap();
        write(&prefix.join("share/doc/levelhead/README.md"), program).unwrap();
        hosts::place(&prefix, &[(Arch::Aarch64, command.clone())].into()).unwrap();
        let shell = Shell::at(dir.path());
        shell.run(&Cmd::new("chmod +x").args([command.display()])).unwrap();
        shell.run(&Cmd::new("tar -czf").args([platform.tarball(), platform.folder()])).unwrap();
        assets::write_checksums(dir.path()).unwrap();
        Self { url: server::start(dir.path(), send_whole).unwrap(), dir }
    }

    fn printing(word: &str) -> Self {
        Self::of(Platform::own().unwrap(), &format!("echo {word}"))
    }
}

struct User {
    dir: TempDir,
    home: PathBuf,
    prefix: PathBuf,
}

impl User {
    fn new() -> Self {
        let dir = tempfile::tempdir().unwrap();
        let home = dir.path().join(r"a user's $home \t *");
        Self { dir, prefix: home.join(".local"), home }
    }

    fn with_old_version() -> Self {
        let user = Self::new();
        succeeds(&mut user.install(&Release::printing("old").url));
        user
    }

    fn install(&self, url: &str) -> Command {
        let mut command = Command::new("sh");
        command.args([SCRIPT, url]).current_dir(&self.dir).stdout(Stdio::piped());
        command.env("HOME", &self.home).env("no_proxy", "127.0.0.1");
        command
    }

    /// What the installed binaries print. They must agree, and no temporary file may be left.
    fn version(&self) -> String {
        let leftovers = ["-name", "*.levelhead-*"];
        assert_eq!(succeeds(Command::new("find").arg(&self.prefix).args(leftovers)), "");
        let version = succeeds(&mut Command::new(self.prefix.join(hosts::COMMAND)));
        for arch in Arch::ALL {
            assert_eq!(succeeds(&mut Command::new(hosts::path(&self.prefix, arch))), version);
        }
        version
    }

    /// A `PATH` with only `names`. If one is not installed, the test is recorded as skipped.
    fn path_with(&self, names: &str) -> Option<PathBuf> {
        let tools = self.dir.path().join("tools");
        fs::create_dir(&tools).unwrap();
        let path = env::var_os("PATH").unwrap();
        for name in names.split(' ') {
            let mut candidates = env::split_paths(&path).map(|folder| folder.join(name));
            let Some(program) = candidates.find(|program| program.exists()) else {
                skip(name);
                return None;
            };
            // Not a link, because macOS finds the real `shasum` by the path that was run.
            write_program(&tools.join(name), &format!("exec '{}' \"$@\"", program.display()));
        }
        Some(tools)
    }
}

fn skip(program: &str) {
    assert!(env::var_os("CI").is_none(), "{program} is not installed");
    if let Some(log) = env::var_os(skipped::LOG_VARIABLE) {
        let line = format!("needs {program}\t{}\n", thread::current().name().unwrap());
        fs::File::options().append(true).open(log).unwrap().write_all(line.as_bytes()).unwrap();
    }
}

/// A child writes the file. A descriptor of ours could leak into the child of another test, and
/// starting the program would then fail with "Text file busy".
fn write_program(path: &Path, line: &str) {
    let create = r#"printf '#!/bin/sh\n%s\n' "$0" >"$1" && chmod +x "$1""#;
    succeeds(Command::new("sh").args(["-c", create, line]).arg(path));
}

#[track_caller]
fn succeeds(command: &mut Command) -> String {
    let output = command.output().unwrap();
    assert!(output.status.success(), "{output:?}");
    String::from_utf8(output.stdout).unwrap().trim().to_owned()
}

#[track_caller]
fn fails(command: &mut Command, message: &str) {
    let output = command.output().unwrap();
    assert!(!output.status.success(), "{output:?}");
    assert!(String::from_utf8_lossy(&output.stderr).contains(message), "{output:?}");
}

#[test]
fn prefix_may_be_relative_and_keeps_its_other_files() {
    let mut user = User::new();
    user.prefix = user.dir.path().join("my tools");
    write(&user.prefix.join("bin/other"), "kept").unwrap();
    let text = succeeds(user.install(&Release::printing("new").url).arg("my tools/"));
    assert!(text.contains("PATH"), "{text}");
    assert_eq!(user.version(), "new");
    assert_eq!(fs::read_to_string(user.prefix.join("bin/other")).unwrap(), "kept");
    assert!(!user.home.exists());
}

#[test]
fn wrong_arguments_create_nothing() {
    let user = User::new();
    fails(&mut user.install("v0.1.3"), "usage:");
    for prefix in ["", "--prefix=x", "~/x"] {
        fails(user.install("file:///release").arg(prefix), "pass the full path");
    }
    assert_eq!(fs::read_dir(&user.dir).unwrap().count(), 0);
}

#[test]
fn bad_release_leaves_the_old_version() {
    let user = User::with_old_version();
    let own = Platform::own().unwrap();
    let release = Release::of(own, "exit 1");
    let refused = |message| {
        fails(&mut user.install(&release.url), message);
        assert_eq!(user.version(), "old");
    };
    refused("does not run");
    let other = Release::printing("other");
    fs::copy(other.dir.path().join(own.tarball()), release.dir.path().join(own.tarball())).unwrap();
    refused("does not match its checksum");
    let sums = release.dir.path().join(CHECKSUMS);
    fs::write(&sums, fs::read(&sums).unwrap().repeat(2)).unwrap();
    refused("several packages");
    fs::write(&sums, "<html>Sign in</html>").unwrap();
    refused("lists no package");
    fs::remove_file(&sums).unwrap();
    refused("could not download");
}

#[test]
fn lost_connection_leaves_the_old_version() {
    let user = User::with_old_version();
    let release = Release::printing("new");
    let url = server::start(release.dir.path(), |stream, body| {
        send_whole(stream, if body.starts_with(GZIP_MAGIC) { &body[..100] } else { body })
    });
    fails(&mut user.install(&url.unwrap()), "could not download");
    assert_eq!(user.version(), "old");
}

#[test]
fn signal_during_the_download_leaves_the_old_version() {
    let user = User::with_old_version();
    let release = Release::printing("new");
    let (stall, stalled) = mpsc::channel();
    let url = server::start(release.dir.path(), move |mut stream, body| {
        if !body.starts_with(GZIP_MAGIC) {
            return send_whole(stream, body);
        }
        send_whole(stream, &body[..100])?;
        stall.send(()).unwrap();
        stream.read_exact(&mut [0])
    });
    let mut script = user.install(&url.unwrap()).process_group(0).spawn().unwrap();
    stalled.recv_timeout(Duration::from_mins(1)).unwrap();
    kill_process_group(Pid::from_child(&script), Signal::TERM).unwrap();
    assert_eq!(script.wait().unwrap().code(), Some(143));
    assert_eq!(user.version(), "old");
}

#[test]
fn download_of_a_killed_installation_is_removed_later() {
    let user = User::new();
    let left = user.prefix.join(".levelhead-install.abc123");
    write(&left.join(CHECKSUMS), "").unwrap();
    succeeds(Command::new("touch").args(["-t", "202001010000"]).arg(&left));
    succeeds(&mut user.install(&Release::printing("new").url));
    assert!(!left.exists());
}

#[test]
fn file_that_cannot_be_written_leaves_the_old_version() {
    let user = User::with_old_version();
    fs::remove_dir_all(user.prefix.join("share")).unwrap();
    fs::write(user.prefix.join("share"), "").unwrap();
    fails(&mut user.install(&Release::printing("new").url), "could not write");
    assert_eq!(user.version(), "old");
}

#[test]
fn upgrade_does_not_disturb_a_running_binary() {
    let user = User::with_old_version();
    let command = user.prefix.join(hosts::COMMAND);
    succeeds(Command::new("cp").arg("/bin/sh").arg(&command));
    let mut running = Command::new(&command).arg0("sh").stdin(Stdio::piped()).spawn().unwrap();
    let text = succeeds(&mut user.install(&Release::printing("new").url));
    assert!(text.contains("until you restart them"), "{text}");
    assert_eq!(user.version(), "new");
    running.stdin.take().unwrap().write_all(b"exit 7\n").unwrap();
    assert_eq!(running.wait().unwrap().code(), Some(7));
}

#[test]
fn two_installations_at_once_take_turns() {
    let user = User::with_old_version();
    let lock = user.prefix.join(".levelhead-lock");
    symlink("another", &lock).unwrap();
    let releases = ["one", "two"].map(Release::printing);
    let mut scripts =
        releases.each_ref().map(|release| user.install(&release.url).spawn().unwrap());
    for script in &mut scripts {
        let mut lines = BufReader::new(script.stdout.as_mut().unwrap()).lines();
        assert!(lines.any(|line| line.unwrap().starts_with("Waiting")));
    }
    assert_eq!(succeeds(&mut Command::new(user.prefix.join(hosts::COMMAND))), "old");
    fs::remove_file(lock).unwrap();
    for mut script in scripts {
        assert!(script.wait().unwrap().success());
    }
    assert_ne!(user.version(), "old");
}

#[cfg(target_os = "linux")]
#[test]
fn busybox_alone_is_enough() {
    let user = User::with_old_version();
    let Some(tools) = user.path_with("busybox") else { return };
    for name in format!("{UTILITIES} sha256sum tar uname wget").split(' ') {
        write_program(&tools.join(name), &format!("exec busybox {name} \"$@\""));
    }
    succeeds(user.install(&Release::printing("new").url).env("PATH", tools));
    assert_eq!(user.version(), "new");
}

#[test]
fn package_is_chosen_by_the_machine_and_installed_with_the_tools_of_macos() {
    let user = User::new();
    let Some(tools) = user.path_with(&format!("{UTILITIES} bsdtar curl shasum")) else { return };
    fs::rename(tools.join("bsdtar"), tools.join("tar")).unwrap();
    write_program(&tools.join("sysctl"), "echo 1");
    for (machine, platform) in [
        ("Linux aarch64", Platform::Linux(Arch::Aarch64)),
        ("Darwin arm64", Platform::Mac),
        ("Darwin x86_64", Platform::Mac),
    ] {
        let program = format!("echo {machine}");
        write_program(&tools.join("uname"), &program);
        succeeds(user.install(&Release::of(platform, &program).url).env("PATH", &tools));
        assert_eq!(user.version(), machine);
    }
    let release = Release::of(Platform::Mac, "true");
    fs::remove_file(tools.join("shasum")).unwrap();
    fails(user.install(&release.url).env("PATH", &tools), "neither sha256sum nor shasum");
    write_program(&tools.join("sysctl"), "exit 1");
    fails(user.install(&release.url).env("PATH", &tools), "no package for Darwin x86_64");
}
