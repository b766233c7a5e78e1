//! Finds and reserves free ports on this machine.
//!
//! Ports come from outside the ephemeral range, so no outgoing connection takes one before its node
//! listens. Between runs, also those of other users, a port is reserved by an abstract Unix socket
//! named after it. The driver holds one for each lease and the shim another for each running
//! workload, and the kernel releases them when these processes exit. The portable back end locks a file
//! instead, which only the runs of the same user see.

use std::{
    fs::{self, DirBuilder},
    hash::{BuildHasher as _, RandomState},
    io,
    net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, TcpListener, UdpSocket},
    ops::RangeInclusive,
    os::{
        fd::OwnedFd,
        unix::fs::{DirBuilderExt as _, MetadataExt as _},
    },
    sync::atomic::{AtomicUsize, Ordering},
};

use reconciler_model::desired::PortSpec;
use rustix::{
    fs::{FlockOperation, Mode, OFlags, flock},
    io::Errno,
    net::{self, AddressFamily},
};

use crate::{backend::is_posix, sockets::stream_socket};

/// The ranges to pick from, in order: above and below the usual ephemeral range, and below
/// Kubernetes' node ports.
const RANGES: [RangeInclusive<u16>; 2] = [61_000..=65_535, 10_240..=29_999];

/// Linux's default ephemeral range.
const EPHEMERAL_DEFAULT: RangeInclusive<u16> = 32_768..=60_999;
/// The default ranges of Linux and macOS together.
const EPHEMERAL_PORTABLE: RangeInclusive<u16> = 32_768..=65_535;

/// How often the portable back end removes the files of reservations that have ended.
const CLAIMS_PER_CLEANUP: usize = 128;

/// Reserves a running workload's ports for as long as the returned descriptors are open.
pub fn hold_for_node(ports: &[u16]) -> Vec<OwnedFd> {
    ports.iter().filter_map(|port| claim(*port, "node").ok()).collect()
}

/// Free ports for a program that binds its port at once, and so needs no lasting reservation.
pub fn free_ports() -> impl Iterator<Item = u16> {
    candidates().filter(|port| matches!(try_port(*port), Ok(Some(_))))
}

/// Every port worth trying, from a random start in each range. Ephemeral ports are the last resort.
pub fn candidates() -> impl Iterator<Item = u16> {
    let ephemeral = ephemeral_range().unwrap_or(EPHEMERAL_DEFAULT);
    let rotated = |range: RangeInclusive<u16>| {
        let len = range.len().max(1);
        let random = RandomState::new().hash_one(()) >> 32;
        range.cycle().skip(usize::try_from(random).unwrap_or(0) % len).take(len)
    };
    let last_resort = rotated(ephemeral.clone());
    RANGES
        .into_iter()
        .flat_map(rotated)
        .filter(move |port| !ephemeral.contains(port))
        .chain(last_resort)
}

fn ephemeral_range() -> Option<RangeInclusive<u16>> {
    if is_posix() {
        return Some(EPHEMERAL_PORTABLE);
    }
    let text = fs::read_to_string("/proc/sys/net/ipv4/ip_local_port_range").ok()?;
    let mut bounds = text.split_ascii_whitespace().map(|bound| bound.parse().ok());
    Some(bounds.next()??..=bounds.next()??)
}

/// Reserves `port` if no run has reserved it and no socket is bound to it.
pub fn try_port(port: u16) -> Result<Option<OwnedFd>, Errno> {
    let reserve = || {
        let reservation = claim(port, "driver")?;
        claim(port, "node")?;
        bound(AddressFamily::INET, &SocketAddr::from((Ipv4Addr::UNSPECIFIED, port)))?;
        match bound(AddressFamily::INET6, &SocketAddr::from((Ipv6Addr::UNSPECIFIED, port))) {
            Err(Errno::ADDRINUSE) => Err(Errno::ADDRINUSE),
            // The machine may have no IPv6.
            Ok(_) | Err(_) => Ok(reservation),
        }
    };
    match reserve() {
        Err(Errno::ADDRINUSE) => Ok(None),
        reserved => reserved.map(Some),
    }
}

pub fn claim(port: u16, holder: &str) -> Result<OwnedFd, Errno> {
    #[cfg(target_os = "linux")]
    if !is_posix() {
        let name = format!("levelhead/port/{port}/{holder}");
        return bound(
            AddressFamily::UNIX,
            &net::SocketAddrUnix::new_abstract_name(name.as_bytes())?,
        );
    }
    let file = match lock_file(port, holder) {
        Ok(file) => file,
        // Binding still finds a port in use, so a full or foreign directory must not stop a node.
        Err(error) => {
            tracing::warn!(%error, port, "cannot reserve a port against other runs");
            return stream_socket(AddressFamily::UNIX);
        }
    };
    match flock(&file, FlockOperation::NonBlockingLockExclusive) {
        Err(Errno::WOULDBLOCK) => Err(Errno::ADDRINUSE),
        // Another process has just removed it as unused.
        Ok(()) if rustix::fs::fstat(&file)?.st_nlink == 0 => claim(port, holder),
        locked => locked.map(|()| file),
    }
}

