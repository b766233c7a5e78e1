//! Sorting, the overview, `:` commands, copying, and saving counts.

use driver_protocol::{
    ChangeKind,
    released::{Edit, FileView, NodeView, RunView},
};
use tui_kit::options::Options;
use tui_model::{
    connection::Reply,
    message::{Cmd, Key, Msg},
    model::RowId,
};

use super::fixture::{Console, group, node, options, plan, run_view};

fn text(console: &Console) -> String {
    console.screen(120, 36).backend().to_string()
}

/// The slots of the fleet from top to bottom.
fn slots(console: &Console) -> Vec<String> {
    let screen = text(console);
    let names = screen.lines().filter_map(|line| {
        let word = line.trim_start_matches(['"', '>', ' ']).split(' ').next()?;
        word.rsplit_once('-').filter(|(_, n)| n.parse::<u32>().is_ok())?;
        Some(word.to_owned())
    });
    names.take_while(|name| !name.contains(':')).collect()
}

#[test]
fn sorting_keeps_the_selection() {
    let mut console = Console::new(120, 36);
    console.type_in("jjjj");
    let chosen = console.model.selected().cloned();
    assert_eq!(chosen, Some(RowId::Node("db-replica-0".parse().unwrap())));
    let by_slot = slots(&console);
    console.type_in("s");
    assert_eq!(console.model.selected(), chosen.as_ref());
    assert!(text(&console).contains("by stage"));
    assert_ne!(slots(&console), by_slot);
    console.type_in("s");
    assert!(text(&console).contains("by age"));
    assert_eq!(slots(&console).first().map(String::as_str), Some("gpu-workers-10"));
    console.type_in("S");
    assert!(text(&console).contains("by age, reversed"));
    assert_eq!(slots(&console).last().map(String::as_str), Some("gpu-workers-10"));
    console.type_in("s");
    assert_eq!(slots(&console).last().map(String::as_str), Some("db-replica-0"));
    console.type_in("S");
    assert_eq!(slots(&console).first().map(String::as_str), Some("db-replica-0"));
    assert_eq!(console.model.selected(), chosen.as_ref());
    console.type_in("ssss");
    assert_eq!(slots(&console), by_slot, "the sort order wraps around");
}

fn wide(n: u32) -> RunView {
    let nodes: Vec<NodeView> = (0..n).map(|at| node(&format!("web-{at}"))).collect();
    RunView { groups: vec![group("api", 0, 0, &[]), group("web", n, n, &[])], nodes, ..run_view() }
}

#[test]
fn overview_shows_every_node_or_the_worst_per_cell() {
    let mut view = wide(10_000);
    view.nodes[7_777].hold = Some(reconciler_core::hold::HoldCode::Refused);
    let mut console = Console::with(options(), 120, 36, view);
    console.type_in("oj");
    let shown = text(&console);
    assert!(shown.contains("10000 nodes, each cell shows the worst of"), "{shown}");
    let map =
        shown.lines().skip_while(|line| !line.contains("10000 nodes")).skip(2).collect::<String>();
    assert_eq!(map.split("+ - scale").next().unwrap().matches('?').count(), 1, "{shown}");
    console.key(Key::Enter);
    assert!(text(&console).contains("web-0"), "Enter goes into the group");
    assert_eq!(console.model.selected(), Some(&RowId::Group("web".parse().unwrap())));
}

/// Each one either runs in the console or is shown as a shell command.
#[test]
fn every_subcommand_is_known_to_the_command_line() {
    let verbs: Vec<&str> = tui_text::help::verbs().collect();
    assert!(verbs.contains(&"logs") && verbs.contains(&"stop"), "{verbs:?}");
    for verb in verbs {
        let mut console = Console::new(120, 36);
        drop(command(&mut console, verb));
        assert!(!text(&console).contains("unknown command"), "{verb}");
    }
}

