//! Supplies the console with the text of its reports.

use driver_protocol::{query, status::Features};
use tui_inspect::support;
use tui_model::model::external::{Finished, Report};
use tui_session::{
    context::Context,
    output::{exit::Failure, features, print, resource_text},
};

use super::link::Link;
use crate::commands::{image, maintenance, supply};

pub(super) async fn read(
    context: &Context,
    link: &Link,
    report: Report,
) -> Result<Finished, Failure> {
    let (title, lines) = match report {
        Report::Info => ("Optional features", info(link).await?),
        Report::Images => ("Images", images(context, link).await?),
        Report::Maintenance => ("Maintenance windows", windows(context, link).await?),
        Report::Metrics => {
            ("Metrics", link.query(query::Metrics).await?.lines().map(str::to_owned).collect())
        }
        Report::Supply => {
            ("Supply chain: the driver's last checks", verdicts(context, link).await?)
        }
        Report::Support => ("Support bundle: a preview", Box::pin(bundle(context, link)).await?),
    };
    Ok(Finished::Report { title: title.to_owned(), lines })
}

async fn info(link: &Link) -> Result<Vec<String>, Failure> {
    let status = link.query(query::Status).await?;
    let lines = features::lines(&status.features).chain(resource_text::remarks(&status.resources));
    let mut lines = or(lines.collect(), "none is in use");
    let more =
        "See also :history, :jobs, :image, :maintenance, :metrics, :supply, :support and :trace.";
    lines.extend([String::new(), more.to_owned()]);
    Ok(lines)
}

async fn images(context: &Context, link: &Link) -> Result<Vec<String>, Failure> {
    let view = link.query(query::Images).await?;
    let table = if view.images.is_empty() { Vec::new() } else { image::lines(&view) };
    let gaps = view.unlisted.iter().map(|why| format!("the list is incomplete: {why}"));
    let lines = or(table.into_iter().chain(gaps).collect(), "the run has no images");
    let prune = view.unused().next().map(|_| ("To remove the unused ones", "image prune"));
    Ok(with_command(context, lines, prune))
}

async fn windows(context: &Context, link: &Link) -> Result<Vec<String>, Failure> {
    let view = link.query(query::Maintenance).await?;
    let lines = maintenance::lines(view.as_ref());
    let deferred = view.and_then(|it| it.deferred).filter(|it| !it.cancelled);
    Ok(with_command(context, lines, deferred.map(|_| ("To cancel it", "maintenance cancel"))))
}

async fn verdicts(context: &Context, link: &Link) -> Result<Vec<String>, Failure> {
    let lines =
        link.query(query::Supply).await?.iter().flat_map(|it| supply::lines(it, "")).collect();
    let lines = or(lines, "the driver has checked no image");
    let verify =
        context.remote.is_none().then_some(("For a separate, current check", "supply verify"));
    Ok(with_command(context, lines, verify))
}

async fn bundle(context: &Context, link: &Link) -> Result<Vec<String>, Failure> {
    let made =
        Features { support_bundles: link.query(query::Bundles).await?, ..Features::default() };
    let mut lines: Vec<_> = features::lines(&made).collect();
    lines.extend((!lines.is_empty()).then(String::new));
    if context.remote.is_some() {
        lines.push("A bundle can be previewed and made only on the driver's machine.".to_owned());
        return Ok(lines);
    }
    // A warning about the file would be printed over the screen.
    let _muted = print::mute();
    let run = support::Run::find(&context.global, &context.catalogue, &context.file)?;
    lines.extend(Box::pin(support::preview(&run)).await);
    Ok(with_command(context, lines, Some(("To write it", "support create bundle.tar.gz"))))
}

fn or(lines: Vec<String>, empty: &str) -> Vec<String> {
    if lines.is_empty() { vec![empty.to_owned()] } else { lines }
}

/// Adds a purpose and its command, if there is one.
fn with_command(
    context: &Context,
    mut lines: Vec<String>,
    next: Option<(&str, &str)>,
) -> Vec<String> {
    if let Some((purpose, words)) = next {
        lines.extend([String::new(), format!("{purpose}, run `{}`.", context.command(words))]);
    }
    lines
}
