//! Records the console on the shop example, while a count is edited and the new nodes start.

use std::{
    fs,
    io::{self, Write as _},
    net::{Ipv4Addr, SocketAddr, TcpListener, TcpStream},
    num::NonZero,
    path::{Path, PathBuf},
    time::{Duration, Instant},
};

use anyhow::{Context, Result, ensure};

use super::{
    film::{Film, Frame},
    terminal::Terminal,
};
use crate::shell::{Cmd, Shell};

/// The time for which the recording stays on the result of a key.
const PAUSE: Duration = Duration::from_secs(2);

#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    /// The levelhead binary to run [default: a new debug build]
    #[arg(long, value_name = "PATH")]
    binary: Option<PathBuf>,
    /// Width of the terminal, at least 80
    #[arg(long, default_value = "90")]
    columns: NonZero<u16>,
    /// Height of the terminal, at least 24
    #[arg(long, default_value = "26")]
    rows: NonZero<u16>,
    /// The file to write, relative to the workspace root
    #[arg(long, value_name = "PATH", default_value = "docs/console.svg")]
    output: PathBuf,
}

pub(crate) fn run(shell: &Shell, args: &Args) -> Result<()> {
    ensure!(args.columns.get() >= 80 && args.rows.get() >= 24, "the smallest size is 80 by 24");
    for tool in ["tmux", "redis-server", "python3"] {
        shell.require(tool)?;
    }
    let binary = shell.levelhead(args.binary.as_deref(), "dev")?;
    let dir = tempfile::tempdir()?;
    fs::create_dir(dir.path().join("shop"))?;
    for file in ["shop.toml", "shop/app.py"] {
        fs::copy(shell.root().join("examples").join(file), dir.path().join(file))?;
    }
    let address = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?.local_addr()?;
    let shop = Shop { dir: dir.path(), binary: &binary, address };
    let frames = shop.record(args);
    let removed = shop.levelhead("down shop.toml --yes");
    let frames = frames?;
    removed?;
    for frame in &frames {
        check_private(&frame.screen.contents(), dir.path())?;
    }
    // The still shows a node halfway through its stages.
    let still = frames.iter().position(|frame| frame.screen.contents().contains("○ starting"));
    let film = Film { frames, still: still.context("no frame shows the nodes starting")? };
    let output = shell.root().join(&args.output);
    fs::write(&output, film.render())
        .with_context(|| format!("could not write {}", output.display()))?;
    Shell::print(&args.output.display().to_string())
}

/// Fails if the screen names a directory of this machine, or the machine itself.
fn check_private(text: &str, dir: &Path) -> Result<()> {
    let host = fs::read_to_string("/proc/sys/kernel/hostname")?;
    let mut words = text.split(|c: char| !c.is_alphanumeric() && !"-.".contains(c));
    ensure!(!words.any(|word| word == host.trim()), "the screen shows the host name:\n{text}");
    // The parent also finds a path that was cut short.
    let parent = format!("{}/", dir.parent().unwrap_or(dir).display());
    ensure!(!text.contains(&parent), "the screen shows a path in {parent}:\n{text}");
    Ok(())
}

/// Collects the different screens of a terminal, with the time for which each was shown.
struct Camera<'a> {
    terminal: &'a Terminal<'a>,
    frames: Vec<Frame>,
}

impl Camera<'_> {
    /// Records until the screen has `text`, and then for `pause`.
    fn shoot(&mut self, caption: &'static str, text: &str, pause: Duration) -> Result<()> {
        let mut captured_at = Instant::now();
        let mut shown_at = None;
        self.terminal.until(text, |screen| {
            let mut is_new = true;
            if let Some(previous) = self.frames.last_mut() {
                previous.length += captured_at.elapsed();
                is_new = previous.caption != caption
                    || previous.screen.contents_formatted() != screen.contents_formatted();
            }
            captured_at = Instant::now();
            if is_new {
                self.frames.push(Frame { screen: screen.clone(), caption, length: Duration::ZERO });
            }
            if screen.contents().contains(text) {
                shown_at.get_or_insert(captured_at);
            }
            shown_at.is_some_and(|start| start.elapsed() >= pause)
        })
    }
}

/// A copy of the example.
struct Shop<'a> {
    dir: &'a Path,
    binary: &'a Path,
    /// The address of the `web` service.
    address: SocketAddr,
}

impl Shop<'_> {
    fn record(&self, args: &Args) -> Result<Vec<Frame>> {
        let console = self.words("console shop.toml --color always");
        let terminal = Terminal::open(self.dir, args.columns, args.rows, &console)?;
        terminal.until("a converged run", |screen| screen.contents().contains("CONVERGED"))?;
        terminal.enter(":go web")?;
        terminal.until("nodes at rest with their usage", |screen| {
            // A request fails only if the console has exited, which the wait reports.
            drop(self.visit());
            let text = screen.contents();
            text.matches('%').count() >= 4 && !text.contains('○')
        })?;
        let mut camera = Camera { terminal: &terminal, frames: Vec::new() };
        camera.shoot("A database, a migration and three web nodes", "CONVERGED", PAUSE)?;
        terminal.press("+")?;
        camera.shoot("Press + to raise the count of web", "starts web-3", PAUSE / 2)?;
        terminal.press("+")?;
        camera.shoot("The footer shows the plan", "web-3, web-4", PAUSE)?;

        terminal.press("Enter")?;
        let caption = "Enter applies it: each new node moves through its stages";
        camera.shoot(caption, "CONVERGING", Duration::ZERO)?;
        camera.shoot(caption, "5 of 5 ready", PAUSE * 3 / 2)?;

        terminal.press("-")?;
        camera.shoot("Press - and Enter to remove one", "stops web-4", PAUSE)?;
        terminal.press("Enter")?;
        camera.shoot("Press - and Enter to remove one", "4 of 4 ready", PAUSE * 3 / 2)?;
        Ok(camera.frames)
    }

    fn visit(&self) -> io::Result<u64> {
        let mut stream = TcpStream::connect(self.address)?;
        stream.set_read_timeout(Some(Duration::from_secs(5)))?;
        stream.write_all(b"GET / HTTP/1.0\r\n\r\n")?;
        io::copy(&mut stream, &mut io::sink())
    }

    fn levelhead(&self, line: &str) -> Result<()> {
        Shell::at(self.dir).read(&Cmd::new("").args(self.words(line))).map(drop)
    }

    /// A command line for `levelhead` that keeps the user's name, settings and runs out of the image.
    fn words(&self, line: &str) -> Vec<String> {
        let home = self.dir.display();
        let mut words = vec![
            "env".to_owned(),
            "GREETING=".to_owned(),
            format!("SHOP_PORT={}", self.address.port()),
            format!("XDG_CONFIG_HOME={home}"),
            format!("XDG_STATE_HOME={home}"),
        ];
        words.extend(["USER=demo", "TZ=UTC", "LC_ALL=C.UTF-8"].map(str::to_owned));
        words.push(self.binary.display().to_string());
        words
            .extend(["--state-dir", "state"].into_iter().chain(line.split(' ')).map(str::to_owned));
        words
    }
}
