//! Reads calls from standard input, and runs each in a task of its own.

use std::{fs, io, sync::Arc, time::Duration};

use executor_remote::wire::{
    calls::{Call, Effect, Hello, Request, Welcome},
    frame::Refusal,
    peer::{Ends, Peer, Receiver, Sender, parse},
    pipes,
};
use executor_util::task;
use serde_json::Value;
use tokio::{
    runtime::{Builder, Handle},
    sync::{Notify, mpsc},
};

use super::{
    effects::{self, reply},
    hold::{Hold, on_host},
    orders::{keeper, relay, stop},
    providers::{Host, root_of},
    queries, streams, volumes,
};

/// The silence after which the driver counts as gone. Without this, the server of a cut link would
/// stay until TCP gives up.
const PATIENCE: Duration = Duration::from_mins(1);

/// Serves a driver on standard input and output. Returns once the driver is gone and the effects
/// that it began have ended.
///
/// # Errors
/// Fails if no runtime can be started, or standard output is closed.
pub fn serve() -> io::Result<()> {
    if let Some(stopped) = stop::run_if_asked() {
        return stopped;
    }
    if keeper::is_this_process() {
        return keeper::serve();
    }
    let main = Builder::new_current_thread().enable_all().build()?;
    // Reading logs blocks on files, so streams get a thread of their own.
    let bulk = Builder::new_multi_thread().worker_threads(1).enable_all().build()?;
    let served = main.block_on(run(bulk.handle()));
    // A thread may still be blocked on a file.
    main.shutdown_background();
    bulk.shutdown_background();
    served
}

async fn run(bulk: &Handle) -> io::Result<()> {
    // A pipe of the default size is smaller than one frame of a transfer.
    executor_os::pipes::enlarge(io::stdin());
    executor_os::pipes::enlarge(io::stdout());
    let pipes = pipes::accept(io::stdin(), io::stdout()).await?;
    let (peer, outbox) = Peer::new();
    // Every task has a clone of the sender.
    let (busy, mut idle) = mpsc::channel::<()>(1);
    let (mut host, outdated) = (None::<Arc<Host>>, Notify::new());
    let on_call = |request, ends: Ends| match &host {
        // The driver learns the reason from its next connection.
        Some(host) if is_outdated(host) => outdated.notify_one(),
        Some(host) => accept(host, request, ends, bulk, busy.clone()),
        None => {
            let result = parse(request).and_then(|hello| welcome(hello, &mut host));
            let result = result.map_err(Refusal::from).and_then(reply);
            task::spawn(async move { ends.sender.end(result).await });
        }
    };
    tokio::select! {
        _ = peer.run(pipes, outbox, Some(PATIENCE), on_call) => {}
        () = outdated.notified() => peer.close(),
    }
    drop(busy);
    idle.recv().await;
    if let Some(host) = host {
        close(&host).await;
    }
    Ok(())
}

/// True if the directory was deleted, or another journal has taken the run.
fn is_outdated(host: &Host) -> bool {
    host.directory.identity().is_err() || !matches!(host.hold.other(), Ok(None))
}

/// Sets `host`, unless another journal holds the run.
fn welcome(hello: Hello, host: &mut Option<Arc<Host>>) -> io::Result<Welcome> {
    let hold = Hold::new(root_of(&hello)?, hello.operator.clone());
    if hello.frees {
        hold.free()?;
    }
    if let held_by @ Some(_) = hold.other()? {
        return Ok(Welcome { held_by, ..Welcome::default() });
    }
    let host = host.insert(Arc::new(Host::new(hello, hold)?));
    let boot = executor_os::identity::boot_id().unwrap_or_default();
    Ok(Welcome {
        identity: host.directory.identity()?.map(ToOwned::to_owned),
        directory: host.directory.root().to_string_lossy().into_owned(),
        boot: boot.to_owned(),
        held_by: None,
        streams_restores: true,
    })
}

