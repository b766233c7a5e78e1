//! Generates `docs/reference/keys.md` from the tables of keys.

use std::{collections::BTreeMap, env, fs, path::Path};

use super::{KINDS, Key, LABELLED, PROVIDER, ROOT, TableSchema, Type};

const UPDATE: &str = "LEVELHEAD_UPDATE_DOCS";
const COMMAND: &str = "LEVELHEAD_UPDATE_DOCS=1 cargo xtask test reference_page";
const INTRODUCTION: &str = r#"# Keys of the cluster file

This page lists every table and key of `cluster.toml`. Defaults are those of file version 2.
[The cluster file](cluster-file.md) explains the syntax. `levelhead file schema` prints the same keys
for editors, and `levelhead validate` checks a file.

A key can be written under the header of its table, with dots, or in an inline table:

```toml
run = "shop"

[group.web]
boot.command = "python3 app.py --port {port}"
policy.probes.readiness = { http = "/healthz", interval = "1s" }

[group.web.boot.env]
LOG_LEVEL = "${LOG_LEVEL:-info}"
```

`NAME` in a heading is a name that you choose. Besides the types of TOML, values have these forms:

- A **duration** is a string with units, such as `"250ms"` or `"1h30m"`, or a number of seconds.
- A **period** is a duration that must have its unit, unless it is 0.
- A **size** is a string with a unit, such as `"512M"` or `"10G"`.
- A **command** is a string, or an array of arguments.
- A **table of scalars** has strings, numbers or booleans under names that you choose.

A string with a variable, such as `"${COUNT}"`, may replace any value that is not a table or an array."#;

/// The keys under one heading of the page.
struct Section {
    /// The dotted path, such as `group.NAME.boot`. It is empty for the top level.
    path: String,
    /// The kind of provider, if these are its options.
    kind: Option<&'static str>,
    tables: Vec<&'static TableSchema>,
    /// The other paths that take the same keys, and so have no section of their own.
    other_paths: Vec<String>,
}

impl Section {
    fn new(path: &str, tables: &[&'static TableSchema]) -> Self {
        Self { path: path.to_owned(), kind: None, tables: tables.to_vec(), other_paths: Vec::new() }
    }

    /// The keys in alphabetical order. For a key that several tables have, the last one wins.
    fn keys(&self) -> Vec<&'static Key> {
        let keys = self.tables.iter().flat_map(|table| table.keys);
        let by_name: BTreeMap<&str, &Key> = keys.map(|key| (key.name, key)).collect();
        by_name.into_values().collect()
    }

    fn title(&self) -> String {
        match self.kind {
            Some(kind) => format!("`{}` of kind `{kind}`", self.path),
            None if self.path.is_empty() => "The top level".to_owned(),
            None => format!("`{}`", self.path),
        }
    }

    /// The anchor that GitHub gives to the heading.
    fn anchor(&self) -> String {
        self.title().to_lowercase().replace(['`', '.'], "").replace(' ', "-")
    }
}

/// The grammatical number of a type's name: `string`, but `array of strings`.
#[derive(Clone, Copy)]
enum Form {
    Singular,
    Plural,
}

struct Page {
    sections: Vec<Section>,
}

impl Page {
    fn of_file() -> Self {
        let mut page = Self { sections: Vec::new() };
        page.add(Section::new("", &[&ROOT]));
        page
    }

    /// Adds `section`, followed by the sections of the tables inside it.
    fn add(&mut self, section: Section) {
        let parent = section.path.clone();
        let keys = section.keys();
        self.sections.push(section);
        for key in keys {
            let path = format!("{parent}.{}", key.name);
            self.add_tables_in(path.trim_start_matches('.'), &key.value);
        }
    }

    fn add_tables_in(&mut self, path: &str, value: &Type) {
        match value {
            Type::Table(table) => match self.index_of(table) {
                Some(index) => self.sections[index].other_paths.push(path.to_owned()),
                None => self.add(Section::new(path, &[table])),
            },
            Type::Provider => {
                self.add(Section::new(path, &[&PROVIDER, &LABELLED]));
                for (kind, tables) in KINDS {
                    self.add(Section { kind: Some(kind), ..Section::new(path, tables) });
                }
            }
            Type::Map(member) => self.add_tables_in(&format!("{path}.NAME"), member),
            Type::List(item) | Type::Several(item) => self.add_tables_in(path, item),
            Type::Either(choices) => {
                for choice in *choices {
                    self.add_tables_in(path, choice);
                }
            }
            Type::Text
            | Type::Flag
            | Type::Number
            | Type::Whole(..)
            | Type::Duration
            | Type::Period
            | Type::Size
            | Type::Command
            | Type::Scalars
            | Type::Words(_)
            | Type::Anything => {}
        }
    }

