//! `levelhead volume list`.

use crate::cli::{
    output::{
        exit::{Exit, Outcome},
        print,
    },
    session::context::Context,
};

pub(super) async fn run(context: &Context) -> Outcome {
    for (id, spec) in context.loaded.shape.resources() {
        if let Some(volume) = spec.as_volume() {
            print::line(format!("{}  {}  {}", id.name, volume.provider, volume.access.as_str()));
        }
    }
    Ok(Exit::Done)
}
