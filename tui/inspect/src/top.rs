//! `levelhead top`: shows the CPU, memory, restarts and uptime of groups and nodes.

use std::{
    cmp::Reverse,
    io::{self, IsTerminal as _},
    time::Duration,
};

use driver_protocol::{UsageView, query};
use tui_session::{
    args::{flags::FileFlag, selection::Selection, values::duration},
    context::Context,
    output::{
        escape,
        exit::{Exit, Failure, Outcome},
        print, style,
    },
    signals::{StopSignals, exit_of},
};
use tui_text::usage_text;

#[derive(Debug, clap::Args)]
pub struct Top {
    #[command(flatten)]
    selection: Selection,
    /// Print once and exit. This is the default with --json, or if stdout is not a terminal.
    #[arg(long, visible_alias = "no-stream", conflicts_with = "interval")]
    once: bool,
    /// Refresh this often, also without a terminal. The default on a terminal is 2s.
    #[arg(long, value_name = "TIME", value_parser = interval)]
    interval: Option<Duration>,
    /// The order of the rows.
    #[arg(long, value_name = "COLUMN", default_value = "name")]
    sort: Order,
    #[command(flatten)]
    file: FileFlag,
}

#[derive(Clone, Copy, Debug, clap::ValueEnum)]
enum Order {
    Name,
    Cpu,
    Memory,
    Restarts,
}

fn interval(text: &str) -> Result<Duration, String> {
    let long_enough = |interval: &Duration| *interval >= Duration::from_secs(1);
    Some(duration(text)?).filter(long_enough).ok_or_else(|| "the minimum is 1s".to_owned())
}

/// Prints the usage once, or repeatedly until interrupted.
pub async fn run(context: &Context, args: &Top) -> Outcome {
    let is_capable = std::env::var_os("TERM").is_some_and(|term| term != "dumb");
    let redraws = io::stdout().is_terminal() && is_capable && !context.global.json && !args.once;
    let interval = args.interval.or(redraws.then_some(Duration::from_secs(2)));
    let mut stops = StopSignals::listen()?;
    let show = async {
        let mut is_first = true;
        loop {
            let mut view = read(context).await?;
            // A group that is removed later only disappears from the table.
            if is_first {
                let declared = context.loaded.shape.groups().map(|it| &it.group);
                let groups = view.groups.iter().map(|it| &it.group).chain(declared);
                args.selection.check_among(groups, |slot| view.node(slot).is_some())?;
            }
            view.groups.retain(|it| args.selection.has(it.group.as_str()));
            view.nodes.retain(|it| args.selection.has(&it.slot.to_string()));
            let notes = notes(context, &view, context.is_driven()?);
            if redraws {
                redraw(&notes, &tables(&view, args.sort), is_first);
            } else if context.global.json {
                print::json(&view)?;
            } else {
                notes.iter().for_each(print::note);
                tables(&view, args.sort).iter().for_each(print::line);
                interval.inspect(|_| print::line(""));
            }
            let Some(interval) = interval.filter(|_| !print::is_stdout_closed()) else {
                return Ok(Exit::Done);
            };
            is_first = false;
            tokio::time::sleep(interval).await;
        }
    };
    tokio::select! {
        outcome = Box::pin(show) => outcome,
        reason = stops.requested() => Ok(exit_of(reason)),
    }
}

async fn read(context: &Context) -> Result<UsageView, Failure> {
    context.try_query(query::Usage).await?.map_err(|_no_route| {
        let failure = Failure::new(Exit::Invalid, "the driver is too old to report usage");
        failure.hint("restart the driver with this version of Levelhead")
    })
}

fn notes(context: &Context, view: &UsageView, is_driven: bool) -> Vec<String> {
    let missing = view.unavailable.iter();
    let missing = missing.map(|(name, why)| format!("no CPU or memory from `{name}`: {why}"));
    let unsupervised = !is_driven && !view.nodes.is_empty();
    unsupervised.then(|| no_driver_note(context).to_owned()).into_iter().chain(missing).collect()
}

fn no_driver_note(context: &Context) -> &'static str {
    if context.is_supervised().unwrap_or(false) {
        "the leader is on another machine; use --attach for its view"
    } else {
        "no driver is running; the nodes are not supervised"
    }
}

/// A group or a node.
struct Row {
    name: String,
    running: String,
    cpu: Option<f64>,
    memory: Option<u64>,
    /// The utilization and the memory of its GPUs.
    gpu: (Option<f64>, Option<u64>),
    restarts: u64,
    uptime: Option<u64>,
    pid: Option<u32>,
}

