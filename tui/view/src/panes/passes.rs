//! The Passes pane: recent passes that changed something.

use driver_protocol::RunView;
use ratatui::{buffer::Buffer, layout::Rect};
use tui_kit::style::{layout::Pane, palette::Role};
use tui_model::model::Model;

use crate::paint::{Pen, Theme};

/// The minimum width for the time and transitions columns.
const WIDE: usize = 56;

pub(crate) fn draw(model: &Model, view: &RunView, buf: &mut Buffer, area: Rect) {
    let theme = Theme::of(model);
    let wide = usize::from(area.width) >= WIDE;
    if let Some(mut pen) = Pen::new(buf, theme, area, 0) {
        let names = ["PASS", "EFF", "OBS", "FAIL", "MS"].map(str::to_owned);
        let extra = wide.then(|| ["TRN".to_owned(), "TIME".to_owned()]);
        row(&mut pen, [Role::Strong; 2], &names, extra.as_ref());
        pen.put(Role::Strong, "TRIGGER");
    }
    let top = model.passes.top();
    let height = usize::from(area.height.saturating_sub(1));
    for (at, pass) in view.passes.iter().skip(top).take(height).enumerate() {
        let Some(mut pen) = Pen::new(buf, theme, area, at.saturating_add(1)) else { break };
        let names = [
            pass.pass.to_string(),
            pass.effects.to_string(),
            pass.facts.to_string(),
            pass.failures.to_string(),
            millis(pass.micros),
        ];
        let extra = wide.then(|| [pass.transitions.to_string(), model.zone().of_day(pass.at)]);
        let failures = if pass.failures > 0 { Role::Bad } else { Role::Plain };
        row(&mut pen, [Role::Plain, failures], &names, extra.as_ref());
        pen.put(Role::Plain, &pass.trigger);
        if top.saturating_add(at) == model.passes.at() && model.pane == Pane::Passes {
            pen.cover(Role::Selected);
        }
    }
}

fn row(pen: &mut Pen<'_>, roles: [Role; 2], cells: &[String; 5], extra: Option<&[String; 2]>) {
    let [role, failures] = roles;
    let [pass, effects, facts, failed, millis] = cells;
    pen.number(role, pass, 6);
    if let Some([transitions, time]) = extra {
        pen.cell(role, time, 8);
        pen.number(role, transitions, 3);
    }
    pen.number(role, effects, 3);
    pen.number(role, facts, 3);
    pen.number(failures, failed, 4);
    pen.number(role, millis, 5);
}

/// Formats microseconds as milliseconds with one decimal.
fn millis(micros: u64) -> String {
    format!("{}.{}", micros / 1_000, micros % 1_000 / 100)
}
