//! Runs the shop example in containers, with an image of this machine's Redis and Python.

use std::fs;

use super::support::fleet::Fleet;
use crate::cli::{
    guides::shell,
    services::shop::{follow_guide, install},
};

/// Packs the programs with their libraries, and imports them as `$IMAGE`.
const BUILD: &str = r#"
programs="/usr/bin/python3 $(command -v redis-server) $(command -v redis-cli)"
python=$(/usr/bin/python3 -c 'import os; print(os.path.dirname(os.__file__))')
libraries=$(ldd $programs "$python"/lib-dynload/_json* | grep -o '/[^ :]* (' | cut -d' ' -f1 | sort -u)
tar -ch --exclude 'config-*' --exclude test $programs $libraries "$python" | docker import - "$IMAGE"
"#;

#[test]
fn the_shop_runs_in_containers() {
    let Some(fleet) = Fleet::new("").filter(|fleet| install(&fleet.world)) else { return };
    let image = format!("levelhead-test-shop:{}", fleet.world.uuid());
    let built = shell(&fleet.world, BUILD).env("IMAGE", &image).output().unwrap();
    assert!(built.status.success(), "{built:?}");
    let variables = format!("REDIS_IMAGE={image}\nPYTHON_IMAGE={image}\n");
    fs::write(fleet.world.dir().join("images.env"), variables).unwrap();
    follow_guide(&fleet.world, "--overlay shop/containers.toml --env-file images.env");
    fleet.assert_cleaned_up();
    fleet.untag(&image);
}