#[test]
fn shell_only_command_is_shown_for_pasting() {
    let mut console = Console::new(120, 36);
    let line = "levelhead port web --file cluster.toml";
    assert_eq!(command(&mut console, "port web"), [Cmd::Copy(line.to_owned())]);
    assert!(text(&console).contains(line));
}

/// The command is planned and confirmed like a draft, and the existing draft is kept.
#[test]
fn command_leads_to_a_plan_and_keeps_the_draft() {
    let mut console = Console::new(120, 36);
    command(&mut console, "scale cpu-batch 5");
    let asked = command(&mut console, "stop cpu-batch-0");
    let [Cmd::Plan { id, edit: Edit::Stop { subjects } }] = asked.as_slice() else {
        panic!("{asked:?}");
    };
    assert_eq!(subjects, &["cpu-batch-0"]);
    let stops = plan(&[("cpu-batch", 2, 2, &[("cpu-batch-0", ChangeKind::Stop, true)])]);
    console.msg(Msg::Reply(Reply::Plan(*id, Ok(stops.into()))));
    let shown = text(&console);
    assert!(shown.contains("Apply plan?  stop cpu-batch-0"), "{shown}");
    assert!(
        shown.contains("This stops cpu-batch-0.") && shown.contains("Enter applies"),
        "{shown}"
    );
    let again = console.key(Key::Char('r'));
    assert!(
        matches!(again.as_slice(), [Cmd::Plan { edit: Edit::Stop { .. }, .. }]),
        "it is planned again as it was: {again:?}"
    );
    console.key(Key::Esc);
    assert!(text(&console).contains("[-] 5 [+]"));
    for (line, reported) in [("update cpu-batch x", "update GROUP pause|"), ("rm", "rm GROUP")] {
        assert!(command(&mut console, line).is_empty());
        assert!(text(&console).contains(reported), "{line}");
    }
    command(&mut console, "explain gpu-workers-9");
    assert!(console.model.has_popup());
}

#[test]
fn restart_takes_all_groups_but_jobs_and_stopped_ones() {
    let mut view = run_view();
    view.groups[0].completed = Some(2);
    view.groups[1].off = 2;
    let mut console = Console::with(options(), 120, 36, view);

    let asked = command(&mut console, "restart --all");
    let [Cmd::Plan { edit: Edit::Restart { subjects }, .. }] = asked.as_slice() else {
        panic!("{asked:?}");
    };
    assert_eq!(subjects, &["gpu-workers"]);
}

fn command(console: &mut Console, line: &str) -> Vec<Cmd> {
    console.key(Key::Char(':'));
    console.type_in(line);
    console.key(Key::Enter)
}

#[test]
fn command_does_what_its_key_does() {
    let mut console = Console::new(120, 36);
    command(&mut console, "scale cpu-batch 5");
    assert!(text(&console).contains("[-] 5 [+]"));
    assert!(matches!(command(&mut console, "plan").as_slice(), [Cmd::Plan { .. }]));
    console.key(Key::Esc);
    command(&mut console, "scale cpu-batch 5");
    command(&mut console, "undo");
    assert!(!text(&console).contains("[-] 5 [+]"));
    command(&mut console, "go gpu-workers-9");
    assert_eq!(console.model.selected(), Some(&RowId::Node("gpu-workers-9".parse().unwrap())));
    command(&mut console, "filter stage:F");
    assert!(text(&console).contains("filter:stage:F"));
    command(&mut console, "go cpu-batch-1");
    assert_eq!(console.model.selected(), Some(&RowId::Node("cpu-batch-1".parse().unwrap())));
    command(&mut console, "nonsense");
    assert!(text(&console).contains("unknown command nonsense"));
    command(&mut console, "scale nowhere 3");
    assert!(text(&console).contains("unknown group nowhere"));
    console.key(Key::Char(':'));
    console.type_in("go");
    assert!(text(&console).contains(":go_"), "the input replaces an earlier message");
    assert!(!text(&console).contains("unknown group"));
    console.key(Key::Esc);
    assert!(matches!(command(&mut console, "q").as_slice(), [Cmd::Quit(_)]));
}

