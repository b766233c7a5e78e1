//! The volumes of a slot outlive its containers.

use bollard::query_parameters::{
    DownloadFromContainerOptions, KillContainerOptions, RemoveImageOptions,
};
use futures_util::TryStreamExt as _;

use super::{
    engine::{image_with_a_volume, volumes},
    support::fleet::{Fleet, IMAGE, group, provider},
};
use crate::support::world::until_true;

/// Applies a file whose node appends `version` to `{dir}/rows`. Returns what the command printed.
fn up(fleet: &Fleet, image: &str, dir: &str, version: &str, more: &str) -> String {
    let command = format!(r#"["sh", "-c", "echo -n {version} >> {dir}/rows; exec sleep 3600"]"#);
    let db = group("db", 1, &command, "").replace(IMAGE, image);
    // `{data}` is writable for any user; the image's volume belongs to root.
    let user = if dir == "{data}" { "1234" } else { "0" };
    let options = format!("networks = ['none']\nuser = '{user}'");
    fleet.world.write(&(provider(&options) + &db + more));
    fleet.world.expect(0, &["up", "FILE", "--yes"]).err
}

/// Waits until the file `rows` in `dir` of the node has exactly this content.
fn until_rows(fleet: &Fleet, dir: &str, rows: &str) {
    let id = fleet.node("db-0").id;
    until_true(&format!("the node has the rows {rows}"), || {
        let options = DownloadFromContainerOptions { path: format!("{dir}/rows") };
        let pieces = fleet.docker.download_from_container(&id, Some(options));
        let archive = fleet.ask(pieces.try_collect::<Vec<_>>()).unwrap_or_default().concat();
        archive.get(512..).is_some_and(|file| file.starts_with(format!("{rows}\0").as_bytes()))
    });
}

fn kill(fleet: &Fleet) {
    let options = KillContainerOptions { signal: "KILL".to_owned() };
    fleet.ask(fleet.docker.kill_container(&fleet.node("db-0").id, Some(options))).unwrap();
    until_true("the container has exited", || !fleet.node("db-0").runs);
}

fn delete_all(fleet: &Fleet, image: &str) -> String {
    let down = fleet.world.expect(0, &["down", "FILE", "--volumes", "--yes"]);
    fleet.assert_cleaned_up();
    if image != IMAGE {
        fleet.ask(fleet.docker.remove_image(image, None::<RemoveImageOptions>, None)).unwrap();
    }
    down.err
}

#[test]
fn data_directory_survives_a_crash_and_a_surge_sets_it_aside() {
    let Some(fleet) = Fleet::of_version_1("") else { return };
    up(&fleet, IMAGE, "{data}", "a", "");
    until_rows(&fleet, "/levelhead/data", "a");
    kill(&fleet);
    up(&fleet, IMAGE, "{data}", "a", "");
    until_rows(&fleet, "/levelhead/data", "aa");

    let surge = "update = { max_surge = 1, observation = \"0s\" }";
    let printed_text = up(&fleet, IMAGE, "{data}", "b", surge);
    assert!(
        printed_text.contains("starts with empty data")
            && printed_text.contains("kept data of db-0"),
        "{printed_text}"
    );
    until_rows(&fleet, "/levelhead/data", "b");
    up(&fleet, IMAGE, "{data}", "c", "");
    until_rows(&fleet, "/levelhead/data", "bc");
    let down = fleet.world.expect(0, &["down", "FILE", "--yes"]);
    let kept = fleet.ask(volumes(&fleet.docker, fleet.world.uuid()));
    assert!(kept.len() == 2 && kept.iter().all(|name| down.err.contains(name)), "{down:?}");
    delete_all(&fleet, IMAGE);
}

#[test]
fn volume_of_an_image_survives_a_crash_and_an_update() {
    let Some(fleet) = Fleet::new("") else { return };
    let image = fleet.ask(image_with_a_volume(&fleet.docker, fleet.world.uuid()));
    up(&fleet, &image, "/cache", "a", "");
    until_rows(&fleet, "/cache", "a");
    kill(&fleet);
    up(&fleet, &image, "/cache", "b", "");
    until_rows(&fleet, "/cache", "ab");
    let printed_text = delete_all(&fleet, &image);
    assert!(printed_text.contains("delete data of db-0: volume levelhead-"), "{printed_text}");
}

#[test]
fn a_new_volume_starts_with_the_files_of_removed_and_serving_containers() {
    let Some(fleet) = Fleet::new("") else { return };
    let deploy = |version: &str, more: &str| {
        // The last writes come after the successor has started.
        let command = format!(
            r#"["sh", "-c", """mkdir -p /media; cd /media; \
                trap 'touch last-{version}; echo -n ! >> rows; exit' TERM; \
                touch {version}; chown 7:8 {version}; chmod 640 {version}; \
                echo -n {version} >> rows; sleep 3600 & wait"""]
            {more}"#
        );
        let db = group("db", 1, &command, "") + "update = { max_surge = 1, observation = '0s' }";
        let volume = "\n[volume.media]\nprovider = 'box'\naccess = 'shared'\n";
        fleet.world.write(&(provider("networks = ['none']") + &db + volume));
        fleet.world.expect(0, &["up", "FILE", "--yes", "--allow", "files-left-behind"]).err
    };
    deploy("a", "");
    until_rows(&fleet, "/media", "a");
    let printed = deploy("b", "");
    assert!(printed.contains("will lack: /media (1 B)"), "{printed}");
    until_rows(&fleet, "/media", "b");
    let printed = deploy("c", "volumes = ['media:/media']");
    assert!(printed.contains("not copied to the volume: /media/rows"), "{printed}");
    until_rows(&fleet, "/media", "bc");
    let list = "cd /media; stat -c '%n %u:%g %a' a b; ls last-*";
    let listed = fleet.world.expect(0, &["exec", "db-0", "--file", "FILE", "--", "sh", "-c", list]);
    assert_eq!(listed.out, "a 7:8 640\nb 7:8 640\nlast-a\nlast-b\n");
    delete_all(&fleet, IMAGE);
}

#[test]
fn a_database_beside_the_code_gets_a_volume_for_that_file() {
    let Some(fleet) = Fleet::new("") else { return };
    let deploy = |exit: i32, version: &str, more: &str| {
        let command = format!(
            r#"["sh", "-c", """[ -z "$FAILS" ] || exit 3; cd /etc; [ -e rows ] || printf 'SQLite format 3\\000' > rows; \
                echo -n {version} >> rows; echo -n {version} >> $(readlink -f rows)-wal; exec sleep 3600"""]
            {more}"#
        );
        let rest = if more.is_empty() { "" } else { "\n[volume.etc-rows]\nprovider = 'box'\n" };
        // A rollback must not restore the surge, which the volume rules out.
        let surge = if more.is_empty() { "[group.db.policy.update]\nmax_surge = 1" } else { "" };
        let db = group("db", 1, &command, surge);
        fleet.world.write(&(provider("networks = ['none']") + &db + rest));
        fleet.world.expect(exit, &["up", "FILE", "--yes"]).err
    };
    let until_written = |rows: &str| {
        let show = "tail -c +17 /etc/rows; cat $(readlink -f /etc/rows)-wal";
        let words = ["exec", "db-0", "--file", "FILE", "--", "sh", "-c", show];
        until_true(rows, || fleet.world.run(&words).out == rows.repeat(2));
    };
    deploy(0, "a", "");
    until_written("a");

    let list = r#"volumes = ["etc-rows:/etc/rows:file"]"#;
    let refused = deploy(71, "b", "");
    assert!(refused.contains(list), "{refused}");

    // The old container is gone when this release fails, and its successor must find the rows.
    let failing = format!("{list}\nenv.FAILS = 'yes'");
    let printed = deploy(72, "b", &failing);
    assert!(printed.contains("rolled back"), "{printed}");
    until_written("aa");

    deploy(0, "b", list);
    until_written("aab");

    let printed = deploy(0, "c", list);
    assert!(!printed.contains("Warning: its containers wrote"), "{printed}");
    until_written("aabc");

    // The first release had no volume.
    fleet.world.expect(0, &["rollback", "--to", "1", "--file", "FILE", "--yes"]);
    until_written("aabca");
    delete_all(&fleet, IMAGE);
}

#[test]
fn a_container_that_listens_on_loopback_is_reported_with_its_address() {
    let Some(fleet) = Fleet::new("") else { return };
    let command = "['httpd', '-f', '-p', '127.0.0.1:8000']\nports = { http = 8000 }";
    let probe =
        "probes.startup = { http = '/', interval = '300ms', failures = 5 }\nrestart.attempts = 1";
    fleet.world.write(&(provider("") + &group("db", 1, command, "") + probe));

    let printed = fleet.world.expect(72, &["up", "FILE", "--yes"]).err;
    let said = "it listens on 127.0.0.1:8000; in a container, it must listen on 0.0.0.0";
    assert!(printed.contains(said), "{printed}");
    delete_all(&fleet, IMAGE);
}