/// The rows of the two tables, each with its title.
fn rows(view: &UsageView) -> [(&'static str, Vec<Row>); 2] {
    let groups = view.groups.iter().map(|it| Row {
        name: it.group.to_string(),
        running: format!("{}/{}", it.running, it.nodes),
        cpu: it.cpu_percent,
        memory: it.memory_bytes,
        gpu: (it.gpu_percent, it.gpu_memory_bytes),
        restarts: it.restarts,
        uptime: it.uptime_ms,
        pid: None,
    });
    let nodes = view.nodes.iter().map(|it| Row {
        name: it.slot.to_string(),
        running: match (it.unreachable, it.uptime_ms) {
            (true, _) => "unknown",
            (_, Some(_)) => "yes",
            (_, None) => "no",
        }
        .to_owned(),
        cpu: it.cpu_percent,
        memory: it.memory_bytes,
        gpu: (it.gpu_percent, it.gpu_memory_bytes),
        restarts: it.restarts,
        uptime: it.uptime_ms,
        pid: it.pid,
    });
    [("GROUP", groups.collect()), ("NODE", nodes.collect())]
}

fn tables(view: &UsageView, order: Order) -> Vec<String> {
    let tables = rows(view);
    let has_gpus = tables.iter().flat_map(|(_, rows)| rows).any(|row| row.gpu != (None, None));
    let names = tables.iter().flat_map(|(_, rows)| rows).map(|row| row.name.len());
    let Some(width) = names.max().map(|longest| longest.max("GROUP".len())) else {
        return vec!["there are no nodes".to_owned()];
    };
    let line = |[name, running, cpu, memory, gpu, vram, restarts, uptime]: [&str; 8]| {
        let gpu = if has_gpus { format!("  {gpu:>6}  {vram:>7}") } else { String::new() };
        format!(
            "{name:<width$}  {running:>7}  {cpu:>6}  {memory:>7}{gpu}  {restarts:>8}  {uptime:>7}"
        )
    };
    let mut lines = Vec::new();
    for (title, mut rows) in tables.into_iter().filter(|(_, rows)| !rows.is_empty()) {
        match order {
            Order::Name => {}
            Order::Cpu => {
                rows.sort_by(|a, b| b.cpu.unwrap_or(-1.0).total_cmp(&a.cpu.unwrap_or(-1.0)));
            }
            Order::Memory => rows.sort_by_key(|row| Reverse(row.memory)),
            Order::Restarts => rows.sort_by_key(|row| Reverse(row.restarts)),
        }
        lines.extend((!lines.is_empty()).then(String::new));
        let has_pids = rows.iter().any(|row| row.pid.is_some());
        let last = |pid: &str| if has_pids { format!("  {pid:>7}") } else { String::new() };
        let titles = [title, "RUNNING", "CPU", "MEMORY", "GPU", "VRAM", "RESTARTS", "UPTIME"];
        lines.push(line(titles) + &last("PID"));
        lines.extend(rows.iter().map(|row| {
            let (cpu, memory) = (usage_text::cpu(row.cpu), usage_text::memory(row.memory));
            let uptime = row.uptime.map_or_else(|| "-".to_owned(), style::length);
            let (gpu, vram) = (usage_text::cpu(row.gpu.0), usage_text::memory(row.gpu.1));
            let restarts = row.restarts.to_string();
            let pid = row.pid.map_or_else(|| "-".to_owned(), |pid| pid.to_string());
            line([&row.name, &row.running, &cpu, &memory, &gpu, &vram, &restarts, &uptime])
                + &last(&pid)
        }));
    }
    lines
}

/// Overwrites the screen with as many lines as fit, so that it neither flickers nor scrolls.
fn redraw(notes: &[String], table: &[String], is_first: bool) {
    let size = rustix::termios::tcgetwinsize(io::stdout()).ok().filter(|size| size.ws_row > 0);
    let (width, height) = size.map_or((80, 24), |size| (size.ws_col.into(), size.ws_row.into()));
    let mut lines = [notes, table].concat();
    // The cursor takes the last row.
    if lines.len() >= height {
        let hidden = lines.split_off(usize::saturating_sub(height, 2)).len();
        lines.push(format!("{hidden} more rows; see --sort and --once"));
    }
    // Scrolling first moves what was on the screen into the scrollback.
    let mut frame = if is_first { "\n".repeat(height) } else { String::new() } + "\x1b[H";
    for line in &lines {
        frame.extend(escape::line(line).chars().take(usize::saturating_sub(width, 1)));
        frame.push_str("\x1b[K\n");
    }
    print::raw((frame + "\x1b[J").as_bytes());
}
