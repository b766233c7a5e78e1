//! Projects that have no cluster file.

use super::support::Laptop;
use crate::support::world::until_true;

pub(super) fn with_procfile(lines: &str) -> Laptop {
    let laptop = Laptop::new("");
    laptop.expect(0, "rm cluster.toml");
    laptop.write("Procfile", lines);
    laptop
}

#[test]
fn every_verb_finds_a_fresh_procfile_also_from_a_subfolder() {
    let laptop = with_procfile("worker: sleep 600\n");
    laptop.expect(0, "mkdir -p src/deep; cd src/deep; levelhead validate; levelhead up -d --yes");
    assert_eq!(laptop.ready(), "worker-0");
    laptop.expect(0, "levelhead status -f Procfile | grep worker-0");
    laptop.expect(0, "cd src; levelhead exec worker -- test -f Procfile; levelhead down --yes");
    laptop.until_nothing_runs();
    laptop.expect(65, "cd src; mkdir .git; levelhead up --once --yes");
}

#[test]
fn exec_gives_everything_the_variables_and_returns_the_status() {
    let laptop = with_procfile("release: sh -c 'echo $A $B $OF_SHELL >seen'\nworker: sleep 600\n");
    laptop.write(".env", "A=env\nB=env\n");
    laptop.write(".env.local", "B=local\n");
    let text = laptop.expect(
        7,
        "A=shell OF_SHELL=hidden-value levelhead dev --exec 'cat seen; echo got $A $B; exit 7'",
    );
    assert!(text.contains("env local hidden-value\ngot shell local"), "{text}");
    assert!(text.contains("files win over your shell for A;"), "{text}");
    laptop.until_nothing_runs();

    laptop.expect(1, "grep -r hidden-value ../levelhead");

    laptop.write("Procfile", "release: false\nworker: sleep 600\n");
    assert!(laptop.expect(72, "levelhead dev --exec 'touch ran'").contains("release-0 fails"));
    assert!(!laptop.path("ran").exists());
    laptop.until_nothing_runs();
}

#[test]
fn saved_settings_and_secrets_load_and_leave_a_database_alone() {
    let laptop = with_procfile("db: ./start-db\nworker: flock -n lock sh work.sh\n");
    laptop.write(
        "start-db",
        "#!/bin/sh\necho >>db-starts; exec ../redis-server -c 'sleep 600; true'",
    );
    laptop.expect(
        0,
        "chmod +x start-db; cp /bin/sh ../redis-server; echo 'db-starts\nlock\nseen' >.gitignore",
    );
    laptop.write("work.sh", "echo $NAME $API_TOKEN >seen; exec sleep 600");
    laptop.write(".env", "NAME=a\nAPI_TOKEN=first-token-value\n");
    let dev = laptop.dev("");
    dev.says("db-0 is running");
    until_true("the server runs", || laptop.path("db-starts").exists());
    for (name, token) in [("b", "first-token-value"), ("b", "second-token-value")] {
        laptop.write(".env", &format!("NAME={name}\nAPI_TOKEN={token}\n"));
        until_true(token, || laptop.expect(0, "cat seen || true") == format!("{name} {token}\n"));
    }
    dev.says("db keeps running with its old variables");
    assert_eq!(laptop.expect(0, "cat db-starts"), "\n");
    dev.interrupt();
}

#[test]
fn ignored_output_is_loaded_and_a_save_without_effect_is_named() {
    let laptop = with_procfile(
        "worker: sh dist/main.sh\nbuilder: sh -c 'sleep 0.1; cp plain out/main.sh; exec sh out/main.sh'\n",
    );
    laptop.expect(0, "mkdir dist out; echo 'dist\nout\nsaid' >.gitignore");
    let program = |word: &str| format!("echo {word}; while :; do sleep 0.2; done");
    laptop.write("dist/main.sh", &program("one"));
    laptop.write("plain", &program("built"));
    let dev = laptop.dev("");
    dev.says("worker runs dist/main.sh");
    dev.says("builder runs out/main.sh");
    laptop.write("dist/main.sh", &program("two"));
    dev.says("| two");
    dev.says("reloading builder");
    laptop.expect(0, "levelhead restart builder --yes");
    laptop.write("settings.json", "{}");
    let output = dev.says("settings.json changed; that reloads nothing");
    assert_eq!(output.matches("reloading builder").count(), 1, "{output}");
    dev.interrupt();
}

