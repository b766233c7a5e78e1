//! The `exec` provider, which calls a user-supplied program once per request with JSON on stdin and
//! stdout.

mod agent;
mod backend;
mod call;
mod factory;
mod fence;
mod fields;
mod logs;
mod options;
mod pipe;
mod plugin;
mod price;
mod program;

mod request;
mod response;
mod visibility_window;

pub use factory::ExecFactory;
