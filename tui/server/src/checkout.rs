//! Forwards a command line from the person's machine.

use std::{
    io::{self, BufRead as _},
    path::{Path, PathBuf},
    process::Command,
};

use checkpoint::local::paths::StatePaths;
use driver_config::absolute_path;
use driver_sections::ProviderRegistry;
use driver_server::{
    CommandLine, Kind, Outcome, Selection, cannot, failure,
    front_end::{self, CheckoutFrontEnd, RunOnServer, Streams},
};
use executor_remote::link::NoBinary;
use reconciler_core::time::Millis;
use tui_session::{
    args::{global::Global, inputs::ResetFlags},
    config_file::{ConfigFile, Purpose},
    context::Context,
    logging,
    output::{exit::Failure, print, style},
    remote_command::{self, RemoteCommand},
};

use crate::{
    front_end::{Cli, Opened},
    terminal,
};

/// A command whose run is on a server, or is to get there.
pub struct Checkout {
    cli: Cli<InCheckout>,
    command: driver_server::Checkout,
}

#[derive(Clone)]
struct InCheckout {
    file: PathBuf,
}

/// A [`driver_server::Forwarded`] whose live shape has been loaded with the checkout's file.
pub enum Forwarded {
    Ended(u8),
    Local,
    Live(Box<Context>),
}

impl Checkout {
    /// Returns `None` for a run that has nothing to do with a server.
    pub fn find(
        global: &Global,
        catalogue: &ProviderRegistry,
        file: &Path,
        line: CommandLine,
    ) -> Option<Self> {
        if global.driver.attach.is_some() {
            return None;
        }
        let reset = if let Kind::Deploy { reset, .. } = line.kind {
            flags_of(reset)
        } else {
            ResetFlags::default()
        };
        let config = ConfigFile::locate(global, file, Purpose::Apply(reset));
        let source = config.source.as_ref()?;
        let (run, uuid) = config.identity.clone()?;
        let paths = match &global.state_dir {
            Some(dir) => StatePaths::new(absolute_path(dir)),
            None => StatePaths::of_run(&run, uuid).ok()?,
        };
        let selection =
            Selection { file, source, inputs: &config.inputs, catalogue, run, uuid, paths };
        let side = InCheckout { file: file.to_owned() };
        let cli = Cli { global: global.clone(), catalogue: catalogue.clone(), side };
        let command = driver_server::Checkout::find(Box::new(cli.clone()), selection, line)?;
        Some(Self { cli, command })
    }

    /// See [`driver_server::Checkout::ask_server`].
    pub fn ask_server(&self) -> Result<Option<(String, Vec<u8>)>, Failure> {
        Ok(self.command.ask_server()?)
    }

    /// Runs the command where the run is.
    pub fn forward(&self) -> Result<Forwarded, Failure> {
        let _log = self.cli.log_filter().as_deref().map(logging::to_stderr);
        Ok(match self.command.forward()? {
            driver_server::Forwarded::Ended(code) => Forwarded::Ended(code),
            driver_server::Forwarded::Local => Forwarded::Local,
            driver_server::Forwarded::Live(run) => {
                Forwarded::Live(Box::new(self.cli.load(*run, Purpose::Manage)?))
            }
        })
    }
}

const fn flags_of(flags: driver_server::ResetFlags) -> ResetFlags {
    let driver_server::ResetFlags {
        reset,
        reset_inputs,
        resume,
        keep_finished,
        renew_certificates,
        force,
        allow,
    } = flags;
    ResetFlags {
        is_development: false,
        reset,
        reset_inputs,
        resume,
        keep_finished,
        renew_certificates,
        force,
        allow: tui_session::args::inputs::AllowFlag(allow),
    }
}

const fn purpose_of(purpose: front_end::Purpose) -> Purpose {
    match purpose {
        front_end::Purpose::Apply(flags) => Purpose::Apply(flags_of(flags)),
        front_end::Purpose::Manage => Purpose::Manage,
    }
}

impl Cli<InCheckout> {
    fn load(&self, run: RunOnServer, purpose: Purpose) -> Result<Context, Failure> {
        let file = &self.side.file;
        let global = Global { state_dir: Some(run.cache), ..self.global.clone() };
        let mut config = ConfigFile::of_server(&global, (file, purpose), (run.uuid, run.live));
        config.inputs.owned = Some(run.variables);
        Context::with_config(&global, &self.catalogue, file, config)
    }
}

impl CheckoutFrontEnd for Cli<InCheckout> {
    fn open(&self, purpose: front_end::Purpose) -> Outcome<front_end::Context> {
        let context =
            Context::open_for(&self.global, &self.catalogue, &self.side.file, purpose_of(purpose))?;
        Ok(Box::new(Opened(context)))
    }

    fn open_quietly(&self, purpose: front_end::Purpose) -> Outcome<front_end::Context> {
        let _muted = print::mute();
        self.open(purpose)
    }

    fn open_on_server(
        &self,
        run: RunOnServer,
        purpose: front_end::Purpose,
    ) -> Outcome<front_end::Context> {
        Ok(Box::new(Opened(self.load(run, purpose_of(purpose))?)))
    }

    fn confirm(&self, question: &str) -> Outcome<bool> {
        let mut answer = String::new();
        let (can_prompt, _) = remote_command::terminals();
        if can_prompt {
            print::note(format!("{question} Type yes:"));
            io::stdin().lock().read_line(&mut answer).map_err(cannot("read the confirmation"))?;
        }
        Ok(answer.trim().eq_ignore_ascii_case("yes"))
    }

    fn new_remote_command(&self) -> RemoteCommand {
        RemoteCommand {
            typed: self.global.typed(&self.side.file),
            terminals: remote_command::terminals(),
            zone: remote_command::zone_of_this_machine(),
            ..RemoteCommand::default()
        }
    }

    fn has_terminal(&self) -> bool {
        terminal::is_usable()
    }

    fn attach(
        &self,
        ssh: Command,
        streams: Streams,
        pass_on: &mut dyn FnMut(i32),
    ) -> io::Result<u8> {
        terminal::attach(ssh, streams, pass_on)
    }

    fn is_quiet(&self) -> bool {
        print::is_quiet()
    }

    /// The documented target `tui_server` covers both crates.
    fn log_filter(&self) -> Option<String> {
        let filter = std::env::var("RUST_LOG").ok()?;
        Some(format!("{},{filter}", filter.replace("tui_server", "driver_server")))
    }

    fn report_drivers_stopped(&self) -> Outcome {
        print::note("stopped the drivers; the nodes keep running but are not supervised");
        print::note(format!("next: {}", self.global.hints(&self.side.file).command("driver -d")));
        if self.global.json {
            print::json(&serde_json::json!({ "stopped": true }))?;
        }
        Ok(())
    }

    fn no_binary(&self, subject: &str, machine: &str, error: &NoBinary) -> failure::Failure {
        tui_release::no_binary(subject, machine, error).into()
    }

    fn quoted(&self, path: &Path) -> String {
        tui_text::command_hint::quoted(path)
    }

    fn length(&self, time: Millis) -> String {
        style::length(time.get())
    }
}