/// Opens the empty file that stands for a reservation. `TMPDIR` is not the same for all who need it.
fn lock_file(port: u16, holder: &str) -> io::Result<OwnedFd> {
    static CLAIMS: AtomicUsize = AtomicUsize::new(0);
    let user = rustix::process::geteuid().as_raw();
    let dir = format!("/tmp/levelhead-ports-{user}");
    DirBuilder::new().recursive(true).mode(0o700).create(&dir)?;
    if fs::symlink_metadata(&dir)?.uid() != user {
        return Err(io::Error::other(format!("{dir} belongs to another user")));
    }
    if CLAIMS.fetch_add(1, Ordering::Relaxed).is_multiple_of(CLAIMS_PER_CLEANUP) {
        remove_unlocked(&dir)?;
    }
    let flags = OFlags::RDWR | OFlags::CREATE | OFlags::NOFOLLOW | OFlags::CLOEXEC;
    Ok(rustix::fs::open(format!("{dir}/{port}.{holder}"), flags, Mode::RUSR | Mode::WUSR)?)
}

fn remove_unlocked(dir: &str) -> io::Result<()> {
    for entry in fs::read_dir(dir)? {
        let path = entry?.path();
        if let Ok(file) = fs::File::open(&path)
            && file.try_lock().is_ok()
            && file.metadata()?.nlink() > 0
        {
            fs::remove_file(path)?;
        }
    }
    Ok(())
}

fn bound(family: AddressFamily, address: &impl net::addr::SocketAddrArg) -> Result<OwnedFd, Errno> {
    let socket = stream_socket(family)?;
    net::bind(&socket, address).map(|()| socket)
}

fn bind(address: IpAddr, port: u16, udp: bool) -> io::Result<()> {
    let address = (address, port);
    if udp { UdpSocket::bind(address).map(drop) } else { TcpListener::bind(address).map(drop) }
}

/// True if a socket is bound to the port. A port that this user may not bind is not known to be.
pub fn is_in_use(address: IpAddr, port: u16, udp: bool) -> bool {
    let is_taken = |address| {
        bind(address, port, udp).is_err_and(|error| error.kind() == io::ErrorKind::AddrInUse)
    };
    if cfg!(target_os = "macos") && !udp {
        return overlapping(address).into_iter().any(is_taken);
    }
    // The machine may have no IPv6, or keep it apart from IPv4.
    is_taken(address)
        || (address == PortSpec::EVERY_ADDRESS && is_taken(Ipv4Addr::UNSPECIFIED.into()))
}

/// The addresses whose listeners share connections with one on `address`.
///
/// With `SO_REUSEADDR`, which Rust's listeners set, macOS refuses only the very same address. It
/// allows 127.0.0.1 beside 0.0.0.0, so each has to be tried.
fn overlapping(address: IpAddr) -> Vec<IpAddr> {
    let mut all = vec![Ipv4Addr::UNSPECIFIED.into(), Ipv6Addr::UNSPECIFIED.into()];
    if address.is_unspecified() {
        all.extend([IpAddr::from(Ipv4Addr::LOCALHOST), Ipv6Addr::LOCALHOST.into()]);
    } else {
        all.push(address);
    }
    all
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_listener_on_loopback_and_one_on_every_address_find_each_other() {
        let [every, loopback] = [Ipv4Addr::UNSPECIFIED, Ipv4Addr::LOCALHOST].map(IpAddr::from);
        for (bound, wanted) in [(every, loopback), (loopback, every), (loopback, loopback)] {
            let listener = TcpListener::bind((bound, 0)).unwrap();
            assert!(is_in_use(wanted, listener.local_addr().unwrap().port(), false));
            assert!(overlapping(wanted).contains(&bound));
        }
    }

    #[test]
    fn only_the_files_of_ended_reservations_are_removed() {
        let dir = tempfile::tempdir().unwrap();
        let [held, ended] = ["held", "ended"].map(|name| dir.path().join(name));
        fs::write(&ended, "").unwrap();
        let reservation = fs::File::create(&held).unwrap();
        reservation.lock().unwrap();
        remove_unlocked(dir.path().to_str().unwrap()).unwrap();
        assert!(held.exists() && !ended.exists());
    }
}
