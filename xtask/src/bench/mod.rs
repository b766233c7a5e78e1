//! `cargo xtask bench`: timed benchmarks, and instruction counts.

mod counts;
mod etcd;
mod https;
mod kubernetes;
mod logs;
mod outputs;
mod peers;
mod service;
mod ssh;
mod timed;
mod volume_move;
mod volume_restore;

pub(crate) use counts::count;
pub(crate) use timed::run;
