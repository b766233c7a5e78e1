//! Runs commands in the workspace root. Progress goes to stderr and results go to stdout.

use std::{
    fmt,
    io::{Write, stderr, stdout},
    path::{Path, PathBuf},
    process::{Command, Stdio},
};

use anyhow::{Context, Result, ensure};

/// A command that displays as it would be typed in a shell.
#[derive(Clone, Debug)]
pub(crate) struct Cmd {
    env: Vec<(String, String)>,
    words: Vec<String>,
}

impl Cmd {
    /// Splits `line` at spaces. Pass anything that may contain a space to [`Self::args`].
    pub(crate) fn new(line: &str) -> Self {
        Self { env: Vec::new(), words: Vec::new() }.args(line.split_whitespace())
    }

    pub(crate) fn args(mut self, args: impl IntoIterator<Item = impl fmt::Display>) -> Self {
        self.words.extend(args.into_iter().map(|arg| arg.to_string()));
        self
    }

    /// Another command with the variables of this one.
    pub(crate) fn with_line(&self, line: &str) -> Self {
        Self { env: self.env.clone(), ..Self::new(line) }
    }

    pub(crate) fn with_low_priority(self) -> Self {
        self.with_line("nice").args(self.words)
    }

    pub(crate) fn env(mut self, key: &str, value: impl fmt::Display) -> Self {
        self.env.push((key.to_owned(), value.to_string()));
        self
    }
}

impl fmt::Display for Cmd {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let env = self.env.iter().map(|(key, value)| format!("{key}={}", quoted(value)));
        let words: Vec<String> = env.chain(self.words.iter().map(|word| quoted(word))).collect();
        f.write_str(&words.join(" "))
    }
}

fn quoted(word: &str) -> String {
    let is_safe = |c: char| c.is_ascii_alphanumeric() || "-_./:=,+@".contains(c);
    if !word.is_empty() && word.chars().all(is_safe) {
        word.to_owned()
    } else {
        format!("'{}'", word.replace('\'', r"'\''"))
    }
}

/// Runs commands in one directory.
#[derive(Debug)]
pub(crate) struct Shell {
    root: PathBuf,
}

impl Shell {
    /// A shell in the workspace root.
    pub(crate) fn at_root() -> Result<Self> {
        let manifest = std::env::var_os("CARGO_MANIFEST_DIR")
            .map_or_else(|| PathBuf::from(env!("CARGO_MANIFEST_DIR")), PathBuf::from);
        Ok(Self::at(manifest.parent().context("the xtask folder has no parent")?))
    }

    pub(crate) fn at(dir: &Path) -> Self {
        Self { root: dir.to_owned() }
    }

    pub(crate) fn root(&self) -> &Path {
        &self.root
    }

    /// Writes a line of progress.
    pub(crate) fn log(line: &str) -> Result<()> {
        writeln!(stderr(), "{line}").context("could not write to stderr")
    }

    /// Writes a line of results.
    pub(crate) fn print(line: &str) -> Result<()> {
        writeln!(stdout(), "{line}").context("could not write to stdout")
    }

    /// Logs and runs `cmd`. Fails if it does.
    pub(crate) fn run(&self, cmd: &Cmd) -> Result<()> {
        self.output(cmd, Stdio::inherit()).map(drop)
    }

    /// Like [`Self::run`], and returns the command's stdout.
    pub(crate) fn read(&self, cmd: &Cmd) -> Result<String> {
        let bytes = self.output(cmd, Stdio::piped())?;
        String::from_utf8(bytes).with_context(|| format!("`{cmd}` printed invalid UTF-8"))
    }

    /// Runs `cmd` silently and reports whether it succeeded. Used to detect tools.
    pub(crate) fn succeeds(&self, cmd: &Cmd) -> bool {
        self.command(cmd).is_ok_and(|mut cmd| cmd.output().is_ok_and(|out| out.status.success()))
    }

    /// Fails with installation advice unless `cargo SUBCOMMAND` is available.
    pub(crate) fn require_cargo(&self, subcommand: &str) -> Result<()> {
        ensure!(
            self.succeeds(&Cmd::new("cargo").args([subcommand, "--version"])),
            "cargo-{subcommand} is not installed; run `cargo install --locked cargo-{subcommand}`"
        );
        Ok(())
    }

    /// Fails with installation advice unless `tool`, which names its Debian package, is on PATH.
    pub(crate) fn require(&self, tool: &str) -> Result<()> {
        let is_installed = self.succeeds(&Cmd::new("sh -c").args([format!("command -v {tool}")]));
        ensure!(is_installed, "{tool} is not on PATH; install the Debian package `{tool}`");
        Ok(())
    }

    /// The absolute path of `binary`, or without one of a new build of levelhead with `profile`.
    pub(crate) fn levelhead(&self, binary: Option<&Path>, profile: &str) -> Result<PathBuf> {
        if let Some(binary) = binary {
            return binary.canonicalize().with_context(|| format!("no {}", binary.display()));
        }
        self.run(&Cmd::new("cargo build -p tui --profile").args([profile]))?;
        let metadata =
            cargo_metadata::MetadataCommand::new().current_dir(&self.root).no_deps().exec()?;
        let folder = if profile == "dev" { "debug" } else { profile };
        Ok(metadata.target_directory.join(folder).join("levelhead").into())
    }

    /// The target triple of this machine.
    pub(crate) fn host(&self) -> Result<String> {
        Ok(self.read(&Cmd::new("rustc --print host-tuple"))?.trim().to_owned())
    }

    fn output(&self, cmd: &Cmd, stdout: Stdio) -> Result<Vec<u8>> {
        Self::log(&format!("$ {cmd}"))?;
        let mut command = self.command(cmd)?;
        command.stdin(Stdio::inherit()).stdout(stdout).stderr(Stdio::inherit());
        let output = command.output().with_context(|| format!("could not start `{cmd}`"))?;
        ensure!(output.status.success(), "`{cmd}` failed: {}", output.status);
        Ok(output.stdout)
    }

    fn command(&self, cmd: &Cmd) -> Result<Command> {
        let (program, args) = cmd.words.split_first().context("empty command")?;
        let mut command = Command::new(program);
        command.args(args).current_dir(&self.root);
        // `cargo run` describes xtask in these variables. Build scripts that watch them, such as
        // ring's, would rerun whenever a build alternates between xtask and plain cargo.
        for (name, _) in std::env::vars_os() {
            let is_ours =
                |name: &str| name.starts_with("CARGO_PKG_") || name.starts_with("CARGO_MANIFEST_");
            if name.to_str().is_some_and(is_ours) {
                command.env_remove(name);
            }
        }
        command.envs(cmd.env.iter().cloned());
        Ok(command)
    }
}

#[cfg(test)]
mod tests {
    use super::{Cmd, Shell};

    #[test]
    fn a_command_gets_only_its_own_package_variables() {
        let cmd = Cmd::new("env").env("CARGO_PKG_NAME", "other");
        let seen = Shell::at(&std::env::temp_dir()).read(&cmd).unwrap();
        assert!(seen.contains("CARGO_PKG_NAME=other\n"), "{seen}");
        assert!(!seen.contains("CARGO_MANIFEST_DIR="), "{seen}");
    }

    #[test]
    fn command_displays_as_typed() {
        let cmd = Cmd::new("cargo nextest run -E").args(["test(sweep)", "it's"]).env("A", "-D x");
        assert_eq!(cmd.to_string(), r"A='-D x' cargo nextest run -E 'test(sweep)' 'it'\''s'");
    }
}
