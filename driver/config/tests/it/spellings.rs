//! Short spellings mean the same as the long ones, and the advice for a mistake works.

use super::support::{HEAD, checked, problems};

/// A file of each version whose group `a` has `keys`, on a provider with images and resources.
fn files(keys: &str) -> [String; 2] {
    let body = format!(
        "[provider.c]\nkind = 'exec'\nprogram = './p --fast'\n[group.a]\ncount = 1\nprovider = 'c'\n{keys}\n"
    );
    [format!("{HEAD}{body}"), format!("{}{body}", HEAD.replace("version = 1", "version = 2"))]
}

#[test]
fn short_and_long_spellings_give_the_same_shape() {
    let rows = [
        (
            "boot.command = \"serve --name 'a b' {port}\"",
            "boot.command = ['serve', '--name', 'a b', '{port}']",
        ),
        ("boot.command = ['sleep', 5]", "boot.command = ['sleep', '5']"),
        (
            "boot.env = { N = 4, ON = true, V = 1.10 }",
            "boot.env = { N = '4', ON = 'true', V = '1.10' }",
        ),
        ("boot.env = { a.b.c = 'x', a.d = 1 }", "boot.env = { 'a.b.c' = 'x', 'a.d' = '1' }"),
        ("shape.cpus = 0.5", "shape.cpus = '500m'"),
        ("shape.memory = '1.5g'", "shape.memory = '1536 MiB'"),
        ("boot.settle = 1.5", "boot.settle = '1500ms'"),
        ("boot.stop_grace = 30", "boot.stop_grace = '30s'"),
        ("boot.stop_grace = '30'", "boot.stop_grace = '30s'"),
        (
            "boot.verify = [{ command = 'test -d /' }]",
            "boot.verify = [{ command = ['test', '-d', '/'] }]",
        ),
        ("boot.ports = { z = 'auto', a = 'auto' }", "boot.ports = ['z', 'a']"),
    ];
    for (short, long) in rows {
        let image = if short.contains("command = ") && !short.contains("verify") {
            ""
        } else {
            "\nshape.image = 'x'"
        };
        let both =
            files(&format!("{short}{image}")).into_iter().zip(files(&format!("{long}{image}")));
        for (short, long) in both {
            let shape =
                |text: &str| checked(text).unwrap_or_else(|e| panic!("{}", e.render(false))).shape;
            assert_eq!(shape(&short), shape(&long), "{short}");
        }
    }
}

#[test]
fn names_may_have_capitals_and_underscores() {
    let text = format!(
        "{HEAD}[group.My_Web]\ncount = 1\nboot = {{ command = 'a {{port:Admin_UI}}', ports = ['Admin_UI'] }}\n"
    );
    assert_eq!(problems(&text.replace("local", "Shop_2")), []);
}

#[test]
fn the_suggested_shell_form_is_valid() {
    for line in ["a | b", "cd x && echo \"$PORT\" > 'y z'", "A=1 serve {port}", "a\nb", "ls *.txt"]
    {
        let written = serde_json::to_string(line).unwrap();
        for file in files(&format!("boot.command = {written}")) {
            let [problem] = problems(&file).try_into().unwrap();
            let hint = problem.hint.unwrap();
            let fixed = file.replace(&written, hint.strip_prefix("run it in one: ").unwrap());
            let shape = checked(&fixed).unwrap().shape;
            assert_eq!(shape.groups().next().unwrap().spec.boot.command, ["sh", "-c", line]);
        }
    }
}

#[test]
fn keys_of_other_tools_point_to_ours() {
    let rows = [
        ("replicas = 3", "`count = 3`"),
        ("depends_on = ['db']", "`after = "),
        ("environment = { A = '1' }", "`env = "),
        ("boot.environment = { A = '1' }", "`env = "),
        (
            "after = ['m']\n[group.m]\ncount = 1\nkind = 'job'\nboot.command = 'm'",
            "m = \"completed\"",
        ),
        ("restart = 'always'", "always restarted"),
        ("boot.ports = ['8080:80']", "`ports = { http = \"8080:80\" }`"),
    ];
    for (key, advice) in rows {
        for file in files(&format!("boot.command = 'a'\n{key}")) {
            let [problem] = problems(&file).try_into().unwrap();
            assert!(problem.hint.as_ref().unwrap().contains(advice), "{key}: {problem:?}");
        }
    }
}

#[test]
fn a_fixed_port_has_one_user() {
    let group = |name: &str, keys: &str| format!("[group.{name}]\nboot.command = 'a'\n{keys}\n");
    let one = group("a", "count = 1\nboot.ports = { p = 8080 }");
    let rows = [
        (group("a", "count = 2\nboot.ports = { p = 8080 }"), "2 nodes cannot share port 8080"),
        (format!("{one}policy.update.max_surge = 1\n"), "it cannot surge"),
        (one.clone() + &group("b", "count = 1\nboot.ports = { q = 8080 }"), "with group `a`"),
        (format!("{one}[service.s]\ngroup = 'a'\nlisten = 8080\n"), "with service `s`"),
        (group("a", "count = 1\nboot.ports = { p = 53, q = 53 }"), "port 53 is declared twice"),
        (group("a", "count = 1\nboot.ports = { p = '80:81' }"), "cannot be mapped"),
        (group("a", "count = 1\nboot.ports = { p = 65536 }"), "from 1 to 65535"),
    ];
    for (body, message) in rows {
        let found = problems(&format!("{HEAD}{body}"));
        assert!(
            matches!(&found[..], [only] if only.message.contains(message)),
            "{body}: {found:?}"
        );
    }
    let other_protocol = group("b", "count = 1\nboot.ports = { p = '8080/udp' }");
    assert_eq!(problems(&format!("{HEAD}{one}{other_protocol}")), []);
}
