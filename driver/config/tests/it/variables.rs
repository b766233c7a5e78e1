//! Variables, env files, overlays, and the text rules of version 2.

use std::{collections::BTreeMap, fs};

use driver_config::{
    ConfigError, Inputs, Resolved, Source, identify_with, render, resolve,
    run_variables::StoredVariables, with_counts_for,
};
use reconciler_core::desired::BootSpec;
use tempfile::TempDir;

use super::support::registry;

const UUID: &str = "0b6f4e1c-0f0e-4a51-9d58-6f1c2f3a4b5c";

/// A directory with a cluster file, and the inputs to load it with.
struct Project {
    source: Source,
    inputs: Inputs,
    dir: TempDir,
}

impl Project {
    /// `top` follows `run`, and `group` is the body of `[group.web]`.
    fn new(top: &str, group: &str, variables: &[(&str, &str)]) -> Self {
        let dir = tempfile::tempdir().unwrap();
        let text = format!("run = \"shop\"\n{top}\n[group.web]\n{group}\n");
        let mut inputs = Inputs::default();
        inputs.uuid = UUID.parse().ok();
        inputs.variables = variables.iter().map(|(n, v)| ((*n).into(), (*v).into())).collect();
        Self { source: Source::new(dir.path().join("cluster.toml"), text), inputs, dir }
    }

    fn with(self, name: &str, text: &str) -> Self {
        fs::write(self.dir.path().join(name), text).unwrap();
        self
    }

    fn with_overlay(mut self, text: &str) -> Self {
        self.inputs.overlays = vec![self.dir.path().join("prod.toml")];
        self.with("prod.toml", text)
    }

    fn load(&self) -> Result<Resolved, ConfigError> {
        resolve(&self.source, &self.inputs, &registry())
    }

    fn resolved(&self) -> Resolved {
        self.load().unwrap_or_else(|error| panic!("{}", error.render(false)))
    }

    fn boot(&self) -> BootSpec {
        self.resolved().loaded.shape.groups().next().unwrap().spec.boot.clone()
    }

    /// Each error as `FILE:LINE: MESSAGE`.
    fn errors(&self) -> Vec<String> {
        let views = self.load().unwrap_err().to_views().into_iter();
        let short = |file: &str| file.rsplit('/').next().unwrap().to_owned();
        views.map(|it| format!("{}:{}: {}", short(&it.file), it.line, it.message)).collect()
    }
}

fn pairs<T: ToString>(map: &BTreeMap<String, T>) -> Vec<String> {
    map.iter().map(|(name, value)| format!("{name}={}", value.to_string())).collect()
}

#[test]
fn values_fill_strings_and_numbers_but_add_no_syntax() {
    let odd = "a b\"; $(x) ${N} {port} {{x}}\n[group.y]";
    let project = Project::new(
        "parallelism = \"${P:-4}\"",
        "count = \"${N}\"\nboot.command = \"run ${ODD} --at=${AT:-{slot}} '$${N}'\"\n\
         boot.env = { N = \"${N}\", SET = { optional = true }, UNSET = { optional = true } }",
        &[("N", "3"), ("ODD", odd), ("SET", "x"), ("UNUSED", "y")],
    );
    let resolved = project.resolved();
    assert_eq!(resolved.loaded.shape.groups().map(|it| it.count).collect::<Vec<_>>(), [3]);
    assert_eq!(resolved.loaded.parallelism, 4);
    assert_eq!(resolved.variables.keys().collect::<Vec<_>>(), ["N", "ODD", "SET"]);
    assert_ne!(resolved.loaded.digest, project.source.digest);
    let boot = project.boot();
    let escaped = "a b\"; $(x) ${N} {brace}port} {{brace}x}}\n[group.y]";
    assert_eq!(boot.command, ["run", escaped, "--at={slot}", "${N}"]);
    assert_eq!(pairs(&boot.env), ["N=3", "SET=x"]);
    assert_eq!(boot.workdir.as_deref(), Some("."));
}

