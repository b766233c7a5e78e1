//! Tests of the console, without a terminal or a driver.
#![cfg(test)]

mod counts;
mod density;
mod fixture;
mod fuzz;
mod header;
mod history;
mod holds;
mod key_bindings;
mod labels;
mod node_detail;
mod plan;
mod recording;
mod redraw;
mod resources;
mod screens;
mod selection;
mod stages;
mod usage;
mod views;
