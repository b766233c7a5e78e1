//! Measures a download from one sshd host to another through `{service:…}`, beside `ssh -L` between
//! the same hosts. Each host has a network namespace, and a bridge joins them to the driver's.

use std::{fs, path::Path};

use anyhow::{Result, ensure};

use super::ssh::{ROUNDS, Rig, levelhead, median};
use crate::{rig::NETWORK, shell::Shell};

const CLIENT: &str = "10.77.0.2";
const SERVER: &str = "10.77.0.3";
/// The size of the download.
const MEGABYTES: u32 = 1_000;
/// The port on the client of each tunnel, and its options.
const TUNNELS: [(u16, &str); 2] = [(7001, ""), (7002, "-c aes128-gcm@openssh.com")];

const NGINX: &str = "daemon off; master_process off; pid nginx.pid; events {}
http {
  access_log off; sendfile on;
  client_body_temp_path tmp; proxy_temp_path tmp; fastcgi_temp_path tmp;
  uwsgi_temp_path tmp; scgi_temp_path tmp;
  server { listen 127.0.0.1:8080; root .; }
}
";

/// Notes the bytes that the driver's machine has received from the hosts.
const NOTE_RECEIVED: &str = "sed -n 's/^ *hosts: *\\([0-9]*\\).*/\\1/p' /proc/net/dev >received";

pub(super) fn compare(shell: &Shell, binary: &Path) -> Result<()> {
    for tool in ["curl", "nginx"] {
        shell.require(tool)?;
    }
    // The hosts share one file system, so the nodes find the rig's folder above their home.
    let groups = format!(
        "placement.require.host = '{SERVER}'\nboot.ports.http = 8080\n\
         boot.command = ['sh', '-c', 'cd ~/..; exec nginx -p . -e stderr -c nginx.conf']\n\
         policy.probes.readiness = {{ http = '/nginx.conf', interval = '1s' }}\n[service.web]\n\
         [group.client]\nprovider = 'own'\nplacement.require.host = '{CLIENT}'\n\
         boot.command = ['sh', '-c', 'echo {{service:web}} >~/../address; exec sleep 3600']\n"
    );
    let rig = Rig::start_at(binary, vec![CLIENT.into(), SERVER.into()], NETWORK, &groups)?;
    let read = |name| fs::read_to_string(rig.dir.path().join(name)).map(|it| it.trim().to_owned());
    fs::write(rig.dir.path().join("nginx.conf"), NGINX)?;
    rig.sh(&format!("truncate -s {MEGABYTES}MB payload; {}", levelhead("up --once")))?;
    let mut addresses = [read("address")?, String::new(), String::new()];
    for ((port, options), address) in TUNNELS.into_iter().zip(&mut addresses[1..]) {
        *address = format!("127.0.0.1:{port}");
        rig.sh(&format!(
            "ip netns exec {CLIENT} ssh -F ssh_config -Nf -o ExitOnForwardFailure=yes {options} \
             -L {address}:127.0.0.1:8080 {SERVER}"
        ))?;
    }
    let mut times = [(); 3].map(|()| Vec::new());
    for _ in 0..ROUNDS {
        for (address, times) in addresses.iter().zip(&mut times) {
            times.push(rig.sh(&format!(
                "ip netns exec {CLIENT} curl -fsS --noproxy '*' -o /dev/null http://{address}/payload"
            ))?);
        }
    }
    rig.sh(&format!("{NOTE_RECEIVED}; {}", levelhead("down")))?;
    let is_direct = read("received")?.parse::<u64>()? < u64::from(MEGABYTES) * 1_000_000;
    ensure!(is_direct, "the service's traffic went through the driver's machine");
    let [ours, default, aes] = times.map(|times| f64::from(MEGABYTES) / median(times));
    Shell::print("| Cipher of `ssh` | Levelhead, MB/s | `ssh -L` | Ratio |\n|---|---|---|---|")?;
    for (cipher, theirs) in [("Its default", default), ("AES-128-GCM", aes)] {
        Shell::print(&format!("| {cipher} | {ours:.0} | {theirs:.0} | {:.2} |", ours / theirs))?;
    }
    Ok(())
}
