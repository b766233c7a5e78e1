//! The steps of a plan as canonical text. There are many and they are much alike: what the steps of one attempt have
//! in common is put together once, and so is what those of one kind have.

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

/// Bytes that are handed on at once: a digest is quickest over many blocks in a row.
const PIECE_LEN: usize = 8192;

/// How many frames are kept: a group has few kinds of steps, unless each of its nodes is in a session of its own.
const FRAMES_MAX: usize = 16;

/// Writes `steps` with commas between them; `specs` has the place of each revision in the plan.
pub(super) fn write_steps(
    steps: &[PlanStep],
    specs: &BTreeMap<RevisionDigest, u64>,
    mut write: impl FnMut(&str),
) {
    let mut frames: Vec<Frame<'_>> = Vec::new();
    let (mut out, mut names) = (String::new(), Names::default());
    for steps in steps.chunk_by(|one, next| one.attempt == next.attempt && one.slot == next.slot) {
        let Some(first) = steps.first() else { continue };
        names.turn_to(first);
        if out.len() >= PIECE_LEN {
            write(&out);
            out.clear();
        }
        for step in steps {
            if let Some(frame) = frames.iter().rfind(|frame| frame.fits(step)) {
                frame.write(&mut out, step, &names);
            } else {
                if frames.len() == FRAMES_MAX {
                    frames.clear();
                }
                let spec = specs.get(&step.revision).copied().unwrap_or(u64::MAX);
                frames.push(Frame::write_first(&mut out, step, &names, spec));
            }
            out.push(',');
        }
    }
    out.pop();
    write(&out);
}

/// What an attempt is called.
#[derive(Default)]
struct Names {
    uuid: String,
    /// What the keys of its steps begin with.
    stem: String,
}

impl Names {
    fn turn_to(&mut self, step: &PlanStep) {
        self.uuid.clear();
        step.attempt.uuid.push(&mut self.uuid);
        self.stem.clear();
        push_stem(&mut self.stem, &step.slot, step.attempt.ordinal);
    }
}

/// The text of one kind of step around its names.
struct Frame<'a> {
    first: &'a PlanStep,
    /// Between the UUID and the key.
    middle: String,
    /// Behind the stem of the key.
    end: String,
}

/// All of a step that is in its frame.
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

impl<'a> Frame<'a> {
    fn fits(&self, step: &PlanStep) -> bool {
        kind(self.first) == kind(step)
    }

    /// Writes every member, and keeps what of the text any other step of this kind has as well.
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
