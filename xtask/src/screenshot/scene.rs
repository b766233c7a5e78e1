//! Runs the console on the shop example, and captures it in the middle of an update.

use std::{
    fs,
    io::{self, Write as _},
    net::{Ipv4Addr, SocketAddr, TcpListener, TcpStream},
    num::NonZero,
    path::{Path, PathBuf},
    time::Duration,
};

use anyhow::{Context, Result, ensure};

use super::{svg, terminal::Terminal};
use crate::shell::{Cmd, Shell};

#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    /// The levelhead binary to run [default: a new debug build]
    #[arg(long, value_name = "PATH")]
    binary: Option<PathBuf>,
    /// Width of the terminal, at least 80
    #[arg(long, default_value = "120")]
    columns: NonZero<u16>,
    /// Height of the terminal, at least 24
    #[arg(long, default_value = "36")]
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
    let screen = shop.capture(args);
    let removed = shop.levelhead("down shop.toml --yes");
    let screen = screen?;
    removed?;
    check_private(&screen.contents(), dir.path())?;
    let output = shell.root().join(&args.output);
    fs::write(&output, svg::render(&screen))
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

/// A copy of the example.
struct Shop<'a> {
    dir: &'a Path,
    binary: &'a Path,
    /// The address of the `web` service.
    address: SocketAddr,
}

impl Shop<'_> {
    fn capture(&self, args: &Args) -> Result<vt100::Screen> {
        let console = self.words("console shop.toml --pace 150ms --color always");
        let terminal = Terminal::open(self.dir, args.columns, args.rows, &console)?;
        terminal.until("a converged run", |text| text.contains("CONVERGED"), || ())?;
        terminal.enter(":go web")?;
        // A request fails only if the console has exited, which the wait reports.
        let visit = || drop(self.visit());
        let is_at_rest = |text: &str| text.matches('%').count() >= 5 && !text.contains('●');
        terminal.until("nodes at rest with their usage", is_at_rest, visit)?;
        // The driver reloads the file. The ribbon of the fourth node shows every stage.
        let (file, edited) = (self.dir.join("shop.toml"), self.dir.join("edited"));
        let text = fs::read_to_string(&file)?;
        fs::write(&edited, text.replace("count = 3", "count = 4").replace("Welcome", "Hello"))?;
        fs::rename(edited, file)?;
        terminal.until("an update", |text| text.contains("█░") && text.contains("◉─○"), visit)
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
