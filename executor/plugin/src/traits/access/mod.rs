//! Access to running nodes for people: their output, commands inside them, and their resource usage.
//!
//! These calls are not effects. They change no record, take no dispatcher permit and need no fence.
//! All their data can be serialized, so that a plugin can pass a call on to another machine.

mod exec;
mod gateways;
mod images;
mod logs;
mod node;
mod rented;
mod sites;
mod tunnels;
mod usage;

pub use exec::{ExecCall, ExecInput, ExecIo, ExecOutput, ExecStop, TerminalSize};
pub use gateways::Gateways;
pub use images::ImageStore;
pub use logs::{ChunkStart, LogChunk, LogRequest, LogSender};
pub use node::AccessError;
pub use node::NodeRef;
pub(super) use node::unsupported;
#[doc(hidden)]
pub use rented::{MachineLimit, RentedMachines};
pub use sites::Sites;
pub use tunnels::{FailedProbe, Tunnels};
pub use usage::UsageSample;
