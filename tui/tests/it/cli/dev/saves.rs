//! A save runs the new code.

use super::support::Laptop;

const WEB: &str = "[group.web]\nboot.command = 'sh app.sh'\nwatch = '.'\n";

fn app(word: &str) -> String {
    format!("echo {word}; exec sleep 600")
}

#[test]
fn save_ends_a_backoff_and_a_hold() {
    for (policy, state) in
        [("initial = '1h', cap = '1h'", "will be retried"), ("attempts = 1", "is held")]
    {
        let laptop = Laptop::new(&format!("{WEB}policy.restart = {{ {policy} }}"));
        laptop.write("app.sh", "exit 3");
        let dev = laptop.dev("");
        dev.says(state);
        laptop.write("app.sh", &app("fixed"));
        dev.says("| fixed");
        assert_eq!(dev.interrupt().matches("changed;").count(), 1);
    }
}

#[test]
fn only_a_watching_group_is_shipped_again_and_a_failed_setup_keeps_the_old_code() {
    let source = "boot.source = '.'\nboot.setup = 'sh -n app.sh'\n";
    let laptop =
        Laptop::new(&format!("{WEB}{source}[group.old]\nboot.command = 'sh app.sh'\n{source}"));
    laptop.write(".gitignore", "said");
    laptop.write("app.sh", &app("first"));
    let dev = laptop.dev("");
    dev.says("old-0 is running");
    dev.says("web-0 is running");
    laptop.expect(0, "levelhead exec web -- sh -c 'echo rows > app.db'");
    laptop.write("app.sh", "if (");
    dev.says("this save was not loaded");
    assert_eq!(laptop.ready(), "old-0 web-0");
    laptop.write("app.sh", &app("second"));
    assert!(dev.says("web-0 | second").contains("app.db"), "{}", dev.says(""));
    assert!(laptop.expect(0, "levelhead exec old -- cat app.sh").contains("first"));
    assert!(dev.interrupt().contains("for lack of `watch`: old"));
}

#[test]
fn edited_file_is_applied_to_the_named_groups_and_an_invalid_one_changes_nothing() {
    let file = |word: &str| {
        format!(
            "[group.web]\nboot.command = ['sh', '-c', '{}']\n[group.other]\nboot.command = 'sleep 600'",
            app(word)
        )
    };
    let laptop = Laptop::new(&file("first"));
    let dev = laptop.dev("web");
    dev.says("web-0 is running");
    laptop.write("cluster.toml", "run = 'shop'\n[group");
    dev.says("this save was not loaded");
    laptop.write("cluster.toml", &format!("run = 'shop'\n{}", file("second")));
    dev.says("| second");
    assert!(!laptop.expect(0, "levelhead status").contains("other-0"));
    laptop.write("cluster.toml", "broken");
    dev.interrupt();
    laptop.until_nothing_runs();
}

#[test]
fn half_finished_save_removes_no_group_and_empties_no_secret() {
    let web = "[group.web]\nboot = { command = 'sleep 600', env_file = '.env' }\n";
    let laptop = Laptop::new(&format!("{web}[group.db]\nboot.command = 'sleep 600'"));
    laptop.write(".env", "DB_PASSWORD=first-made-up\n");
    let dev = laptop.dev("");
    dev.says("web-0 is running");
    dev.says("db-0 is running");

    laptop.write(".env", "DB_PASSWORD=\n");
    dev.says("it empties DB_PASSWORD in web");
    laptop.write("cluster.toml", &format!("run = 'shop'\n{web}"));
    dev.says("it removes the group db");
    assert!(laptop.expect(0, "levelhead status").contains("db-0"));
    dev.interrupt();
}

#[test]
fn procfile_needs_no_cluster_file_and_gets_none() {
    let laptop = Laptop::new("");
    laptop.expect(0, "rm cluster.toml; echo 'live: sleep 600' > Procfile");
    laptop.write("Procfile.dev", &format!("css: {}", app("first")));
    let dev = laptop.dev("");
    dev.says("css-0 is running");
    assert_eq!(laptop.ready(), "css-0");
    laptop.write("Procfile.dev", &format!("css: {}", app("second")));
    dev.says("| second");
    dev.interrupt();
    let in_clone = "levelhead up --once --yes; mkdir ../clone; cp -r . ../clone/main; cd ../clone/main; \
                    levelhead init --project; levelhead plan";
    assert!(!laptop.expect(0, in_clone).contains("another run"));
    assert_eq!(laptop.expect(0, "ls -A"), "Procfile\nProcfile.dev\nsaid\n");
    assert!(laptop.expect(0, "levelhead init --project; levelhead logs").contains("| second"));
}

#[test]
fn lack_of_watches_names_the_limit() {
    let laptop = Laptop::new(WEB);
    if laptop.expect(0, "unshare -Ur true || echo no").contains("no") {
        return crate::skip::missing("user namespaces");
    }
    let limited = "echo 2 > /proc/sys/user/max_inotify_watches && exec timeout 60 levelhead dev";
    let said = laptop.expect(69, &format!("mkdir a b c; unshare -Ur sh -c '{limited}'"));
    assert!(said.contains("needs 4 or more") && said.contains("max_user_watches"), "{said}");
}

#[test]
fn deletion_is_not_applied_unasked_and_a_server_is_refused() {
    let laptop = Laptop::new(
        "[volume.files]\nreclaim = 'delete'\n[group.db]\nboot.command = 'sleep 600'\nboot.volumes = ['files']",
    );
    laptop.expect(0, "levelhead up --once --yes");
    laptop.write("cluster.toml", "run = 'shop'\n[group.db]\nboot.command = 'sleep 600'");
    assert!(laptop.expect(71, "levelhead dev").contains("next: levelhead dev --yes"));
    assert!(laptop.expect(0, "levelhead volume list").contains("files"));
    laptop.write("Procfile", "web: sleep 600");
    laptop.expect(0, "levelhead init site.toml --host deploy@web1.invalid");
    assert!(laptop.expect(71, "levelhead dev -f site.toml").contains("server"));
}

#[test]
fn edit_from_before_the_start_is_loaded() {
    let laptop = Laptop::new(WEB);
    laptop.write(".gitignore", "said");
    laptop.write("app.sh", &app("first"));
    laptop.expect(0, "levelhead up --once --yes");
    laptop.write("app.sh", &app("second"));
    let dev = laptop.dev("");
    dev.says("| second");
    dev.interrupt();
}

#[test]
fn a_program_is_told_of_a_crash_with_the_report_of_status() {
    let laptop = Laptop::new(&format!("{WEB}policy.restart = {{ initial = '1h', cap = '1h' }}"));
    laptop.write("app.sh", "echo last words; exit 3");
    let dev = laptop.dev("--json");
    dev.says("will be retried");
    let status: serde_json::Value =
        serde_json::from_str(&laptop.expect(0, "levelhead status --json")).unwrap();
    let printed = dev.interrupt();
    let lines: Vec<serde_json::Value> =
        printed.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
    assert!(lines.iter().all(|line| line["line"].is_string()), "{printed}");
    let crash = lines.iter().rfind(|line| line["stream"] == "status").unwrap();
    assert_eq!(crash["status"]["nodes"][0]["failures"], 1);
    assert_eq!(crash["status"]["nodes"][0]["last_error"], status["nodes"][0]["last_error"]);
}
