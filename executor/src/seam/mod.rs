//! What a provider must do, and the values that go in and out.

mod backend;
mod context;
mod data;
mod factory;
mod fences;
mod image;
mod preflight;
mod probe;
mod provider;
mod session;
mod warning;

pub use backend::Backend;
pub use context::EffectContext;
pub use data::{DataStore, SlotData};
pub use factory::{
    BuildError, OptionProblem, OutputAsk, OutputSink, ProviderFactory, ProviderOptions,
    ProviderPlace,
};
pub use fences::{FENCE_FILE, highest_fence};
pub use image::{ImageAnswer, ImageAsk, ImageWant};
pub use preflight::Preflight;
pub use probe::ProbeAsk;
pub use provider::{Capabilities, Exit, Fencing, Leased, Provider, Rate, Stopped, Work};
pub use session::{SessionObservation, SessionSink, StartRequest};
pub use warning::Warning;
