//! Writes the steps of a plan as canonical text.
//!
//! Plans have many similar steps, so the text shared by one attempt or one kind of step is built
//! only once.

use alloc::{collections::BTreeMap, string::String, vec::Vec};

use super::{
    key::{push_ending, push_stem},
    step::PlanStep,
};
use crate::{
    canonical::{push_list, write_object},
    effect::CommandKind,
    id::{RevisionDigest, SessionId},
};

/// The number of bytes buffered per write. Hashing is fastest on many consecutive blocks.
const PIECE_LEN: usize = 8192;

/// The number of cached templates. A group has few kinds of steps, unless its nodes all have
/// different session numbers.
const TEMPLATES_MAX: usize = 16;

/// Writes `steps`, separated by commas. `specs` maps each revision to its index in the plan.
pub(super) fn write_steps(
    steps: &[PlanStep],
    specs: &BTreeMap<RevisionDigest, u64>,
    mut write: impl FnMut(&str),
) {
    let mut templates: Vec<Template<'_>> = Vec::new();
    let (mut out, mut names) = (String::new(), Names::default());
    for steps in steps.chunk_by(|one, next| one.attempt == next.attempt && one.slot == next.slot) {
        let Some(first) = steps.first() else { continue };
        names.set(first);
        if out.len() >= PIECE_LEN {
            write(&out);
            out.clear();
        }
        for step in steps {
            if let Some(template) = templates.iter().rfind(|template| template.fits(step)) {
                template.write(&mut out, step, &names);
            } else {
                if templates.len() == TEMPLATES_MAX {
                    templates.clear();
                }
                let spec = specs.get(&step.revision).copied().unwrap_or(u64::MAX);
                templates.push(Template::write_first(&mut out, step, &names, spec));
            }
            out.push(',');
        }
    }
    out.pop();
    write(&out);
}

/// The identifiers of the current attempt.
#[derive(Default)]
struct Names {
    uuid: String,
    /// The common prefix of its step keys.
    stem: String,
}

impl Names {
    fn set(&mut self, step: &PlanStep) {
        self.uuid.clear();
        step.attempt.uuid.push(&mut self.uuid);
        self.stem.clear();
        push_stem(&mut self.stem, &step.slot, step.attempt.ordinal);
    }
}

/// The text of one kind of step, without the identifiers.
struct Template<'a> {
    first: &'a PlanStep,
    /// The text between the UUID and the key.
    middle: String,
    /// The text after the key's prefix.
    end: String,
}

/// The fields of a step that its template contains.
fn kind(step: &PlanStep) -> impl Eq {
    let PlanStep {
        slot: _,
        attempt: _,
        after: _,
        action,
        repeat,
        requires,
        brings,
        timeout,
        inverse,
        revision,
        session,
    } = step;
    (action, repeat, requires, brings, timeout, inverse, session, revision)
}

impl<'a> Template<'a> {
    fn fits(&self, step: &PlanStep) -> bool {
        kind(self.first) == kind(step)
    }

    /// Writes the step in full, and keeps the shared text as a template.
    fn write_first(out: &mut String, step: &'a PlanStep, names: &Names, spec: u64) -> Self {
        let (mut middle, mut end) = (0..0, 0);
        write_object(out, |members| {
            members.list("after", &step.after, |out, key| key.push(out));
            members.plain("attempt", |out| {
                out.push_str(&names.uuid);
                middle.start = out.len();
            });
            members.plain("brings", |out| step.brings.push(out));
            members.text_if_any("inverse", step.inverse.map(CommandKind::as_str));
            members.plain("key", |out| {
                middle.end = out.len();
                out.push_str(&names.stem);
                end = out.len();
                push_ending(out, step.action, step.repeat);
            });
            members.plain("requires", |out| step.requires.push(out));
            members.num_if_any("session", step.session.map(SessionId::get));
            members.num("spec", spec);
            members.num("timeout-ms", step.timeout.get());
        });
        let [middle, end] =
            [middle, end..out.len()].map(|at| out.get(at).unwrap_or_default().into());
        Self { first: step, middle, end }
    }

    fn write(&self, out: &mut String, step: &PlanStep, names: &Names) {
        out.push_str("{\"after\":");
        push_list(out, &step.after, |out, key| {
            if key.slot == step.slot && key.ordinal == step.attempt.ordinal {
                out.push_str(&names.stem);
                push_ending(out, key.action, key.repeat);
            } else {
                key.push(out);
            }
        });
        out.push_str(",\"attempt\":\"");
        out.push_str(&names.uuid);
        out.push_str(&self.middle);
        out.push_str(&names.stem);
        out.push_str(&self.end);
    }
}
