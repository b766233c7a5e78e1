//! Finds the registry digests of an image, since the engine's id is usually not one.

use std::time::{Duration, Instant};

use executor_docker_engine::{Engine, error::Problem};
use executor_kit::registry::{client, reference::Reference};
use executor_plugin::ImageRequest;
use reconciler_model::effect::EffectFailure;

const TIMEOUT: Duration = Duration::from_secs(10);

/// The digests under which the image `id` came from the repository of `image`. Without an id, the
/// digest that a pull would get.
pub(crate) async fn digests(
    engine: &Engine,
    image: &str,
    id: Option<&str>,
) -> Result<Vec<String>, EffectFailure> {
    let wanted = Reference::parse(image);
    let Some(id) = id else {
        let found = client::digest(&wanted).await;
        return found.map(|digest| vec![digest]).map_err(|why| ImageRequest::unlocked(image, &why));
    };
    let found = engine.inspect_image(id, Instant::now() + TIMEOUT).await;
    let names = found.map_err(|error| Problem::from(error).failure())?.repo_digests;
    let own = |name: &String| {
        let known = Reference::parse(name);
        let is_same = known.host == wanted.host && known.repository == wanted.repository;
        known.digest.filter(|_| is_same).map(str::to_owned)
    };
    Ok(names.iter().flatten().filter_map(own).collect())
}
