//! `levelhead dev`: a client of the ordinary driver, which applies the file and loads each save.

mod ending;
mod exec;
mod news;
mod saves;
mod session;
mod verb;

pub use verb::{Dev, run};
