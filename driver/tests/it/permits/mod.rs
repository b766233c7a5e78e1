//! Effect permits.

mod repairs;
