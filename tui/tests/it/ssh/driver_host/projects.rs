//! Projects that are deployed with the file that `init` writes.

use std::{fs, path::Path};

use super::support::{Checkout, assert_has};
use crate::ssh::support::Rig;

const GET: &str = "curl -sf --noproxy '*' -H 'Host: shop.test' 10.77.0.11";

/// Runs `init`, and adds what the rig needs, with further `options` of the provider.
fn init(rig: &Rig, ada: &Checkout, flags: &str, options: &str) {
    ada.expect(0, &format!("levelhead init --domain shop.test {flags}"));
    let mut file = fs::read_to_string(ada.path("cluster.toml")).unwrap();
    let uuid = file.lines().find(|line| line.starts_with("uuid")).unwrap();
    file = file.replace(uuid, &format!("uuid = '{}'", ada.uuid));
    file = file.replace("kind = \"ssh\"", &format!("kind = \"ssh\"\n{}{options}", rig.options()));
    ada.write(
        "cluster.toml",
        &file.replace("\"5s\"", "\"0s\"").replace("domains =", "tls = false\ndomains ="),
    );
}

#[test]
fn a_static_site_hides_its_secrets_and_its_database_is_restored_by_one_command() {
    if !Path::new("/usr/lib/postgresql").exists() {
        return crate::skip::missing("PostgreSQL");
    }
    let Some(rig) = Rig::start(1) else { return };
    rig.add_user(1);
    rig.on_host(1, "sysctl net.ipv4.ip_unprivileged_port_start=80");
    let ada = Checkout::new(&rig, "ada");
    ada.write("index.html", "welcome");
    ada.write(".gitattributes", "*.png filter=lfs\n");
    ada.write("logo.png", "version https://git-lfs.invalid/spec/v1\n");
    init(&rig, &ada, "--host deploy@10.77.0.11 --with postgres", "");
    assert_has(
        &ada.expect(71, "levelhead up --yes").err,
        &["LFS pointers in place of files: logo.png", "--allow incomplete-source"],
    );
    ada.write("logo.png", "a picture");
    ada.expect(0, "levelhead up --yes");
    assert_eq!(ada.expect(0, GET).out, "welcome");
    for name in ["cluster.env", "cluster.toml", ".gitignore"] {
        ada.expect(22, &format!("{GET}/{name}"));
    }
    let psql = |exit, url: &str, sql: &str| {
        ada.expect(exit, &format!("levelhead exec web -- sh -c 'psql {url} -wqAtc \"{sql}\"'")).out
    };
    psql(2, "postgres://app@${DATABASE_URL#*@}", "select 1");
    psql(0, "$DATABASE_URL", "create table notes as select 42");
    ada.expect(0, "levelhead volume backup postgres");
    psql(0, "$DATABASE_URL", "drop table notes");
    ada.expect(0, "levelhead volume restore postgres --latest --stop");
    assert_eq!(psql(0, "$DATABASE_URL", "table notes"), "42\n");
    ada.expect(0, "cat cluster.* >../before && levelhead init --with postgres && cat cluster.* | cmp - ../before");
    let upload =
        ada.expect(0, "levelhead exec web -- sh -c 'echo photo >upload; printf $PWD/upload'").out;
    rig.on_host(1, &format!("test -f {upload}"));
    ada.expect(0, "levelhead down --volumes --yes");
    rig.on_host(1, &format!("test ! -e {upload}"));
}

#[cfg(feature = "docker")]
#[test]
fn compose_services_find_each_other_and_missing_secrets_stop_the_build() {
    use crate::docker::builds::{Builds, write_project};
    let Some(rig) = Rig::start(1) else { return };
    let world = rig.world("");
    let mut ada = Checkout::new(&rig, "ada");
    let Some(_builds) = Builds::of(&world) else { return };
    world.uuid().clone_into(&mut ada.uuid);
    let engine = crate::ssh::containers::start_engine(&rig, "--dns 127.0.0.1");
    let docker = ada.expect(0, "command -v docker").out;
    rig.set_program("docker", &format!("exec {} -H {engine} \"$@\"", docker.trim()));
    write_project(&world, "1");
    ada.expect(0, &format!("cp -a {}/app .", world.dir().display()));
    ada.write(
        "compose.yaml",
        "services:
  db: {build: app, command: /busybox httpd -f -p 5432, container_name: store, stop_signal: KILL}
  web:
    {build: app, command: /busybox httpd -f -p 3000, ports: ['80:3000'], stop_signal: KILL,
     environment: {MAIL_PASSWORD: sample, STRIPE_KEY: sample}}",
    );
    init(&rig, &ada, &format!("--host {}", Rig::target(1)), &format!("docker.host = '{engine}'\n"));
    let refused = ada.expect(71, "levelhead up --yes").err;
    assert_has(&refused, &["MAIL_PASSWORD", "STRIPE_KEY"]);
    assert!(!refused.contains("building"), "{refused}");
    ada.write(".env", "MAIL_PASSWORD=own-5c1d\nSTRIPE_KEY=own-7f3a\n");
    ada.expect(0, "levelhead up --yes");
    assert_eq!(ada.expect(0, &format!("{GET}/version")).out, "1");
    for name in ["db", "store"] {
        assert_eq!(
            ada.expect(0, &format!("levelhead exec web -- /busybox wget -qO- {name}:5432/version"))
                .out,
            "1"
        );
    }
    ada.expect(0, "levelhead down --yes");
    assert!(!ada.expect(0, &format!("docker -H {engine} network ls")).out.contains("levelhead"));
}