#[test]
fn each_bad_value_is_one_error_at_its_place() {
    for (line, want) in [
        ("count = \"${N}\"", "variable `N` is not set"),
        ("count = \"${N:?how many}\"", "variable `N` needs a value: how many"),
        ("count = \"${WORD}\"", "expected an integer, found a string"),
        ("count = \"${N:-9999999}\"", "`count` is too large: 9999999"),
        ("role = \"${N\"", "`${` is not closed"),
        ("role = \"${API_TOKEN}\"", "`API_TOKEN` looks like a credential"),
        ("boot.env.A = \"{secret:B}\"", "which `secret_env` does not have"),
        ("boot.env_file = \"none.env\"", "cannot read the env file none.env"),
        ("boot.env_file = \"bad.env\"", "line 2: the quote is not closed"),
    ] {
        let group = format!("{line}\nboot.command = \"true\"");
        let project = Project::new("", &group, &[("WORD", "two"), ("API_TOKEN", "hunter2")]);
        let project = project.with("bad.env", "A=1\nB='hunter2");
        let errors = project.errors();
        assert!(
            matches!(&*errors, [one] if one.starts_with("cluster.toml:4: ") && one.contains(want)),
            "{errors:?}"
        );
        assert!(!project.load().unwrap_err().render(false).contains("hunter2"));
    }
}

#[test]
fn credentials_are_stored_as_references_and_reload_without_their_values() {
    let mut project = Project::new(
        "env_file = [\".env\", { path = \"none.env\", required = false }]",
        "boot.command = \"run ${P} --password ${P} ${MODE}\"\nboot.env_file = \"./web.env\"\n\
         boot.secret_env.DIRECT = \"env:API_KEY\"\n\
         boot.env = { URL = \"pg://${WHO}:${DB_PASS}@db\", KEY = \"${API_KEY}\", OWN = 1 }",
        &[("P", "hunter1"), ("MODE", "prod"), ("API_KEY", "hunter2")],
    )
    .with(".env", "WHO=app\nMODE=dev\nDB_PASS=hunter3\nAPI_KEY=hunter4")
    .with(
        "web.env",
        "OWN=2\nDSN=pg://u:hunter5@db\nCOPY=x${DB_PASS}\nPLAIN=${MODE}-{slot}\nAUTH_URL=/a",
    );
    let (resolved, boot) = (project.resolved(), project.boot());
    let p = "{secret:LEVELHEAD_SECRET_P}";
    assert_eq!(boot.command, ["run", p, "--password", p, "prod"]);
    let url = "URL=pg://app:{secret:LEVELHEAD_SECRET_DB_PASS}@db";
    assert_eq!(pairs(&boot.env), ["AUTH_URL=/a", "OWN=1", "PLAIN=prod-{brace}slot}", url]);
    let references = [
        "COPY=env:COPY#.env:web.env",
        "DIRECT=env:API_KEY@.env",
        "DSN=env:DSN#web.env",
        "KEY=env:API_KEY@.env",
        "LEVELHEAD_SECRET_DB_PASS=env:DB_PASS@.env",
        "LEVELHEAD_SECRET_P=env:P",
    ];
    assert_eq!(pairs(&boot.secret_env), references);
    assert_eq!(pairs(&resolved.variables), ["API_KEY=[redacted]", "MODE=prod", "P=[redacted]"]);
    assert_eq!(resolved.files.len(), 4);
    assert!(matches!(&*resolved.warnings, [only] if only.message.contains("`{slot}` in PLAIN")));
    let rendered = render(&project.source, &project.inputs, &registry()).unwrap();
    assert!(!format!("{resolved:?}{rendered}").contains("hunter"));

    project.inputs.variables = resolved.variables.clone();
    let mut reloaded = project.resolved();
    // Only the `up` of a checkout uses this, and that has the values.
    reloaded.driver.wiring = resolved.driver.wiring.clone();
    assert_eq!(reloaded, resolved);
}

#[test]
fn version_2_warns_where_version_1_refuses() {
    let group = "boot.command = [\"run\", \"{prot}\", \"{print}\", \"{{port}}\", \"{{end}}\", \"{port: 80}\", \"--password\", \"hunter1\"]\n\
                 boot.env = { DB_PASSWORD = \"hunter2\", URL = \"pg://u:hunter3@db\" }";
    let project = Project::new("", group, &[]);
    let words = ["{prot}", "{print}", "{brace}port}", "{{brace}end}}", "{brace}port: 80}"];
    assert_eq!(project.boot().command[1..6], words);
    let warnings: Vec<_> = project.resolved().warnings.iter().map(ToString::to_string).collect();
    let hazards: Vec<_> = project.resolved().hazards.iter().map(ToString::to_string).collect();
    assert!(hazards[0].contains("left as it is; did you mean `{port}`?"), "{hazards:?}");
    assert_eq!(warnings.iter().filter(|it| it.contains("stored in the journal")).count(), 3);
    assert_eq!((warnings.len(), hazards.len()), (3, 1));
    let rendered = render(&project.source, &project.inputs, &registry()).unwrap();
    assert!(rendered.contains("pg://u:[redacted]@db"), "{rendered}");
    assert!(!format!("{rendered}{warnings:?}").contains("hunter"), "{rendered}");

    let strict = Project::new("credentials = \"deny\"\nplaceholders = \"strict\"", group, &[]);
    assert_eq!(strict.errors().len(), 6);
}

