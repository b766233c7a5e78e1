//! `[template.NAME]` and `extends`.

use driver_config::{Inputs, Source, resolve, upgrade, with_counts_for};

use super::support::{HEAD, checked, problems, registry};

/// `body` starts on line 4.
fn file(body: &str) -> String {
    HEAD.replace("version = 1", "version = 2") + body
}

fn errors(body: &str) -> Vec<String> {
    problems(&file(body)).iter().map(|it| format!("{}: {}", it.line, it.message)).collect()
}

#[test]
fn a_group_that_extends_equals_one_that_is_written_out() {
    let shared = r#"
[template.base]
count = 2
boot.command = "base --flag"
boot.env = { A = "base", B = "base", N = 1 }
[template.app]
extends = "base"
boot.env = { B = "app", C = "app", D = "app" }
[template.loud]
boot.env.C = "loud"
[group.web]
extends = ["app", "${NO_SUCH_VARIABLE:-loud}"]
boot.command = ["serve"]
boot.env.D = "web"
[group.worker]
extends = "base"
"#;
    let plain = r#"
[group.web]
count = 2
boot.command = "serve"
boot.env = { A = "base", B = "app", C = "loud", D = "web", N = "1" }
[group.worker]
count = 2
boot.command = "base --flag"
boot.env = { A = "base", B = "base", N = "1" }
"#;
    assert_eq!(checked(&file(shared)).unwrap().shape, checked(&file(plain)).unwrap().shape);
}

#[test]
fn each_error_is_reported_once_where_it_was_written() {
    let groups = "[group.a]\nextends = 'app'\n[group.b]\nextends = 'app'\n";
    let rows = [
        ("[template.app]\nboot.command = 'x'\nboot.prots = []\n", "6: unknown key `prots`"),
        (
            "[template.app]\nboot.command = 'x'\ncount = 'two'\n",
            "6: expected an integer, found a string",
        ),
        (
            "[template.app]\nextends = 'b'\n[template.b]\nextends = 'app'\n",
            "7: templates extend each other: app -> b -> app",
        ),
        ("[template.app]\nextends = 'nope'\n", "5: there is no template `nope`"),
        ("[template.app]\nextends = 3\n", "5: expected the name of a template, found an integer"),
        (
            "[template.app]\nboot.command = 'x'\n[template.idle]\npolicy.update.mod = 1\n",
            "7: unknown key `mod`",
        ),
    ];
    for (templates, error) in rows {
        assert_eq!(errors(&format!("{templates}{groups}")), [error], "{templates}");
    }
    let misspelt = problems(&file("[template.app]\n[group.a]\nextends = 'ap'\n"));
    assert_eq!(misspelt[0].hint.as_deref(), Some("did you mean `app`?"));
}

#[test]
fn an_overlay_changes_a_template_but_not_a_groups_own_key() {
    let dir = tempfile::tempdir().unwrap();
    let mut inputs = Inputs::default();
    inputs.overlays = vec![dir.path().join("prod.toml")];
    std::fs::write(&inputs.overlays[0], "template.app.count = 5").unwrap();
    let body = "[template.app]\nboot.command = 'x'\n\
        [group.a]\nextends = 'app'\n[group.b]\nextends = 'app'\ncount = 2\n";
    let resolved = resolve(&Source::new("cluster.toml", file(body)), &inputs, &registry()).unwrap();
    assert_eq!(resolved.loaded.shape.groups().map(|it| it.count).collect::<Vec<_>>(), [5, 2]);
}

#[test]
fn counts_are_written_to_the_group() {
    let body = "[template.app]\ncount = 3\nboot.command = 'x'\n\
        [group.a]\nextends = 'app'\n[group.b]\nextends = 'app'\n";
    let counts = [("a".parse().unwrap(), 3), ("b".parse().unwrap(), 1)].into();
    let source = Source::new("cluster.toml", file(body));
    let written = with_counts_for(&source, &Inputs::default(), &counts).unwrap();
    assert_eq!(written, file(body) + "count = 1\n");
}

#[test]
fn an_upgrade_does_not_hide_a_key_of_a_template() {
    let body = "[template.app]\ncount = 1\nboot.command = ['x']\nboot.workdir = '/srv'\n\
        [group.a]\nextends = 'app'\n";
    let source = Source::new("cluster.toml", format!("{HEAD}{body}"));
    let upgraded = upgrade(&source, &Inputs::default(), &registry()).unwrap().unwrap();
    assert!(upgraded.ends_with("[group.a]\nextends = 'app'\n"), "{upgraded}");
}

#[test]
fn a_file_that_expands_too_far_gets_one_error() {
    let numbered = |count: usize, text: &str| -> String {
        (0..count).map(|number| text.replace('#', &number.to_string())).collect()
    };
    let dir = tempfile::tempdir().unwrap();
    let env = dir.path().join("wide.env");
    std::fs::write(&env, numbered(1_000, "V#=x\n")).unwrap();
    let wide = format!("[template.app.boot.env]\n{}", numbered(1_000, "V#='x'\n"));
    let long = format!("[template.app]\nboot.command = '{}'\n", "x".repeat(100_000));
    for body in [
        wide.clone() + &numbered(1_000, "[group.g#]\nextends = 'app'\n"),
        wide + &numbered(1_000, "[template.unused#]\nextends = 'app'\n"),
        long + &numbered(1_000, "[group.g#]\nextends = 'app'\n"),
        numbered(1_000, &format!("[group.g#]\nboot.env_file = '{}'\n", env.display())),
    ] {
        let found = errors(&body);
        assert!(matches!(&found[..], [one] if one.ends_with("limit of 64 MiB")), "{found:?}");
    }
}
