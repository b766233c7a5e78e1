//! Injects a scenario's faults into providers, workloads, the clock and the disk.

use executor_plugin::ProbeCall;
use reconciler_core::{
    desired::ProbeKind,
    id::{Fence, Uuid},
    observed::{ProbeAnswer, ProviderMetadata},
    redact::Redacted,
};

use super::{
    config::{RENTED, WRONG_PROBE},
    images::image,
    resources::{Origin, ProbeFault, Resource},
};
use crate::{
    bugs::defects::Defect,
    invariants::truth,
    scenario::{fleet::PROVIDER_NAMES, model::Input, rng::Rng, script::Action},
    simulation::Simulation,
};

pub(crate) fn inject(sim: &mut Simulation, input: &Input) {
    match input {
        Input::Fault(kind, effect_fault) => {
            sim.resources.effect_faults.push((*kind, *effect_fault));
        }
        Input::Listing(provider, listing_fault) => {
            sim.resources.listing_faults.push_back((provider.clone(), *listing_fault));
        }
        Input::BlindLook => sim.resources.failing_inspections += 1,
        Input::Exit(slot, code) => {
            for id in sim.resources.of_slot(slot) {
                sim.exit(&id, *code);
            }
        }
        Input::Ill(slot, length) | Input::Mute(slot, length) => {
            let until = sim.now().saturating_add(*length);
            let fault = ProbeFault { until, mute: matches!(input, Input::Mute(..)) };
            sim.resources.probe_faults.insert(slot.clone(), fault);
        }
        Input::Vanish(slot) => vanish(sim, slot),
        Input::Foreign(group, index) => foreign(sim, group, *index),
        Input::Clock(length) => {
            sim.skew = sim.skew.saturating_add(*length);
            sim.history.jumped = true;
        }
        Input::SlowDisk(length) => sim.slow_write = Some(*length),
        Input::FullDisk => super::store::fill_disk(sim),
        Input::Scale(..)
        | Input::Revise(..)
        | Input::Restart(..)
        | Input::Stop(..)
        | Input::Start(..)
        | Input::Pause(..)
        | Input::Resume(..)
        | Input::Rollback(..)
        | Input::Release(..)
        | Input::Crash(..)
        | Input::Stall(..)
        | Input::Takeover(..)
        | Input::Quit(..)
        | Input::File(..)
        | Input::BadFile => {}
    }
    sim.record_activity();
}

fn foreign(sim: &mut Simulation, group: &str, index: u32) {
    let Ok(slot) = format!("{group}-{index}").parse() else { return };
    let mut rng = Rng::new(sim.seed, ("foreign", group, index));
    let bytes: Vec<u8> = (0..16).map(|_| u8::try_from(rng.below(256)).unwrap_or(0)).collect();
    let bytes = <[u8; 16]>::try_from(bytes).unwrap_or_default();
    let providers = if sim.config.is_some() { ["strict", RENTED] } else { PROVIDER_NAMES };
    let resource = Resource {
        provider: (*rng.pick(&providers)).to_owned(),
        slot,
        attempt: Uuid::from_bytes(bytes),
        fence: Fence::new(0),
        revision: None,
        session: None,
        exit: None,
        visible_at: 0,
        origin: Origin::Foreign,
        is_stopped: false,
        evictions: 0,
        evicted_at: None,
        healing: None,
        handle: ProviderMetadata::default(),
    };
    sim.resources.leases.insert(format!("foreign-{group}-{index}"), resource);
}

fn vanish(sim: &mut Simulation, slot: &str) {
    sim.attachments.vanish(slot);
    for id in sim.resources.of_slot(slot) {
        if let Some(resource) = sim.resources.leases.remove(&id) {
            sim.history.causes.insert(resource.attempt);
        }
    }
}

fn lose_power(sim: &mut Simulation, slot: &str) {
    vanish(sim, slot);
    if let Some((id, lease)) = sim.resources.removed.remove(slot) {
        let returned = Resource { origin: Origin::Returned, session: None, ..lease };
        sim.resources.leases.insert(id, returned);
    }
}

fn evict(sim: &mut Simulation, slot: &str) {
    let now = sim.now();
    for lease in sim.resources.leases.values_mut() {
        if lease.slot.to_string() == slot && lease.runs() {
            lease.evictions += 1;
            lease.evicted_at = Some(now);
            *sim.truth.host_restarts.entry(lease.attempt).or_default() += 1;
        }
    }
}

