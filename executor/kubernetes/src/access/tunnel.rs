//! The node's end of `port --forward`. The image lacks Levelhead, so it runs here, in front of a port forward.

use std::{
    io,
    os::unix::net::UnixStream,
    thread,
    time::{Duration, Instant},
};

use executor_plugin::{ExecInput, ExecIo, ExecOutput, NodeRef};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

use crate::{
    api::{client::PODS, objects::Pod},
    context::Cluster,
    lease::identity::pod_name,
    names,
    pod::state::Run,
};

/// Returns when the caller leaves, and fails when the Pod ends.
pub(crate) async fn serve(
    cluster: &Cluster,
    node: &NodeRef,
    port: u16,
    mut io: ExecIo,
) -> io::Result<()> {
    let found: Option<Pod> =
        cluster.api.get(PODS, pod_name(&node.lease)).await.map_err(io::Error::other)?;
    let run = node.request.run;
    let pod = found.ok_or(io::ErrorKind::NotFound)?.metadata;

    // The listener ends with this call.
    let forwards = super::forward::Forwards::default();
    let local = forwards.local_port(&cluster.api, &pod.name, port)?;
    let (near, far) = UnixStream::pair()?;
    near.set_nonblocking(true)?;
    let (mut from, mut to) = tokio::net::UnixStream::from_std(near)?.into_split();
    thread::Builder::new()
        .spawn(move || executor_kit::forward::serve(local, &far, far.try_clone()?, || ()))?;
    let send = async {
        while let Some(ExecInput::Stdin(bytes)) = io.input.recv().await {
            to.write_all(&bytes).await?;
        }
        Ok(())
    };
    let receive = async {
        loop {
            let mut bytes = Vec::with_capacity(64 * 1024);
            if from.read_buf(&mut bytes).await? == 0
                || io.output.send(ExecOutput::Stdout(bytes)).await.is_err()
            {
                return Ok(());
            }
        }
    };
    let has_ended = |now: Option<&Pod>| {
        now.is_none_or(|now| now.run(names::NODE) != Run::Running).then_some(())
    };
    let ended = async {
        while cluster
            .wait(run, &pod, Instant::now() + Duration::from_hours(1), has_ended)
            .await
            .is_none()
        {}
    };
    tokio::select! {
        result = send => result, result = receive => result,
        () = io.stop.requested(&io.output) => Ok(()),
        () = ended => Err(io::Error::other("the pod has ended")),
    }
}