#[test]
fn overlays_merge_tables_and_replace_other_values() {
    let group = "count = \"${UNSET}\"\nboot = { command = \"a b\", env = { A = 1, B = 1 } }";
    let project = Project::new(&format!("uuid = \"{UUID}\""), group, &[])
        .with_overlay("[group.web]\ncount = 6\nboot.command = [\"c\"]\nboot.env.B = 2");
    let boot = project.boot();
    assert_eq!(
        (&*boot.command, pairs(&boot.env)),
        (&["c".into()][..], vec!["A=1".into(), "B=2".into()])
    );
    let uuid = |project: &Project| identify_with(&project.source, &project.inputs).unwrap().1;
    assert_eq!(uuid(&project), UUID.parse().ok());

    let project = project.with_overlay("run = \"prod\"\n[group.web]\ncuont = 1\nversion =");
    assert_eq!(uuid(&project), None);
    let errors = project.errors();
    assert!(errors[0].starts_with("cluster.toml:4: variable `UNSET`"), "{errors:?}");
    assert!(errors[1].starts_with("prod.toml:3: unknown key `cuont`"), "{errors:?}");
    assert!(errors[2].starts_with("prod.toml:4: invalid TOML"), "{errors:?}");
}

#[test]
fn a_uuid_is_required_for_rented_machines_and_refused_for_a_varying_run() {
    let cloud = "[provider.cloud]\nkind = \"exec\"\nprogram = \"./p\"";
    let errors = Project::new(cloud, "boot.command = \"true\"", &[]).errors();
    assert!(errors[0].contains("`uuid` is missing, and provider `cloud`"), "{errors:?}");
    let overlay = format!("run = \"shop-${{STAGE}}\"\nuuid = \"{UUID}\"");
    let project = Project::new("", "boot.command = \"true\"", &[("STAGE", "a")]);
    assert!(project.with_overlay(&overlay).errors()[0].contains("`uuid` cannot be fixed"));
}

#[test]
fn write_back_adds_a_count_and_leaves_those_that_are_set_elsewhere() {
    let others = "[group.a]\ncount = \"${N:-2}\"\n[group.b]\ncount = 1 # base";
    let project = Project::new(others, "boot.command = \"true\" # note", &[])
        .with_overlay("group.b.count = 5");
    let write = |counts: [u32; 3]| {
        let counts = ["a", "b", "web"].map(|it| it.parse().unwrap()).into_iter().zip(counts);
        with_counts_for(&project.source, &project.inputs, &counts.collect())
    };
    assert_eq!(write([2, 5, 1]).unwrap(), project.source.text);
    assert_eq!(write([2, 5, 4]).unwrap(), format!("{}count = 4\n", project.source.text));
    assert!(write([3, 5, 1]).is_err() && write([2, 6, 1]).is_err());
}

#[test]
fn syntax_errors_name_what_copying_introduced() {
    for (line, want) in [
        ("role = “web”", "curly quotes"),
        ("role\u{a0}= \"web\"", "no-break space"),
        ("```toml", "Markdown fence"),
        ("count = 1\rrole = \"web\"", "line ends"),
    ] {
        let shown = Project::new("", line, &[]).load().unwrap_err().render(false);
        assert!(shown.contains(want), "{shown}");
    }
}

#[test]
fn the_format_of_an_env_file_decides_what_is_a_variable() {
    let env = "HOST=own\nA=$HOST/${HOST}\nB=x$UNSET\n";
    for (format, a, b) in [
        ("", "$HOST/own", "x$UNSET"),
        (", format = 'compose'", "project/project", "x"),
        (", format = 'raw'", "$HOST/${HOST}", "x$UNSET"),
    ] {
        let group = format!("boot.command = 'x'\nboot.env_file = [{{ path = 'web.env'{format} }}]");
        let project = Project::new("env_file = '.env'", &group, &[]).with(".env", "HOST=project\n");
        let resolved = project.with("web.env", env).load().unwrap();
        let web = resolved.loaded.shape.groups().next().unwrap();
        assert_eq!([&web.spec.boot.env["A"], &web.spec.boot.env["B"]], [a, b], "{format}");
    }
}

