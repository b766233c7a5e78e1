//! A program that embeds release 0c5449bb with a provider of its own. The lists only show that such a program compiles.
//! This one shows that the driver still calls the optional methods that it overrides.

mod cloud;
mod direct;
mod session;
