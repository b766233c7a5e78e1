//! `levelhead image list`.

use driver_protocol::{ImageView, ImagesView, query};
use reconciler_core::image::Kept;
use tui_session::{
    context::Context,
    output::{
        exit::{Exit, Failure, Outcome},
        print,
        table::table,
    },
};
use tui_volume::volume::size;

/// The most users in a row of the table.
const USERS_SHOWN: usize = 3;

pub(super) async fn run(context: &Context) -> Outcome {
    let view = read(context).await?;
    if context.global.json {
        print::json(&view)?;
    } else if !view.images.is_empty() {
        lines(&view).into_iter().for_each(print::line);
        if view.images.iter().any(|image| image.kept == Some(Kept::Backend)) {
            print::note("a backend that owns its images reports no sizes, and removes them itself");
        }
        if view.unused().next().is_some() {
            print::note(format!("next: {}", context.command("image prune")));
        }
    } else if view.unlisted.is_empty() {
        print::note("the run has no images");
    }
    Ok(Exit::Done)
}

/// Lists the images, and warns of the engines that are missing from the list.
pub(super) async fn read(context: &Context) -> Result<ImagesView, Failure> {
    let view = context.query(query::Images).await?;
    for why in &view.unlisted {
        print::note(format!("warning: the list is incomplete: {why}"));
    }
    Ok(view)
}

pub(crate) fn lines(view: &ImagesView) -> Vec<String> {
    table("PROVIDER IMAGE ID SIZE USERS PRUNE", view.images.iter().map(row))
}

pub(super) fn size_of_image(image: &ImageView) -> String {
    image.stored.bytes.map_or_else(|| "-".to_owned(), size)
}

fn row(image: &ImageView) -> Vec<String> {
    let mut users: Vec<String> = image.leases.iter().map(ToString::to_string).collect();
    users.dedup();
    if users.is_empty() {
        users.clone_from(&image.stored.references);
    }
    if users.len() > USERS_SHOWN {
        let more = users.split_off(USERS_SHOWN).len();
        users.push(format!("{more} more"));
    }
    vec![
        image.place(),
        shortened(image.name()),
        image.short_id(),
        size_of_image(image),
        if users.is_empty() { "-".to_owned() } else { users.join(", ") },
        image.kept.map_or_else(|| "yes".to_owned(), |why| format!("no: {why}")),
    ]
}

/// A name with at most twelve digits of its digest.
pub(super) fn shortened(name: &str) -> String {
    let parts = name.split_once('@');
    parts.map_or_else(|| name.to_owned(), |(name, digest)| format!("{name}@{digest:.19}"))
}
