//! The side of `up`: compares the driver with this command, and renews it.

use std::{fs::File, io, time::Duration};

use reconciler_core::id::Fence;
use tokio::{io::AsyncReadExt as _, net::UnixStream};

use super::{
    lock,
    variables::Variables,
    wire::{self, Differences, Inheritance, Reply, Request},
};
use crate::{
    context::Context,
    output::{
        exit::{Exit, Failure},
        print,
    },
};

/// Well above the time that a graceful shutdown takes.
const REPLY_TIMEOUT: Duration = Duration::from_mins(1);

/// A renewed driver that waits for the plan of this command.
pub struct Renewal {
    _lock: File,
}

/// The ways in which `up` would renew the running driver.
pub async fn differences(context: &Context) -> Result<Differences, Failure> {
    let found = compare(context).await?;
    Ok(if found.is_empty() || has_standbys(context) { Differences::default() } else { found })
}

/// Warns about the differences that [`differences`] leaves out.
pub async fn warn_if_kept(context: &Context) -> Result<(), Failure> {
    let found = if context.is_in_etcd() { compare(context).await? } else { return Ok(()) };
    if !found.is_empty() {
        print::note(format!(
            "warning: the leader was not renewed ({}), because a standby would take over; \
             stop the standbys and repeat this command",
            found.text()
        ));
    }
    Ok(())
}

impl Renewal {
    /// Restarts the driver with the inheritance of this command. Returns `None` if it has that
    /// already, or has exited. `fence` is that of the plan to confirm.
    pub async fn begin(context: &Context, fence: Fence) -> Result<Option<Self>, Failure> {
        let Some(inheritance) = inheritance(context) else { return Ok(None) };
        let locked = lock::take(&context.paths).await;
        let lock = locked.map_err(|error| {
            Failure::new(Exit::Journal, format!("cannot lock the state directory: {error}"))
        })?;
        let found = ask(context, &Request::Renew(inheritance, fence)).await?;
        if found.is_empty() {
            return Ok(None);
        }
        context.attached().await.map_err(|failure| {
            let text = format!("the driver did not come back after its renewal ({})", found.text());
            Failure { details: vec![failure.message], ..Failure::new(failure.exit, text) }
                .hint("`levelhead driver` runs it in the foreground, and shows the error")
        })?;
        print::note(format!("renewed the driver: {}", found.text()));
        Ok(Some(Self { _lock: lock }))
    }

    /// Has the driver supervise the run again, although no plan was confirmed.
    pub async fn abandon(self, context: &Context) {
        // If this fails, the driver resumes when it finds the lock free.
        if ask(context, &Request::Resume).await.is_ok() {
            drop(context.attached().await);
        }
    }
}

async fn compare(context: &Context) -> Result<Differences, Failure> {
    let Some(inheritance) = inheritance(context) else { return Ok(Differences::default()) };
    // This reports a driver that is suspended.
    if context.attached().await?.is_none() {
        return Ok(Differences::default());
    }
    ask(context, &Request::Compare(inheritance)).await
}

fn has_standbys(context: &Context) -> bool {
    let drivers = context.cluster().ok().flatten().map(|cluster| cluster.drivers());
    drivers.is_some_and(|drivers| !drivers.is_ok_and(|it| it.standbys.is_empty()))
}

fn inheritance(context: &Context) -> Option<Inheritance> {
    if context.remote.is_some() || !context.config.is_being_applied() {
        return None;
    }
    Some(Inheritance {
        file: driver_config::absolute_path(&context.file),
        startup: context.startup()?,
        variables: Variables::of(context.config.resolved.as_ref()?),
        secrets: crate::remote_command::current().map(|it| it.secrets.clone()).unwrap_or_default(),
        node_secrets: crate::remote_command::current()
            .map(|remote_command| remote_command.node_secrets.clone())
            .unwrap_or_default(),
        has_new_access: crate::remote_command::current().is_some_and(|it| it.has_new_access),
    })
}

/// Sends `request`, and waits until the driver has closed the connection. A temporary driver, a
/// console and an earlier release do not listen, and count as up to date.
async fn ask(context: &Context, request: &Request) -> Result<Differences, Failure> {
    let exchange = async {
        let address = wire::address(context.paths.dir())?;
        let mut stream = UnixStream::connect(&address).await?;
        wire::send(&mut stream, request).await?;
        let reply: Reply = wire::receive(&mut stream).await?;
        drop(stream.read(&mut [0]).await);
        Ok::<_, io::Error>(reply)
    };
    match tokio::time::timeout(REPLY_TIMEOUT, exchange).await {
        Ok(Ok(reply)) => Ok(reply?),
        Ok(Err(_not_listening)) => Ok(Differences::default()),
        Err(_elapsed) => Err(Failure::new(Exit::Unavailable, "the driver does not respond")),
    }
}
