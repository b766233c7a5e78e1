//! Starts, inspects and stops the proxy of a service.

use std::{fs, io, net::SocketAddr, time::Instant};

use executor_os::ports::free_ports;
use executor_plugin::{BoxFuture, ResourceCall, ResourceHandler};
use reconciler_model::{
    effect::{Certainty, EffectFailure, FailureClass},
    id::{Fence, ResourceName},
    observed::ProviderMetadata,
    redact::Redacted,
    resource::{ResourceInspection, ResourceRecord, ResourceState},
    tree::CollectTree as _,
};

use super::{control::Proxy, routes::Services};
use crate::protocol::{Command, DrainLimits, Reply, Request};

/// The file with the port that was picked for the service. It stays when the service is removed.
const PORT_FILE: &str = "port";
/// The entry of the record's metadata with the same port, while the service exists.
const PICKED: &str = "picked";
/// How many free ports are tried. Another program can take one before the proxy does.
const PICKS_MAX: usize = 8;

pub(super) fn failure(class: FailureClass, message: &str) -> EffectFailure {
    EffectFailure { certainty: Certainty::Definite, class, message: Redacted::new(message) }
}

pub(super) fn no_answer(error: &io::Error) -> EffectFailure {
    let message = format!("its process does not answer: {error}");
    EffectFailure {
        certainty: Certainty::Ambiguous,
        ..failure(FailureClass::Unavailable, &message)
    }
}

pub(super) fn cannot_listen(address: SocketAddr, error: &io::Error) -> EffectFailure {
    let advice = match error.raw_os_error() {
        Some(libc::EADDRINUSE) => "stop the program that uses the port, or change `listen`",
        Some(libc::EACCES) => "use a port from 1024 up in `listen`",
        Some(_) | None => "set `listen` to an address of this machine",
    };
    failure(FailureClass::Invalid, &format!("cannot listen on {address}: {error}; {advice}"))
}

impl ResourceHandler for Services {
    fn ensure<'a>(
        &'a self,
        call: &'a ResourceCall,
    ) -> BoxFuture<'a, Result<ProviderMetadata, EffectFailure>> {
        Box::pin(async move {
            let name = &call.record.id.name;
            let is_new = self.proxy(name).start().await.map_err(|error| {
                failure(FailureClass::Unavailable, &format!("cannot start the proxy: {error}"))
            })?;
            let address = self.listen(&call.record).await;
            if is_new && address.is_err() {
                drop(self.send(name, Command::Stop).await);
            }
            let (address, spec) = (address?, call.record.spec.as_service());
            let is_picked = spec.is_some_and(|spec| spec.listen.port() == 0);
            let picked = is_picked.then(|| (PICKED.to_owned(), address.port().to_string()));
            let location = (ResourceRecord::LOCATION.to_owned(), address.to_string());
            let native = self.ensure_native(call, address.port()).await;
            if is_new && native.is_err() {
                drop(self.send(name, Command::Stop).await);
            }
            Ok(ProviderMetadata::new(
                native?.into_iter().chain(picked).chain([location]).collect_tree(),
            ))
        })
    }

    fn inspect<'a>(&'a self, call: &'a ResourceCall) -> BoxFuture<'a, ResourceInspection> {
        Box::pin(async move {
            let proxy = self.proxy(&call.record.id.name).inspect(call.fence).await;
            self.inspect_native(call, proxy).await
        })
    }

    fn remove<'a>(&'a self, call: &'a ResourceCall) -> BoxFuture<'a, Result<(), EffectFailure>> {
        Box::pin(async move {
            let name = &call.record.id.name;
            self.remove_native(call).await?;
            // The group may go on running, and its open connections get time to end.
            let drain = call.record.spec.as_service().map_or(0, |spec| spec.drain.get());
            let left = call.deadline.saturating_duration_since(Instant::now());
            let limit_ms = drain.min(left.as_secs().saturating_mul(1_000) / 2);
            let limits = DrainLimits { limit_ms, ..DrainLimits::default() };
            let stopped = async {
                self.send(name, Command::Drain { attempt: None, limits }).await?;
                self.send(name, Command::Stop).await
            };
            self.proxy(name).stopped(&stopped.await)
        })
    }

    fn watch(&self, call: &ResourceCall) -> Option<BoxFuture<'static, ()>> {
        let exited = self.proxy(&call.record.id.name).until_exit(call.fence);
        let moved = self.until_moved(call.record.clone());
        Some(Box::pin(async {
            tokio::select! { () = exited => {} () = moved => {} }
        }))
    }
}

