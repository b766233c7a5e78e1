//! `boot.source`, `boot.install` and `boot.setup`: the folder that a process runs from, and how it is set up.

use std::{
    collections::BTreeSet,
    path::{Component, Path, PathBuf},
};

use driver_syntax::{
    diagnostics::diagnostic::{Diagnostic, Report},
    keys,
    parse::reader::{At, Section},
};
use executor_util::placeholder;
use reconciler_core::{
    desired::{BootSpec, is_variable_name},
    release::{Install, Source},
};

use super::table::{command_at, owned};
use crate::{
    parsed_group::ParsedGroup,
    provider::{BUILT_IN, Providers},
};

/// Stores each group's source in its spec. The folder is not read, so the spec has no snapshot.
pub fn apply(groups: &mut [ParsedGroup<'_>], providers: &Providers, out: &mut Report) {
    for parsed in groups {
        let boot = parsed.table(&["boot"]);
        let setup = shared_command("setup", &boot, out);
        let install = install(&boot, out);
        let setup_env = setup_env(&boot, &parsed.group.spec.boot, out);
        let Some(dir) = boot.text("source", out) else {
            for key in ["setup", "install", "setup_env"] {
                if boot.raw("source").is_none()
                    && let Some(value) = boot.raw(key)
                {
                    let hint = "add `source = \".\"`, or use a `pre_start` hook";
                    out.push(
                        Diagnostic::new(value.span(), format!("`{key}` needs `source`")).hint(hint),
                    );
                }
            }
            continue;
        };
        let has_image = parsed.group.spec.shape.image.is_some();
        let is_unfit = |name: &&_| {
            providers.valid.get(*name).is_some_and(|decl| decl.kind != BUILT_IN)
                && !providers.is_remote_process(name, has_image)
        };
        let problem = if dir.value.is_empty() || dir.value.contains(char::is_control) {
            Some(("`source` must be a folder".to_owned(), "for example, source = \".\""))
        } else if boot.raw("files").is_some() {
            let hint = "remove `files`; `!PATTERN` in .levelheadignore adds files that git ignores";
            Some(("a group has `source` or `files`".to_owned(), hint))
        } else {
            parsed.rules.providers.iter().find(is_unfit).map(|name| {
                let message =
                    format!("`source` is for processes, and on `{name}` this group has none");
                (
                    message,
                    "use `shape.build` for a container; an `exec` provider needs an `ssh` table",
                )
            })
        };
        if let Some((message, hint)) = problem {
            out.push(Diagnostic::new(dir.span.clone(), message).hint(hint));
        }
        let source =
            Source { dir: normalized(dir.value), snapshot: None, setup, install, setup_env };
        parsed.edit_spec(|spec| spec.with_source(source));
    }
}

fn shared_command(key: &str, table: &Section<'_>, out: &mut Report) -> Vec<String> {
    let command = command_at(key, table, out);
    for word in
        command.iter().filter(|word| placeholder::find(word.value).any(|found| found.is_known()))
    {
        let message =
            format!("`{key}` has no placeholders or secrets, since all nodes share its result");
        let hint = "pass a secret with `setup_env`, or use a `pre_start` hook for work that belongs to one node";
        out.push(Diagnostic::new(word.span.clone(), message).hint(hint));
    }
    owned(&command)
}

fn install(boot: &Section<'_>, out: &mut Report) -> Option<Install> {
    let value = boot.raw("install")?;
    let example = r#"write it like { command = "npm ci", inputs = ["package.json", "package-lock.json"], creates = ["node_modules"] }"#;
    if !value.get_ref().is_table() {
        out.push(Diagnostic::new(value.span(), "`install` must be a table").hint(example));
        return None;
    }
    let table = boot.sub("install", &keys::INSTALL, out);
    for key in ["command", "inputs", "creates"] {
        table.require(key, example, out);
    }
    Some(Install {
        command: shared_command("command", &table, out),
        inputs: paths(&table, "inputs", out),
        creates: paths(&table, "creates", out),
    })
}

/// A string, or a list of them.
pub(super) fn several<'d>(table: &Section<'d>, key: &str, out: &mut Report) -> Vec<At<&'d str>> {
    if table.raw(key).is_some_and(|value| value.get_ref().is_str()) {
        return table.text(key, out).into_iter().collect();
    }
    table.texts(key, out).map(|list| list.value).unwrap_or_default()
}

fn paths(table: &Section<'_>, key: &str, out: &mut Report) -> Vec<String> {
    let mut paths = BTreeSet::new();
    for written in several(table, key, out) {
        if let Some(path) =
            below_source(written.value).filter(|path| key == "inputs" || path != ".")
        {
            paths.insert(path);
        } else {
            let message = format!("`{key}` must name files or folders inside `source`");
            out.push(
                Diagnostic::new(written.span, message).hint("use a relative path without `..`"),
            );
        }
    }
    paths.into_iter().collect()
}

fn needs_node(value: &str) -> bool {
    placeholder::find(value).any(|found| {
        found.is_known()
            && !found.doubled
            && found.secret_name().is_none()
            && found.name != placeholder::BRACE
    })
}

fn setup_env(table: &Section<'_>, boot: &BootSpec, out: &mut Report) -> Vec<String> {
    let mut names = BTreeSet::new();
    for At { value: name, span } in several(table, "setup_env", out) {
        if name == Source::ALL_VARIABLES {
            let plain =
                boot.env.iter().filter(|(_, value)| !needs_node(value)).map(|(name, _)| name);
            names.extend(
                plain
                    .chain(boot.secret_env.keys())
                    .filter(|name| !name.starts_with("LEVELHEAD_"))
                    .cloned(),
            );
            names.insert(name.to_owned());
            continue;
        }
        if !is_variable_name(name) {
            let hint = "list only names, and give the values in `env` or `secret_env`";
            out.push(Diagnostic::new(span, "this is not the name of a variable").hint(hint));
            continue;
        }
        let value = boot.env.get(name);
        if value.is_some_and(|value| needs_node(value)) {
            let message = format!("{name} has a placeholder, which a setup cannot get");
            out.push(
                Diagnostic::new(span, message)
                    .hint("remove it from `setup_env`; a setup runs before any node or service"),
            );
        } else if value.is_none() && !boot.secret_env.contains_key(name) {
            let message = format!("the group has no variable {name} to give to its setup");
            out.warn(
                Diagnostic::new(span, message).hint("set it in `env`, `secret_env` or `env_file`"),
            );
        }
        names.insert(name.to_owned());
    }
    names.into_iter().collect()
}

/// `path` in its normal form, unless it leads out of the source.
pub(crate) fn below_source(path: &str) -> Option<String> {
    let is_inside = Path::new(path)
        .components()
        .all(|part| matches!(part, Component::Normal(_) | Component::CurDir));
    (is_inside && !path.is_empty() && !path.contains(char::is_control)).then(|| normalized(path))
}

/// One spelling for `app`, `./app` and `app/`, so that it does not decide the revision.
fn normalized(dir: &str) -> String {
    let path: PathBuf = Path::new(dir).components().filter(|it| *it != Component::CurDir).collect();
    Some(path.to_string_lossy().into_owned()).filter(|it| !it.is_empty()).unwrap_or(".".to_owned())
}
