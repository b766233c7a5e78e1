//! Takes over the connections that nodes on this machine make to services and to other nodes.

use std::{io, sync::Arc};

use executor_proxy::parts::{ACCEPT_PAUSE, keep_alive, receive_socket, run_session};
use tokio::{
    io::AsyncWriteExt as _,
    net::{TcpStream, UnixListener, UnixStream},
};

use crate::state::Shared;

pub(crate) async fn accept(relays: UnixListener, shared: Arc<Shared>) {
    loop {
        match relays.accept().await {
            Ok((relay, _)) => drop(tokio::spawn(serve(relay, Arc::clone(&shared)))),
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