impl Proxy {
    pub(super) async fn inspect(&self, fence: Fence) -> ResourceInspection {
        match self.request(&Request::new(fence, Command::Ping)).await {
            Ok(Some(_)) => ResourceInspection::Present,
            Ok(None) => ResourceInspection::Absent,
            Err(error) => ResourceInspection::Unknown(no_answer(&error).message),
        }
    }

    /// The result of a removal, given the reply to `Stop`. A proxy that gave none is killed.
    pub(super) fn stopped(&self, reply: &io::Result<Option<Reply>>) -> Result<(), EffectFailure> {
        let Ok(reply) = reply else { return self.kill().map_err(|error| no_answer(&error)) };
        if matches!(reply, Some(Reply::Fenced(_))) { Err(fenced()) } else { Ok(()) }
    }

    pub(super) async fn until_exit(self, fence: Fence) {
        drop(self.exchange(&Request::new(fence, Command::Watch)).await);
    }
}

pub(super) fn fenced() -> EffectFailure {
    failure(FailureClass::Fenced, "a newer driver controls its process")
}

impl Services {
    /// Sends a command that binds an address. The inner error is that of `bind`.
    pub(super) async fn bind(
        &self,
        name: &ResourceName,
        command: Command,
    ) -> Result<io::Result<()>, EffectFailure> {
        match self.send(name, command).await.map_err(|error| no_answer(&error))? {
            Some(Reply::Done | Reply::CutOff(_) | Reply::Load(_)) => Ok(Ok(())),
            Some(Reply::CannotBind(errno)) => Ok(Err(io::Error::from_raw_os_error(errno))),
            Some(Reply::Fenced(_)) => Err(fenced()),
            None => {
                let message = format!("the proxy of service {name} is not running");
                Err(failure(FailureClass::Unavailable, &message))
            }
        }
    }

    /// Makes the proxy listen as `record` declares, and returns its address.
    async fn listen(&self, record: &ResourceRecord) -> Result<SocketAddr, EffectFailure> {
        let no_service = || failure(FailureClass::Invalid, "the resource is not a service");
        let (name, wanted) =
            (&record.id.name, record.spec.as_service().ok_or_else(no_service)?.listen);
        if wanted.port() != 0 {
            let bound = self.bind(name, Command::Listen(wanted)).await?;
            return bound.map(|()| wanted).map_err(|error| cannot_listen(wanted, &error));
        }
        let file = self.proxy(name).dir.join(PORT_FILE);
        let current = record.handle.get(PICKED).and_then(|text| text.parse::<u16>().ok());
        let current = current.filter(|_| record.state != ResourceState::Absent);
        let earlier = fs::read_to_string(&file).ok().and_then(|text| text.trim().parse().ok());
        for port in current.or(earlier).into_iter().chain(free_ports().take(PICKS_MAX)) {
            let address = SocketAddr::new(wanted.ip(), port);
            match self.bind(name, Command::Listen(address)).await? {
                Ok(()) => {
                    if let Err(error) = fs::write(&file, format!("{port}\n")) {
                        tracing::warn!(%error, service = %name, "cannot record the service's port");
                    }
                    return Ok(address);
                }
                // Running nodes were given the current port, so that one must not move.
                Err(error) if error.kind() == io::ErrorKind::AddrInUse && current != Some(port) => {
                }
                Err(error) => return Err(cannot_listen(address, &error)),
            }
        }
        Err(failure(FailureClass::Unavailable, "cannot find a free port for the service"))
    }
}
