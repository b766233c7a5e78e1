//! Certificates from Pebble, for two hosts behind one name.

use std::fs;

use super::support::{Authority, app, domain, world};
use crate::{ssh::support::Rig, support::world::until_true};

#[test]
fn failed_order_names_its_cause_and_backs_off_and_a_certificate_is_kept() {
    let Some(rig) = Rig::start(2) else { return };
    let Some(authority) = Authority::start(&rig, None, 86_400) else { return };
    let hosts = [1, 2].map(Rig::address);
    let body = format!(
        "{}{}[service.web]\ndomains = ['shop.test']\n[notify]\ncommand = ['sh', '-c', 'cat >>told']\n\
         [ingress]\nhosts = {hosts:?}\n{}",
        rig.provider("own"),
        app("web", 1, "provider = 'own'"),
        authority.key()
    );
    let mut world = world(&rig, &body);
    let orders =
        || fs::read_to_string(rig.dir().join("pebble.log")).unwrap().matches("Added order").count();

    let up = world.expect(0, &["up", "--yes"]).err;
    assert!(
        up.contains("shop.test must point to the ingress") && up.contains("10.77.0.1:80"),
        "{up}"
    );
    assert!(up.contains("next order at"), "{up}");
    let told = || fs::read_to_string(world.dir().join("told")).unwrap_or_default();
    assert!(
        told().contains(r#""event":"certificate""#) && told().contains("must point"),
        "{}",
        told()
    );
    let retry = domain(&world)["retry_at"].clone();
    world.drive();
    world.until_state("converged");
    // On a very slow machine the pause may be over.
    assert!(orders() == 1 || domain(&world)["retry_at"] != retry, "a new driver keeps the pause");
    let before = orders();
    assert!(world.expect(0, &["up", "--yes"]).err.contains("must point"));
    assert!(orders() > before, "`up` does not");
    world.stop_drivers();

    // The authority asks the host that has no node.
    authority.point_names_to(&rig, &hosts[1]);
    let up = world.expect(0, &["up", "--yes"]).err;
    assert!(up.contains("service web: https://shop.test (certificate until"), "{up}");
    assert_eq!(hosts.each_ref().map(|host| authority.get(&rig, host)), ["web-0 hello"; 2]);

    let (serial, ordered) = (authority.serial(&rig, &hosts[0]), orders());
    world.expect(0, &["down", "--yes"]);
    world.expect(0, &["up", "--yes"]);
    world.drive();
    until_true("the domain is served", || domain(&world)["pending"] == false);
    assert_eq!((authority.serial(&rig, &hosts[0]), orders()), (serial, ordered));
}

#[test]
fn certificate_is_renewed_on_request_and_on_the_authoritys_advice() {
    let Some(rig) = Rig::start(0) else { return };
    let Some(authority) = Authority::start_current(&rig) else { return };
    let service = "[service.web]\ndomains = ['shop.test']\n[ingress]\n";
    let mut world = world(&rig, &format!("{}{service}{}", app("web", 1, ""), authority.key()));
    let serial = || authority.serial(&rig, "127.0.0.1");
    world.expect(0, &["up", "--yes"]);
    let first = serial();
    world.expect(0, &["up", "--yes", "--renew-certificates"]);
    let second = serial();
    assert_ne!(second, first);

    world.drive();
    world.expect(0, &["up", "--yes"]);
    assert_eq!(serial(), second);
    authority.demand_renewal(&rig, "127.0.0.1");
    world.expect(0, &["up", "--yes"]);
    until_true("the certificate is replaced", || serial() != second);
    assert_eq!(authority.get(&rig, "127.0.0.1"), "web-0 hello");
}
