//! Reads the versions of Python, Node, Ruby and Go that a project declares.
//!
//! A file such as `.nvmrc` pins the release that the author uses, and any release of the same series
//! satisfies it. A manifest such as `package.json` has a range, which means what it means to its own tool.

use std::{fmt, fs, path::Path};

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Runtime {
    Python,
    Node,
    Ruby,
    Go,
}

impl fmt::Display for Runtime {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(self, f)
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Declared {
    pub runtime: Runtime,
    /// A version such as `3.12.4`, or a range in the syntax of its source, such as `^20 || ^22`.
    pub wanted: String,
    /// The file that declares it.
    pub source: &'static str,
    /// A version must meet all bounds of one alternative.
    alternatives: Vec<Vec<Bound>>,
}

impl Declared {
    /// Is true also for a `version` that cannot be understood.
    pub fn accepts(&self, version: &str) -> bool {
        let Some(mut version) = numbers(version) else { return true };
        version.resize(3, 0);
        self.alternatives.iter().any(|bounds| bounds.iter().all(|bound| bound.accepts(&version)))
    }

    /// A version to install: the highest one that the declaration both names and accepts.
    pub fn example(&self) -> Option<String> {
        let named = self.alternatives.iter().flatten().map(|bound| &bound.version);
        let accepted =
            named.filter(|version| !version.is_empty() && self.accepts(&dotted(version)));
        accepted.max().map(|version| dotted(version))
    }
}

/// Returns the declarations in `dir` that can be understood. For each runtime, pins come before ranges.
pub fn declared(dir: &Path) -> Vec<Declared> {
    use Runtime::{Go, Node, Python, Ruby};
    use Syntax::{Exact, Minimum, Npm, Series};

    let text = |file: &str| fs::read_to_string(dir.join(file)).unwrap_or_default();
    let pin = |file| pinned(&text(file));
    let asdf = |names: &[&str]| names.iter().find_map(|name| after(&text(".tool-versions"), name));
    let json = |file, path| string_at(&serde_json::from_str(&text(file)).ok()?, path);
    let toml = |file, path| string_at(&toml::from_str(&text(file)).ok()?, path);
    let pyproject = "pyproject.toml";

    let all = [
        (Python, ".python-version", Series(2), pin(".python-version")),
        (Python, ".tool-versions", Series(2), asdf(&["python"])),
        (Python, "runtime.txt", Series(2), pin("runtime.txt")),
        (Python, "Pipfile", Series(2), toml("Pipfile", "/requires/python_full_version")),
        (Python, "Pipfile", Series(2), toml("Pipfile", "/requires/python_version")),
        (Python, pyproject, Exact, toml(pyproject, "/project/requires-python")),
        (Python, pyproject, Exact, toml(pyproject, "/tool/poetry/dependencies/python")),
        (Node, ".nvmrc", Series(1), pin(".nvmrc")),
        (Node, ".node-version", Series(1), pin(".node-version")),
        (Node, ".tool-versions", Series(1), asdf(&["nodejs", "node"])),
        (Node, "package.json", Npm, json("package.json", "/engines/node")),
        (Ruby, ".ruby-version", Series(2), pin(".ruby-version")),
        (Ruby, ".tool-versions", Series(2), asdf(&["ruby"])),
        (Ruby, "Gemfile", Exact, gemfile_ruby(&text("Gemfile"), pin(".ruby-version"))),
        (Go, ".tool-versions", Minimum, asdf(&["golang", "go"])),
        (Go, "go.mod", Minimum, after(&text("go.mod"), "go")),
    ];
    let understood = all.into_iter().filter_map(|(runtime, source, syntax, wanted)| {
        let wanted = wanted?;
        Some(Declared { runtime, source, alternatives: syntax.parse(&wanted)?, wanted })
    });
    understood.collect()
}

fn string_at(document: &serde_json::Value, pointer: &str) -> Option<String> {
    document.pointer(pointer)?.as_str().map(str::to_owned)
}

/// The version in a file such as `.nvmrc`, without a prefix such as `v` or `python-`.
fn pinned(text: &str) -> Option<String> {
    let lines = text.trim_start_matches('\u{feff}').lines().filter(|line| !line.starts_with('#'));
    let word = lines.flat_map(str::split_whitespace).next()?;
    let bare = ["python-", "ruby-", "v"].iter().find_map(|prefix| word.strip_prefix(prefix));
    Some(bare.unwrap_or(word).to_owned())
}

/// The second word of the line whose first word is `name`.
fn after(text: &str, name: &str) -> Option<String> {
    let mut lines = text.lines().map(str::split_whitespace);
    let word = lines.find_map(|mut words| if words.next()? == name { words.next() } else { None });
    word.map(str::to_owned)
}

/// Reads `ruby "~> 3.3", ">= 3.3.1"`, or `ruby file: ".ruby-version"`, which requires exactly the `pin`.
fn gemfile_ruby(gemfile: &str, pin: Option<String>) -> Option<String> {
    let mut calls = gemfile.lines().filter_map(|line| line.trim_start().strip_prefix("ruby"));
    let arguments = calls.find(|rest| rest.starts_with([' ', '(']))?.split('#').next()?;

    if arguments.contains(".ruby-version") {
        return pin;
    }
    Some(arguments.replace(['"', '\'', '(', ')'], "").trim().to_owned())
}

#[derive(Clone, Copy, PartialEq)]
enum Syntax {
    /// One version, of which this many numbers must match.
    Series(usize),
    /// One version, or any later one.
    Minimum,
    /// A range in which `20` means `20.x.x`.
    Npm,
    /// A range in which `3.12` means `3.12.0`, as for pip, Poetry and Bundler.
    Exact,
}

impl Syntax {
    fn parse(self, text: &str) -> Option<Vec<Vec<Bound>>> {
        let (operator, compared) = match self {
            Self::Series(compared) => ("=", compared),
            Self::Minimum => (">=", 3),
            Self::Npm | Self::Exact => {
                return text.replace("||", "|").split('|').map(|part| self.bounds(part)).collect();
            }
        };
        let version = numbers(text)?;
        let compared = compared.min(version.len());
        Some(vec![vec![Bound { operator: operator.to_owned(), version, compared }]])
    }

