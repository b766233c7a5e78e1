//! `levelhead version`.

use tui_session::output::{
    exit::{Exit, Outcome},
    print,
};

pub(crate) fn run(as_json: bool) -> Outcome {
    let version = env!("CARGO_PKG_VERSION");
    if as_json {
        print::json(&serde_json::json!({ "version": version }))?;
    } else {
        print::line(format!("levelhead {version}"));
    }
    Ok(Exit::Done)
}
