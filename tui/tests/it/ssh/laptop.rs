//! Follows the laptop tutorial and the README's section in real terminals, in a network namespace.

use std::{fs, path::Path};

use super::django::Site;
use crate::{
    cli::guides::{blocks, section, shell},
    console::tmux::Terminal,
    support::{
        page::Page,
        processes::mentioning,
        world::{World, until_true},
    },
};

const TUTORIAL: &str = include_str!("../../../../docs/guides/laptop.md");
const README: &str = include_str!("../../../../README.md");

/// Opens a window with a shell in `folder`. Its runs are in the default state directory.
fn open_window(terminal: &Terminal, world: &World, name: &str, folder: &Path) {
    let env = world.program("env");
    let mut words = vec!["new-window", "-n", name, "-c", folder.to_str().unwrap()];
    words.extend(
        [env.get_program()].into_iter().chain(env.get_args()).map(|word| word.to_str().unwrap()),
    );
    let home = format!("XDG_STATE_HOME={}/home", world.dir().display());
    words.extend([
        &home,
        "GIT_CONFIG_GLOBAL=/dev/null",
        "EMAIL=t@example.com",
        "PS1=prompt> ",
        "sh",
        "-i",
    ]);
    terminal.tmux(&words);
    terminal.shows(&["prompt>"]);
}

fn select(terminal: &Terminal, name: &str) {
    terminal.tmux(&["select-window", "-t", name]);
}

/// Types `line`, and waits until it has succeeded. Returns its output.
///
/// `step` tells its end from earlier ones.
fn run(terminal: &Terminal, line: &str, step: usize) -> String {
    terminal.enter(&format!("clear; {line}; echo \"step $(({step}))=$?\""));
    let screen = terminal.shows(&[&format!("step {step}=")]);
    let succeeded = screen.split_once(&format!("step {step}=0"));
    succeeded.unwrap_or_else(|| panic!("{line}: {screen}")).0.to_owned()
}

fn interrupt(terminal: &Terminal, window: &str) {
    select(terminal, window);
    terminal.press(&["C-c"]);
    terminal.shows(&["stopped; the data is kept"]);
}

#[test]
fn tutorial_shows_the_whole_example_file() {
    let example = include_str!("../../../../examples/django/cluster.toml");
    assert_eq!(blocks(TUTORIAL, "toml")[..2].join("\n"), example.split_once('\n').unwrap().1);
}

#[test]
fn tutorials_procfile_works_as_printed() {
    let Some(site) = Site::with_file(0, "cluster.toml") else { return };
    let world = &site.world;
    let Some(terminal) = Terminal::open(world, 200, 200) else { return };
    let folder = world.dir().join("first");
    fs::create_dir(&folder).unwrap();
    fs::write(folder.join("Procfile"), blocks(TUTORIAL, "procfile")[0]).unwrap();

    open_window(&terminal, world, "first", &folder);
    terminal.enter(blocks(TUTORIAL, "sh")[0].trim());
    terminal.shows(&["service web: 127.0.0.1:5000", "web-0 is running"]);
    assert!(shell(world, "curl -fs 127.0.0.1:5000/Procfile").output().unwrap().status.success());
    interrupt(&terminal, "first");
}

#[test]
fn tutorial_works_as_printed() {
    let Some(site) = Site::with_file(0, "cluster.toml") else { return };
    let world = &site.world;
    let Some(terminal) = Terminal::open(world, 200, 500) else { return };
    let moved = "mkdir main; mv $(ls -A | grep -vx main) main";
    assert!(shell(world, moved).status().unwrap().success());
    let main = world.dir().join("main");
    open_window(&terminal, world, "first", &main);
    let mut page = Page::open("laptop");
    page.alias(main.to_str().unwrap(), "/home/me/notes");
    let commands = TUTORIAL.lines().filter_map(|line| line.strip_prefix("$ "));
    let mut saves = 0;
    for (step, command) in commands.enumerate() {
        if command.contains("levelhead dev") {
            terminal.enter(command);
            terminal.shows(&["migrate-0 has completed"]);
            let screen = terminal.shows(&["web-0 is running"]);
            page.check(command, screen.split_once(&format!("{command}\n")).unwrap().1);
            open_window(&terminal, world, if saves == 0 { "second" } else { "third" }, &main);
        } else if command.ends_with('&') {
            terminal.enter(command);
        } else if command.starts_with("levelhead attach") {
            terminal.enter(&format!("{command}; echo detached=$?"));
            terminal.shows(&["(Pdb)"]);
            terminal.enter("p request.method");
            terminal.shows(&["'GET'"]);
            terminal.enter("c");
            terminal.shows(&["Your notes: 1"]);
            terminal.press(&["C-]"]);
            terminal.shows(&["detached=0"]);
        } else {
            page.check(command, &run(&terminal, command, step));
        }
        if command.contains(" notes/") {
            saves += 1;
            let result = if command.contains("def (") { "SyntaxError" } else { "web-0 is running" };
            select(&terminal, "first");
            until_true(&format!("`{command}` leads to {result}"), || {
                let screen = terminal.screen();
                screen
                    .split("reloading web, worker")
                    .nth(saves)
                    .is_some_and(|rest| rest.contains(result))
            });
            select(&terminal, "second");
        }
    }
    page.finish();
    assert!(!mentioning(&world.dir().join("home/levelhead")).is_empty());
    interrupt(&terminal, "second");
    run(&terminal, "levelhead down --volumes --yes", 100);
    assert!(run(&terminal, "curl -s http://127.0.0.1:8000/", 101).contains("Your notes: 1"));
    interrupt(&terminal, "first");
    assert!(run(&terminal, "levelhead logs db", 102).contains("database system is shut down"));
    until_true("nothing is left running", || {
        mentioning(&world.dir().join("home/levelhead")).is_empty()
    });
}

#[test]
fn readme_section_works_as_printed() {
    const APP: &str = "import os, socket, sys, wsgiref.simple_server as wsgi
def app(request, start):
    redis = socket.create_connection(os.environ['REDIS'].split(':'))
    redis.send(b'INCR visits\\r\\n')
    start('200 OK', [])
    return [b'old' + redis.recv(9)]
wsgi.make_server('127.0.0.1', int(sys.argv[2]), app).serve_forever()
";
    let Some(site) = Site::with_file(0, "cluster.toml") else { return };
    let world = &site.world;
    let Some(terminal) = Terminal::open(world, 200, 200) else { return };
    world.write_raw(blocks(section(README, "Develop on a laptop"), "toml")[0]);
    fs::write(world.dir().join("app.py"), APP).unwrap();
    open_window(&terminal, world, "first", world.dir());
    terminal.enter("levelhead dev");
    terminal.shows(&["db-0 is running", "web-0 is running"]);
    let page = || {
        String::from_utf8(shell(world, "curl -s 127.0.0.1:8080").output().unwrap().stdout).unwrap()
    };
    assert_eq!(page(), "old:1\r\n");
    fs::write(world.dir().join("app.py"), APP.replace("old", "new")).unwrap();
    let mut visits = 1;
    until_true("the new code answers, and no request fails before", || {
        visits += 1;
        let page = page();
        assert!(page.ends_with(&format!(":{visits}\r\n")), "{page:?}");
        page.starts_with("new")
    });
    interrupt(&terminal, "first");
    until_true("nothing is left running", || {
        mentioning(&world.dir().join("home/levelhead")).is_empty()
    });
}
