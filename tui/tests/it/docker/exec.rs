//! Commands in containers.

use super::support::fleet::{Fleet, IMAGE, provider, sleepers};
use crate::cli::exec::{attach, checks};

#[test]
fn commands_run_in_containers() {
    let body = sleepers(2).replace("stop_grace = \"1s\"", "stop_grace = \"10s\"");
    let Some(mut fleet) = Fleet::new(&body) else { return };
    fleet.world.expect(0, &["up", "--yes"]);
    checks::interrupt(&fleet.world);
    checks::clean_up(&fleet.world);
    checks::one_off(&fleet.world);
    assert_eq!(fleet.nodes().len(), 2);
    fleet.world.drive();
    checks::streams(&fleet.world);
    checks::copies(&fleet.world, "/there");
    checks::terminal(&fleet.world);
}

/// The file does not ask for an open input.
fn prompting(script: &str) -> String {
    provider("networks = ['none']")
        + &format!(
            "[group.web]\ncount = 1\nprovider = 'box'\nshape.image = '{IMAGE}'\nboot.tty = true\n\
             boot.settle = '50ms'\nboot.stop_grace = '1s'\nboot.command = ['sh', '-c', '''{script}''']\n"
        )
}

const PROMPT: &str = r#"while printf 'ask> '; read -r line; do eval "$line"; done"#;

#[test]
fn a_container_is_attached_to_after_its_prompt_and_keeps_its_input() {
    let Some(mut fleet) = Fleet::new(&prompting(PROMPT)) else { return };
    fleet.world.drive();
    fleet.world.until_state("converged");
    let before = fleet.ids();
    attach::check_queries(&fleet.world);
    // Without a driver, and then with one that did not start the container.
    fleet.world.stop_drivers();
    attach::check_input(&fleet.world);
    fleet.world.drive();
    assert_eq!(fleet.ids(), before);
    attach::check_input(&fleet.world);
    attach::check_queries(&fleet.world);
    attach::check_exit(&fleet.world);
}

#[test]
fn containers_start_together_and_their_files_outlast_them() {
    if !cfg!(target_feature = "crt-static") {
        return crate::skip::because("needs a static binary; run `cargo xtask test --static`");
    }
    let Some(fleet) = Fleet::new("") else { return };
    let (world, job) = (&fleet.world, checks::greeting_job("cat >{data}/out/heard"));
    world.write_raw(&format!(
        "run = 'job'\nuuid = '{}'\n{}[group.job]\nprovider = 'box'\nshape.image = '{IMAGE}'\noutputs = 'out'\n{job}",
        world.uuid(),
        provider(""),
    ));
    world.expect(0, &["up", "--yes"]);
    world.expect(0, &["cp", "job-0:{data}/out/heard", "."]);
    world.expect(0, &["down", "--yes", "--volumes"]);
    for path in ["results/job-0/heard", "heard"] {
        assert_eq!(std::fs::read_to_string(world.dir().join(path)).unwrap(), "1 of 2\n");
    }
}
