//! Model checking with `stateright`. The models call the same decision functions as the product.

#[cfg(test)]
mod fences;
#[cfg(test)]
mod finalizers;
#[cfg(test)]
mod saga;
#[cfg(test)]
mod triggers;
