//! The shell scripts by which a machine gets the list of a run's expelled hosts, and by which it gives it.
//!
//! They need no connection of a driver and no upload. Each is one line, for the sake of csh. `$1` is
//! Levelhead's directory, which may be relative to `$HOME`, and `$2` is the run.
#![allow(missing_docs, reason = "internal")]

/// The variable in which a host's `stop` script gets the list.
pub const VARIABLE: &str = "LEVELHEAD_EXPELLED";

/// Keeps the list `$3`, and stops the nodes that it covers here, even if the disk is full.
pub const TELL: &str = "cd; cd \"${1#\"~/\"}/runs/$2\" 2>/dev/null || exit 0; s=0; \
    (umask 077; printf '%s\\n' \"$3\" >expelled.$$ && mv -f expelled.$$ expelled.json) || s=1; \
    for d in */process */docker; do test -d \"$d\" && ! test -f \"$d/../orders/stop\" && echo levelhead-unchecked; done; \
    for f in */orders/stop; do test -f \"$f\" || continue; LEVELHEAD_EXPELLED=$3 sh \"$f\" || s=1; done; exit $s";

/// A line of its output on a host that only an earlier release has used.
pub const UNCHECKED: &str = "levelhead-unchecked";

/// Prints the list, if there is one.
pub const ASK: &str = "cd; echo; cat \"${1#\"~/\"}/runs/$2/expelled.json\" 2>/dev/null; exit 0";
