//! Takes over the connections that nodes on this machine make to services and to other nodes.

use std::{collections::BTreeSet, io, net::SocketAddr, sync::Arc};

use executor_proxy::parts::{ACCEPT_PAUSE, keep_alive, receive_socket, run_session};
use executor_util::task;
use tokio::{
    io::AsyncWriteExt as _,
    net::{TcpStream, UnixListener, UnixStream},
};

use crate::{protocol::Entry, state::Shared};

pub(crate) async fn accept(relays: UnixListener, shared: Arc<Shared>) {
    loop {
        match relays.accept().await {
            Ok((relay, _)) => drop(task::spawn(serve(relay, Arc::clone(&shared)))),
            Err(_) => tokio::time::sleep(ACCEPT_PAUSE).await,
        }
    }
}

/// A relay that gets no answer uses its tunnel.
async fn serve(mut relay: UnixStream, shared: Arc<Shared>) -> io::Result<()> {
    let _open = shared.connection();
    let Some((socket, destination)) = receive_socket(&relay).await? else { return Ok(()) };
    let service = destination.split_once(' ').and_then(|(run, target)| {
        let target = target.parse().ok()?;
        shared.find(run.parse().ok()?, |share| share.outlet(target))
    });
    let Some(service) = service else { return Ok(()) };
    let client = TcpStream::from_std(socket.into())?;
    client.set_nodelay(true)?;
    keep_alive(&client)?;
    relay.write_u8(1).await?;
    drop(relay);
    run_session(client, &service.pool).await;
    Ok(())
}

/// Keeps the addresses that running nodes were given by a driver whose journal is lost.
///
/// Its successor has another identity, and picks other ports. Each outlet of the `former` entry
/// therefore stays for as long as `entry` has its service or its node. Returns those outlets, which
/// the next call gets as `inherited`.
pub(crate) fn inherit_outlets(
    former: &Entry,
    inherited: &BTreeSet<SocketAddr>,
    entry: &mut Entry,
) -> BTreeSet<SocketAddr> {
    let is_new_journal = former.identity != entry.identity;
    let mut kept = BTreeSet::new();
    for (address, pool) in &former.outlets {
        if (is_new_journal || inherited.contains(address))
            && !entry.outlets.contains_key(address)
            && let Some(pool) = same_pool(former, pool, entry)
        {
            entry.outlets.insert(*address, pool);
            kept.insert(*address);
        }
    }
    kept
}

/// The pool of `entry` that stands for the pool `name` of `former`. That of a single node has another
/// name under each driver.
fn same_pool(former: &Entry, name: &str, entry: &Entry) -> Option<String> {
    if entry.pools.contains_key(name) {
        return Some(name.to_owned());
    }
    let [node] = former.pools.get(name)?.nodes.as_slice() else { return None };
    let found = entry.pools.iter().rfind(|(_, pool)| {
        matches!(pool.nodes.as_slice(), [only] if only.attempt == node.attempt && only.port == node.port)
    });
    found.map(|(name, _)| name.clone())
}

#[cfg(test)]
mod tests {
    use executor_proxy::parts::Table;

    use super::*;
    use crate::protocol::Pem;

    fn entry(identity: &str, outlets: &[(u16, &str)]) -> Entry {
        let mut entry = Entry {
            identity: Pem { chain: identity.to_owned(), key: String::new() },
            ..Entry::default()
        };
        for (port, service) in outlets {
            entry.outlets.insert(([127, 0, 0, 1], *port).into(), (*service).to_owned());
            entry.pools.insert((*service).to_owned(), Table::default());
        }
        entry
    }

    fn ports(entry: &Entry) -> Vec<u16> {
        entry.outlets.keys().map(SocketAddr::port).collect()
    }

    #[test]
    fn the_addresses_of_a_lost_journal_last_as_long_as_their_services() {
        let lost = entry("old", &[(1, "db"), (2, "cache")]);
        let mut first = entry("new", &[(3, "db")]);
        let inherited = inherit_outlets(&lost, &BTreeSet::new(), &mut first);
        assert_eq!(ports(&first), [1, 3]);

        let mut second = entry("new", &[(4, "db")]);
        let inherited = inherit_outlets(&first, &inherited, &mut second);
        assert_eq!(ports(&second), [1, 4]);

        let mut third = entry("new", &[(5, "queue")]);
        assert!(inherit_outlets(&second, &inherited, &mut third).is_empty());
        assert_eq!(ports(&third), [5]);
    }
}
