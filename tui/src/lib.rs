//! Levelhead's command line and console. They are a library so that they can be tested without a
//! terminal, and so that a custom binary can run them with its own providers.
//!
//! This crate is a facade over the internal crates in its folder.
//!
//! May depend on: `driver`, `executor`, `tui-cli`, `tui-console`, `tui-text`.

mod compat;

#[doc(hidden)]
pub use crate::compat::root::*;

/// The command line.
pub mod cli {
    use std::process::ExitCode;

    use driver::config::ProviderRegistry;

    /// Runs the command line with the providers of `catalogue`.
    pub fn main(catalogue: &ProviderRegistry) -> ExitCode {
        tui_cli::main(catalogue, executor::serve_host)
    }
}

/// Completes suggested commands with the user's file, state directory and driver flags, so that
/// they work when pasted.
pub mod command_hint {
    pub use tui_text::command_hint::CommandHints;
}

/// The full-screen console, for watching a run and for planning and applying changes to it.
pub mod console {
    pub use tui_console::{Confirmed, ConfirmedRelease, ConsoleError, replay, run};
    pub use tui_console::{key, keymap, message, model, options, runtime, style, update, view};

    #[doc(hidden)]
    pub use crate::compat::console::*;
}
