//! Keeps the calls and paths that only Linux has in the two `os` crates.
//!
//! A build for macOS finds the calls too, but minutes later, and it accepts any path.

use super::{files::File, uses};

const EXEMPT: [&str; 3] = ["checkpoint/os/", "executor/os/", "xtask/"];
/// The paths in these files are those of a container or of a host, which always run Linux.
const FOR_OTHER_MACHINES: [&str; 10] = [
    "driver/doctor/src/server_gaps.rs",
    "driver/import/src/deploy/application.rs",
    "executor/docker/src/bootstrap/exec.rs",
    "executor/docker/src/factory.rs",
    "executor/kubernetes/src/access/written.rs",
    "executor/kubernetes/src/factory.rs",
    "executor/kubernetes/src/platform/manifest.rs",
    "executor/kubernetes/src/pod/settings.rs",
    "executor/remote/src/rented/watchdog.rs",
    "executor/ssh/src/factory.rs",
];

const PATHS: [&str; 5] = ["/proc", "/sys", "/dev/shm", "/run/user", "/etc/machine-id"];
/// Parts of names. `target_os` and `link_section` are how code would come to differ between systems.
const NAMES: &str = "Boottime CMSG_CLOEXEC SocketFlags TMPFILE _abstract_name child_subreaper \
    death_signal epoll eventfd fadvise fallocate inotify libc::syscall link_section memfd os::linux \
    peercred pidfd pipe_size pipe_with prctl renameat_with signalfd statx syncfs target_os \
    tcp_user_timeout timerfd tiocgptpeer";

pub(super) fn check(files: &[File]) -> Vec<String> {
    let mut findings = Vec::new();
    for file in files.iter().filter(|file| file.syntax.is_some() && !file.is_test()) {
        if EXEMPT.iter().any(|folder| file.path.starts_with(folder)) {
            continue;
        }
        for (line, found) in names_in(file).into_iter().chain(paths_in(file)) {
            findings.push(format!(
                "{}:{line}: `{found}`: code for one system belongs in executor/os/",
                file.path
            ));
        }
    }
    findings
}

fn names_in(file: &File) -> Vec<(usize, &'static str)> {
    let uses = uses::of(file).into_iter().filter(|used| !used.in_test);
    let name_in = |path: &str| NAMES.split(' ').find(|name| path.contains(name));
    uses.filter_map(|used| Some((used.line, name_in(&used.path)?))).collect()
}

fn paths_in(file: &File) -> Vec<(usize, &'static str)> {
    let mut found = Vec::new();
    if FOR_OTHER_MACHINES.contains(&file.path.as_str()) {
        return found;
    }
    let code = file.text.split("\nmod tests {").next().unwrap_or_default();
    for (line, number) in code.lines().zip(1..) {
        if line.trim_start().starts_with("//") {
            continue;
        }
        for word in line.split(['"', '\'', ' ', '=']).map(std::path::Path::new) {
            let paths = PATHS.into_iter().filter(|path| word.starts_with(path));
            found.extend(paths.map(|path| (number, path)));
        }
    }
    found
}

#[cfg(test)]
mod tests {
    use super::{File, check};

    fn is_refused(path: &str, text: &str) -> bool {
        !check(&[File::new(path, text).unwrap()]).is_empty()
    }

    #[test]
    fn linux_code_is_refused_outside_the_os_crates_and_the_tests() {
        for text in [
            r#"fn f() { read(format!("/proc/{pid}/stat")); }"#,
            r#"const DIR: &str = "/proc";"#,
            "use rustix::process::{Pid, pidfd_open};",
            r#"#[cfg(target_os = "linux")] fn f() {}"#,
        ] {
            assert!(is_refused("tui/cli/src/a.rs", text), "{text}");
            assert!(!is_refused("executor/os/src/a.rs", text), "{text}");
            assert!(!is_refused("tui/tests/it/a.rs", text), "{text}");
        }
        assert!(!is_refused(
            "tui/cli/src/a.rs",
            "// See /proc\nconst ROUTE: &str = \"/processes\";"
        ));
    }
}
