//! The table view. Each file but `draw` and `columns` has the cells and the details of one table.

mod columns;
mod draw;
mod hosts;
mod jobs;
mod problems;
mod releases;
mod services;
mod volumes;

pub use draw::details_text;
pub(super) use draw::{details, draw, draw_details};
