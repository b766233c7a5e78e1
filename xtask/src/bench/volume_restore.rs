//! Measures the restore of a volume on an sshd host, beside `ssh` and `tar`.

use std::path::Path;

use anyhow::Result;

use super::{
    ssh::{ROUNDS, Rig, levelhead, median},
    volume_move::GROUP,
};
use crate::shell::Shell;

const HOST: &str = "127.0.1.1";
const FILL: &str = r#""$LEVELHEAD" --state-dir state exec web-0 -- sh -c \
    'cd "$VOLUME"; for file in $(seq 200); do head -c 10MB /dev/urandom >$file; done'"#;
const LEVELHEAD: &str = r#""$LEVELHEAD" --state-dir state"#;

pub(super) fn compare(binary: &Path) -> Result<()> {
    let rig = Rig::start_at(binary, vec![HOST.to_owned()], "", GROUP)?;
    rig.sh(&levelhead("up -d"))?;
    rig.sh(FILL)?;
    rig.sh(&format!("{LEVELHEAD} volume backup data data.tar --stop"))?;

    let mut ours = Vec::new();
    let mut theirs = Vec::new();
    for _ in 0..ROUNDS {
        rig.sh("mkdir copy; sync")?;
        theirs.push(rig.sh(&format!(
            r#"ssh -F ssh_config {HOST} "tar -C $PWD/copy -xf - && sync" <data.tar"#
        ))?);
        rig.sh("rm -r copy; sync")?;
        ours.push(rig.sh(&levelhead("volume restore data data.tar --stop"))?);
        rig.sh(&format!("{LEVELHEAD} volume snapshot data before-restore-1 --delete"))?;
    }
    rig.sh(&levelhead("down"))?;

    let [ours, theirs] = [ours, theirs].map(median);
    Shell::print("| Levelhead | `ssh` and `tar` | Ratio |\n|---|---|---|")?;
    Shell::print(&format!("| {ours:.2} s | {theirs:.2} s | {:.2} |", ours / theirs))
}
