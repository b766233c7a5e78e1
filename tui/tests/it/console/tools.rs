//! The log pane, the node keys, the shell and the editor, on real nodes under tmux.

use std::fs;

use super::tmux::Terminal;
use crate::support::world::{World, group, servers, until_true};

/// Writes 80 numbered lines, one in colour, then repeats what is appended to `say`.
const SCRIPT: &str = "seq -f 'line %g.' 80; printf '\\033[31mred\\033[0m\\033[2J end\\n'\n\
    touch say; exec tail -n 0 -f say\n";

#[test]
fn logs_are_followed_and_searched_and_a_node_is_entered_and_stopped() {
    let world = World::new(&servers("web", 1));
    let script = world.dir().join("talk.sh");
    world.write(&group("web", 1, &format!("['sh', '{}']", script.display())));
    fs::write(script, SCRIPT.replace("say", &say(&world))).unwrap();
    let Some(terminal) = Terminal::open(&world, 120, 36) else { return };
    terminal.console(&world, "--ascii");
    terminal.shows(&["1 of 1 nodes ready", "logs of web-0 [follow]", "\nline 80.", "red end"]);
    let coloured = terminal.output(&["capture-pane", "-p", "-e"]).stdout;
    let coloured = String::from_utf8_lossy(&coloured);
    assert!(["[31mred", "[38;5;1mred"].iter().any(|it| coloured.contains(it)), "{coloured}");

    terminal.press(&["L", "/"]);
    terminal.enter("LINE 7.");
    terminal.shows(&["logs of web-0 [paused", "\nline 7."]);
    fs::write(say(&world), "news\n").unwrap();
    terminal.press(&["x"]);
    assert!(!terminal.shows(&["[only /LINE 7.]", "line 7."]).contains("line 8."));
    terminal.press(&["Escape", "G", "F"]);
    assert!(!terminal.shows(&["\nnews", "[follow]"]).contains("Nodes"));

    terminal.press(&["!"]);
    terminal.shows(&["Shell in web-0"]);
    terminal.enter("exit 7");
    terminal.shows(&["the shell in web-0 exited with 7", "news"]);
    terminal.press(&["Escape", "X"]);
    terminal.confirm(&["Apply plan?"]);
    terminal.shows(&["Stopped"]);
    terminal.press(&[":"]);
    terminal.enter("trace 1");
    terminal.shows(&["operation 1 on web: succeeded", "web-0  create"]);
    terminal.press(&["Escape"]);
    until_true("the trace is closed", || !terminal.screen().contains("trace ID"));
    terminal.press(&["7"]);
    terminal.shows(&["[7:Events]", "PASS"]);
    terminal.leave();
}

#[test]
fn rollback_without_a_group_undoes_the_last_release() {
    let declared = |seconds| group("web", 1, &format!(r#"["sleep", "{seconds}"]"#));
    let world = World::new(&declared(86_401));
    world.expect(0, &["up", "--yes"]);
    world.write(&declared(86_402));
    world.expect(0, &["up", "--yes"]);
    let Some(terminal) = Terminal::open(&world, 120, 36) else { return };
    terminal.console(&world, "");
    terminal.shows(&["1 of 1 nodes ready"]);
    terminal.press(&["B"]);
    terminal.confirm(&["It goes back to release 1"]);
    until_true("the first release runs", || world.status()["groups"][0]["command"][1] == "86401");
    terminal.press(&["6"]);
    terminal.shows(&["[6:Releases]", "web: back to release 1"]);
}

#[test]
fn an_attached_console_shows_pids_and_the_json_logs_of_all_groups() {
    let mut world = World::new(&servers("web", 1));
    let script = world.dir().join("json.sh");
    let text = r#"echo $$ > "$0.$1"; echo '{"level":"warn","msg":"from '$1'","ts":1800000007}'; exec sleep 86400"#;
    fs::write(&script, text).unwrap();
    let declared = |name| group(name, 1, &format!("['sh', '{}', '{name}']", script.display()));
    world.write(&(declared("db") + &declared("web")).replace("30m", "100ms"));
    world.drive();
    world.until_state("converged");
    let Some(terminal) = Terminal::open(&world, 120, 36) else { return };
    terminal.console(&world, "--ascii");
    terminal.shows(&["logs of db-0 [follow][json]", ":07 WARN  from db"]);
    let pid = fs::read_to_string(script.with_extension("sh.db")).unwrap();
    terminal.shows(&["REL     PID", &format!(" 1 {:>7} ", pid.trim())]);
    terminal.press(&["a"]);
    terminal.shows(&["logs of all groups", "db-0  | WARN  from db", "web-0 | WARN  from web"]);
    terminal.press(&["L", "d"]);
    terminal.shows(&[r#"web-0 | {"level":"warn","msg":"from web""#]);
}

fn say(world: &World) -> String {
    world.dir().join("say").display().to_string()
}

/// The driver reloads its file by itself, so the file must not change before the plan is confirmed.
#[test]
fn edit_is_planned_before_it_reaches_the_file_and_is_never_lost() {
    let world = World::new(&servers("web", 1).replace("30m", "${STABLE_FOR:-30m}"));
    let original = fs::read_to_string(world.file()).unwrap();
    let file = || fs::read_to_string(world.file()).unwrap();
    let script = world.dir().join("edit.sed");
    let Some(terminal) = Terminal::open(&world, 120, 36) else { return };
    terminal.enter(&format!("export VISUAL='sed -i -f {}'", script.display()));
    terminal.console(&world, "--ascii");
    terminal.shows(&["1 of 1 nodes ready"]);
    let edit = |change: &str| {
        fs::write(&script, change).unwrap();
        terminal.press(&["E"]);
    };
    let apply = |until: &str| {
        until_true("the plan is confirmed", || {
            terminal.press(&["a"]);
            terminal.screen().contains(until)
        });
    };
    edit("s/count = 1/count = two/");
    terminal.shows(&["is not valid", "count = two"]);
    edit("s/count = two/count = 2/");
    terminal.shows(&["Apply plan?", "- count = 1", "+ count = 2", "create   web-1"]);
    terminal.press(&["Escape"]);
    terminal.shows(&["Your edit is not applied"]);
    assert_eq!((file(), world.status()["want"].as_u64()), (original.clone(), Some(1)));
    edit("");
    terminal.shows(&["+ count = 2"]);
    apply("2 of 2 nodes ready");
    assert_eq!(file(), original.replace("count = 1", "count = 2"));

    // Someone else changes the file during an edit.
    edit("$a # mine");
    terminal.shows(&["+ # mine", "Changes no node"]);
    fs::write(world.file(), file() + "# theirs\n").unwrap();
    apply("has changed since you began");
    terminal.press(&["Escape"]);
    edit("$a # again");
    terminal.shows(&["+ # again", "earlier edit is kept"]);
    until_true("the file is saved", || {
        terminal.press(&["a"]);
        file().ends_with("# theirs\n# again\n")
    });
    assert!(fs::read_to_string(world.state().join("edit.1.toml")).unwrap().ends_with("# mine\n"));
    terminal.leave();
}
