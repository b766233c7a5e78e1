//! Tests of the interactive console.

pub(crate) mod fuzz;
pub(crate) mod history;
pub(crate) mod holds;
pub(crate) mod key_bindings;
pub(crate) mod labels;
pub(crate) mod node_detail;
pub(crate) mod plan;
pub(crate) mod recording;
pub(crate) mod redraw;
pub(crate) mod screens;
pub(crate) mod selection;
pub(crate) mod support;
pub(crate) mod terminal;
pub(crate) mod views;
