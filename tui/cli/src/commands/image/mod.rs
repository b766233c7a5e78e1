//! `levelhead image`: lists the images of a run, and removes the unused ones that it pulled.

mod list;
mod prune;
mod verb;

pub(crate) use list::lines;
pub(crate) use verb::ImageVerb;
