//! Levelhead's command line and console. They are a library so that they can be tested without a
//! terminal, and so that a custom binary can run them with its own providers.
//!
//! This crate is a facade over the internal crates in its folder.
//!
//! May depend on: `driver`, `executor`, `tui-cli`, `tui-console`, `tui-kit`, `tui-model`,
//! `tui-text`, `tui-view`.

mod compat;

#[doc(hidden)]
pub use crate::compat::root::*;

/// The command line.
pub mod cli {
    use std::process::ExitCode;

    use driver::config::ProviderRegistry;

    /// Runs the command line with the providers of `catalogue`.
    pub fn main(catalogue: &ProviderRegistry) -> ExitCode {
        tui_cli::main(
            catalogue,
            executor::serve_host,
            env!("LEVELHEAD_COMMIT"),
            env!("LEVELHEAD_STAMP"),
        )
    }
}

/// Completes suggested commands with the user's file, state directory and driver flags, so that
/// they work when pasted.
pub mod command_hint {
    pub use tui_text::command_hint::CommandHints;
}

/// The full-screen console, for watching a run and for planning and applying changes to it.
pub mod console {
    pub use tui_console::{ConsoleError, replay, run, update};
    pub use tui_kit::{key, options};
    pub use tui_model::{
        message, model,
        model::{confirm::Confirmed, release::ConfirmedRelease},
    };

    /// The console's event loop, and record and replay.
    pub mod runtime {
        pub use tui_console::runtime::*;
        pub use tui_model::connection;
    }

    /// Renders the model at any screen size. Performs no I/O.
    pub mod view {
        pub use tui_view::draw;
    }

    /// Key bindings. One table drives key handling, the footer hints and the help screen.
    pub mod keymap {
        pub use tui_kit::keymap::{Keymap, Remap, RemapError};
    }

    /// Layout, colours and text.
    pub mod style {
        #[doc(hidden)]
        pub use tui_kit::style::ansi;

        /// The words and symbols for the stages of a node.
        pub mod stage {
            pub use tui_kit::style::stage::{
                Place, legal, letter, letter_name, letter_of, name_of, retry_at, ribbon, track,
                word, word_of,
            };
        }
    }

    #[doc(hidden)]
    pub use crate::compat::console::*;
}
