//! The legend of the stage track and the ribbon.

use ratatui::{buffer::Buffer, layout::Rect, style::Style};
use tui_kit::style::{layout::split, palette::Role, stage::Place, text};
use tui_model::model::Model;

use crate::paint::{Line, Theme, lines};

/// The ribbon's letters. The first five are also the steps of the track.
const LETTERS: [(char, &str); 9] = [
    ('N', "new"),
    ('L', "lease"),
    ('E', "endpoint"),
    ('B', "boot"),
    ('H', "running"),
    ('d', "stable"),
    ('F', "failed"),
    ('?', "held"),
    ('X', "delete"),
];

/// The colour of a ribbon letter. Steady passes are faint, so that changes stand out.
pub(super) const fn role(letter: char) -> Role {
    match letter {
        'N' | 'L' | 'E' | 'B' => Role::Busy,
        'H' => Role::Good,
        'F' => Role::Bad,
        '?' | 'X' => Role::Draft,
        _ => Role::Faint,
    }
}

/// Draws the ribbon's legend on the border below `inside`, and the track's on the last row if the
/// table, which has `used` rows, leaves it free.
pub(super) fn draw(model: &Model, buf: &mut Buffer, inside: Rect, used: usize) {
    let (theme, width) = (Theme::of(model), usize::from(inside.width));
    let border = Rect { y: inside.bottom(), height: 1, ..inside };
    // The border of the focused pane is bold, but the legend should not be.
    buf.set_style(border.intersection(buf.area), Style::reset());
    lines(buf, theme, border, &[ribbon(width)]);
    if used < usize::from(inside.height) {
        let (_, last) = split(inside, inside.height.saturating_sub(1));
        lines(buf, theme, last, &[track(model, width)]);
    }
}

fn ribbon(width: usize) -> Line {
    let head = if width >= 84 { " each pass: " } else { " " };
    keys(head, LETTERS.map(|(letter, name)| (role(letter), letter, name)), width)
}

fn track(model: &Model, width: usize) -> Line {
    let glyphs = model.glyphs();
    let steps: Vec<_> = LETTERS.iter().take(5).map(|(_, name)| *name).collect();
    let head = format!(" progress: {}   ", steps.join(&glyphs.joint.to_string()));
    let marks = [
        (Role::Good, Place::Done, "done"),
        (Role::Busy, Place::Current, "now"),
        (Role::Plain, Place::Ahead, "to do"),
        (Role::Bad, Place::Broken, "failed"),
    ];
    keys(&head, marks.map(|(role, place, name)| (role, glyphs.step(place), name)), width)
}

/// Lists symbols with their meanings, as many as fit.
fn keys<const N: usize>(head: &str, keys: [(Role, char, &str); N], width: usize) -> Line {
    let mut line = Line::of(Role::Faint, head);
    let mut used = text::columns(head);
    for (role, symbol, name) in keys {
        used += name.len() + 3;
        if used <= width {
            line = line.and(role, symbol).and(Role::Faint, format!(" {name} "));
        }
    }
    line
}
