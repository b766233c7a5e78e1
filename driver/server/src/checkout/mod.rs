//! The side of the person's checkout.

mod behind;
mod cluster;
mod command;
mod delivery;
mod forward;
mod keys;
mod leader;
mod line;
mod locate;
mod moving;
mod pem;
mod probe;
mod recovery;
mod resume;
mod server;
mod standbys;
mod variables;

pub(crate) use command::on_server;
pub use forward::{Checkout, Forwarded, Selection};
pub use line::{CommandLine, Deploy, Direction, Kind, ResetFlags};
