//! Measures the move of a volume between two sshd hosts, beside `scp`.

use std::path::Path;

use anyhow::Result;

use super::ssh::{ROUNDS, Rig, levelhead, median};
use crate::shell::Shell;

const HOSTS: [&str; 2] = ["127.0.1.1", "127.0.1.2"];
pub(super) const GROUP: &str = "count = 1\nboot.command = ['sleep', '3600']\nboot.volumes = ['data']\n\
                     boot.env.VOLUME = '{volume:data}'\n\
                     [volume.data]\nprovider = 'own'\nhost = '127.0.1.1'\n";
/// Prints the path of the file in the volume.
const FIND: &str = "find home-* -name payload";

pub(super) fn compare(binary: &Path) -> Result<()> {
    let rig = Rig::start_at(binary, HOSTS.map(str::to_owned).to_vec(), "", GROUP)?;
    rig.sh(&format!("head -c 1GB /dev/urandom >payload; {}", levelhead("up -d")))?;
    rig.sh(r#""$LEVELHEAD" --state-dir state exec web-0 -- sh -c 'cp ~/../payload "$VOLUME"'"#)?;
    let [mut from, mut to] = HOSTS;
    let mut ours = Vec::new();
    let mut theirs = Vec::new();
    for _ in 0..ROUNDS {
        rig.sh("sync")?;
        // Like a move, this passes through the machine of the command.
        theirs.push(
            rig.sh(&format!("scp -3 -O -q -F ssh_config {from}:$PWD/payload {to}:$PWD/copy"))?,
        );
        rig.sh("rm copy; sync")?;
        ours.push(rig.sh(&levelhead(&format!("volume move data {to}")))?);
        rig.sh(&format!("{}; cmp payload $({FIND})", levelhead("volume prune")))?;
        (from, to) = (to, from);
    }
    rig.sh(&levelhead("down"))?;
    let [ours, theirs] = [ours, theirs].map(median);
    Shell::print("| Levelhead | `scp -3` | Ratio |\n|---|---|---|")?;
    Shell::print(&format!("| {ours:.2} s | {theirs:.2} s | {:.2} |", ours / theirs))
}
