//! The output of containers: its size limit, reading it from the engine, and keeping it after
//! removal.

mod archive;
mod follow;
mod limit;
mod output;
pub(crate) mod tail;

pub(super) use self::{
    archive::{archive, forget},
    follow::send,
    limit::LogLimit,
    output::output,
};