/// Starts a call. Supplies and notifications take effect here, in the order of their arrival.
fn accept(host: &Arc<Host>, request: Value, ends: Ends, bulk: &Handle, busy: mpsc::Sender<()>) {
    let call = parse(request).and_then(|Request { call, supplies }| {
        if let Call::Effect(_, effect) = &call
            && let Effect::Start(start) = effect.as_ref()
        {
            host.note_stop(&start.lease, &supplies);
        }
        host.receive(supplies);
        notify(host, &call)?;
        Ok(call)
    });
    let is_stream = matches!(call, Ok(Call::Stream(_)));
    let may_abandon = is_stream || matches!(call, Ok(Call::Query(_)));
    let host = Arc::clone(host);
    let task = async move {
        let (Ends { sender, mut receiver, closed }, _busy) = (ends, busy);
        let to = sender.clone();
        let mut work =
            task::spawn(
                async move { (execute(&host, call, (&to, &mut receiver)).await, receiver) },
            );
        tokio::select! {
            biased;
            done = &mut work => match done {
                Ok((result, _open)) => sender.end(result).await,
                Err(crash) => sender.end(Err(crash.into())).await,
            },
            _ = closed, if may_abandon => {
                work.abort();
                // This has a reader only if the call ended because it crashed.
                sender.end(Err(Refusal::Failed("the call crashed".to_owned()))).await
            }
        }
    };
    drop(if is_stream { bulk.spawn(task) } else { task::spawn(task) });
}

fn notify(host: &Host, call: &Call) -> io::Result<()> {
    if let Call::GiveOrders(fence, orders) = call {
        return relay::arm(host, *fence, orders);
    }
    for runner in host.in_use() {
        if let Call::Serves(slot, attempt) = call {
            runner.provider()?.serves(slot, *attempt);
        } else if let Call::Forget(slot, fence) = call
            && host.directory.identity()?.is_some()
            && let fence = on_host(*fence, host.hold.base()?)
            && host.directory.admit(fence).is_ok()
        {
            runner.provider()?.forget(slot, fence);
        }
    }
    Ok(())
}

async fn execute(
    host: &Host,
    call: io::Result<Call>,
    ends: (&Sender, &mut Receiver),
) -> Result<Value, Refusal> {
    match call? {
        Call::Nothing | Call::Serves(..) | Call::Forget(..) => reply(()),
        Call::Claim => reply(host.directory.claim()?),
        Call::Hold(true) => reply(host.hold.take().map(drop)?),
        Call::Hold(false) => reply(host.hold.release()?),
        Call::Effect(ctx, effect) => {
            effects::perform(host, ctx.in_run(host.hello.run), *effect, ends.0.clone()).await
        }
        Call::Resource(step) => reply(volumes::step(host, *step).await),
        Call::Query(query) => queries::answer(host, query).await,
        Call::Stream(stream) => streams::serve(host, stream, ends).await,
        Call::DeleteData(data) => reply(queries::delete_data(host, &data).await?),
        Call::RemoveImage(image) => reply(queries::remove_image(host, *image).await),
        Call::Gateway(request) => {
            if host.directory.identity()?.is_some() {
                stop::prepare(host).await;
            }
            reply(executor_gateway::send_encoded(host.top()?, &request).await?)
        }
        Call::GiveOrders(fence, orders) => reply(relay::give(host, fence, orders).await?),
        Call::RenewOrders(fence) => reply(relay::renew(host, fence).await?),
        Call::Wipe => {
            let root = host.directory.root();
            executor_volume::error::if_found(fs::remove_dir_all(root))?;
            host.hold.wipe()?;
            // Another provider of the run may still have a directory there.
            drop(root.parent().map(fs::remove_dir));
            reply(())
        }
        Call::Close => {
            close(host).await;
            reply(())
        }
    }
}

async fn close(host: &Host) {
    for provider in host.in_use().filter_map(|runner| runner.provider().ok()) {
        provider.close().await;
    }
}
