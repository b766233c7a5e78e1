//! Maps text roles to terminal styles. Only node output brings its own colours.
//!
//! Colour never carries information that the text does not. The monochrome palette emits no colours
//! at all, because crossterm also resets reverse video when it drops them under `NO_COLOR`.

use ratatui::style::{Color as Ansi, Modifier, Style};

use crate::options::Color;

/// The purpose of a piece of text, which determines its style.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Role {
    Plain,
    /// A heading, or something that just changed.
    Strong,
    /// Secondary information.
    Faint,
    /// Healthy.
    Good,
    /// In progress.
    Busy,
    /// An unapplied edit, or a warning.
    Draft,
    Bad,
    Hold,
    /// The selected row of the focused pane.
    Selected,
    /// The border of the focused pane.
    Focus,
}

#[derive(Clone, Copy, Debug)]
pub struct Palette(pub Color);

impl Palette {
    /// The style of a node's name before its log lines.
    #[doc(hidden)]
    pub const fn of_node(self, index: u32) -> Style {
        self.of_output(Style::new().fg(match index % 5 {
            0 => Ansi::Cyan,
            1 => Ansi::Yellow,
            2 => Ansi::Magenta,
            3 => Ansi::Green,
            _ => Ansi::LightBlue,
        }))
    }

    /// The style that a node has chosen for its output, as far as the palette allows it.
    #[doc(hidden)]
    pub const fn of_output(self, style: Style) -> Style {
        if matches!(self.0, Color::Mono) { Style { fg: None, bg: None, ..style } } else { style }
    }

    #[doc(hidden)]
    pub const fn of(self, role: Role) -> Style {
        let plain = Style::new();
        let colored = matches!(self.0, Color::Sixteen | Color::Blind);
        let blind = matches!(self.0, Color::Blind);
        match role {
            Role::Selected => plain.add_modifier(Modifier::REVERSED),
            Role::Hold => {
                let style = plain.add_modifier(Modifier::BOLD.union(Modifier::REVERSED));
                if colored { style.fg(Ansi::Magenta) } else { style }
            }
            Role::Faint if colored => plain.fg(Ansi::DarkGray),
            Role::Good if blind => plain.fg(Ansi::Blue),
            Role::Bad if blind => plain.fg(Ansi::Yellow).add_modifier(Modifier::BOLD),
            Role::Draft if blind => plain.fg(Ansi::White).add_modifier(Modifier::BOLD),
            Role::Good if colored => plain.fg(Ansi::Green),
            Role::Busy if colored => plain.fg(Ansi::Cyan),
            Role::Draft if colored => plain.fg(Ansi::Yellow).add_modifier(Modifier::BOLD),
            Role::Bad if colored => plain.fg(Ansi::Red).add_modifier(Modifier::BOLD),
            Role::Strong | Role::Focus | Role::Draft | Role::Bad => {
                plain.add_modifier(Modifier::BOLD)
            }
            Role::Plain | Role::Faint | Role::Good | Role::Busy => plain,
        }
    }
}
