//! The rules for volumes, networks and services, alone and together with nodes.

mod builders;
mod nodes;
mod properties;
mod rules;
