//! The shell scripts that edit a host's `authorized_keys`.

use reconciler_core::id::Uuid;

/// Appends the line `$1` unless it is there. A script is one line, for the sake of csh.
///
/// The lock is the directory, unless other users can open that and so could hold it.
pub const ADD: &str = "umask 077; cd; mkdir -p .ssh && cd .ssh || exit 1; \
    case $(ls -ld .) in d???-??-*) exec 9<.;; *) exec 9>>levelhead.lock;; esac; flock 9 2>/dev/null; \
    f=authorized_keys; grep -qxF -- \"$1\" $f 2>/dev/null && exit 0; \
    test -z \"$(tail -c1 $f 2>/dev/null)\" || echo >>$f; \
    printf '%s\\n' \"$1\" >>$f && echo && echo levelhead-added";
/// Removes the lines with the comment `$1` that have the key `$2` or, if `$3` is 0, that do not.
/// With `$4`, they stay and get those options instead.
pub const REMOVE: &str = "umask 077; cd; test -f .ssh/authorized_keys || exit 0; \
    case $(ls -ld .ssh/.) in d???-??-*) exec 9<.ssh;; *) exec 9>>.ssh/levelhead.lock;; esac; \
    flock 9 2>/dev/null; \
    f=$(readlink -f .ssh/authorized_keys) && t=\"$f.levelhead\" && cp -p \"$f\" \"$t\" || exit 1; \
    awk -v c=\"$1\" -v k=\"$2\" -v own=\"$3\" -v o=\"$4\" \
    '$NF == c && (index($0, k) > 0) == own {if (o != \"\") print o, $(NF-2), $(NF-1), c; next} {print}' \
    \"$f\" >\"$t\" && { cmp -s \"$f\" \"$t\" || mv -f \"$t\" \"$f\"; }; s=$?; rm -f \"$t\"; exit $s";
/// Removes the copy of the journal of the run `$2` from Levelhead's directory `$1`.
pub const REMOVE_COPY: &str = "rm -rf -- \"$1/runs/$2/journal-copy\"";
pub const RESTRICTIONS: &str = "no-agent-forwarding,no-X11-forwarding,no-pty";

/// The options with which a replaced driver's key can only read the list of expelled hosts. Empty if `root`
/// would need quoting.
pub fn only_asking(root: &str, run: Uuid) -> String {
    if !root.chars().all(|c| c.is_ascii_alphanumeric() || "/~._-".contains(c)) {
        return String::new();
    }
    format!("restrict,command=\"cat -- {root}/runs/{run}/expelled.json\"")
}

pub fn comment(run: Uuid) -> String {
    format!("levelhead-{run}")
}

#[cfg(test)]
mod tests {
    use std::{fs, os::unix::fs::symlink, process::Command};

    use super::{ADD, REMOVE};

    #[test]
    fn only_the_lines_of_the_run_change_and_a_link_stays_one() {
        let home = tempfile::tempdir().unwrap();
        let run = |script: &str, words: &[&str]| {
            let mut sh = Command::new("sh");
            let done = sh.args(["-c", script, "sh"]).args(words).env("HOME", home.path()).output();
            assert!(done.as_ref().unwrap().status.success(), "{done:?}");
            !done.unwrap().stdout.is_empty()
        };
        run(REMOVE, &["run", "ed NEW", "1"]);
        let file = home.path().join("keys");
        let link = home.path().join(".ssh/authorized_keys");
        fs::create_dir(home.path().join(".ssh")).unwrap();
        symlink(&file, &link).unwrap();
        fs::write(&file, "x ed OLD run\nx ed NEW other-run\n\ned MINE ada").unwrap();
        assert_eq!([(); 2].map(|()| run(ADD, &["x ed NEW run"])), [true, false]);
        run(REMOVE, &["run", "ed NEW", "0"]);
        let others = "x ed NEW other-run\n\ned MINE ada\n";
        assert_eq!(fs::read_to_string(&file).unwrap(), format!("{others}x ed NEW run\n"));
        run(REMOVE, &["run", "ed NEW", "1"]);
        assert_eq!(fs::read_to_string(&file).unwrap(), others);
        assert!(link.is_symlink());
        assert_eq!(home.path().read_dir().unwrap().count(), 2);
    }
}
