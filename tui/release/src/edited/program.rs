//! Examines the process of a node: when it started, and whether it keeps the project's code.

use std::{path::PathBuf, time::SystemTime};

use executor_os::{
    identity::{self, Process},
    table::{self, children},
};

/// The most launchers that are followed to their child.
const LAUNCHERS_MAX: usize = 6;
const LAUNCHERS: &str = "bash dash levelhead make npm npx pnpm sh uv yarn zsh";
/// Servers that run none of the project's code.
const STOCK_SERVERS: &str = "caddy clickhouse cockroach etcd haproxy influxd mailhog mailpit \
    mariadbd meilisearch memcached minio mongod mysqld mysqld_safe nats-server nginx pgbouncer \
    postgres postmaster prometheus rabbitmq-server redis-server traefik valkey-server";
/// Programs and flags that load edits by themselves.
const RELOADERS: &str = "--hot --reload --watch air cargo-watch http.server nodemon runserver vite \
    watch watchexec watchfiles webpack-dev-server";

/// The files that a program needs a restart for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Keeps {
    Nothing,
    NamedFiles,
    Folder,
}

/// The most processes of one node that are examined.
const PROGRAMS_MAX: usize = 32;

/// A process of a node.
#[derive(Clone, Debug)]
pub struct Program {
    pub words: Vec<String>,
    pub dir: PathBuf,
    pub started: SystemTime,
    /// False for a stock server, and for a program that loads edits by itself.
    pub keeps_code: bool,
}

/// `process` and its descendants, parents first. Those below a reloader are its concern.
pub(super) fn tree(process: &Process) -> Vec<Program> {
    let mut programs = Vec::new();
    let mut open = std::collections::VecDeque::from_iter(process.pid());
    while let Some(pid) = open.pop_front()
        && programs.len() < PROGRAMS_MAX
    {
        // A process may end at any moment.
        let (Some(bytes), Some(dir), Ok(Some(stat))) =
            (table::command_line(pid), table::working_dir(pid), table::stat(pid))
        else {
            continue;
        };
        let line = String::from_utf8_lossy(&bytes);
        let keeps_code = judge(&line) == Keeps::Folder;
        if keeps_code {
            open.extend(children(pid).unwrap_or_default());
        }
        let words = line.split_terminator('\0').map(str::to_owned).collect();
        let started = SystemTime::now() - table::age(stat.start);
        programs.push(Program { words, dir, started, keeps_code });
    }
    programs
}

/// When `process` started, rounded up. `None` if that was before the last boot.
pub(super) fn started(process: &Process) -> Option<SystemTime> {
    if !identity::boot_id().is_ok_and(|boot| boot == process.boot) {
        return None;
    }
    SystemTime::now().checked_sub(table::age(process.start))
}

pub(super) fn is_running(process: &Process) -> bool {
    let found = process.pid().map(table::stat);
    matches!(found, Some(Ok(Some(stat))) if stat.start == process.start && !stat.dead)
}

/// Judges by the running program, since `command` is often a script or `npm run dev`.
pub(super) fn keeps(process: &Process, command: &[String]) -> Keeps {
    let declared = command.join(" ");
    let program = names(&declared).find(|name| !["sh", "-c", "exec"].contains(name));
    if matches!(program, Some("sleep" | "{levelhead}")) && !declared.contains([';', '&', '\n']) {
        return Keeps::NamedFiles;
    }
    judge(&running_command(process).unwrap_or(declared))
}

/// The command line of `process`, or that of its only child if it is a launcher.
fn running_command(process: &Process) -> Option<String> {
    let mut pid = process.pid()?;
    for _ in 0..LAUNCHERS_MAX {
        let Some(bytes) = table::command_line(pid) else { break };
        let line = String::from_utf8_lossy(&bytes).into_owned();
        let is_launcher = names(&line).take(2).any(|name| is_listed(LAUNCHERS, name));
        match children(pid).as_deref() {
            Some([child]) if is_launcher => pid = *child,
            _ => return Some(line),
        }
    }
    None
}

fn judge(line: &str) -> Keeps {
    let names: Vec<_> = names(line).collect();
    let has = |name| names.contains(&name);
    let reloads = names.iter().any(|name| is_listed(RELOADERS, name))
        || (has("flask") && has("--debug"))
        || (has("dev") && ["astro", "fastapi", "next", "nuxt"].into_iter().any(has));
    // Of several programs, only one may be the reloader.
    let is_single = !line.contains(['&', ';']) && !has("concurrently");
    if names.first().is_some_and(|name| is_listed(STOCK_SERVERS, name)) {
        Keeps::NamedFiles
    } else if reloads && is_single && !has("--noreload") && !has("--no-reload") {
        Keeps::Nothing
    } else {
        Keeps::Folder
    }
}

/// The words of a command line, with the value of a flag apart from its name.
pub(super) fn words(line: &str) -> impl Iterator<Item = &str> {
    let separators = [' ', '\t', '\n', '\0', '"', '\'', '=', ':', ';', '&', '|', '(', ')'];
    line.split(separators).filter(|word| !word.is_empty())
}

/// The words without their folders.
fn names(line: &str) -> impl Iterator<Item = &str> {
    words(line).filter_map(|word| word.rsplit('/').next())
}

fn is_listed(list: &str, name: &str) -> bool {
    list.split(' ').any(|known| known == name)
}

#[cfg(test)]
mod tests {
    use super::{Keeps, judge};

    #[test]
    fn databases_and_reloaders_need_no_restart_for_the_code_beside_them() {
        for (line, expected) in [
            ("/usr/lib/postgresql/15/bin/postgres\0-D\0data", Keeps::NamedFiles),
            ("nginx: master process", Keeps::NamedFiles),
            ("python app.py --db postgres", Keeps::Folder),
            ("python manage.py runserver", Keeps::Nothing),
            ("python manage.py runserver --noreload", Keeps::Folder),
            ("node node_modules/.bin/next dev", Keeps::Nothing),
            ("sh -c tailwind --watch & node app.js", Keeps::Folder),
        ] {
            assert_eq!(judge(line), expected, "{line}");
        }
    }
}
