//! Changes of the wall clock under a running driver.

mod forward_jump;
