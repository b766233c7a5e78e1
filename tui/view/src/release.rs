//! The popup for releasing a hold.

use driver_protocol::ReleaseView;
use tui_kit::style::{palette::Role, text};
use tui_model::model::{Model, release::ReleaseStage};

use super::{
    outcome,
    paint::{Line, Theme},
    popup::{Content, keys},
};

pub(super) fn content(model: &Model, subject: &str, stage: &ReleaseStage, width: usize) -> Content {
    let title = format!("Release {subject}?");
    match stage {
        ReleaseStage::Inspecting { since, .. } => {
            outcome::busy(model, &title, "inspecting", *since)
        }
        ReleaseStage::Prompt(view) => prompted(model, view, title, width),
        ReleaseStage::Waiting { since, .. } => {
            outcome::busy(model, &title, "sent to the driver", *since)
        }
        ReleaseStage::Refused(refusal) => {
            let foot = keys(model, &[("r", "inspect again"), ("Esc", "close")]);
            Content { foot, ..outcome::refused(model, "Not released", refusal, width) }
        }
        ReleaseStage::Unknown(why) => {
            let foot = keys(model, &[("r", "inspect again"), ("Esc", "close")]);
            Content { foot, ..outcome::unknown(model, why, width) }
        }
    }
}

fn prompted(model: &Model, view: &ReleaseView, title: String, width: usize) -> Content {
    let theme = Theme::of(model);
    let mut body = Vec::new();
    let mut add = |role: Role, name: &str, value: &str| {
        let lines = text::wrap(&theme.clean(value), width.saturating_sub(6));
        for (at, line) in lines.into_iter().enumerate() {
            let name = text::cell(if at == 0 { name } else { "" }, 6);
            body.push(Line::of(Role::Faint, name).and(role, line));
        }
    };
    view.holds.iter().for_each(|hold| add(Role::Bad, "hold", hold));
    view.seen.iter().for_each(|seen| add(Role::Plain, "found", seen));

    let note = "The driver continues from the state shown above.";
    body.extend(outcome::wrapped(theme, Role::Strong, note, width));
    Content { title, body, foot: keys(model, &[("Enter", "releases"), ("Esc", "cancels")]) }
}
