//! The popup for releasing a hold.

use tui_kit::{
    keymap::Context,
    style::{layout::Tier, palette::Role, text},
};
use tui_model::model::{
    Model,
    release::{ReleasePrompt, ReleaseStage},
};

use super::{
    outcome,
    paint::{Line, Theme},
    popup::{Content, keys},
};

pub(super) fn content(model: &Model, subject: &str, stage: &ReleaseStage, width: usize) -> Content {
    let title = format!("Release {subject}?");
    match stage {
        ReleaseStage::Inspecting { since, .. } => {
            Content { title, ..outcome::busy(model, "inspecting", *since) }
        }
        ReleaseStage::Prompt(prompt) => prompted(model, prompt, title, width),
        ReleaseStage::Waiting { since, .. } => {
            Content { title, ..outcome::busy(model, "sent to the driver", *since) }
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

fn prompted(model: &Model, prompt: &ReleasePrompt, title: String, width: usize) -> Content {
    let theme = Theme::of(model);
    let view = &prompt.view;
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
    add(Role::Strong, "hash", &format!("sha256:{}", view.hash));
    let mut foot =
        if model.layout().tier == Tier::Minimal { vec![] } else { vec![Line::default()] };
    let note = "This releases the hold. The driver continues from the state shown above.";
    foot.extend(text::wrap(note, width).into_iter().map(|line| Line::of(Role::Strong, line)));
    let subject = theme.clean(&view.subject);
    let shown =
        text::cell(&format!("{}_", prompt.typed), text::columns(&subject).saturating_add(1));
    let ready = prompt.typed == view.subject;
    foot.push(
        Line::of(Role::Plain, "Type ")
            .and(Role::Strong, subject)
            .and(Role::Plain, ": [")
            .and(Role::Draft, shown)
            .and(Role::Plain, "]"),
    );
    let role = if ready { Role::Strong } else { Role::Faint };
    let state = if ready { "*" } else { " (disabled)" };
    let cancel = if ready { " " } else { "*" };
    let key = |usual| model.options.keys.label(Context::Typed, usual);
    foot.push(
        Line::of(Role::Strong, format!("[ Cancel {} ]{cancel} ", key("Esc")))
            .and(role, format!("[ Release {} ]{state}", key("Enter"))),
    );
    Content { title, body, foot }
}
