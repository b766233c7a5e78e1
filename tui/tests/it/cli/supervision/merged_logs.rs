//! The output of several nodes is merged, filtered and followed, with or without a driver.

use std::fs;

use rustix::process::Signal;
use serde_json::Value;

use crate::support::world::{World, code, ended, group, send, until_true};

/// Says that it is up, and then runs each file `SLOT.do` that appears.
const OBEY: &str = r#"cd "$(dirname "$0")" || exit
echo "up $LEVELHEAD_ORDINAL"
while :; do
  if mv "$LEVELHEAD_SLOT.do" "$LEVELHEAD_SLOT.did" 2>/dev/null; then . "./$LEVELHEAD_SLOT.did"; fi
  sleep 0.05
done
"#;

fn fleet() -> World {
    let world = World::new("");
    let script = world.dir().join("obey.sh");
    fs::write(&script, OBEY).unwrap();
    let command = format!(r#"["sh", "{}"]"#, script.display());
    world.write(&(group("web", 2, &command) + &group("db", 1, &command)));
    world
}

fn tell(world: &World, slot: &str, script: &str) {
    fs::write(world.dir().join("next"), script).unwrap();
    fs::rename(world.dir().join("next"), world.dir().join(format!("{slot}.do"))).unwrap();
}

#[test]
fn lines_are_merged_by_time_and_filtered() {
    let mut world = fleet();
    world.expect(0, &["up", "--yes"]);
    let logs = |words: &str| {
        world
            .expect(0, &["logs"].into_iter().chain(words.split_whitespace()).collect::<Vec<_>>())
            .out
    };
    until_true("all are up", || logs("").lines().count() == 3);
    for (slot, script, shown) in [
        ("web-1", "echo '#1' >&2", "#1"),
        ("db-0", r"printf '#2 \033[31mred\033[2J\033]0;title\007\n'", "#2"),
        ("web-1", r"printf '#3 \033[1mpassword\033[0m=hunter2\n'", "#3"),
        ("web-0", "printf '#4 no newline'", "#4"),
    ] {
        tell(&world, slot, script);
        until_true(shown, || logs("").contains(shown));
    }
    let all = "web-1 | #1\ndb-0  | #2 red\nweb-1 | #3 password=[redacted]\nweb-0 | #4 no newline\n";
    assert_eq!(logs("--grep ^#"), all);
    assert_eq!(logs("db-0 db --tail 1 --no-prefix --color always"), "#2 \x1b[31mred\x1b[0m\n");
    assert!(logs("db --color always").starts_with("\x1b["));
    assert_eq!(logs("web-1"), "up 1\n#3 password=[redacted]\n#1\n", "one log after the other");
    let line: Value = logs("--json --grep red$").parse().unwrap();
    assert_eq!(
        (&line["slot"], &line["stream"], &line["line"]),
        (&"db-0".into(), &"stdout".into(), &"#2 red".into())
    );
    let time = line["time"].as_str().unwrap();
    assert_eq!(logs(&format!("--since {time}")), all.split_once('\n').unwrap().1);
    assert_eq!(logs("db-0 --timestamps -n 1"), format!("{time} #2 red\n"));
    let single: Value = logs("db-0 --json --lines 1").parse().unwrap();
    assert_eq!(single.as_object().unwrap().keys().collect::<Vec<_>>(), ["file", "line"]);
    for (exit, words) in [(65, ["web", "nope"]), (64, ["--grep", "("]), (64, ["--since", "soon"])] {
        world.expect(exit, &["logs", words[0], words[1]]);
    }
    world.drive();
    let socket = world.state().join("control.sock");
    let attached = ["logs", "--grep", "^#[0-9] ?", "--attach", socket.to_str().unwrap()];
    assert_eq!(world.expect(0, &attached).out, all);
}

#[test]
fn following_picks_up_new_and_replaced_nodes() {
    let world = fleet();
    world.expect(0, &["up", "--yes"]);
    until_true("all are up", || world.run(&["logs"]).out.lines().count() == 3);
    let mut driver = world.spawn("driver", &["driver", "--logs"]);
    world.until_state("converged");
    let socket = world.state().join("control.sock");
    let mut local = world.spawn("local", &["logs", "-f", "web"]);
    let mut attached =
        world.spawn("attached", &["logs", "web", "-f", "--attach", socket.to_str().unwrap()]);
    let shown = |name: &str| fs::read_to_string(world.dir().join(format!("{name}.out"))).unwrap();
    until_true("both follow", || {
        ["local", "attached"].map(|it| shown(it).lines().count()) == [2; 2]
    });
    world.expect(0, &["scale", "web=3", "--yes"]);
    tell(&world, "web-0", "printf 'last words'; exit 1");
    let new = ["web-0 | last words", "web-0 | up 2", "web-2 | up 1"];
    for (name, old) in [("local", 2), ("attached", 2), ("driver", 0)] {
        until_true(name, || shown(name).lines().count() >= old + new.len());
        let text = shown(name);
        let mut lines: Vec<_> = text.lines().skip(old).collect();
        lines.sort_unstable();
        assert_eq!(lines, new, "{name}");
    }
    send(&driver, Signal::TERM);
    ended(&mut driver);
    assert_eq!(code(ended(&mut attached)), 69, "the stream ends with its driver");
    tell(&world, "web-1", "echo alone");
    until_true("no driver is needed", || shown("local").ends_with("web-1 | alone\n"));
    send(&local, Signal::INT);
    assert_eq!(code(ended(&mut local)), 130);
}
