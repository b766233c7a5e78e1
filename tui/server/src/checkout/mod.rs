//! The side of the person's checkout.

mod behind;
mod command;
mod delivery;
mod forward;
mod keys;
mod line;
mod locate;
mod moving;
mod pem;
mod server;

pub(crate) use command::on_server;
pub use forward::{Checkout, Forwarded};
pub use line::{CommandLine, Deploy, Direction, Kind};
