//! The row of tabs.

use ratatui::{buffer::Buffer, layout::Rect};
use tui_kit::style::{layout::Tab, palette::Role};
use tui_model::model::Model;

use crate::paint::{Line, Pen, Theme};

/// The lengths to which the names of closed tabs are cut in turn, until the row fits.
const NAME_LENGTHS: [usize; 3] = [8, 7, 3];
/// The least room that is worth a list of the optional features.
const FEATURES_FROM: usize = 20;

/// Draws the tabs, and after them the optional features that are in use.
pub(crate) fn draw(model: &Model, buf: &mut Buffer, area: Rect) {
    let Some(mut pen) = Pen::new(buf, Theme::of(model), area, 0) else { return };
    for (_, label) in labels(model, area.width) {
        pen.line(&label);
    }

    let features: Vec<&str> =
        model.facts.features.iter().map(|brief| brief.text.as_str()).collect();
    if !features.is_empty() && pen.room() > FEATURES_FROM {
        pen.put(Role::Faint, &format!("   :info  {}", features.join(", ")));
    }
}

/// The tab that is drawn at `column`.
pub fn tab_at(model: &Model, column: u16) -> Option<Tab> {
    let mut end = 0;
    for (tab, label) in labels(model, model.screen.width) {
        end += label.width();
        if usize::from(column) < end {
            return Some(tab);
        }
    }
    None
}

fn labels(model: &Model, width: u16) -> Vec<(Tab, Line)> {
    let tabs = Tab::all(model.options.keys.has_tools());
    let cut_to = |length| tabs.iter().map(move |tab| (*tab, label(model, *tab, length)));
    let total = |length| cut_to(length).map(|(_, label)| label.width()).sum::<usize>();

    let length = NAME_LENGTHS.into_iter().find(|length| total(*length) <= usize::from(width));
    cut_to(length.unwrap_or(0)).collect()
}

fn label(model: &Model, tab: Tab, length: usize) -> Line {
    let key = model.keys(tab.key());
    let has_problem = model.problem_list.iter().any(|problem| problem.marks(tab));
    let (mark, role) = match (has_problem, tab == model.tab) {
        (true, _) => ("!", Role::Bad),
        (false, true) => ("", Role::Strong),
        (false, false) => ("", Role::Plain),
    };

    // With a space, `0 Problems` would read as a count.
    let text = if tab == model.tab {
        format!(" [{key}:{}{mark}]", tab.title())
    } else if length == 0 {
        format!(" {key}{mark}")
    } else {
        format!(" {key}:{:.length$}{mark}", tab.title())
    };
    Line::of(role, text)
}
