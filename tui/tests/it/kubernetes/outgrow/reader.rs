//! A reader who carries out the code blocks of the guide, one numbered step at a time.

use std::{
    fs::{self, File},
    path::PathBuf,
};

use crate::{
    cli::guides::shell,
    ssh::support::Rig,
    support::{
        page::Page,
        world::{World, code, ended},
    },
};

/// The guide's namespace and server, in whose place the test has its own.
const NAMESPACE: &str = "prod";
const SERVER: &str = "10.0.0.11";

pub(super) struct Reader {
    /// Its folder is the reader's home, which has the folder `project`.
    pub(super) world: World,
    page: Page,
    namespace: String,
    /// The number of the last step that was followed.
    step: usize,
}

impl Reader {
    pub(super) fn new(namespace: &str) -> Self {
        let world = World::new("");
        let mut page = Page::open("move-to-kubernetes");
        page.allow_any_order();
        page.alias(world.dir().to_str().unwrap(), "/home/me");
        page.alias(&Rig::address(1), SERVER);

        let reader = Self { world, page, namespace: namespace.to_owned(), step: 0 };
        fs::create_dir(reader.path("")).unwrap();
        reader
    }

    pub(super) fn path(&self, name: &str) -> PathBuf {
        self.world.dir().join("project").join(name)
    }

    /// Runs a command line, and returns its exit code with its stdout and stderr.
    pub(super) fn run(&self, line: &str) -> (i32, String) {
        let output = self.world.dir().join("output");
        let mut command = shell(&self.world, &format!("exec 2>&1; {line}"));
        command.current_dir(self.path("")).env("HOME", self.world.dir()).env_remove("KUBECONFIG");
        let mut child = command.stdout(File::create(&output).unwrap()).spawn().unwrap();
        (code(ended(&mut child)), fs::read_to_string(output).unwrap())
    }

    #[track_caller]
    pub(super) fn expect(&self, exit: i32, line: &str) -> String {
        let (code, printed) = self.run(line);
        assert_eq!(code, exit, "{line}:\n{printed}");
        printed
    }

    pub(super) fn edit(&self, change: impl FnOnce(&str) -> String) {
        let file = self.path("cluster.toml");
        fs::write(&file, change(&fs::read_to_string(&file).unwrap())).unwrap();
    }

    /// Follows the next step, whose title must start with `title`.
    pub(super) fn follow(&mut self, title: &str) {
        self.step += 1;
        let page = self.page.text().to_owned();
        let (_, rest) = page.split_once(&format!("\n{}. **{title}", self.step)).expect(title);
        let text = rest.split(&format!("\n{}. **", self.step + 1)).next().unwrap();

        for block in text.split("```").skip(1).step_by(2) {
            // The closing fence has the indentation of the block.
            let (block, indent) = block.rsplit_once('\n').unwrap();
            let block = block.replace(&format!("\n{indent}"), "\n");
            let (info, body) = block.split_once('\n').unwrap();
            self.follow_block(info, body);
        }
    }

    fn follow_block(&mut self, info: &str, body: &str) {
        if let Some((_, name)) = info.split_once(" file=") {
            fs::write(self.path(name), body).unwrap();
        } else if info == "toml append=cluster.toml" {
            self.edit(|file| format!("{file}\n{}\n", self.localized(body)));
        } else if info == "diff" {
            self.edit(|file| patched(file, &self.localized(body)));
        } else {
            assert_eq!(info, "console");
            for command in body.lines().filter_map(|line| line.strip_prefix("$ ")) {
                let printed = self.expect(0, &self.localized(command));
                self.page.check(command, &printed);
            }
        }
    }

    fn localized(&self, text: &str) -> String {
        text.replace(NAMESPACE, &self.namespace).replace(SERVER, &Rig::address(1))
    }

    /// Asserts that no step is left.
    pub(super) fn finish(self) {
        assert!(!self.page.text().contains(&format!("\n{}. **", self.step + 1)));
        self.page.finish();
    }
}

/// Applies a `diff` block, whose only context is the headers of tables. A removed header takes its table along.
pub(super) fn patched(file: &str, diff: &str) -> String {
    let mut lines: Vec<_> = file.lines().collect();
    let mut header = 0;

    for change in diff.lines().filter(|change| !change.is_empty()) {
        let find = |lines: &[&str], wanted: &str| {
            let found = lines.iter().position(|line| *line == wanted);
            found.unwrap_or_else(|| panic!("`{change}` does not fit the file:\n{file}"))
        };

        match change.split_at(1) {
            (" ", table) => header = find(&lines, table),
            ("-", table) if table.starts_with('[') => {
                let start = find(&lines, table);
                lines.drain(start..end_of_table(&lines, start));
            }
            ("-", key) => {
                let offset = find(&lines[header..end_of_table(&lines, header)], key);
                lines.remove(header + offset);
            }
            ("+", key) => lines.insert(end_of_table(&lines, header), key),
            _ => panic!("`{change}` is no line of a diff"),
        }
    }
    lines.join("\n") + "\n"
}

fn end_of_table(lines: &[&str], header: usize) -> usize {
    (header + 1..lines.len()).find(|at| lines[*at].starts_with('[')).unwrap_or(lines.len())
}
