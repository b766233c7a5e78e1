//! Measures the fetch of a job's outputs from an sshd host, and the sending of its inputs, beside `scp`.

use std::path::Path;

use anyhow::Result;

use super::ssh::{ROUNDS, Rig, levelhead, median};
use crate::shell::Shell;

const HOST: &str = "127.0.1.1";
/// The host shares the file system, so the job only links the file that the rig has made.
const JOB: &str =
    "kind = 'job'\noutputs = 'out'\nboot.command = ['sh', '-c', 'ln -f ~/../payload {data}/out']\n";

const READER: &str = "kind = 'job'\noutputs = 'out'\ninputs = ['payload']\nboot.source = 'code'\nboot.command = 'test -s payload'\n";

pub(super) fn fetch(binary: &Path) -> Result<()> {
    compare(
        binary,
        JOB,
        &format!("{HOST}:\"$PWD/payload\" copy"),
        "cmp payload results/web-0/payload",
    )
}

pub(super) fn send(binary: &Path) -> Result<()> {
    compare(
        binary,
        READER,
        &format!("payload {HOST}:\"$PWD/copy\""),
        "cmp payload $(find . -path '*/.inputs/*/payload')",
    )
}

fn compare(binary: &Path, job: &str, paths: &str, check: &str) -> Result<()> {
    let rig = Rig::start_at(binary, vec![HOST.into()], "", job)?;
    rig.sh(&format!(
        "mkdir code; touch code/file; head -c 1GB /dev/urandom >payload; {}",
        levelhead("up --once")
    ))?;
    let scp = format!("scp -O -q -F ssh_config {paths}");
    let commands = [levelhead("run web"), format!("{scp}; sync copy"), scp];
    let mut times = [(); 3].map(|()| Vec::new());
    for _ in 0..ROUNDS {
        for (command, times) in commands.iter().zip(&mut times) {
            rig.sh("rm -rf results copy $(find . -name .inputs); sync")?;
            times.push(rig.sh(command)?);
            rig.sh(&format!("test -e copy || {check}"))?;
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