#[test]
fn command_is_completed_while_unambiguous() {
    let mut console = Console::new(120, 36);
    console.type_in(":sc");
    console.key(Key::Tab);
    assert!(text(&console).contains(":scale _"), "{}", text(&console));
    console.type_in("gpu");
    console.key(Key::Tab);
    assert!(text(&console).contains(":scale gpu-workers _"), "{}", text(&console));
    console.type_in("7");
    console.key(Key::Enter);
    assert!(text(&console).contains("[-] 7 [+]"));
}

#[test]
fn copy_takes_the_selection_or_the_hold_command() {
    let copied = |cmds: Vec<Cmd>| match cmds.as_slice() {
        [Cmd::Copy(text)] => text.clone(),
        other => panic!("{other:?}"),
    };
    let mut console = Console::new(120, 36);
    console.type_in("j");
    assert_eq!(copied(console.type_in("c")), "cpu-batch-0");
    let way_out = "levelhead release db-replica-0 --file cluster.toml";
    assert_eq!(copied(console.type_in("0c")), way_out);
    let (id, _) = console.ask("1+");
    let shown = super::fixture::plan(&[(
        "cpu-batch",
        2,
        3,
        &[("cpu-batch-2", driver_protocol::ChangeKind::Create, false)],
    )]);
    let hash = shown.hash.to_string();
    console.msg(Msg::Reply(Reply::Plan(id, Ok(shown.into()))));
    assert_eq!(copied(console.type_in("c")), hash, "of a plan, its whole hash");
}

fn followed() -> RunView {
    let file = FileView {
        path: "cluster.toml".to_owned(),
        problem: None,
        differs: vec![("cpu-batch".parse().unwrap(), 1, 2)],
        off_differs: Vec::new(),
        revised: Vec::new(),
    };
    RunView { file: Some(file), ..run_view() }
}

/// The file is written only after the counts were shown and confirmed.
#[test]
fn live_counts_are_saved_after_confirmation() {
    let mut console = Console::with(options(), 120, 36, followed());
    assert!(console.type_in("W").is_empty());
    assert!(text(&console).contains("cpu-batch  count = 1 -> 2"));
    assert!(console.key_without_frame(Key::Enter).is_empty(), "the question is not drawn yet");
    let ordered = console.key(Key::Enter);
    let [Cmd::WriteBack { id, counts }] = ordered.as_slice() else { panic!("{ordered:?}") };
    assert_eq!(counts, &[("cpu-batch".parse().unwrap(), 2)].into_iter().collect());
    console.msg(Msg::Reply(Reply::Written(*id, Ok("cluster.toml".to_owned()))));
    assert!(text(&console).contains("saved the live counts to cluster.toml"));
    console.type_in("W");
    assert!(console.key(Key::Esc).is_empty() && !console.model.has_popup());

    let mut console = Console::new(120, 36);
    assert!(
        console.type_in("W").is_empty() && text(&console).contains("not watching a cluster file")
    );
    let read_only = Options { read_only: true, ..options() };
    let mut console = Console::with(read_only, 120, 36, followed());
    assert!(console.type_in("Wy").is_empty() && !console.model.has_popup());
}

/// Blue and yellow replace green and red.
#[test]
fn colour_blind_palette_has_no_red_or_green() {
    use ratatui::style::Color as Ansi;
    let blind = Options { color: tui_kit::options::Color::Blind, ..options() };
    let console = Console::with(blind, 120, 36, run_view());
    let terminal = console.screen(120, 36);
    let cells = terminal.backend().buffer().content();
    assert!(cells.iter().all(|cell| !matches!(cell.fg, Ansi::Red | Ansi::Green)));
    assert!(cells.iter().any(|cell| cell.fg == Ansi::Yellow));
}
