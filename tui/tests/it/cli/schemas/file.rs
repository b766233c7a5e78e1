//! `levelhead file schema`, and the line that `init` writes for editors.

use std::{collections::BTreeSet, fs, path::Path, process::Command};

use crate::{cli::import::support::write_files, etcd::cluster::tool, support::world::World};

const CRATE: &str = env!("CARGO_MANIFEST_DIR");
const SCHEMA: &str = "cluster.schema.json";
const COMPOSE: &str = "services:
  app:
    build: { context: ., args: { N: 1 } }
    ports: ['80:8000']
    depends_on: { db: { condition: service_healthy } }
    env_file: [{ path: .env, required: false }]
    deploy: { resources: { limits: { cpus: '0.5', memory: 512M } } }
    ulimits: { nofile: { soft: 1024, hard: 4096 }, memlock: -1 }
    tmpfs: /tmp
  db:
    image: postgres:${PG:-17}
    healthcheck: { test: pg_isready, interval: 1m30s, retries: 3 }
    volumes: ['data:/data', './init:/init:ro']
    networks: { default: { aliases: [sql] } }
volumes:
  data:
";

/// The validator's error for each of `texts`.
fn errors(texts: &[String]) -> Vec<Option<String>> {
    let world = empty();
    write_files(&world, &[(SCHEMA, &world.expect(0, &["file", "schema"]).out)]);
    let mut python = Command::new(tool("python-schemas"));
    python.arg(format!("{CRATE}/tests/it/cli/schemas/check_files.py")).arg(SCHEMA);
    for (index, text) in texts.iter().enumerate() {
        write_files(&world, &[(&index.to_string(), text)]);
        python.arg(index.to_string());
    }
    let done = python.current_dir(world.dir()).output().unwrap();
    assert!(done.status.success(), "{}", String::from_utf8_lossy(&done.stderr));
    serde_json::from_slice(&done.stdout).unwrap()
}

fn assert_accepted(texts: &[String]) {
    for (text, error) in texts.iter().zip(errors(texts)) {
        assert_eq!(error, None, "{text}");
    }
}

fn empty() -> World {
    let world = World::new("");
    fs::remove_file(world.file()).unwrap();
    world
}

fn read(world: &World, name: &str) -> String {
    fs::read_to_string(world.dir().join(name)).unwrap()
}

fn cluster_files(path: &Path) -> Vec<String> {
    if let Ok(entries) = fs::read_dir(path) {
        let shown =
            entries.flatten().filter(|entry| !entry.file_name().to_string_lossy().starts_with('.'));
        return shown.flat_map(|entry| cluster_files(&entry.path())).collect();
    }
    let is_ours = path.extension() == Some("toml".as_ref()) && !path.ends_with("pyproject.toml");
    is_ours.then(|| fs::read_to_string(path).unwrap()).into_iter().collect()
}

#[test]
fn examples_and_released_files_are_accepted() {
    for folder in ["../examples", "tests/it/released"] {
        let texts = cluster_files(&Path::new(CRATE).join(folder));
        assert!(texts.len() > 5, "{folder}");
        assert_accepted(&texts);
    }
}

#[test]
fn output_of_init_and_import_is_accepted() {
    let (world, mut texts) = (empty(), Vec::new());
    let mut init = |words: &[&str]| {
        let done = world.expect(0, words);
        let next = if words.contains(&"--project") { "levelhead dev" } else { "levelhead up" };
        assert!(done.next().starts_with(next), "{done:?}");
        texts.push(read(&world, "cluster.toml"));
        fs::remove_file(world.file()).unwrap();
    };
    init(&["init"]);
    for file in [
        ("Dockerfile", "FROM scratch\nEXPOSE 8000\n"),
        ("Procfile", "web: serve --port $PORT\nrelease: migrate\n"),
        ("compose.yaml", COMPOSE),
    ] {
        write_files(&world, &[file]);
        init(&["init", "--project"]);
        init(&["init", "--host", "deploy@a.invalid", "--domain", "shop.test"]);
    }
    assert!(texts.iter().all(|text| text.starts_with("#:schema ./cluster.schema.json\n")));
    assert_eq!(read(&world, SCHEMA), world.expect(0, &["file", "schema"]).out);
    texts.extend(["Procfile", "compose.yaml"].map(|name| world.expect(0, &["import", name]).out));
    assert_accepted(&texts);
}

#[test]
fn init_replaces_no_file_and_names_no_foreign_schema() {
    let world = World::new("");
    world.expect(65, &["init"]);
    assert!(!world.dir().join(SCHEMA).exists());
    write_files(&world, &[(SCHEMA, "{}")]);
    assert!(world.expect(0, &["init", "other.toml"]).err.contains("warning: cannot write"));
    assert_eq!(read(&world, SCHEMA), "{}");
    assert!(!read(&world, "other.toml").contains("#:schema"));

    fs::create_dir(world.dir().join("site")).unwrap();
    world.expect(0, &["init", "site/cluster.toml"]);
    assert!(world.dir().join("site").join(SCHEMA).exists());
}

