//! `levelhead version`.

use tui_session::{
    output::{
        exit::{Exit, Outcome},
        print,
    },
    version::Build,
};

pub(crate) fn run(as_json: bool) -> Outcome {
    if as_json {
        print::json(Build::own())?;
    } else {
        print::line(format!("levelhead {}", Build::own()));
    }
    Ok(Exit::Done)
}
