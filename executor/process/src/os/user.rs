//! The account that runs a node (`boot.user`), and its ownership of the slot's data.

use std::{
    fs, io,
    os::unix::fs::{MetadataExt as _, chown, lchown},
    path::Path,
};

use executor_os::sys::{self, Account};
use rustix::process::{getegid, geteuid};
use serde::{Deserialize, Serialize};
use walkdir::{DirEntry, WalkDir};

use crate::error::Problem;

/// The ids that a process switches to before it executes its program.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Credentials {
    pub(crate) name: String,
    pub(crate) uid: u32,
    pub(crate) gid: u32,
    pub(crate) groups: Vec<u32>,
}

/// A resolved `boot.user`.
#[derive(Debug)]
pub(crate) struct User {
    /// The value of `USER` and `LOGNAME`.
    pub(crate) name: Vec<u8>,
    /// The home directory, if the user database has an entry.
    pub(crate) home: Option<Vec<u8>>,
    /// `None` if the driver already runs as this user.
    pub(crate) credentials: Option<Credentials>,
}

impl User {
    /// Resolves `USER` or `USER:GROUP`. A numeric user needs no entry in the user database.
    pub(crate) fn resolve(written: &str) -> Result<Self, Problem> {
        let invalid = |why: &str| Problem::Invalid(format!("boot.user = \"{written}\": {why}"));
        let (user, group) = written.split_once(':').map_or((written, None), |(u, g)| (u, Some(g)));
        let account = sys::account(user).map_err(Problem::io("look up the user", user))?;
        let (uid, own_gid) = match (&account, user.parse()) {
            (Some(account), _) => (account.uid, account.gid),
            (None, Ok(uid)) => (uid, uid),
            (None, Err(_)) => return Err(invalid("no such user; `getent passwd` lists the users")),
        };
        let gid = match group.map(|group| (group, group.parse())) {
            None => own_gid,
            Some((_, Ok(gid))) => gid,
            Some((group, Err(_))) => sys::group_id(group)
                .map_err(Problem::io("look up the group", group))?
                .ok_or_else(|| invalid("no such group; `getent group` lists the groups"))?,
        };
        let is_current =
            uid == geteuid().as_raw() && (group.is_none() || gid == getegid().as_raw());
        if !is_current && !geteuid().is_root() {
            return Err(invalid(
                "only root can switch users; run levelhead as root or remove the key",
            ));
        }
        let groups =
            || account.as_ref().map_or_else(|| vec![gid], |it| sys::groups_of(&it.name, gid));
        let credentials = (!is_current).then(|| Credentials {
            name: user.to_owned(),
            uid,
            gid,
            groups: groups(),
        });
        Ok(match account {
            Some(Account { name, home, .. }) => {
                Self { name: name.into_bytes(), home: Some(home.into_bytes()), credentials }
            }
            None => Self { name: user.into(), home: None, credentials },
        })
    }
}

/// The name of the driver's own user.
pub(crate) fn own_name() -> Option<Vec<u8>> {
    Some(sys::account(&geteuid().as_raw().to_string()).ok()??.name.into_bytes())
}

impl Credentials {
    /// Gives the user `data`, and `workdir` if that is inside it. The contents change owner only if
    /// `data` does.
    pub(crate) fn take_over(&self, data: &Path, workdir: &Path) -> Result<(), Problem> {
        let take = || {
            let top = fs::metadata(data)?;
            if top.uid() != self.uid {
                // The directory comes last, so an interrupted change is repeated.
                self.take_contents(data, top.dev())?;
                chown(data, Some(self.uid), Some(self.gid))?;
            }
            // The user controls the names in `data`, so a link there must not lead this call
            // elsewhere.
            let (data, real) = (fs::canonicalize(data)?, fs::canonicalize(workdir)?);
            let mut below =
                real.ancestors().take_while(|dir| dir.starts_with(&data) && *dir != data);
            below.try_for_each(|dir| match fs::symlink_metadata(dir)?.uid() {
                0 => lchown(dir, Some(self.uid), Some(self.gid)),
                _ => Ok(()),
            })
        };
        take().map_err(Problem::io("change the owner of", data))
    }

    /// Follows no link and stays on one file system.
    fn take_contents(&self, dir: &Path, device: u64) -> io::Result<()> {
        let entries = WalkDir::new(dir).min_depth(1).into_iter();
        for entry in entries.filter_entry(|entry| !is_mount_point(entry, device)) {
            lchown(entry?.path(), Some(self.uid), Some(self.gid))?;
        }
        Ok(())
    }
}

fn is_mount_point(entry: &DirEntry, device: u64) -> bool {
    entry.file_type().is_dir() && entry.metadata().is_ok_and(|facts| facts.dev() != device)
}
