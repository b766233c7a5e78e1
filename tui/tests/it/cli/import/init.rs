//! `levelhead init` for a project and its servers.

use std::fs;

use super::support::{assert_has, write_files};
use crate::support::world::World;

const DOCKERFILE: (&str, &str) = ("Dockerfile", "FROM scratch\nEXPOSE 8000\n");
const PROCFILE: &str = "web: serve --port $PORT\nworker: work\nrelease: migrate\n";
const COMPOSE: &str = "services:\n  app:\n    build: .\n    ports: ['80:8000']\n    \
                       volumes: ['./up:/up', './Dockerfile:/etc/a']\n    depends_on: [db]\n  \
                       db:\n    image: postgres:17\n    volumes: ['data:/data']\nvolumes:\n  data:\n";

#[test]
fn every_file_that_init_writes_for_servers_is_valid() {
    let projects: [&[_]; 4] = [
        &[DOCKERFILE],
        &[("Dockerfile", "FROM scratch\n")],
        &[("Procfile", PROCFILE)],
        &[DOCKERFILE, ("compose.yaml", COMPOSE)],
    ];
    let sites = [
        "--host deploy@a.invalid --domain shop.test",
        "--host deploy@a.invalid --host a.invalid:2222 --host deploy@[fd00::7]:22 \
         --domain Shop.test --domain www.shop.test",
        "--host deploy@a.invalid --host deploy@b.invalid",
        "--domain shop.test",
    ];
    for (files, site) in projects.into_iter().flat_map(|files| sites.map(|site| (files, site))) {
        let world = World::new("");
        fs::remove_file(world.file()).unwrap();
        write_files(&world, files);
        world.expect(0, &["init"].into_iter().chain(site.split(' ')).collect::<Vec<_>>());
        let (text, validated) =
            (fs::read_to_string(world.file()).unwrap(), world.run(&["validate"]));
        assert_eq!(validated.code, 0, "{site}:\n{text}{}", validated.err);
        if site.contains("--host") && world.dir().join("Procfile").exists() {
            assert_has(&text, &["policy.probes.startup"]);
        }
        for (flag, key) in [("--host", "[driver]"), ("--domain", "\"shop.test\"")] {
            if site.contains(flag) {
                assert_has(&text, &[key]);
            }
        }
    }
}

#[test]
fn django_project_in_the_working_directory_gets_its_static_files_collected() {
    let world = World::new("");
    fs::remove_file(world.file()).unwrap();
    fs::create_dir(world.dir().join("notes")).unwrap();
    let settings = ("notes/settings.py", "STATIC_ROOT = 'static'\n");
    let files = [("Procfile", PROCFILE), ("manage.py", ""), ("requirements.txt", ""), settings];
    write_files(&world, &files);
    world.expect(0, &["init", "--host", "deploy@a.invalid"]);
    assert_has(&fs::read_to_string(world.file()).unwrap(), &["manage.py collectstatic"]);
}

#[test]
fn one_project_gets_both_files_in_either_order() {
    let local: &[&str] = &["init", "--project"];
    let served: &[&str] = &["init", "--host", "deploy@a.invalid"];
    for (first, second, file) in [(local, served, "production.toml"), (served, local, "dev.toml")] {
        let world = World::new("");
        fs::remove_file(world.file()).unwrap();
        write_files(&world, &[("Procfile", PROCFILE)]);
        assert!(world.json(first)["uuid"].is_string());
        let refused = world.expect(65, second).err;
        let advised: Vec<_> = refused.split('`').nth(1).unwrap().split(' ').skip(1).collect();
        assert_has(&world.expect(0, &advised).err, &[file]);
        world.expect(0, &["validate", file]);
    }
}

#[test]
fn a_mount_of_a_hosts_home_stops_a_deploy_but_not_status() {
    let world = World::new("");
    let write = |source: &str| {
        world.write_raw(&format!(
            "run = 'shop'\nuuid = '{}'\n[provider.own]\nkind = 'ssh'\nhosts = ['a.invalid']\n\
             [group.web]\nprovider = 'own'\nshape.image = 'a'\nboot.mounts = ['{source}:/app']\n",
            world.uuid()
        ));
    };
    write(".");
    for words in [&["validate"][..], &["plan"], &["up", "--yes"]] {
        assert_has(&world.expect(65, words).err, &["cluster.toml:9:16", "SSH keys"]);
    }
    let status = world.run(&["status"]).err;
    assert!(status.contains("SSH keys") && !status.contains("not valid"), "{status}");
    write("./data");
    assert_has(&world.expect(0, &["validate"]).err, &["warning: ", "which all runs share"]);
}
