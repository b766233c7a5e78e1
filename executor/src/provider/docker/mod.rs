//! Nodes as containers of a Docker Engine.
//!
//! A lease is a container (`lease`, from `body`, `mounts`, `ports`, `images`); its workload is what runs in it
//! (`session`). Verify commands and hooks run in containers of their own beside it (`errand`, `hook`). Labels carry
//! identity and fence (`labels`), `look` says what is there, `wake` notices ends, `tail` reads last lines, and `logs`
//! whole outputs. `engine` speaks to the engine that `host` names, `problem` says what a failure means, and `warnings`
//! finds conditions that the user should see.

mod backend;
pub(crate) mod bootstrap;
pub(crate) mod config;
mod context;
mod data;
mod engine;
mod error;
mod factory;
mod host;
mod images;
mod lease;
mod logs;
mod plugin;
mod warnings;

pub use factory::DockerFactory;
