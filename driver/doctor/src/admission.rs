//! Chooses the nodes of a test, and checks them against the guardrails and the budget.

use std::time::Duration;

use driver_backend::options::Options;
use driver_mailbox::doctor::TestRequest;
use driver_protocol::{Refusal, RefusalCode, RefusalKind, refusal::refuse};
use executor_kit::conformance::{self, SuiteOptions};
use executor_plugin::ProviderFactory;
use reconciler_core::{
    cost::{Ledger, Money, Rate},
    desired::{ClusterShape, GuardedAction, Timeouts},
    observed::ClusterState,
};

use crate::{record::Record, task::Setup};

/// The run whose limits a test must keep.
pub struct LiveRun<'a> {
    pub shape: &'a ClusterShape,
    pub cluster: &'a ClusterState,
    pub ledger: &'a Ledger,
}

pub(crate) fn admit(
    options: &Options,
    run: &LiveRun<'_>,
    request: &TestRequest,
    record: &Record,
) -> Result<Setup, Refusal> {
    let mut setup = Setup::new(options, record.clone())
        .map_err(|error| refuse(RefusalKind::Invalid, error.to_string()))?;
    fit_to_file(&mut setup.suite, request, &*setup.factory);
    check_guardrails(run.shape, &request.file)?;
    let spending = Spending {
        per_hour: Rate::committed(run.cluster),
        has_reached_total: run.shape.budget().expiry.exhausted_at.is_some()
            || run.ledger.is_spent(&request.file, record.started_at),
    };
    check_budget(&setup.suite, request, &*setup.factory, &spending)?;
    Ok(setup)
}

/// Makes the test nodes like those of the groups that use the provider.
fn fit_to_file(suite: &mut SuiteOptions, request: &TestRequest, factory: &dyn ProviderFactory) {
    let TestRequest { id, provider, declaration, file, .. } = request;
    let placement = &file.run_settings().placement;
    let groups: Vec<_> = file
        .groups()
        .filter(|group| placement.providers_of(&group.group, &group.spec).contains(provider))
        .collect();
    if let Some(boot_time) = factory.boot_time(&declaration.options) {
        suite.bound += boot_time;
    } else if factory.runs_on_hosts(&declaration.options) {
        // A machine may take as long to boot and receive the binary as it may for a group.
        let longest = groups.iter().map(|group| group.policy.timeouts.endpoint).max();
        let timeout = longest.unwrap_or_else(|| Timeouts::default().endpoint);
        suite.bound += Duration::from_millis(timeout.get());
    }
    // A group's table for this kind of provider says which machines may be rented.
    let kind = &declaration.kind;
    if factory.rents_machines(&declaration.options)
        && let Some(example) =
            groups.iter().find(|group| group.spec.provider_settings(kind).next().is_some())
    {
        suite.shape = example.spec.shape.clone();
        suite.shape.labels.retain(|name, _| name.contains(&format!(".for.{kind}.")));
    }
    suite.shape.image = groups.iter().find_map(|group| group.spec.shape.image.clone());
    if suite.shape.image.is_some() {
        // Use a new revision each time, so that an earlier test has not locked the image.
        suite.shape.labels.insert("trial".to_owned(), id.to_string());
    }
}

/// Test nodes are in no group, and nothing may keep them from being destroyed. So only a guardrail
/// that denies `create` for the whole run applies.
fn check_guardrails(live: &ClusterShape, file: &ClusterShape) -> Result<(), Refusal> {
    for guardrail in live.guardrails().iter().chain(file.guardrails()) {
        if guardrail.group.is_none() && guardrail.deny.contains(&GuardedAction::Create) {
            let text = format!("a guardrail forbids creating test nodes: {}", guardrail.reason);
            let hint = "first apply a config file that only relaxes the guardrail";
            return Err(forbidden(RefusalCode::Guardrail, text, hint));
        }
    }
    Ok(())
}

/// The run's share of the budget.
struct Spending {
    per_hour: Money,
    has_reached_total: bool,
}

fn check_budget(
    suite: &SuiteOptions,
    request: &TestRequest,
    factory: &dyn ProviderFactory,
    spending: &Spending,
) -> Result<(), Refusal> {
    let options = &request.declaration.options;
    let price = factory.max_price(options, &conformance::node_spec(suite, &suite.stays));
    if !factory.rents_machines(options) || price == Some(Money::ZERO) {
        return Ok(());
    }
    if spending.has_reached_total {
        let text = "the test rents machines, and the run has reached max_total".to_owned();
        return Err(forbidden(RefusalCode::Expired, text, "levelhead budget status"));
    }
    let Some(limit) = request.file.budget().max_per_hour else { return Ok(()) };
    let Some(price) = price else {
        let text = format!("max_per_hour needs a max_price at provider `{}`", request.provider);
        return Err(forbidden(RefusalCode::OverBudget, text, "set `max_price` in the file"));
    };
    let total = spending.per_hour.plus(price).plus(price);
    if total > limit {
        let text = format!(
            "the test rents two machines for up to {price}/h each, so the run could cost \
             {total}/h, which exceeds max_per_hour of {limit}"
        );
        let hint = "raise `budget.max_per_hour` or lower `max_price` in the file";
        return Err(forbidden(RefusalCode::OverBudget, text, hint));
    }
    Ok(())
}

fn forbidden(code: RefusalCode, text: String, hint: &str) -> Refusal {
    refuse(RefusalKind::Forbidden, text).with_code(code).with_hint(hint)
}
