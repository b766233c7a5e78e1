//! Retires a server that the run has left without a move: a former standby, or a lost server that
//! has returned.

use super::directory::Directory;

/// Another server with the same run, as seen from the one that has the run now.
#[derive(Clone, Copy, Debug)]
pub struct Rival {
    pub directory: Directory,
    /// True if it is noted as lost. The note is made before its retirement, and removed afterwards.
    pub is_noted: bool,
    /// True if its journal [supersedes](super::directory::Lineage::supersedes) ours.
    pub is_newer: bool,
}

/// True if `rival` is to be retired. A marked journal without a note is left over from a move.
pub const fn is_due(rival: Rival) -> bool {
    let Rival { directory, is_noted, is_newer } = rival;
    !is_newer && (directory.is_home() || (directory.has_run && is_noted))
}

/// The server that is being retired. A command assumes each `may_` until it has ruled that out.
#[derive(Clone, Copy, Debug)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent facts")]
pub struct Observed {
    pub may_have_driver: bool,
    /// True if its mark leads to the server that has the run now.
    pub names_successor: bool,
    /// True if it may run nodes that only its own journal knows.
    pub may_have_nodes: bool,
    pub may_have_secrets: bool,
    pub has_journal: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Step {
    /// Stop the driver, and remove whatever would start it at boot.
    StopDriver,
    Mark,
    /// Remove the nodes that the successor does not know. Their data stays.
    RemoveNodes,
    /// Remove the secrets, the private keys and the run's SSH key.
    RemoveSecrets,
    /// Stop the proxies, and move the journal into the quarantine.
    SetAside,
    Done,
}

/// Removing nodes needs the SSH key. The journal goes last, because it keeps the retirement
/// [due](is_due).
pub const fn next_step(observed: Observed) -> Step {
    if observed.may_have_driver {
        Step::StopDriver
    } else if !observed.names_successor {
        Step::Mark
    } else if observed.may_have_nodes && observed.has_journal {
        Step::RemoveNodes
    } else if observed.may_have_secrets {
        Step::RemoveSecrets
    } else if observed.has_journal {
        Step::SetAside
    } else {
        Step::Done
    }
}
