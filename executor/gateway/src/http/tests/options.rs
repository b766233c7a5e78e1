//! The keys of a service and of the ingress that change where and how a request goes.

use std::collections::BTreeSet;

use reconciler_model::id::Uuid;

use super::support::{Node, Site, entry, get, rule};
use crate::protocol::{Login, Options};

#[tokio::test]
async fn only_a_trusted_proxy_names_the_visitor_and_prevents_the_redirect() {
    let mut entry = entry(&[&Node::start(1).await], Options::default());
    entry.ingress.as_mut().unwrap().rules[0].has_tls = true;
    let mut site = Site::start(&entry).await;
    let proxied = |scheme| {
        let request = get("a.test/").header("x-forwarded-for", "6.6.6.6, 203.0.113.7");
        request.header("x-forwarded-proto", scheme).header("x-forwarded-host", "evil.test")
    };
    assert_eq!(site.ask(proxied("https")).await.header("location"), "https://a.test:8443/");
    site.logs("web 127.0.0.1 GET").await;

    entry.ingress.as_mut().unwrap().trusted_proxies.push("127.0.0.0/8".to_owned());
    site.apply(&entry);
    let reply = site.ask(proxied("https")).await;
    let seen =
        ["for", "proto", "host"].map(|name| reply.header(&format!("seen-x-forwarded-{name}")));
    assert_eq!(seen, ["203.0.113.7", "https", "a.test"]);
    site.logs("web 203.0.113.7 GET").await;
    assert_eq!(site.ask(proxied("http")).await.header("location"), "https://a.test/");
}

#[tokio::test]
async fn login_guards_every_spelling_of_its_path_and_survives_a_driver_without_the_secret() {
    let salt = Uuid::from_bytes([3; 16]);
    let mut entry = entry(&[&Node::start(1).await], Options::default());
    entry.pools.insert("admin".to_owned(), entry.pools["web"].clone());
    let ingress = entry.ingress.as_mut().unwrap();
    ingress.protected_rules.push(rule("a.test", "/admin", "admin"));
    let mut earlier = ingress.clone();
    for (ingress, digest) in
        [(&mut earlier, Some(Login::digest_of(salt, b"ada:a:b"))), (ingress, None)]
    {
        let login = Some(Login { salt, digest });
        ingress.options.insert("admin".to_owned(), Options { login, ..Options::default() });
    }
    entry.ingress.as_mut().unwrap().inherit(&earlier);
    let site = Site::start(&entry).await;

    let reply = site.ask(get("a.test/admin/a").header("authorization", "basic YWRhOmE6Yg==")).await;
    assert_eq!((reply.status.as_u16(), reply.header("seen-authorization")), (200, ""));
    for path in
        ["//admin", "/%61dmin/a", "/ADMIN", "/admin;a/b", "/admin%2fa", "/./admin", "/a/../admin"]
    {
        assert_eq!(site.ask(get(&format!("a.test{path}"))).await.status, 400, "{path}");
    }
    assert_eq!(site.ask(get("a.test/administration")).await.status, 200);
}

#[tokio::test]
async fn any_name_gets_its_service_without_the_stripped_path() {
    let mut entry =
        entry(&[&Node::start(1).await], Options { strip_path: true, ..Options::default() });
    entry.ingress.as_mut().unwrap().rules = vec![rule("*", "/api", "web")];
    let reply = Site::start(&entry).await.ask(get("10.1.2.3/api/users?a=/api")).await;
    assert_eq!(reply.header("seen-url"), "/users?a=/api");
    assert_eq!(reply.header("seen-x-forwarded-prefix"), "/api");
}

#[tokio::test]
async fn sticky_visitor_stays_until_the_node_leaves() {
    let (one, two) = (Node::start(1).await, Node::start(2).await);
    let sticky = Options { sticky: true, ..Options::default() };
    let mut site = Site::start(&entry(&[&one, &two], sticky.clone())).await;
    let first = site.ask(get("a.test/").header("cookie", "levelhead-web=nonsense")).await;
    let cookie = format!("own=1; {}", first.header("set-cookie").split(';').next().unwrap());
    let mut others = BTreeSet::new();
    for _ in 0..3 {
        let reply = site.ask(get("a.test/").header("cookie", &cookie)).await;
        assert_eq!((reply.header("x-node"), reply.header("set-cookie")), ("web-1", ""));
        others.insert(site.ask(get("a.test/")).await.header("x-node").to_owned());
    }
    assert_eq!(others.len(), 2);

    site.apply(&entry(&[&two], sticky));
    let reply = site.ask(get("a.test/").header("cookie", &cookie)).await;
    assert!(reply.header("set-cookie").contains(&two.route.attempt.to_string()));
}
