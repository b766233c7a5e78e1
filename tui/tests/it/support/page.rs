//! A page in `docs/guides` whose `console` blocks show the real output of their commands.

use std::{env, fs, ops::Range, path::PathBuf};

use super::transcript::{self, Order};

pub(crate) const GUIDES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../docs/guides");
const UPDATE: &str = "LEVELHEAD_UPDATE_DOCS";

/// The output of one command.
struct Output {
    /// The lines of the page that show it.
    place: Range<usize>,
    /// The spaces before each line, for a block in a list.
    indent: String,
    /// What an update writes there.
    rewritten: Vec<String>,
}

pub(crate) struct Page {
    path: PathBuf,
    text: String,
    /// The line after the last command that was checked.
    position: usize,
    /// Paths and names of the test, each with the text that the page has in its place.
    aliases: Vec<(String, String)>,
    order: Order,
    outputs: Vec<Output>,
    is_stale: bool,
}

impl Page {
    pub(crate) fn open(name: &str) -> Self {
        let path = PathBuf::from(format!("{GUIDES}/{name}.md"));
        let text = fs::read_to_string(&path).unwrap();
        Self {
            path,
            text,
            position: 0,
            aliases: Vec::new(),
            order: Order::AsShown,
            outputs: Vec::new(),
            is_stale: false,
        }
    }

    pub(crate) fn text(&self) -> &str {
        &self.text
    }

    /// Replaces `real` with `shown` in all output. Aliases apply in the order of these calls.
    pub(crate) fn alias(&mut self, real: &str, shown: &str) {
        self.aliases.push((real.to_owned(), shown.to_owned()));
    }

    /// For commands that run on a server: SSH mixes their stdout and stderr differently each time.
    pub(crate) const fn allow_any_order(&mut self) {
        self.order = Order::Any;
    }

    /// Compares `printed` with the lines below the next `$ command` of the page, if it has any.
    pub(crate) fn check(&mut self, command: &str, printed: &str) {
        let mut printed = printed.to_owned();
        for (real, shown) in &self.aliases {
            printed = printed.replace(real, shown);
        }
        println!("$ {command}\n{printed}");
        let printed = transcript::lines(&printed);

        let prompt = format!("$ {command}");
        let lines: Vec<_> = self.text.lines().collect();
        let found = lines[self.position..].iter().position(|line| line.trim_start() == prompt);
        let start = self.position + found.unwrap_or_else(|| panic!("the page lacks {prompt}")) + 1;
        self.position = start;
        let indent = lines[start - 1].strip_suffix(&prompt).unwrap();
        let unindented = lines[start..].iter().map(|line| line.get(indent.len()..).unwrap_or(""));
        let shown: Vec<_> =
            unindented.take_while(|line| !line.starts_with("$ ") && *line != "```").collect();
        if shown.is_empty() {
            return;
        }

        let rewritten = transcript::rewrite(&shown, &printed);
        if !transcript::matches(&shown, &printed, self.order) {
            assert!(
                env::var_os(UPDATE).is_some(),
                "{}:{start} shows\n\n{}\n\nbut `{command}` printed\n\n{}\n\n\
                 If that is right, run this test again with {UPDATE}=1.",
                self.path.display(),
                shown.join("\n"),
                printed.join("\n"),
            );
            self.is_stale = true;
        }
        self.outputs.push(Output {
            place: start..start + shown.len(),
            indent: indent.to_owned(),
            rewritten: rewritten.into_iter().map(str::to_owned).collect(),
        });
    }

    /// Updates a stale page. All of its output is replaced, so that its hashes and times agree.
    pub(crate) fn finish(self) {
        if !self.is_stale {
            return;
        }
        let mut lines: Vec<_> = self.text.lines().map(str::to_owned).collect();
        for Output { place, indent, rewritten } in self.outputs.into_iter().rev() {
            let indented = rewritten.iter().map(|line| format!("{indent}{line}"));
            lines.splice(place, indented.map(|line| line.trim_end().to_owned()));
        }
        fs::write(self.path, lines.join("\n") + "\n").unwrap();
    }
}
