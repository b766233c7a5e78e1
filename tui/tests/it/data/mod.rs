//! Slot data of process nodes, and how their commands are found and filled in.

mod commands;
mod keeping;
mod surge;
mod volumes_flag;
mod writer;
