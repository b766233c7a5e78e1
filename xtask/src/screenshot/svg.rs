//! Renders a terminal screen as an SVG image.
//!
//! Every word is placed at its column, and lines and bars are drawn as shapes, so that the image
//! looks the same with any monospace font.

use vt100::{Cell, Color, Screen};

const CELL_WIDTH: f32 = 9.0;
const CELL_HEIGHT: f32 = 19.0;
const MARGIN: f32 = 14.0;
const FONTS: &str = "ui-monospace,Menlo,'DejaVu Sans Mono',Consolas,monospace";
const BACKGROUND: &str = "#14181f";
const FOREGROUND: &str = "#cdd4de";
const ANSI: [&str; 16] = [
    "#14181f", "#f47067", "#6bc46d", "#e3b341", "#6cb6ff", "#dcbdfb", "#56d4dd", "#cdd4de",
    "#768390", "#ff938a", "#8ddb8c", "#f0d078", "#96d0ff", "#eedcff", "#b3f0ff", "#ffffff",
];

#[derive(Clone, Copy, PartialEq)]
struct Style {
    ink: &'static str,
    paper: &'static str,
    bold: bool,
}

impl Style {
    fn of(cell: &Cell) -> Self {
        let colour = |colour, default| match colour {
            Color::Idx(index) => ANSI.get(usize::from(index)).copied().unwrap_or(default),
            Color::Default | Color::Rgb(..) => default,
        };
        let (ink, paper) = (colour(cell.fgcolor(), FOREGROUND), colour(cell.bgcolor(), BACKGROUND));
        let (ink, paper) = if cell.inverse() { (paper, ink) } else { (ink, paper) };
        Self { ink, paper, bold: cell.bold() }
    }
}

pub(super) fn render(screen: &Screen) -> String {
    let (mut papers, mut inks) = (Vec::new(), Vec::new());
    let (mut right, mut y) = (MARGIN, MARGIN);
    for row in (0..).take_while(|row| screen.cell(*row, 0).is_some()) {
        let cells: Vec<(char, Style)> = (0..)
            .map_while(|column| screen.cell(row, column))
            .map(|cell| (cell.contents().chars().next().unwrap_or(' '), Style::of(cell)))
            .collect();
        let mut x = MARGIN;
        for run in cells.chunk_by(|a, b| a.1 == b.1 && belong_together(a.0, b.0)) {
            let Some((_, style)) = run.first() else { continue };
            let width: f32 = run.iter().map(|_| CELL_WIDTH).sum();
            if style.paper != BACKGROUND {
                papers.push(rectangle(x, y, width, CELL_HEIGHT, style.paper));
            }
            inks.extend(draw(&run.iter().map(|(c, _)| c).collect::<String>(), *style, x, y, width));
            x += width;
        }
        inks.push("\n".to_owned());
        (right, y) = (x, y + CELL_HEIGHT);
    }
    let (width, height) = (right + MARGIN, y + MARGIN);
    format!(
        "<svg xmlns=\"http://www.w3.org/2000/svg\" width=\"{width}\" height=\"{height}\" \
         viewBox=\"0 0 {width} {height}\" font-family=\"{FONTS}\" font-size=\"15\">\n\
         <title>The Levelhead console</title>\n\
         <rect width=\"{width}\" height=\"{height}\" rx=\"8\" fill=\"{BACKGROUND}\"/>\n\
         <g shape-rendering=\"crispEdges\">{}</g>\n{}</svg>\n",
        papers.concat(),
        inks.concat(),
    )
}

/// True for the characters of one word, one gap, one line or one bar.
fn belong_together(a: char, b: char) -> bool {
    (a.is_ascii_graphic() && b.is_ascii_graphic()) || (a == b && " ─█░".contains(a))
}

fn draw(text: &str, Style { ink, bold, .. }: Style, x: f32, y: f32, width: f32) -> Option<String> {
    let (right, bottom) = (x + width, y + CELL_HEIGHT);
    let (across, down) = (x + CELL_WIDTH / 2.0, y + CELL_HEIGHT / 2.0);
    let line = |path: String| format!("<path d=\"M{path}\" stroke=\"{ink}\" fill=\"none\"/>");
    let circle = |radius: f32, fill: &str| {
        format!(
            "<circle cx=\"{across}\" cy=\"{down}\" r=\"{radius}\" stroke=\"{ink}\" fill=\"{fill}\"/>"
        )
    };
    Some(match text.chars().next()? {
        ' ' => return None,
        '─' => line(format!("{x} {down}H{right}")),
        '│' => line(format!("{across} {y}V{bottom}")),
        '┌' => line(format!("{right} {down}H{across}V{bottom}")),
        '┐' => line(format!("{x} {down}H{across}V{bottom}")),
        '└' => line(format!("{right} {down}H{across}V{y}")),
        '┘' => line(format!("{x} {down}H{across}V{y}")),
        '●' => circle(4.0, ink),
        '○' => circle(4.0, "none"),
        '◉' => circle(4.0, "none") + &circle(1.5, ink),
        '█' => rectangle(x, y + 4.0, width, CELL_HEIGHT - 8.0, ink),
        '░' => format!(
            "<g opacity=\".4\">{}</g>",
            rectangle(x, y + 4.0, width, CELL_HEIGHT - 8.0, ink)
        ),
        _ => {
            let text = text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;");
            let (baseline, weight) = (y + 14.0, if bold { " font-weight=\"bold\"" } else { "" });
            format!(
                "<text x=\"{x}\" y=\"{baseline}\" textLength=\"{width}\" fill=\"{ink}\"{weight}>{text}</text>"
            )
        }
    })
}

fn rectangle(x: f32, y: f32, width: f32, height: f32, fill: &str) -> String {
    format!("<rect x=\"{x}\" y=\"{y}\" width=\"{width}\" height=\"{height}\" fill=\"{fill}\"/>")
}

#[cfg(test)]
mod tests {
    use std::num::NonZero;

    use super::{ANSI, FOREGROUND, render};

    #[test]
    fn text_is_escaped_and_keeps_its_column_and_colour() {
        let size = NonZero::new(20).unwrap();
        let mut parser = vt100::Parser::new(size, size, 0);
        parser.process(b"  \x1b[32m<a&b>\x1b[0;7m x");
        let svg = render(parser.screen());
        let word =
            format!("x=\"32\" y=\"28\" textLength=\"45\" fill=\"{}\">&lt;a&amp;b&gt;<", ANSI[2]);
        assert!(svg.contains(&word), "{svg}");
        assert!(svg.contains(&format!("height=\"19\" fill=\"{FOREGROUND}\"")), "{svg}");
    }
}
