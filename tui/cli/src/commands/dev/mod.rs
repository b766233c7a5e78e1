//! `levelhead dev`: a client of the ordinary driver, which applies the file and loads each save.

mod ending;
mod project;
mod report;
mod session;
mod verb;

pub(crate) use project::convert;
pub(crate) use verb::{Dev, run};
