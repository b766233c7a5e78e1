//! Copies a site that has alerts, a scheduled job, a domain and secrets, as the guide says.

use super::support::{Checkout, assert_has, home};
use crate::{cli::guides::blocks, ssh::support::Rig};

const GUIDE: &str = include_str!("../../../../../docs/guides/copy-for-a-branch.md");
const CREATE: &str = "levelhead volume backup data ../data.tar --stop
    levelhead volume restore data ../data.tar --overlay branch.toml --env-file branch.env
    levelhead up -d --yes --overlay branch.toml --env-file branch.env";
const REMOVE: &str = "levelhead down --volumes --yes --overlay branch.toml";

const SITE: &str = r#"
[notify]
command = ["true"]
[ingress]
http = 8080
[volume.data]
backup = { schedule = "0 3 * * *", to = "backups" }
[group.web]
provider = "own"
boot.source = "app"
boot.env_file = ".env"
boot.volumes = ["data:data"]
boot.ports = ["http"]
boot.command = "busybox httpd -f -p 127.0.0.1:{port}"
[group.report]
provider = "own"
kind = "job"
schedule = "0 4 * * *"
boot.command = "true"
[service.web]
domains = ["example.com"]
tls = false
"#;

#[test]
fn a_copy_for_a_branch_has_its_own_values_and_leaves_nothing() {
    let Some(rig) = Rig::start(1) else { return };
    let overlay = blocks(GUIDE, "toml file=branch.toml")[0].replace("hello", "shop");
    let overlay = overlay.replace("notes", "data") + blocks(GUIDE, "toml")[0];
    let ada = Checkout::new(&rig, "ada");
    let in_branch =
        |exit, lines: &str| ada.expect(exit, &format!("set -e; export BRANCH=cart\n{lines}"));
    ada.declare(&rig, Some(1), SITE);
    ada.write(".env", "API_TOKEN=live-7f3a\n");
    ada.expect(0, "levelhead up -d --yes && levelhead exec web -- sh -c 'echo order >data/rows'");

    ada.write("branch.toml", &overlay);
    ada.write("branch.env", "API_TOKEN=test-9b2e\n");
    ada.write("app/version", "code-of-cart");
    assert_has(&in_branch(71, "levelhead up -d --yes --overlay branch.toml").err, &["API_TOKEN"]);
    in_branch(0, CREATE);
    let get = "curl -sf --noproxy '*' -H 'Host: cart.example.com' 10.77.0.11:8080/data/rows";
    assert_eq!(ada.expect(0, get).out, "order\n");
    let token = in_branch(0, "levelhead exec --overlay branch.toml web -- printenv API_TOKEN").out;
    assert_eq!(token, "test-9b2e\n");
    let status = in_branch(0, "levelhead status --overlay branch.toml").out;
    assert!(!status.contains("report"), "{status}");
    assert_has(
        &ada.copy_for("bob").expect(0, "levelhead status --all").out,
        &["shop ", "shop-cart"],
    );

    assert_has(&in_branch(0, REMOVE).err, &["the code of all releases", "variables and secrets"]);
    let copy = home(&rig, 1).with_file_name("shop-cart");
    assert!(!copy.join("state/code").exists());
    let search = format!("grep -rl -e test-9b2e -e code-of-cart {} || true", rig.home(1).display());
    assert_eq!(rig.on_host(1, &search).trim(), "");
    assert_eq!(ada.expect(0, "levelhead exec web -- cat data/rows").out, "order\n");
}
