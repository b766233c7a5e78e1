//! The connection to one host, through the system's `ssh` and therefore with the user's config,
//! agent and jump hosts.

mod binary;
mod choice;
mod connection;
mod error;
mod files;
mod forwarder;
mod install;
mod login_budget;
mod options;
mod pin;
mod quote;
mod route;
mod target;

pub use choice::NoBinary;
pub use connection::Link;
pub(crate) use error::{LinkError, LinkErrorKind};
pub(crate) use files::short_name;
pub(crate) use forwarder::{Forwarder, Forwarding};
pub(crate) use install::complaint;
pub use options::SshOptions;
pub use quote::command_line;
pub use route::Route;
pub use target::Target;
