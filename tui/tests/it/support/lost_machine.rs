//! Continues a run from its backup alone, as after the loss of the driver's machine.

use std::{fs, process::Command};

use super::world::World;

impl World {
    /// Backs the journal up, ends the SSH connections, and restores it in an empty state directory.
    /// No driver may be running. Returns the messages of both commands.
    pub(crate) fn restore_on_empty_machine(&self) -> String {
        let journal =
            |words: &[&str]| self.expect(0, &[&["journal"], words, &["--file", "FILE"]].concat());
        let backup = self.dir().join(format!("{}.db", uuid::Uuid::new_v4()));
        let backup = backup.to_str().unwrap();
        let made = journal(&["backup", backup]);
        self.close_ssh_connections();
        fs::remove_dir_all(self.state()).unwrap();
        let preview = journal(&["restore", backup]).out;
        let hash = preview.split_whitespace().last().unwrap();
        made.err + &journal(&["restore", backup, "--confirm", hash]).err
    }

    /// Ends the connections that outlive a driver.
    pub(crate) fn close_ssh_connections(&self) {
        for provider in fs::read_dir(self.state().join("providers")).into_iter().flatten() {
            let dir = provider.unwrap().path().join("ssh");
            for entry in fs::read_dir(&dir).into_iter().flatten().flatten() {
                if entry.path().extension().is_some_and(|it| it == "tunnels" || it == "commands") {
                    let mut ssh = Command::new("ssh");
                    ssh.current_dir(&dir).args(["-F", "/dev/null", "-O", "exit", "-S"]);
                    ssh.arg(entry.file_name()).arg("host").output().unwrap();
                }
            }
        }
    }
}
