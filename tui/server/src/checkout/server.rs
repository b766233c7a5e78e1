//! The connection to `levelhead serve-driver` on one server.

use std::{
    io,
    os::unix::process::CommandExt as _,
    path::Path,
    process::{Child, Stdio},
};

use executor_plugin::ProviderOptions;
use executor_remote::link::{Link, Target};
use serde::de::DeserializeOwned;
use tui_session::output::{
    exit::{Exit, Failure},
    print,
};

use super::{Checkout, Kind};
use crate::{
    hosts::{self, Providers},
    journal::Place,
    messages::{Greeting, Hello, Request},
    wire::{Outcome, Wire},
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
    pub(super) wire: Wire,
    _ssh: Reaped,
}

struct Reaped(Child);

impl Drop for Reaped {
    fn drop(&mut self) {
        drop(self.0.wait());
    }
}

impl Server {
    /// Logs in, and uploads the binary if the server lacks it.
    pub(super) fn connect(
        checkout: &Checkout,
        target: Target,
        mut options: ProviderOptions,
    ) -> Outcome<Self> {
        let link = checkout.link(target.clone(), &options);
        let start = async {
            let (program, root) = link.install_program().await?;
            let mut ssh = link.attach(&[&program, VERB], false).await?;
            // In its own process group, it outlasts the Ctrl-C that ends the command.
            let child =
                ssh.process_group(0).stdin(Stdio::piped()).stdout(Stdio::piped()).spawn()?;
            Ok((program, root, Reaped(child)))
        };
        let (program, root, mut ssh) = checkout.block_on(start)?.map_err(|error: io::Error| {
            Failure::new(Exit::Unavailable, format!("cannot use the driver's server: {error}"))
                .hint(
                    "check that ssh logs in there; if that server is lost, see \"If the server is \
                 lost\" in docs/driver-host.md",
                )
        })?;
        let pipes = ssh.0.stdout.take().zip(ssh.0.stdin.take());
        let (from, to) = pipes.ok_or_else(|| Failure::new(Exit::Internal, "ssh has no pipes"))?;
        let mut wire = Wire::new(from, to, target.to_string());
        wire.expect_mark()?;
        let build = Path::new(&program).parent().and_then(Path::file_name).unwrap_or_default();
        let greeting = wire.ask(&Hello {
            root: root.clone().into(),
            run: checkout.run.clone(),
            build: build.to_string_lossy().into_owned(),
            person: super::command::person(),
            typed: checkout.global.typed(&checkout.file),
            is_quiet: print::is_quiet(),
            only_reads: matches!(checkout.line.kind, Kind::Read | Kind::Status | Kind::Journal),
        })?;
        let asked_dir = options.insert("remote_dir".to_owned(), root.into());
        Ok(Self { target, options, asked_dir, link, program, greeting, wire, _ssh: ssh })
    }

    /// True if connecting to `host` of `providers` would be the same as this connection.
    pub(super) fn is_named(&self, providers: &Providers, host: &str) -> Outcome<bool> {
        let target = hosts::named(providers, host)?;
        let dir = hosts::options_for(providers, &target).and_then(|mut it| it.remove("remote_dir"));
        Ok(target == self.target && dir == self.asked_dir)
    }

    pub(super) fn place(&self) -> Place {
        Place::Server { target: self.target.clone(), options: self.options.clone() }
    }

    pub(super) const fn options(&self) -> &ProviderOptions {
        &self.options
    }

    pub(super) fn ask<T: DeserializeOwned>(&mut self, request: &Request) -> Outcome<T> {
        self.wire.ask(request)
    }

    /// Makes a request that has no result.
    pub(super) fn tell(&mut self, request: &Request) -> Outcome {
        self.ask(request)
    }

    /// Updates the greeting.
    pub(super) fn greet(&mut self) -> Outcome {
        self.greeting = self.ask(&Request::Greet)?;
        Ok(())
    }
}