#[test]
fn a_placeholder_in_an_env_file_gets_a_warning() {
    let project = Project::new("", "boot.command = 'x'\nboot.env_file = 'web.env'", &[]);
    let resolved =
        project.with("web.env", "URL=redis://{service:cache}/0\nJSON={a}\n").load().unwrap();
    let warnings = format!("{:?}", resolved.warnings);
    assert_eq!(warnings.matches("is not filled").count(), 1, "{warnings}");
    assert!(warnings.contains("`{service:cache}` in URL"), "{warnings}");
}

#[test]
fn an_env_file_of_the_command_line_reaches_the_nodes() {
    let mut project = Project::new("", "boot.command = 'run'\nboot.env_file = '.env'", &[])
        .with(".env", "MODE=dev")
        .with("prod.env", "MODE=prod");
    project.inputs.env_files = vec![project.dir.path().join("prod.env")];
    assert_eq!(pairs(&project.boot().env), ["MODE=prod"]);
    assert!(project.resolved().warnings.is_empty());
}

#[test]
fn another_run_is_refused_the_values_of_the_base_file() {
    for (line, own_line, is_refused) in [
        ("API_TOKEN=live-7f3a", "", true),
        ("DATABASE_URL=postgres://db.test/production", "", true),
        ("DATABASE_URL=postgres://db.test/production", "DATABASE_URL=postgres://db.test/b", false),
        ("DB_HOST=db.test", "", true),
    ] {
        let mut project = Project::new("", "boot.command = 'run'\nboot.env_file = '.env'", &[])
            .with_overlay("run = 'staging'")
            .with(".env", line)
            .with("staging.env", own_line);
        project.inputs.env_files = vec![project.dir.path().join("staging.env")];
        assert_eq!(project.resolved().hazards.len(), usize::from(is_refused), "{line}");

        project.inputs.env_files.insert(0, project.dir.path().join(".env"));
        assert!(project.resolved().hazards.is_empty(), "{line} is shared on purpose");
    }
}

#[test]
fn a_safe_mode_changes_nothing_and_an_unsafe_one_stops_only_deploys() {
    let resolved = |top| Project::new(top, "boot.command = 'run'", &[]).resolved();
    let plain = resolved("").loaded.shape;
    for (top, is_refused) in [
        ("deploy.strict = true", false),
        ("deploy.strict = false", true),
        ("deploy.env = 'server'", false),
        ("deploy.env = 'checkout'", true),
        ("deploy.atomic = true", false),
        ("deploy.keep_databases = true", false),
        ("deploy.keep_databases = false", true),
    ] {
        let file = resolved(top);
        assert_eq!(file.loaded.shape.run_settings(), plain.run_settings(), "{top}");
        assert_eq!(file.exposures.is_some(), is_refused, "{top}");
    }
}

#[test]
fn a_value_that_changes_when_it_is_read_is_named_but_not_shown() {
    let project = Project::new("", "boot.command = 'run'\nboot.env_file = '.env'", &[])
        .with(".env", "DB_PASSWORD=hunter$$2\nAPI_TOKEN='kept$$2'\n");
    let [warning] = &*project.resolved().warnings else { panic!("expected one warning") };
    assert!(warning.message.contains("DB_PASSWORD") && !format!("{warning:?}").contains("hunter"));
}

/// Release 0.1.4 wrote the fixture for `env set ALLOWED_HOSTS=stale.test`, which had no effect there.
#[test]
fn a_value_that_an_earlier_release_stored_stays_shadowed_until_it_is_set_again() {
    let mut stored: StoredVariables =
        serde_json::from_str(include_str!("variables_0_1_4.json")).unwrap();
    let group = "boot.command = 'run'\nboot.env.ALLOWED_HOSTS = 'shop.test'";
    let mut project = Project::new("", group, &[]);

    project.inputs.owned = Some(stored.owned());
    assert_eq!(pairs(&project.boot().env), ["ALLOWED_HOSTS=shop.test"]);
    let shape = project.resolved().loaded.shape;
    assert!(stored.wiring.shadows(shape.groups().next().unwrap(), "ALLOWED_HOSTS", &stored.values));

    stored.values.overriding.insert("ALLOWED_HOSTS".to_owned());
    project.inputs.owned = Some(stored.owned());
    assert_eq!(pairs(&project.boot().env), ["ALLOWED_HOSTS=stale.test"]);
}