/// Applies an action of a script.
pub(crate) fn act(sim: &mut Simulation, action: &Action) {
    match action {
        Action::HostDown(host) => {
            sim.resources.down.insert(host.clone());
            truth::cut_off(sim, host);
        }
        Action::PowerLoss(slot) => lose_power(sim, slot),
        Action::Evict(slot) => evict(sim, slot),
        Action::Load(load) => sim.truth.loads.push((sim.wall(), *load)),
        Action::HostUp(host) => super::hosts::come_back(sim, host),
        Action::GatewayCutOff(host, length) => {
            sim.site.cut_off_until.insert(host.clone(), sim.now().saturating_add(*length));
        }
        Action::GatewayLost(host) => super::gateways::lose(sim, host),
        Action::AuthorityRefuses(length) => {
            sim.certificates.refusing_until = sim.now().saturating_add(*length);
        }
        Action::AuthorityDefers(length) => {
            sim.certificates.deferring_until = sim.now().saturating_add(*length);
        }
        Action::AuthorityRevokes => super::authority::revoke(sim),
        Action::Outage(length) => {
            let now = sim.now();
            sim.site.traffic.outages.push(now..now.saturating_add(*length));
        }
        Action::GpusIdle(is_idle) => super::training::set_gpus(sim, *is_idle),
        Action::CopyJournal => super::recovery::copy_journal(sim),
        Action::LoseServer => super::recovery::lose_server(sim),
        Action::DeleteClaim => sim.attachments.data.claim_deleted_at = Some(sim.wall()),
        Action::CodeMissing(is_missing) => sim.recovery.lacks_code = *is_missing,
        Action::Revoke(revision) => drop(sim.resources.revoked.insert(image(*revision))),
        Action::Approve(revision) => drop(sim.resources.revoked.remove(&image(*revision))),
        Action::MachinesFail(call, length) => {
            let until = sim.now().saturating_add(*length);
            sim.machines.failing_until.insert(*call, until);
        }
        Action::Edit(name, revision) => sim.edit_config(|config| config.revise(name, *revision)),
        Action::WrongProbe(is_wrong) => {
            sim.edit_config(|config| config.has_wrong_probe = *is_wrong);
        }
        Action::Flaws(flaws) => sim.edit_config(|config| config.flaws.clone_from(flaws)),
        Action::Allow(allowed) => sim.truth.refusals.allowed = *allowed,
        Action::RotateSecret => sim.secret.rotate(),
        Action::GpuTaken(is_taken) => sim.truth.training.gpu_taken_at = is_taken.then(|| sim.now()),
        Action::Command(command) => return sim.command(command.clone()),
    }
    sim.record_activity();
}

/// Answers a probe of a driver, which began when the clock had the offset `skew`.
pub(crate) fn answer(
    sim: &mut Simulation,
    process: usize,
    call: &ProbeCall,
    skew: i64,
) -> ProbeAnswer {
    let attempt = call.request.attempt.uuid;
    let resource = sim.resources.of_attempt(attempt);
    let runs = resource.is_some_and(|it| it.runs() && !sim.resources.is_down(it.host()));
    let (now, faults) = (sim.now(), &sim.resources.probe_faults);
    let fault = (!faults.is_empty()).then(|| faults.get(&call.request.slot.to_string())).flatten();
    let why = || Redacted::new("injected by the scenario");

    // A cluster goes on with the probe that it was given.
    let healing = resource.and_then(|lease| lease.healing);
    let is_wrong = call.argv == [WRONG_PROBE] || healing.is_some_and(|terms| terms.has_wrong_probe);
    let is_unready = is_wrong || resource.is_some_and(|lease| lease.unready_for(now).is_some());

    let answer = match fault.filter(|fault| runs && fault.until > now) {
        None if runs && is_unready && call.kind == ProbeKind::Readiness => {
            ProbeAnswer::Failed(why())
        }
        None if runs => ProbeAnswer::Passed,
        None => ProbeAnswer::Unknown(why()),
        Some(fault) if fault.mute => ProbeAnswer::Unknown(why()),
        Some(_) => {
            if call.kind != ProbeKind::Readiness {
                sim.history.causes.insert(attempt);
            }
            ProbeAnswer::Failed(why())
        }
    };
    if answer == ProbeAnswer::Passed {
        sim.history.answers.passed.insert((process, attempt, call.kind), now);
    }
    if call.kind == ProbeKind::Readiness {
        // A driver ignores the failure of a probe that spans a suspend, as it may be a false timeout.
        let is_ignored = sim.skew > skew && matches!(answer, ProbeAnswer::Failed(_));
        let counted = if is_ignored { &ProbeAnswer::Unknown(why()) } else { &answer };
        sim.truth.probed(attempt, (process, now), counted);
    }
    if sim.defect == Some(Defect::ProbeFaked) { ProbeAnswer::Passed } else { answer }
}
