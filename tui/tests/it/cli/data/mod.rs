//! Slot data of process nodes, and how their commands are found and filled in.

mod commands;
mod retention;
mod surge;
mod volumes_flag;
mod writer;