    /// Parses a range without alternatives, such as `>= 3.9, <3.13` or `18 - 20`.
    fn bounds(self, range: &str) -> Option<Vec<Bound>> {
        let range = match range.split_once(" - ") {
            Some((lowest, highest)) => format!(">={lowest} <={highest}"),
            None => range.replace(',', " "),
        };
        let mut words = range.split_whitespace();
        let mut bounds = Vec::new();
        while let Some(word) = words.next() {
            let rest = word.trim_start_matches(['<', '>', '=', '!', '~', '^']);
            let operator = word.strip_suffix(rest)?.to_owned();
            let text = if rest.is_empty() { words.next()? } else { rest };

            let fixed = text.trim_end_matches(['x', 'X', '*', '.']);
            let version = if fixed.is_empty() { Vec::new() } else { numbers(fixed)? };
            let compared = if self == Self::Exact && fixed == text { 3 } else { version.len() };
            bounds.push(Bound { operator, version, compared });
        }
        (!bounds.is_empty()).then_some(bounds)
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
struct Bound {
    operator: String,
    version: Vec<u32>,
    /// How many numbers are compared. Those that `version` lacks are zero.
    compared: usize,
}

impl Bound {
    /// `found` has three numbers.
    fn accepts(&self, found: &[u32]) -> bool {
        let padded = self.version.iter().chain(&[0; 3]);
        let order = found.iter().take(self.compared).cmp(padded.take(self.compared));
        let shares = |count| found.iter().zip(&self.version).take(count).all(|(a, b)| a == b);

        match self.operator.as_str() {
            "" | "=" | "==" | "===" => order.is_eq(),
            "!=" => order.is_ne(),
            "<" => order.is_lt(),
            "<=" => order.is_le(),
            ">" => order.is_gt(),
            ">=" => order.is_ge(),
            "^" => order.is_ge() && shares(1),
            "~" => order.is_ge() && shares(2),
            "~=" | "~>" => order.is_ge() && shares(self.version.len().max(2) - 1),
            _ => true,
        }
    }
}

fn numbers(version: &str) -> Option<Vec<u32>> {
    version.trim_start_matches('v').split('.').map(|number| number.parse().ok()).collect()
}

fn dotted(version: &[u32]) -> String {
    version.iter().map(u32::to_string).collect::<Vec<_>>().join(".")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(files: &[(&str, &str)]) -> Vec<Declared> {
        let dir = tempfile::tempdir().unwrap();
        for (name, text) in files {
            fs::write(dir.path().join(name), text).unwrap();
        }
        declared(dir.path())
    }

    #[test]
    fn each_file_is_read_as_its_own_tool_reads_it() {
        let project = |range| format!("[project]\nrequires-python = '{range}'");
        let poetry = |range| format!("[tool.poetry.dependencies]\npython = '{range}'");
        let engines = |range| format!(r#"{{"engines": {{"node": "{range}"}}}}"#);
        // The file, its text, the example, a version that satisfies it and one that does not.
        let cases: &[(&str, &str, &str, &str, &str)] = &[
            (".python-version", "# ours\n3.12.4\r\n3.11\n", "3.12.4", "3.12.1", "3.13.5"),
            ("runtime.txt", "python-3.7.1", "3.7.1", "3.7.17", "3.13.5"),
            ("Pipfile", "[requires]\npython_version = '3.9'", "3.9", "3.9.2", "3.10.0"),
            ("pyproject.toml", &project(">= 3.9, <3.13"), "3.9", "3.12.9", "3.13.0"),
            ("pyproject.toml", &project("~=3.11"), "3.11", "3.13.5", "3.10.9"),
            ("pyproject.toml", &project("~=3.11.2"), "3.11.2", "3.11.9", "3.12.0"),
            ("pyproject.toml", &project("==3.12.*"), "3.12", "3.12.9", "3.13.5"),
            ("pyproject.toml", &project(">=3.9,<=3.11,!=3.10.*"), "3.11", "3.9.1", "3.11.2"),
            ("pyproject.toml", &poetry("^3.10"), "3.10", "3.13.5", "3.9.2"),
            ("pyproject.toml", &poetry("~3.10"), "3.10", "3.10.5", "3.11.2"),
            (".nvmrc", "v20.11.0\n", "20.11.0", "v20.19.2", "v18.19.0"),
            (".node-version", "22", "22", "22.1.0", "24.0.0"),
            ("package.json", &engines("^18.17 || >=22.12.0"), "22.12.0", "18.19.0", "20.19.2"),
            ("package.json", &engines("20.x"), "20", "20.19.2", "22.0.0"),
            ("package.json", &engines("18 - 20"), "20", "20.19.2", "21.0.0"),
            ("package.json", &engines(">= 18 <=20"), "20", "20.19.2", "12.22.9"),
            (".ruby-version", "ruby-3.3.0", "3.3.0", "3.3.8", "3.1.2"),
            ("Gemfile", "gem 'ruby-vips'\nruby '3.3.0' # ours", "3.3.0", "3.3.0", "3.3.8"),
            ("Gemfile", "ruby \"~> 3.2\", \">= 3.2.1\"", "3.2.1", "3.3.8", "3.2.0"),
            ("go.mod", "module a\n\ngo 1.22.3\ntoolchain go1.25.0", "1.22.3", "1.24.4", "1.22.2"),
            (".tool-versions", "erlang 27\nnodejs 22.3.0 20.1.0", "22.3.0", "22.0.0", "20.1.0"),
        ];
        for (file, text, example, good, bad) in cases {
            let [found] = &read(&[(file, text)])[..] else { panic!("{file}: {text}") };
            assert_eq!((found.source, found.example().as_deref()), (*file, Some(*example)));
            assert!(found.accepts(good) && !found.accepts(bad), "{file}: {text}");
            assert!(found.accepts("unknown"));
        }
    }

    #[test]
    fn a_gemfile_that_names_the_pin_requires_exactly_that_release() {
        let all = read(&[(".ruby-version", "3.3.0"), ("Gemfile", "ruby file: '.ruby-version'")]);
        let accepted: Vec<_> = all.iter().map(|one| (one.source, one.accepts("3.3.8"))).collect();
        assert_eq!(accepted, [(".ruby-version", true), ("Gemfile", false)]);
    }

    #[test]
    fn a_declaration_that_is_not_understood_is_left_out() {
        let files = [
            (".python-version", "my-virtualenv"),
            (".nvmrc", "lts/*"),
            (".ruby-version", "jruby-9.4.5.0"),
            (".tool-versions", "python system\ngolang"),
            ("Gemfile", "ruby ENV.fetch('RUBY_VERSION')"),
            ("package.json", r#"{"engines": {"node": "latest"}}"#),
            ("pyproject.toml", "[project"),
        ];
        assert_eq!(read(&files), []);
    }
}
