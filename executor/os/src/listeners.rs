//! The TCP addresses on which programs listen. They are unknown on a system without `/proc`.

use std::{
    collections::BTreeSet,
    fs,
    net::{IpAddr, Ipv4Addr, SocketAddr},
};

use rustix::process::Pid;

use crate::{descendants::descendants, identity::Process, table};

/// The state of a listening socket in the kernel's table.
const LISTEN: &str = "0A";
/// The Docker Engine answers DNS queries at this address of each container.
const ENGINE_DNS: Ipv4Addr = Ipv4Addr::new(127, 0, 0, 11);

/// The addresses of `main` and of the processes below it.
pub fn of_tree(main: &Process) -> Option<Vec<SocketAddr>> {
    let pid = Pid::from_raw(main.pid)?;
    if table::stat(pid).ok()??.start != main.start {
        return None;
    }

    let mut files = open_files(pid)?;
    // A child may have exited since.
    files.extend(descendants(pid).into_iter().filter_map(open_files).flatten());

    let tables = tables_of(main.pid.into())?;
    let own = tables.lines().filter(|row| {
        let inode = row.split_whitespace().nth(9).unwrap_or_default();
        files.contains(&format!("socket:[{inode}]"))
    });
    Some(parse(own))
}

/// The addresses in the container with the id `container`, whose first process is `pid`.
pub fn of_container(pid: i64, container: &str) -> Option<Vec<SocketAddr>> {
    // The engine may run in a virtual machine, whose process ids mean nothing here.
    let mounts = fs::read_to_string(format!("/proc/{pid}/mountinfo")).ok()?;
    if !mounts.contains(container) {
        return None;
    }

    Some(parse(tables_of(pid)?.lines()))
}

/// The addresses of the listening sockets among these rows of `/proc/net/tcp` and `/proc/net/tcp6`.
pub fn parse<'a>(rows: impl Iterator<Item = &'a str>) -> Vec<SocketAddr> {
    let mut addresses: Vec<_> = rows.filter_map(listening_address).collect();
    addresses.retain(|address| address.ip() != ENGINE_DNS);
    addresses.sort();
    addresses.dedup();
    addresses
}

fn listening_address(row: &str) -> Option<SocketAddr> {
    let fields: Vec<_> = row.split_whitespace().collect();
    let [_, local, _, LISTEN, ..] = fields[..] else { return None };
    let (host, port) = local.split_once(':')?;

    // The kernel prints each four bytes as a number of this machine.
    let mut bytes = Vec::new();
    for start in (0..host.len()).step_by(8) {
        bytes.extend(u32::from_str_radix(host.get(start..start + 8)?, 16).ok()?.to_ne_bytes());
    }
    let ip = match <[u8; 4]>::try_from(bytes) {
        Ok(v4) => IpAddr::from(v4),
        Err(bytes) => IpAddr::from(<[u8; 16]>::try_from(bytes).ok()?).to_canonical(),
    };
    Some(SocketAddr::new(ip, u16::from_str_radix(port, 16).ok()?))
}

fn tables_of(pid: i64) -> Option<String> {
    let v4 = fs::read_to_string(format!("/proc/{pid}/net/tcp")).ok()?;
    // A kernel may lack IPv6.
    Some(v4 + &fs::read_to_string(format!("/proc/{pid}/net/tcp6")).unwrap_or_default())
}

fn open_files(pid: Pid) -> Option<BTreeSet<String>> {
    let links = fs::read_dir(format!("/proc/{pid}/fd")).ok()?.flatten();
    let targets = links.filter_map(|link| fs::read_link(link.path()).ok());
    Some(targets.map(|target| target.display().to_string()).collect())
}

#[cfg(test)]
mod tests {
    #[test]
    fn only_listening_sockets_of_the_program_count() {
        let tables = "  sl  local_address rem_address   st tx_queue\n\
            0: 0100007F:1F40 00000000:0000 0A 00000000:00000000\n\
            1: 0B00007F:A1B2 00000000:0000 0A 00000000:00000000\n\
            2: 0100007F:1F41 0100007F:C000 01 00000000:00000000\n\
            0: 00000000000000000000000001000000:0BB8 00000000000000000000000000000000:0000 0A 0\n";
        let found: Vec<_> = super::parse(tables.lines()).iter().map(ToString::to_string).collect();
        assert_eq!(found, ["127.0.0.1:8000", "[::1]:3000"]);
    }
}
