//! A reader with one shell in a copy of `examples/hello`.
//!
//! The laptop is the hub of a rig, so the fixed ports of the guides are free.

use std::{
    fs,
    io::Write as _,
    process::{Child, Stdio},
};

use super::steps::{Step, steps};
use crate::{
    ssh::{driver_host::support::Checkout, support::Rig},
    support::{
        page::Page,
        world::{until, until_true},
    },
};

const EXAMPLE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../examples/hello");

/// A command may fail only if the guide shows its exit code with this one.
const SHOW_EXIT_CODE: &str = "echo $?";

struct Reader {
    shell: Child,
    /// The number of commands so far, which names the files with the results of the next one.
    commands: usize,
    checkout: Checkout,
    rig: Rig,
}

/// Follows the guide `name` with the `servers` from `deploy@web1.example.com` on.
pub(super) fn follow(name: &str, servers: usize) {
    let Some(mut reader) = Reader::start(servers) else { return };
    let mut page = Page::open(name);
    reader.checkout.hide_paths(&reader.rig, &mut page);
    if servers > 0 {
        page.allow_any_order();
    }
    let text = page.text().to_owned();
    let mut steps = steps(&text).into_iter().peekable();
    while let Some(step) = steps.next() {
        match step {
            Step::Write { name, text } => reader.checkout.write(name, &text),
            Step::Append { name, text } => {
                let old = fs::read_to_string(reader.checkout.path(name)).unwrap();
                reader.checkout.write(name, &format!("{old}\n{text}"));
            }
            Step::Command(command) => {
                let (code, printed) = reader.run(command);
                let may_fail = matches!(steps.peek(), Some(Step::Command(SHOW_EXIT_CODE)));
                assert!(code == 0 || may_fail, "`{command}` exited with {code}:\n{printed}");
                page.check(command, &printed);
            }
            Step::Run(command) => reader.expect_success(command),
            Step::Until(command) => until_true(command, || reader.run(command).0 == 0),
            Step::Destroy(server) => reader.rig.destroy(server),
            Step::Reinstall(server) => {
                reader.rig.destroy(server);
                reader.rig.add_user(server);
            }
            Step::Snapshot(server) => reader.rig.snapshot(server),
            Step::Rewind(server) => reader.rig.rewind(server),
            Step::Readdress(server) => reader.rig.readdress(server),
        }
    }
    page.finish();
}

impl Reader {
    /// `None` if the test must be skipped.
    fn start(servers: usize) -> Option<Self> {
        let rig = Rig::start(servers)?;
        (1..=servers).for_each(|server| rig.add_user(server));
        let checkout = Checkout::new(&rig, "me");
        checkout.know_host_names(&rig);
        checkout.write("../.gitconfig", "[user]\nname = me\nemail = me@example.com\n");
        let mut shell = checkout.shell("exec sh");
        shell.env("TEST_KEY", rig.identity_file()).env("TEST_KNOWN_HOSTS", rig.known_hosts());
        let shell = shell.stdin(Stdio::piped()).spawn().unwrap();
        let mut reader = Self { shell, commands: 0, checkout, rig };
        reader.expect_success(&format!("hostname laptop && rm -r app && cp '{EXAMPLE}'/*.py ."));
        Some(reader)
    }

    /// Returns the exit code, and stdout and stderr in the order in which they were written.
    fn run(&mut self, command: &str) -> (i32, String) {
        self.commands += 1;
        let output = self.rig.dir().join(format!("command{}.out", self.commands));
        let status = output.with_extension("status");
        // The subshell at the end sets `$?` for the next command.
        let script = format!(
            "{{ {command}\n}} </dev/null >{} 2>&1; code=$?; echo $code >{}; (exit $code)\n",
            output.display(),
            status.display()
        );
        self.shell.stdin.as_mut().unwrap().write_all(script.as_bytes()).unwrap();
        let code = until(&format!("`{command}` has ended"), || {
            fs::read_to_string(&status).ok()?.strip_suffix('\n')?.parse().ok()
        });
        (code, fs::read_to_string(output).unwrap())
    }

    fn expect_success(&mut self, command: &str) {
        let (code, printed) = self.run(command);
        assert_eq!(code, 0, "{command}:\n{printed}");
    }
}

impl Drop for Reader {
    /// The rig then kills the drivers and nodes that are left.
    fn drop(&mut self) {
        drop(self.shell.kill());
        drop(self.shell.wait());
    }
}
