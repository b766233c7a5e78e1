//! Container settings, networks and pulls, mostly with the defaults of version 2.

mod compose_settings;
mod errors;
mod health;
mod names;
mod networks;
mod prune;
mod registry;
mod settings;
mod supply;
mod support;
mod usage;
