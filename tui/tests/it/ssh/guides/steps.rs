//! Reads the steps of a guide from its Markdown.

/// The last paragraph of most guides.
const CLEANUP: &str = "When you are done, `";

pub(super) enum Step<'a> {
    /// A code block marked `file=NAME`.
    Write { name: &'a str, text: String },
    /// A code block marked `append=NAME`.
    Append { name: &'a str, text: String },
    /// A line that starts with `$ ` in a `console` block.
    Command(&'a str),
    /// `<!-- run: COMMAND -->`, for something that the guide says in words.
    Run(&'a str),
    /// `<!-- until: COMMAND -->` repeats the command until it succeeds.
    Until(&'a str),
    /// `<!-- destroy: NUMBER -->` kills a server and deletes its files.
    Destroy(usize),
    /// `<!-- reinstall: NUMBER -->` also starts it again, empty.
    Reinstall(usize),
    /// `<!-- snapshot: NUMBER -->` saves a server's disk.
    Snapshot(usize),
    /// `<!-- rewind: NUMBER -->` boots it from that snapshot.
    Rewind(usize),
    /// `<!-- readdress: NUMBER -->` boots it at `new.example.com`.
    Readdress(usize),
}

pub(super) fn steps(page: &str) -> Vec<Step<'_>> {
    let mut steps = Vec::new();
    let mut lines = page.lines();
    while let Some(line) = lines.next() {
        if let Some(info) = line.strip_prefix("```") {
            let block: Vec<_> = lines.by_ref().take_while(|line| *line != "```").collect();
            steps.extend(steps_of_block(info, &block));
        } else if let Some(comment) = line.strip_prefix("<!-- ") {
            steps.push(step_of_comment(comment.strip_suffix(" -->").unwrap()));
        } else if let Some(rest) = line.strip_prefix(CLEANUP) {
            steps.push(Step::Run(rest.split_once('`').unwrap().0));
        }
    }
    steps
}

fn steps_of_block<'a>(info: &'a str, block: &[&'a str]) -> Vec<Step<'a>> {
    let text = block.join("\n") + "\n";
    if let Some((_, name)) = info.split_once(" file=") {
        vec![Step::Write { name, text }]
    } else if let Some((_, name)) = info.split_once(" append=") {
        vec![Step::Append { name, text }]
    } else if info == "console" {
        block
            .iter()
            .copied()
            .filter_map(|line| line.strip_prefix("$ "))
            .map(Step::Command)
            .collect()
    } else {
        Vec::new()
    }
}

fn step_of_comment(comment: &str) -> Step<'_> {
    match comment.split_once(": ") {
        Some(("run", command)) => Step::Run(command),
        Some(("until", command)) => Step::Until(command),
        Some(("destroy", server)) => Step::Destroy(server.parse().unwrap()),
        Some(("reinstall", server)) => Step::Reinstall(server.parse().unwrap()),
        Some(("snapshot", server)) => Step::Snapshot(server.parse().unwrap()),
        Some(("rewind", server)) => Step::Rewind(server.parse().unwrap()),
        Some(("readdress", server)) => Step::Readdress(server.parse().unwrap()),
        _ => panic!("`{comment}` is no step"),
    }
}
