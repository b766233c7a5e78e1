//! Measures the fetch of a job's outputs from an sshd host, beside `scp`.

use std::path::Path;

use anyhow::Result;

use super::ssh::{ROUNDS, Rig, levelhead, median};
use crate::shell::Shell;

const HOST: &str = "127.0.1.1";
/// The host shares the file system, so the job only links the file that the rig has made.
const JOB: &str =
    "kind = 'job'\noutputs = 'out'\nboot.command = ['sh', '-c', 'ln -f ~/../payload {data}/out']\n";

pub(super) fn compare(binary: &Path) -> Result<()> {
    let rig = Rig::start_at(binary, vec![HOST.into()], "", JOB)?;
    rig.sh(&format!("head -c 1GB /dev/urandom >payload; {}", levelhead("up")))?;
    let scp = format!("scp -O -q -F ssh_config {HOST}:\"$PWD/payload\" copy");
    let commands = [levelhead("run web"), format!("{scp}; sync copy"), scp];
    let mut times = [(); 3].map(|()| Vec::new());
    for _ in 0..ROUNDS {
        for (command, times) in commands.iter().zip(&mut times) {
            rig.sh("rm -rf results copy; sync")?;
            times.push(rig.sh(command)?);
            rig.sh("test -e copy || cmp payload results/web-0/payload")?;
        }
    }
    rig.sh(&levelhead("down"))?;
    let [ours, synced, plain] = times.map(median);
    Shell::print("| Peer | Levelhead | Its time | Ratio |\n|---|---|---|---|")?;
    for (peer, theirs) in [("`scp`", plain), ("`scp`, then `sync`", synced)] {
        Shell::print(&format!("| {peer} | {ours:.2} s | {theirs:.2} s | {:.2} |", ours / theirs))?;
    }
    Ok(())
}
