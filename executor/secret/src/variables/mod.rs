//! Variables for `${NAME}`, from the environment and from env files.
//!
//! The config loader and the reader of secrets share this code, so that both see the same values.

mod env_file;
mod expand;
mod export;
mod owned;
mod reference;
mod set;

pub use env_file::{EnvFileError, EnvFormat, changed_on_reading, line_of};
pub use expand::{ExpandError, Piece, expand};
#[doc(hidden)]
pub use export::{Listed, export_text};
#[doc(hidden)]
pub use owned::{CheckoutId, OwnedVariables, RunVariables, Seed, Unsent};
pub use reference::EnvReference;
pub use set::{Variable, Variables, names_in};