const BASE: &str = "run = 'it'\ngroup.web.boot.command = 'serve {port}'\n\
                    provider.far = { kind = 'ssh', hosts = ['a.invalid'] }\n";
const RIGHT: &str = "group.web.count = '${UNSET:-2}'
group.web = { kind = '${UNSET:-job}', together = '${UNSET:-false}', ttl = '2 hours' }
group.web.boot = { command = ['sleep', 5], settle = 0.5, stop_grace = '1m 30s', stop_signal = 2 }
group.web.boot.env = { N = 1, DEBUG = true, log.level = 'info' }
group.web.boot.ports = { http = 8080, dns = 'auto/udp' }
group.web.shape = { cpus = '500m', memory = '1.5 GiB' }
group.web.policy.update.max_surge = '25%'
group.web.policy.probes.readiness = { http = '/', statuses = ['2xx', 401] }
template = { a.boot.env.A = 'b', b.extends = ['a'] }
provider.far.hosts = [{ address = 'b.invalid', capacity.memory = '16G' }]
provider.far = { docker.pull = 'never', labels.zone = 'a', list_interval = 5 }
provider.process.gpus = [0]
volume.data.min_free = 0
maintenance = { timezone = 'UTC', window = [{ at = 02:00:00, length = '1h', days = 'sat' }] }";
const WRONG: &str = "groups.web.count = 1
version = 3
group.web.cuont = 2
group.web.count = '2'
group.web.count = -1
group.web.kind = 'jbo'
group.web.ttl = 8
group.web.boot.settle = 'soon'
group.web.boot.env = ['A=b']
group.web.shape.memory = '512'
group.web.policy.probes.readiness = { http = '/', intervall = 1 }
template.app.boot.comand = 'serve'
service.web.domain = 'shop.test'
provider.far.kind = 'shh'
provider.far.identity = 'key'
provider.far = { kind = 'ssh', namespace = 'shop' }
provider.far.hosts = [{ adress = 'b.invalid' }]
provider.docker.tls.certificate = 'cert.pem'";

#[test]
fn schema_and_parser_agree_on_overlays() {
    let world = empty();
    world.write_raw(BASE);
    for (lines, code) in [(RIGHT, 0), (WRONG, 65)] {
        let texts: Vec<_> = lines.lines().map(str::to_owned).collect();
        for (text, error) in texts.iter().zip(errors(&texts)) {
            assert_eq!(error.is_none(), code == 0, "{text}: {error:?}");
            write_files(&world, &[("overlay.toml", text)]);
            let done = world.run(&["validate", "--overlay", "overlay.toml"]);
            assert_eq!(done.code, code, "{text}: {}", done.err);
        }
    }
}

/// A provider lists its keys when it refuses an unknown one.
#[test]
fn schema_has_exactly_the_keys_that_providers_accept() {
    let world = empty();
    let schema = world.json(&["file", "schema"]);
    let compare = |definition: &str, body: &str, shared: &[&str]| {
        world.write(&format!("group.web.count = 1\ngroup.web.boot.command = 'true'\n{body}"));
        let error = world.expect(65, &["validate"]).err;
        let leads = ["known options are ", "the keys are ", "use one of "];
        let listed = leads.iter().find_map(|lead| error.split_once(lead)?.1.lines().next());
        let listed = listed.unwrap_or_else(|| panic!("{error}")).split(", ");
        let keys = schema["definitions"][definition]["properties"].as_object().unwrap().keys();
        assert_eq!(
            keys.map(String::as_str).collect::<BTreeSet<_>>(),
            listed.chain(shared.iter().copied()).collect(),
            "update `{definition}` in driver/syntax/src/keys/providers.rs"
        );
    };
    let definitions = schema["definitions"].as_object().unwrap().keys();
    let kinds: Vec<_> = definitions.filter_map(|name| name.strip_suffix("_provider")).collect();
    assert!(kinds.contains(&"process"));
    for kind in &kinds {
        let body = format!("provider.far = {{ kind = '{kind}', zzz = 1 }}");
        let shared = ["kind", "capacity", "labels", "parallelism", "replace_after"];
        compare(&format!("{kind}_provider"), &body, &shared);
    }
    compare("host", "provider.far = { kind = 'ssh', hosts = [{ zzz = 1 }] }", &[]);
    for (definition, kind, options) in
        [("pod", "kubernetes", ""), ("offer", "vast", "api_key = 'env:KEY'")]
    {
        let group = format!("group.web.provider = 'far'\ngroup.web.{kind}.zzz = 1");
        compare(definition, &format!("{group}\n[provider.far]\nkind = '{kind}'\n{options}"), &[]);
    }
}
