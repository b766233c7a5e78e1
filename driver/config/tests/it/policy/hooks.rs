//! The `hooks` table of a group's policy.

use reconciler_core::{
    desired::{HookPoint, Hooks},
    limits,
    time::Millis,
};

use crate::support::{HEAD, WEB, checked, problems};

fn text(lines: &str) -> String {
    format!("{HEAD}{WEB}[group.web.policy.hooks]\n{lines}")
}

fn read(lines: &str) -> Hooks {
    let loaded = checked(&text(lines)).unwrap_or_else(|error| panic!("{}", error.render(false)));
    let group = loaded.shape.groups().next().expect("a group").clone();
    group.policy.hooks.clone()
}

#[test]
fn every_hook_is_read_and_none_is_the_default() {
    assert!(read("").is_empty());
    let hooks = read(
        "pre_start = { command = [\"./a\", \"{port:http}\", \"{slot}\"] }\n\
         post_start = { command = [\"b\"], timeout = \"1h\" }\n\
         pre_stop = { command = [\"c\"], timeout = \"250ms\" }\n\
         post_stop = { command = [\"d\"] }\n",
    );
    let points: Vec<_> = hooks.declared().map(|(point, _)| point).collect();
    assert_eq!(points, HookPoint::ALL);
    let pre_start = hooks.pre_start.expect("a hook");
    assert_eq!(pre_start.argv, ["./a", "{port:http}", "{slot}"]);
    assert_eq!(pre_start.timeout, limits::HOOK_TIMEOUT, "the timeout has a default");
    assert_eq!(hooks.post_start.expect("a hook").timeout, limits::HOOK_TIMEOUT_MAX);
    assert_eq!(hooks.pre_stop.expect("a hook").timeout, Millis::new(250));
}

#[test]
fn hooks_keep_the_revision() {
    let revision = |text: &str| {
        let loaded = checked(text).expect("a valid file");
        loaded.shape.groups().next().expect("a group").revision
    };
    let plain = revision(&format!("{HEAD}{WEB}"));
    for hook in ["pre_start", "post_start", "pre_stop", "post_stop"] {
        assert_eq!(revision(&text(&format!("{hook} = {{ command = [\"a\"] }}\n"))), plain);
    }
}

#[test]
fn invalid_hook_is_refused_at_its_position() {
    let rows = [
        ("pre_boot = { command = [\"a\"] }\n", "pre_boot", 10, 1),
        ("pre_stop = {}\n", "`command` is missing", 10, 12),
        ("pre_stop = { command = [] }\n", "the command is empty", 10, 24),
        ("pre_stop = { command = [\"\"] }\n", "the program name is empty", 10, 25),
        ("pre_stop = [\"a\"]\n", "expected a table", 10, 12),
        ("pre_stop = { command = [\"a\"], shell = true }\n", "shell", 10, 31),
        ("pre_stop = { command = [\"a\"], timeout = \"0s\" }\n", "must not be zero", 10, 41),
        ("pre_stop = { command = [\"a\"], timeout = \"2h\" }\n", "at most 1h", 10, 41),
        ("pre_stop = { command = [\"a\", \"{solt}\"] }\n", "not a placeholder", 10, 30),
        ("pre_stop = { command = [\"a\", \"{port:web}\"] }\n", "not declared", 10, 30),
    ];
    for (lines, message, line, column) in rows {
        let found = problems(&text(lines));
        let [problem] = found.as_slice() else {
            panic!("{} problems instead of one for {lines}: {found:#?}", found.len());
        };
        assert!(problem.message.contains(message), "{lines}: {}", problem.message);
        assert_eq!((problem.line, problem.column), (line, column), "{lines}: {problem:?}");
        assert!(problem.hint.is_some(), "{lines} gives no hint");
    }
}

/// Ports are part of the revision and hooks are not, so a hook cannot add a port.
#[test]
fn hook_can_use_only_the_ports_of_its_node() {
    let hook = "[group.a.policy.hooks]\npre_start = { command = [\"x\", \"{port}\"] }\n";
    let group = |boot: &str| format!("{HEAD}[group.a]\ncount = 1\n[group.a.boot]\n{boot}{hook}");
    for valid in ["command = [\"true\", \"{port}\"]\n", "command = [\"true\"]\nports = [\"p\"]\n"] {
        assert!(checked(&group(valid)).is_ok(), "{valid}");
    }
    let found = problems(&group("command = [\"true\"]\n"));
    assert!(found.len() == 1 && found[0].message.contains("has no port"), "{found:?}");
}

#[test]
fn provider_without_hooks_is_a_capability_gap() {
    let exec = "[provider.mine]\nkind = \"exec\"\nprogram = \"./p\"\n[group.a]\ncount = 1\nprovider = \"mine\"\n\
                [group.a.boot]\ncommand = [\"true\"]\n[group.a.policy.hooks]\npre_stop = { command = [\"x\"] }\n";
    let found = problems(&format!("{HEAD}{exec}"));
    assert!(found.len() == 1, "{found:?}");
    assert!(found[0].message.contains("capability gap: this `exec` provider"), "{found:?}");
    assert!(found[0].hint.as_ref().is_some_and(|hint| hint.contains("hooks = true")), "{found:?}");
}