#[test]
fn file_that_a_start_writes_causes_no_loop() {
    let command = "boot.command = ['sh', '-c', 'date +%N >made.gen; exec sleep 600']";
    let laptop = Laptop::new(&format!("[group.web]\nwatch = '*.gen'\n{command}"));
    let dev = laptop.dev("");
    dev.says("each start writes made.gen");
    dev.interrupt();
}

#[test]
fn address_of_another_checkout_is_refused_at_each_start() {
    let laptop =
        with_procfile("db: redis-server --bind 127.0.0.1 --port 1\nrelease: touch migrated\n");
    laptop.write(".env", "DATABASE_URL=redis://:a-password@localhost:1\nPORT_1=2\n");
    for verb in ["dev", "dev --exec true", "up -d --yes"] {
        let text = laptop.expect(71, &format!("levelhead {verb}"));
        assert!(text.contains("DATABASE_URL leads to port 1"), "{text}");
    }
    assert!(!laptop.path("migrated").exists());

    let file = "run = 'shop'\n[service.db]\n[group.db]\nboot.env.DIR = '{data}'\nboot.command = '{levelhead} node --port {port}'\n\
                [group.web]\nboot.command = 'sleep 600'\nboot.env.DB = '${DB:-none}'";
    laptop.write("cluster.toml", file);
    laptop.expect(0, "levelhead up -d --yes; mkdir ../feature; cp cluster.toml ../feature");
    let second = "DB=$(levelhead port db); cd ../feature; DB=$DB levelhead dev --exec true";
    assert!(laptop.expect(71, second).contains("which is `db` of the folder"));
    laptop.expect(0, &format!("{second} --force"));
}

#[test]
fn thousand_folders_are_watched_with_few_open_files() {
    let laptop = with_procfile("worker: sh work.sh\n");
    laptop.write("work.sh", "exec sleep 600");
    laptop.expect(0, "seq 1000 | xargs mkdir");
    let dev = laptop.dev_after("ulimit -n 256", "");
    dev.says("worker-0 is running");
    laptop.write("1000/a.txt", "a");
    dev.says("1000/a.txt changed");
    dev.interrupt();
}

#[test]
fn a_preview_of_an_edited_procfile_reaches_no_driver() {
    let laptop = with_procfile("worker: sleep 600\n");
    laptop.expect(0, "levelhead up --once --yes");
    laptop.write("Procfile", "worker: sleep 600\nother: sleep 600\n");
    laptop.expect(0, "levelhead validate; levelhead up --dry-run; levelhead plan | grep other-0");

    laptop.expect(0, "levelhead driver -d; levelhead wait");
    assert_eq!(laptop.ready(), "worker-0");
    laptop.expect(0, "$(levelhead plan | sed -n 's/^next: //p'); levelhead status | grep other-0");
}

#[test]
fn messages_name_the_procfile_and_their_commands_work() {
    let laptop = with_procfile("worker: sleep 600\n");
    let all = "levelhead; levelhead validate; levelhead plan; $(levelhead plan | sed -n 's/^next: //p'); \
               levelhead; levelhead driver -d; levelhead scale worker=2 --yes; levelhead status; \
               levelhead doctor; levelhead explain worker; (mkdir src; cd src; levelhead down --dry-run); \
               for words in 'export --write' 'file render' 'up worker' 'stop other'; do ! levelhead $words; done";
    let text = laptop.expect(0, all);
    assert!(!text.contains("cluster.toml"), "{text}");
    for part in ["Procfile is valid", "count 1 in Procfile", " ../Procfile", "init --project"] {
        assert!(text.contains(part), "{part}: {text}");
    }

    laptop.write(".env", "A='\n");
    let text = laptop.expect(65, "levelhead validate");
    assert!(!text.contains("cluster.toml"), "{text}");
}
