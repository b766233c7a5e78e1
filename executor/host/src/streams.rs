//! Serves the calls that move bulk data: logs, commands and files.

use std::{io, time::Duration};

use executor_plugin::{
    AccessError, ExecCall, ExecInput, ExecIo, ExecOutput, LogChunk, LogRequest, permit::Permit,
};
use executor_remote::wire::{
    calls::{STOP_COMMAND, Stream},
    frame::Refusal,
    peer::{Incoming, Receiver, Sender, parse},
};
use serde_json::Value;
use tokio::sync::mpsc;

use super::{code, effects::reply, hold::on_host, providers::Host, volumes};

const STOP_RETRY: Duration = Duration::from_millis(100);

pub(super) async fn serve(
    host: &Host,
    stream: Stream,
    (sender, receiver): (&Sender, &mut Receiver),
) -> Result<Value, Refusal> {
    match stream {
        Stream::Logs(request) => logs(host, request, sender).await,
        Stream::Exec(call) => exec(host, *call, sender, receiver).await,
        Stream::Snapshot(id) => reply(code::receive_snapshot(host, id, (sender, receiver)).await),
        Stream::Image(image) => reply(code::receive_image(host, &image, (sender, receiver)).await),
        Stream::Prepare { request, fence } => {
            if let Some(fence) = fence
                && let Err(stale) = host.directory.check(on_host(fence, host.hold.base()?))
            {
                return reply(Err::<(), _>(stale));
            }
            let permit = Permit::relayed(fence.unwrap_or_default());
            // This call is dropped when the driver cancels it or disconnects.
            let _cancel = permit.cancel_on_drop();
            reply(code::prepare(host, &permit, &request, sender).await)
        }
        Stream::JournalCopy(offer) => {
            reply(super::journal_copy::keep(host, *offer, sender, receiver).await?)
        }
        Stream::FetchSnapshot(id) => {
            reply(super::journal_copy::send_snapshot(host, &id, sender, receiver).await?)
        }
        Stream::Archive(path, call) => super::archives::serve(&path, call, sender, receiver).await,
        Stream::Volume(volume, slot, call) => {
            volumes::serve(host, *volume, slot, call, sender, receiver).await
        }
    }
}

/// Reads from both providers, because a slot can change from a process to a container.
async fn logs(host: &Host, mut request: LogRequest, sender: &Sender) -> Result<Value, Refusal> {
    let mut attempts = Vec::new();
    for mut node in std::mem::take(&mut request.attempts) {
        attempts.push((host.localize_node(&mut node)?, node));
    }
    let (sink, mut chunks) = mpsc::channel::<LogChunk>(4);
    let (request, attempts) = (&request, &attempts);
    let read = |nth: usize, sink| async move {
        let Some(runner) = host.in_use().nth(nth) else { return Ok(()) };
        let own = attempts.iter().filter(|(by, _)| std::ptr::eq(*by, runner));
        let attempts = own.map(|(_, node)| node.clone()).collect();
        let request = LogRequest { attempts, ..request.clone() };
        runner.provider().map_err(AccessError::failed)?.logs(&request, sink).await
    };
    let (processes, containers) = (read(0, sink.clone()), read(1, sink));
    let reading = async { Ok(tokio::try_join!(processes, containers).map(drop)) };
    let sending = async {
        while let Some(mut chunk) = chunks.recv().await {
            let bytes = std::mem::take(&mut chunk.bytes);
            chunk.place = format!("{}:{}", host.hello.host, chunk.place);
            sender.item(chunk, &bytes).await?;
        }
        Ok::<_, io::Error>(())
    };
    reply(tokio::try_join!(reading, sending)?.0)
}

async fn exec(
    host: &Host,
    mut call: ExecCall,
    sender: &Sender,
    receiver: &mut Receiver,
) -> Result<Value, Refusal> {
    host.localize(&mut call.node.request)?;
    let provider = host.unstamp(&mut call.node.lease)?.provider()?;
    let (io, input, mut output) = ExecIo::channels();
    let stop = io.stop.clone();
    let feeding = async {
        while let Incoming::Item(item, bytes) = receiver.next().await? {
            if item == STOP_COMMAND {
                // The provider may still be starting the command.
                while !stop.request() {
                    tokio::time::sleep(STOP_RETRY).await;
                }
                continue;
            }
            let item = parse::<Option<ExecInput>>(item)?.unwrap_or(ExecInput::Stdin(bytes));
            // The command may have closed its input.
            drop(input.send(item).await);
        }
        Ok::<_, io::Error>(())
    };
    let sending = async {
        while let Some(item) = output.recv().await {
            match item {
                ExecOutput::Stdout(bytes) => sender.item(false, &bytes).await?,
                ExecOutput::Stderr(bytes) => sender.item(true, &bytes).await?,
            }
        }
        Ok::<_, io::Error>(())
    };
    let running = async { tokio::try_join!(async { Ok(provider.exec(&call, io).await) }, sending) };
    tokio::select! {
        ended = running => reply(ended?.0),
        Err(error) = feeding => Err(error.into()),
    }
}
