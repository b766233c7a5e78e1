//! Joins the two plugins into a provider.

mod provider;
#[cfg(test)]
mod tests;

pub use provider::CompositeProvider;
