//! The connection to `levelhead serve-driver` on one server.

use std::{
    io,
    os::unix::process::CommandExt as _,
    path::Path,
    process::{Child, ChildStdin, ChildStdout, Stdio},
};

use executor_plugin::ProviderOptions;
use executor_remote::link::{Link, NoBinary, Target};
use serde::de::DeserializeOwned;
use tracing::debug;

use super::{Checkout, Kind};
use crate::{
    error::{Outcome, ServerError, cannot},
    hosts::{self, Providers},
    journal::Place,
    messages::{Greeting, Hello, Request},
    wire::{Call, Wire},
};

/// The hidden verb that runs on the server.
pub(super) const VERB: &str = "serve-driver";

pub(super) struct Server {
    pub(super) target: Target,
    /// The SSH options, with the directory that they have led to.
    options: ProviderOptions,
    /// The `remote_dir` that it was reached with.
    asked_dir: Option<serde_json::Value>,
    pub(super) link: Link,
    /// The path of the binary there.
    pub(super) program: String,
    pub(super) greeting: Greeting,
    // Dropping it ends the other side, which the next field then waits for.
    wire: Wire,
    _ssh: Reaped,
}

struct Reaped(Child);

impl Drop for Reaped {
    fn drop(&mut self) {
        match self.0.wait() {
            Ok(status) => debug!(%status, "the session on the server has ended"),
            Err(error) => debug!(%error, "cannot wait for ssh"),
        }
    }
}

/// An `ssh` that runs [`VERB`].
struct Session {
    stdin: ChildStdin,
    stdout: ChildStdout,
    ssh: Reaped,
}

impl Session {
    async fn start(link: &Link, program: &str) -> io::Result<Self> {
        let mut ssh = link.attach(&[program, VERB], false).await?;
        // In its own process group, it outlasts the Ctrl-C that ends the command.
        let mut child =
            ssh.process_group(0).stdin(Stdio::piped()).stdout(Stdio::piped()).spawn()?;
        let stdin = child.stdin.take().ok_or(io::ErrorKind::BrokenPipe)?;
        let stdout = child.stdout.take().ok_or(io::ErrorKind::BrokenPipe)?;
        Ok(Self { stdin, stdout, ssh: Reaped(child) })
    }
}

impl Server {
    /// Logs in, and uploads the binary if the server lacks it.
    pub(super) fn connect(
        checkout: &Checkout,
        target: Target,
        mut options: ProviderOptions,
    ) -> Outcome<Self> {
        let link = if hosts::is_cluster(&options) {
            checkout.link_to_pod(&target, &options)?
        } else {
            checkout.link(target.clone(), &options)
        };
        if let Some(why) = checkout.why_unreachable(&target) {
            return Err(ServerError::Login(io::Error::other(why)).into());
        }
        let (program, root) = checkout.block_on(link.install_program())?.map_err(|error| {
            // Such a server must not count as lost.
            if let Some(machine) = link.machine()
                && let Err(missing @ (NoBinary::Packaged { .. } | NoBinary::NotPackaged)) =
                    link.binary_for(&machine)
            {
                let subject = format!("the driver's server {target}");
                return checkout.front_end.no_binary(&subject, &machine, &missing);
            }
            if hosts::is_cluster(&options) {
                return super::cluster::unusable(error);
            }
            checkout.unreachable.borrow_mut().insert(target.clone(), error.to_string());
            ServerError::Login(error).into()
        })?;
        let Session { ssh, stdout, stdin } =
            checkout.block_on(Session::start(&link, &program))?.map_err(ServerError::Login)?;
        let wire = Wire::connect(stdout, stdin, target.to_string())?;
        let build = Path::new(&program).parent().and_then(Path::file_name).unwrap_or_default();
        let hello = Hello {
            root: root.clone().into(),
            run: checkout.run.clone(),
            build: build.to_string_lossy().into_owned(),
            person: super::command::person(),
            typed: checkout.front_end.new_remote_command().typed,
            log_filter: checkout.front_end.log_filter(),
            is_quiet: checkout.front_end.is_quiet(),
            needs_disk: matches!(checkout.line.kind, Kind::Deploy { .. } | Kind::Restore),
            only_reads: matches!(checkout.line.kind, Kind::Read | Kind::Status | Kind::Journal),
        };
        let mut greeting: Greeting = wire.call(&hello, Call::receive)?;
        if !greeting.standing.has_run
            && let Some(uuid) = checkout.known_uuid(&options)?
        {
            greeting.new_uuid = uuid;
        }
        let asked_dir = options.insert("remote_dir".to_owned(), root.into());
        Ok(Self { target, options, asked_dir, link, program, greeting, wire, _ssh: ssh })
    }

    /// Sends the binaries that a driver there needs for hosts of other architectures.
    pub(super) fn send_host_binaries(&self, checkout: &Checkout) -> Outcome {
        let sent = checkout.block_on(self.link.install_other_binaries(&self.program))?;
        sent.map_err(cannot("send the binary for other architectures"))
    }

    /// True if connecting to `host` of `providers` would be the same as this connection.
    pub(super) fn is_named(&self, providers: &Providers, host: &str) -> Outcome<bool> {
        let target = hosts::named(providers, host)?;
        let dir = hosts::options_for(providers, &target)
            .and_then(|mut options| options.remove("remote_dir"));
        Ok(target == self.target && dir == self.asked_dir)
    }

    pub(super) fn place(&self) -> Place {
        Place::Server { target: self.target.clone(), options: self.options.clone() }
    }

    pub(super) const fn options(&self) -> &ProviderOptions {
        &self.options
    }

    /// Makes a request for which `exchange` sends or receives more.
    pub(super) fn call<T>(
        &mut self,
        request: &Request,
        exchange: impl FnOnce(&mut Call) -> Outcome<T>,
    ) -> Outcome<T> {
        self.wire.call(request, exchange)
    }

    /// Makes a request that has one response.
    pub(super) fn ask<T: DeserializeOwned>(&mut self, request: &Request) -> Outcome<T> {
        self.call(request, Call::receive)
    }

    /// Makes a request that has no response.
    pub(super) fn tell(&mut self, request: &Request) -> Outcome {
        self.call(request, |_call| Ok(()))
    }

    /// Updates the greeting.
    pub(super) fn greet(&mut self) -> Outcome {
        self.greeting = self.ask(&Request::Greet)?;
        Ok(())
    }
}
