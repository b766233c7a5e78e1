//! The event loop for replaying a recording.

use std::time::Duration;

use tokio::time::sleep;
use tui_model::message::{Key, Msg};

use super::{error::ConsoleError, recording::Player};
use crate::terminal::{Caught, Input, KeyEvent, Screen, Signals, guarded};

/// The delay between events during automatic playback.
const PACE: Duration = Duration::from_millis(150);

/// Replays a recording until the user quits. `make` loads it for the terminal's size.
///
/// # Errors
///
/// The outer error comes from `make`. The inner error means that the terminal is missing, failed or
/// was closed, or that a termination signal was received.
pub async fn replay<E>(
    make: impl FnOnce((u16, u16)) -> Result<Player, E>,
) -> Result<Result<(), ConsoleError>, E> {
    let mut player = match Screen::size() {
        Ok(size) => make(size)?,
        Err(error) => return Ok(Err(error.into())),
    };
    Ok(play(&mut player).await)
}

async fn play(player: &mut Player) -> Result<(), ConsoleError> {
    let mut signals = Signals::listen()?;
    let mut screen = Screen::take(player.syncs())?;
    let mut input = Input::start()?;
    player.advance();
    let mut playing = false;
    loop {
        let (at, of) = player.place();
        let playback = tui_view::Playback {
            at,
            of,
            is_playing: playing,
            is_cut: player.is_cut(),
            last_event: player.last_event(),
        };
        guarded(|| {
            screen.paint(|frame| {
                tui_view::draw(player.model(), frame);
                tui_view::replay_bar(player.model(), &playback, frame);
            })
        })?;
        tokio::select! {
            caught = signals.next() => match caught {
                Caught::Message(Msg::Terminate(number)) => return Err(ConsoleError::Signalled(number)),
                Caught::Message(_) => {}
                Caught::Continued => screen.enter()?,
                Caught::Resized => {
                    let (width, height) = Screen::size()?;
                    player.resize(width, height);
                }
            },
            key = input.next() => match key {
                Some(KeyEvent::Key(key, _)) => {
                    if !handle_key(player, key, &mut playing) {
                        return Ok(());
                    }
                }
                Some(KeyEvent::Click(..) | KeyEvent::Paste(_)) => {}
                Some(KeyEvent::Hangup) | None => return Err(ConsoleError::HungUp),
            },
            () = sleep(PACE), if playing => playing = player.advance(),
        }
    }
}

/// Handles a key. Returns false to quit.
fn handle_key(player: &mut Player, key: Key, playing: &mut bool) -> bool {
    match key {
        Key::Char('q') | Key::Esc | Key::Ctrl('c') => return false,
        Key::Char('l' | 'j' | ' ') | Key::Right | Key::Enter | Key::Down => {
            *playing = false;
            guarded(|| player.advance());
        }
        Key::Char('h' | 'k') | Key::Left | Key::Up => {
            *playing = false;
            guarded(|| player.back());
        }
        Key::Char('g') | Key::Home => guarded(|| player.seek(0)),
        Key::Char('G') | Key::End => guarded(|| player.seek(usize::MAX)),
        Key::Char('p') => *playing = !*playing,
        Key::Char(_)
        | Key::Ctrl(_)
        | Key::Tab
        | Key::BackTab
        | Key::Backspace
        | Key::PageUp
        | Key::PageDown => {}
    }
    true
}
