//! `boot.source` and `boot.setup`: the folder that a process runs from, and how it is set up.

use std::path::{Component, Path, PathBuf};

use executor_plugin::placeholder;
use reconciler_core::release::Source;

use super::table::{command_at, owned};
use crate::{
    diagnostics::diagnostic::{Diagnostic, Report},
    sections::{
        parsed_group::ParsedGroup,
        provider::{BUILT_IN, Providers},
    },
};

/// Stores each group's source in its spec. The folder is not read, so the spec has no snapshot.
pub(crate) fn apply(groups: &mut [ParsedGroup<'_>], providers: &Providers, out: &mut Report) {
    for parsed in groups {
        let boot = parsed.table(&["boot"]);
        let setup = command_at("setup", &boot, out);
        for word in setup.iter().filter(|it| placeholder::find(it.value).any(|it| it.is_known())) {
            let message =
                "`setup` has no placeholders or secrets, since all nodes share its result";
            let hint = "use a `pre_start` hook for work that belongs to one node";
            out.push(Diagnostic::new(word.span.clone(), message).hint(hint));
        }
        let Some(dir) = boot.text("source", out) else {
            if let Some(value) = boot.raw("setup").filter(|_| boot.raw("source").is_none()) {
                let hint = "add `source = \".\"`, or use a `pre_start` hook";
                out.push(Diagnostic::new(value.span(), "`setup` needs `source`").hint(hint));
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
        let source = Source { dir: normalized(dir.value), snapshot: None, setup: owned(&setup) };
        parsed.edit_spec(|spec| spec.with_source(source));
    }
}

/// One spelling for `app`, `./app` and `app/`, so that it does not decide the revision.
fn normalized(dir: &str) -> String {
    let path: PathBuf = Path::new(dir).components().filter(|it| *it != Component::CurDir).collect();
    Some(path.to_string_lossy().into_owned()).filter(|it| !it.is_empty()).unwrap_or(".".to_owned())
}
