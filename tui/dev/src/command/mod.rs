//! `levelhead dev`: a client of the ordinary driver, which applies the file and loads each save.

mod ending;
mod exec;
mod news;
mod saves;
mod screen;
mod session;
mod verb;

pub use screen::Console;
pub use verb::{Dev, run};