    fn index_of(&self, table: &TableSchema) -> Option<usize> {
        self.sections.iter().position(|section| section.tables[0].id == table.id)
    }

    fn render(&self) -> String {
        let mut blocks = vec![format!("<!-- Generated by `{COMMAND}`. -->"), INTRODUCTION.into()];
        for section in &self.sections {
            let is_nested = section.path.trim_end_matches(".NAME").contains('.');
            blocks.push(format!("{} {}", if is_nested { "###" } else { "##" }, section.title()));
            blocks.extend(self.remark(section));
            let keys: Vec<String> = section.keys().into_iter().map(|key| self.item(key)).collect();
            blocks.push(keys.join("\n"));
        }
        blocks.join("\n\n") + "\n"
    }

    /// The sentence between the heading of `section` and its keys.
    fn remark(&self, section: &Section) -> Option<String> {
        if section.tables[0].id == PROVIDER.id {
            let link = |other: &Section| Some(format!("[`{}`](#{})", other.kind?, other.anchor()));
            let kinds = one_of(self.sections.iter().filter_map(link).collect());
            return Some(format!(
                "Every provider takes these keys, and those of its kind: {kinds}."
            ));
        }
        if section.other_paths.is_empty() {
            return None;
        }
        let paths = section.other_paths.iter().map(|path| format!("`{path}`")).collect();
        Some(format!("These keys can also be set in {}.", one_of(paths)))
    }

    fn item(&self, key: &Key) -> String {
        let type_name = self.type_name(&key.value, Form::Singular);
        format!("- `{}` ({type_name}): {}", key.name, key.description.trim())
    }

    fn type_name(&self, value: &Type, form: Form) -> String {
        one_of(self.spellings(value, form))
    }

    /// The name of each way to write `value`.
    fn spellings(&self, value: &Type, form: Form) -> Vec<String> {
        let s = match form {
            Form::Singular => "",
            Form::Plural => "s",
        };
        let name = match value {
            Type::Text => format!("string{s}"),
            Type::Flag => format!("boolean{s}"),
            Type::Number => format!("number{s}"),
            Type::Whole(least, u32::MAX) => format!("integer{s} from {least}"),
            Type::Whole(least, most) if least == most => format!("`{least}`"),
            Type::Whole(least, most) => format!("integer{s} from {least} to {most}"),
            Type::Duration => format!("duration{s}"),
            Type::Period => format!("period{s}"),
            Type::Size => format!("size{s}"),
            Type::Command => format!("command{s}"),
            Type::Anything => format!("value{s} of any type"),
            Type::Scalars => format!("table{s} of scalars"),
            Type::List(item) => format!("array{s} of {}", self.type_name(item, Form::Plural)),
            Type::Map(member) => format!("table{s} of {}", self.type_name(member, Form::Plural)),
            Type::Several(item) => format!("{}, or array{s} of them", self.type_name(item, form)),
            Type::Table(table) => format!("[table{s}](#{})", self.anchor_of(table)),
            Type::Provider => format!("[table{s}](#{})", self.anchor_of(&PROVIDER)),
            // These only repeat a boolean or a zero in quotes.
            Type::Words(["true", "false"] | ["0"]) => return Vec::new(),
            Type::Words(words) => {
                return words.iter().map(|word| format!("`\"{word}\"`")).collect();
            }
            Type::Either(choices) => {
                return choices.iter().flat_map(|choice| self.spellings(choice, form)).collect();
            }
        };
        vec![name]
    }

    fn anchor_of(&self, table: &TableSchema) -> String {
        self.sections[self.index_of(table).unwrap()].anchor()
    }
}

/// Joins alternatives as `a, b or c`.
fn one_of(mut choices: Vec<String>) -> String {
    let last = choices.pop().unwrap();
    if choices.is_empty() { last } else { format!("{} or {last}", choices.join(", ")) }
}

#[test]
fn every_table_has_an_anchor_of_its_own() {
    let mut anchors: Vec<String> = Page::of_file().sections.iter().map(Section::anchor).collect();
    anchors.sort();
    for pair in anchors.windows(2) {
        assert_ne!(pair[0], pair[1]);
    }
}

#[test]
fn reference_page_has_the_current_keys() {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../docs/reference/keys.md");
    let page = Page::of_file().render();
    if env::var_os(UPDATE).is_some() {
        fs::write(&path, &page).unwrap();
    }
    let is_current = fs::read_to_string(path).unwrap() == page;
    assert!(is_current, "docs/reference/keys.md is stale; run `{COMMAND}`");
}
