//! The contents of a popup.

use super::paint::Line;
use crate::{keymap::Context, model::Model, style::palette::Role};

pub(crate) struct Content {
    pub(super) title: String,
    /// The scrollable lines.
    pub(super) body: Vec<Line>,
    /// The lines that are always visible at the bottom.
    pub(super) foot: Vec<Line>,
}

/// A blank line followed by key hints. Pass the default keys; overrides are applied here.
pub(super) fn keys(model: &Model, keys: &[(&str, &str)]) -> Vec<Line> {
    let mut line = Line::default();
    let context = Context::of(model);
    for (key, what) in keys {
        let key = model.options.keys.label(context, key);
        line = line.and(Role::Strong, key).and(Role::Plain, format!(" {what}   "));
    }
    vec![Line::default(), line]
}
