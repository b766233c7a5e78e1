//! The supply-chain part of `levelhead status`.

use reconciler_core::supply::ImageVerdict;

use crate::cli::{output::exit::Failure, session::context::Context};

/// The verdicts of the run's driver, if it has one.
pub(crate) async fn read(context: &Context) -> Result<Vec<ImageVerdict>, Failure> {
    let verdicts = context.query_driver(async |link| link.supply().await).await?;
    Ok(verdicts.transpose()?.unwrap_or_default())
}

pub(crate) fn remark(verdicts: &[ImageVerdict]) -> Option<String> {
    let (all, allowed) = (verdicts.len(), verdicts.iter().filter(|it| it.is_allowed()).count());
    (all > 0).then(|| format!("supply: {allowed} of {all} images passed their last check"))
}
