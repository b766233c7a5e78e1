//! The subcommands of `levelhead supply`. Doc comments here are help text.

use std::time::Duration;

use clap::Subcommand;
use driver_client::Offline;
use driver_controller::StartMode;
use reconciler_core::supply::ImageVerdict;
use tui_session::{
    args::flags::FileFlag,
    context::Context,
    output::{
        escape,
        exit::{Exit, Outcome},
        print,
    },
};

#[derive(Debug, Subcommand)]
pub(crate) enum SupplyVerb {
    /// Check each image against the policy, and show the evidence.
    Verify {
        #[command(flatten)]
        file: FileFlag,
    },
}

impl SupplyVerb {
    pub(crate) async fn run(self, context: &Context) -> Outcome {
        let (Self::Verify { .. }, shape) = (self, &context.loaded.shape);
        let (images, deployed) = if shape.supply().is_on() {
            let options = context.options(StartMode::Waiting, Duration::ZERO);
            Offline::open(&context.paths)?.verify_supply(&options, shape).await?
        } else {
            (Vec::new(), Vec::new())
        };
        let allowed = images.iter().chain(&deployed).all(ImageVerdict::is_allowed);
        if context.global.json {
            let all =
                serde_json::json!({"allowed": allowed, "images": images, "deployed": deployed});
            print::json(&all)?;
        } else if !shape.supply().is_on() {
            print::line("the file has no [supply] policy, so nothing was checked");
        } else if images.is_empty() && deployed.is_empty() {
            print::line("no group with nodes has an image, so nothing was checked");
        } else {
            let named = images.iter().flat_map(|it| lines(it, ""));
            named
                .chain(deployed.iter().flat_map(|it| lines(it, " (as deployed)")))
                .for_each(print::line);
        }
        Ok(if allowed { Exit::Done } else { Exit::Refused })
    }
}

/// A heading with `remark` after the group, and one line for each check.
pub(crate) fn lines(verdict: &ImageVerdict, remark: &str) -> Vec<String> {
    let result = if verdict.is_allowed() { "allowed" } else { "refused" };
    let heading = format!("{}{remark}: {result}: {}", verdict.group, escape::line(&verdict.name()));
    let checks = verdict.findings.iter().map(|finding| {
        let mark = if finding.passed { "ok" } else { "FAILED" };
        format!("  {mark:<6}  {:<15}  {}", finding.check, finding.text)
    });
    std::iter::once(heading).chain(checks).collect()
}
