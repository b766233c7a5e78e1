//! Takes over a Compose project with a real database, by following what `import` prints.

use std::{fs, path::Path, process::Command};

use super::{
    import::{Compose, Imported, output},
    support::fleet::{Fleet, IMAGE},
};
use crate::{cli::import::support::write_files, support::world::until};

/// The image has only busybox, so this machine's `postgres` is mounted into it.
const COMPOSE: &str = r#"
services:
  db:
    image: IMAGE
    restart: always
    stop_signal: SIGINT
    environment: {PGDATA: /var/data/pg, PGHOST: /tmp, PGUSER: postgres, LANG: C}
    command:
      - /bin/busybox
      - sh
      - -c
      - |
        chmod 1777 /tmp; mkdir -p $$PGDATA; chown postgres $$PGDATA; bin=$$(ls -d /usr/lib/postgresql/*/bin | tail -1)
        [ -e $$PGDATA/PG_VERSION ] || /usr/bin/setpriv --reuid postgres $$bin/initdb -N -A trust
        exec /usr/bin/setpriv --reuid postgres $$bin/postgres -k /tmp
    volumes: ["pg.data:/var/data", "/usr:/usr:ro", "/lib:/lib:ro", "/lib64:/lib64:ro", "/etc/passwd:/etc/passwd:ro"]
volumes:
  pg.data:
"#;

fn sql(container: &str, statement: &str) -> String {
    let psql = "$(ls -d /usr/lib/postgresql/*/bin | tail -1)/psql -XqtAc \"$0\"";
    until("PostgreSQL answers", || {
        let done =
            Command::new("docker").args(["exec", container, "sh", "-c", psql, statement]).output();
        done.ok()
            .filter(|done| done.status.success())
            .map(|done| String::from_utf8(done.stdout).unwrap())
    })
}

#[test]
fn rows_stored_under_compose_are_there_after_the_printed_steps() {
    let Some(fleet) = Fleet::new("") else { return };
    if !Path::new("/usr/lib/postgresql").exists()
        || Command::new("docker-compose").arg("-v").output().is_err()
    {
        return crate::skip::missing("PostgreSQL and docker-compose");
    }
    let (world, name) = (&fleet.world, format!("lh{}", &fleet.world.uuid()[..8]));
    // Version 1 of Compose takes the project's name only from the variable.
    let text = COMPOSE.replace("IMAGE", IMAGE);
    write_files(
        world,
        &[("docker-compose.yml", &text), (".env", &format!("COMPOSE_PROJECT_NAME={name}\n"))],
    );
    let compose = Compose { fleet: &fleet, name: name.clone() };
    let _run = Imported(&fleet);
    output(&mut compose.command(&["up", "--detach"]));
    let old = output(&mut compose.command(&["ps", "-q"]));
    sql(old.trim(), "create table notes as select generate_series(1, 3) as n");

    let imported = world.expect(0, &["import"]);
    let save = |text: &str| world.write_raw(&format!("uuid = \"{}\"\n{text}", world.uuid()));
    let refusal = |text: &str| {
        save(text);
        let done = world.run(&["up", "--yes"]);
        assert!(done.code != 0 && fleet.nodes().is_empty(), "{done:?}");
        done.out + &done.err
    };
    let unadopted =
        imported.out.replace(&format!("name = \"${{COMPOSE_PROJECT_NAME:-{name}}}_pg.data\""), "");
    assert!(refusal(&unadopted).contains(&format!("would start empty beside {name}_pg.data")));
    assert!(refusal(&imported.out).contains("is still using"));
    world.expect(0, &["down", "--yes"]);

    save(&imported.out);
    let steps: Vec<_> =
        imported.err.lines().skip_while(|line| !line.starts_with("next: ")).skip(1).collect();
    let (install, steps) = steps.split_last().unwrap();
    assert!(install.contains("levelhead systemd install"), "{install}");
    let script = format!("set -e\nlevelhead() {{ \"$LH\" \"$@\" --yes; }}\n{}", steps.join("\n"));
    fs::write(world.dir().join("steps.sh"), script).unwrap();
    let mut shell = Command::new("sh");
    shell.env("LH", env!("CARGO_BIN_EXE_levelhead")).env("LEVELHEAD_STATE_DIR", world.state());
    output(shell.current_dir(world.dir()).arg("steps.sh"));
    let new = fleet.node("db-0").id;
    assert_eq!(sql(&new, "select sum(n) from notes"), "6\n");
    assert_eq!(
        output(&mut compose.command(&["ps", "-q"])),
        "",
        "Compose does not take it for its own"
    );
}

#[test]
fn two_checkouts_of_one_project_share_no_volume_and_no_network() {
    let Some(first) = Fleet::new("") else { return };
    let Some(second) = Fleet::new("") else { return };
    let compose = format!(
        "name: lh{:.8}\nservices: {{db: {{image: '{IMAGE}', init: true, \
         command: /bin/busybox sleep 600, volumes: ['data:/data']}}}}\nvolumes: {{data: }}",
        first.world.uuid()
    );
    write_files(&first.world, &[("compose.yaml", &compose)]);
    let text = first.world.expect(0, &["import"]).out;
    let _runs = [Imported(&first), Imported(&second)];
    let [one, other] = [&first, &second].map(|fleet| {
        fleet.world.write_raw(&format!("uuid = \"{}\"\n{text}", fleet.world.uuid()));
        fleet.world.expect(0, &["up", "--yes"]);
        ["{{.HostConfig.NetworkMode}}", "{{range .Mounts}}{{.Name}}{{end}}"].map(|format| {
            output(Command::new("docker").args(["inspect", "-f", format, &fleet.node("db-0").id]))
        })
    });
    assert!(one[0] != other[0] && one[1] != other[1], "{one:?} {other:?}");
}
