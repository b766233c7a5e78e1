//! The HTTP keys of a service, and the `[ingress]` table.

use driver_config::{Inputs, Source, render, upgrade};
use reconciler_core::desired::{HttpRoute, Ingress, ServiceSpec, Tls};

use super::support::{HEAD, assert_one_problem, checked, checked_with_hosts, registry};

const WEB: &str = "[group.web]\ncount = 1\nprovider = 'process'\nboot.command = ['serve']\n\
                   boot.ports = ['http']\n[service.web]\n";
const HOSTS: &str = "[provider.own]\nkind = 'ssh'\nhosts = ['a', 'b']\n\
                     [provider.more]\nkind = 'ssh'\nhosts = ['b']\n";
const OWN_TLS: &str = "tls = { cert = 'site.crt', key = '/etc/site.key' }";

fn service(keys: &str) -> ServiceSpec {
    let shape = checked_with_hosts(&format!("{WEB}{keys}")).unwrap().shape;
    shape.services().next().unwrap().1.clone()
}

fn route(keys: &str) -> HttpRoute {
    service(keys).http.unwrap()
}

fn ingress(tables: &str) -> Option<Ingress> {
    checked_with_hosts(&format!("{HOSTS}{WEB}{tables}"))
        .unwrap()
        .shape
        .run_settings()
        .ingress
        .clone()
}

#[test]
fn domains_are_read_in_their_ordinary_spellings() {
    let own_wildcard = format!("'*.a.test'\n{OWN_TLS}");
    let rows = [
        ("'a.test'", "a.test"),
        ("['BÜCHER.test.', 'xn--bcher-kva.test']", "xn--bcher-kva.test"),
        ("'*.straße.localhost'", "*.xn--strae-oqa.localhost"),
        ("['a.test', 'www.a.test']", "a.test www.a.test"),
        ("['Shop.A.Test.', ' shop.a.test ']", "shop.a.test"),
        ("['xn--bcher-kva.test', '1-a.test']", "xn--bcher-kva.test 1-a.test"),
        ("['localhost', '*.app.localhost']", "localhost *.app.localhost"),
        ("['*.a.test', '10.0.0.1']\ntls = false", "*.a.test 10.0.0.1"),
        (&own_wildcard, "*.a.test"),
    ];
    for (written, read) in rows {
        assert_eq!(route(&format!("domains = {written}")).domains.join(" "), read);
    }
}

#[test]
fn a_path_is_a_prefix_without_its_final_slash() {
    let rows = [
        ("", ""),
        ("/", ""),
        ("/*", ""),
        ("api", "/api"),
        ("/api/", "/api"),
        ("/api/*", "/api"),
        ("/API/v1.0", "/API/v1.0"),
    ];
    for (written, read) in rows {
        assert_eq!(route(&format!("domains = 'a.test'\npath = '{written}'")).path, read);
    }
}

#[test]
fn tls_is_automatic_or_off_or_a_pair_of_files() {
    let files = Tls::Files { cert: "/site/site.crt".into(), key: "/etc/site.key".into() };
    let rows = [
        ("", Tls::Automatic),
        ("tls = true", Tls::Automatic),
        ("tls = false", Tls::Off),
        (OWN_TLS, files.clone()),
        ("[service.web.tls]\ncert = './site.crt'\nkey = '/etc/site.key'", files),
    ];
    for (written, read) in rows {
        assert_eq!(route(&format!("domains = 'a.test'\n{written}")).tls, read);
    }
}

#[test]
fn a_service_without_domains_is_plain_tcp() {
    // An overlay cannot remove a key, so it turns the domains off with an empty list.
    for keys in ["", "domains = []\npath = '/api'"] {
        let read = service(&format!("proxy_protocol = true\n{keys}"));
        assert_eq!((read.proxy_protocol, read.http), (true, None));
        assert_eq!(ingress(keys), None);
    }
}

#[test]
fn each_mistake_in_a_service_gets_one_error() {
    let many: Vec<_> = (0..101).map(|number| format!("a{number}.test")).collect();
    let many = format!("{many:?}");
    let other =
        |keys: &str| format!("'a.test'\n[service.z]\ngroup = 'web'\ndomains = 'A.test'\n{keys}");
    let rows = [
        ("'https://a.test'", "write only the name"),
        ("'a.test/shop'", "is not a domain name"),
        ("'a.test:8443'", "is not a domain name"),
        ("'a.test, b.test'", "is not a domain name"),
        ("'a..test'", "is not a domain name"),
        ("'-a.test'", "is not a domain name"),
        ("'a.*.test'", "is not a domain name"),
        ("''", "is not a domain name"),
        ("'bü cher.test'", "is not a domain name"),
        ("'10.0.0.1'", "HTTPS needs a name"),
        ("'*.a.test'", "gets no automatic certificate"),
        ("1", "expected"),
        (&many, "too many domains"),
        ("'a.test'\npath = '/a b'", "is not a path"),
        ("'a.test'\npath = '/a?b=1'", "is not a path"),
        ("'a.test'\npath = '/*.php'", "is not a path"),
        ("'a.test'\ntls = 'auto'", "a table with `cert` and `key`"),
        ("'a.test'\ntls.cert = 'a.crt'", "`key`"),
        ("'a.test'\ntls = { cert = '', key = 'a.key' }", "`cert` must be the path of a file"),
        ("'a.test'\ntls = { cert = 'a', key = \"A\\nB\" }", "`key` must be the path of a file"),
        ("'a.test'\nproxy_protocol = true", "sends no PROXY header"),
        ("'a.test'\nlisten = 443", "listens on port 443 of the ingress"),
        (&other(""), "service `web` already serves a.test"),
        (&other("path = '/api'\ntls = false"), "with another `tls`"),
    ];
    for (keys, words) in rows {
        assert_one_problem(&format!("{WEB}domains = {keys}"), words);
    }
    assert_eq!(route(&format!("domains = {}", other("path = '/api'"))).path, "");
    for (keys, words) in [
        ("path = '/api'", "`path` needs `domains`"),
        ("tls = false", "`tls` needs `domains`"),
        ("proxy_protocol = 'v2'", "true or false"),
    ] {
        assert_one_problem(&format!("{WEB}{keys}"), words);
    }
}

#[test]
fn keys_of_other_proxies_get_the_spelling_to_use() {
    let rows = [
        ("domain = 'a.test'", "`domains`"),
        ("host = 'a.test'", "write `domains = ["),
        ("ssl = true", "`domains` get HTTPS"),
        ("path_prefix = '/api'", "write `path = "),
        ("[proxy]\nhost = 'a.test'", "write `domains = ["),
        ("[ingress]\ndomains = 'a.test'", "in [service.NAME]"),
        ("[ingress]\nemail = 'ops@a.test'", "acme"),
    ];
    for (keys, words) in rows {
        assert_one_problem(&format!("{WEB}{keys}"), words);
    }
}

#[test]
fn the_ingress_listens_on_the_usual_ports_unless_it_has_others() {
    assert_eq!(ingress("domains = 'a.test'"), Some(Ingress::default()));
    let rows = [
        ("", "[::]:80 [::]:443"),
        ("http = 8080\nhttps = '8443'", "[::]:8080 [::]:8443"),
        ("http = 'localhost:80'\nhttps = '*:444'", "127.0.0.1:80 [::]:444"),
        ("http = '10.0.0.1:80'\nhttps = '[::1]:80'", "10.0.0.1:80 [::1]:80"),
    ];
    for (keys, addresses) in rows {
        let read = ingress(&format!("[ingress]\n{keys}")).unwrap();
        assert_eq!(format!("{} {}", read.http, read.https), addresses);
    }
}

#[test]
fn the_ingress_names_its_hosts_and_its_authority() {
    for (written, read) in
        [("'a'", "own/a"), ("['own/b', 'a', 'own/a']", "own/a own/b"), ("[]", "")]
    {
        let hosts = ingress(&format!("[ingress]\nhosts = {written}")).unwrap().hosts;
        assert_eq!(hosts.iter().map(ToString::to_string).collect::<Vec<_>>().join(" "), read);
    }
    let table = "[ingress.acme]\nemail = 'ops+tls@a.test'\ndirectory = 'https://ca.test:14000/dir'\nca = 'ca.pem'";
    let acme = ingress(table).unwrap().acme;
    assert_eq!(
        [acme.email, acme.directory, acme.ca].map(Option::unwrap),
        ["ops+tls@a.test", "https://ca.test:14000/dir", "/site/ca.pem"]
    );
}

#[test]
fn each_mistake_in_the_ingress_gets_one_error() {
    let rows = [
        ("hosts = ['c']", "is not a host of an `ssh` provider"),
        ("hosts = ['b']", "is a host of several providers; write \"more/b\""),
        ("http = 0", "`http` needs a port"),
        ("https = 80", "have the same port"),
        ("https = 70000", "65535"),
        ("http = 'a.test:80'", "is not a valid address"),
        ("acme.email = 'ops'", "is not a valid `email`"),
        ("acme.email = 'ops@@a.test'", "is not a valid `email`"),
        ("acme.email = 'mailto:ops@a.test'", "is not a valid `email`"),
        ("acme.directory = 'http://ca.test/dir'", "is not a valid `directory`"),
        ("acme.directory = 'https://'", "is not a valid `directory`"),
        ("acme.directory = 'staging'", "acme-staging-v02"),
        ("acme.mail = 'ops@a.test'", "`email`"),
    ];
    for (keys, words) in rows {
        assert_one_problem(&format!("{HOSTS}{WEB}[ingress]\n{keys}"), words);
    }
    assert_one_problem(&format!("{WEB}[ingress]\nhosts = 'a'"), "declare it in an `ssh` provider");
}

#[test]
fn rendering_and_upgrading_a_file_keep_the_keys_and_plans_list_them() {
    let text = format!(
        "{HEAD}{WEB}domains = 'a.test'\npath = '/api'\n{OWN_TLS}\n\
         [ingress]\nhttps = 8443\nacme.email = 'ops@a.test'\n"
    );
    let keys = |text: &str| {
        let shape = checked(text).unwrap().shape;
        format!(
            "{:?} {:?}",
            shape.resources().values().next().unwrap().keys(),
            shape.run_settings().keys()
        )
    };
    let listed = keys(&text);
    for words in ["a.test", "/api", "/etc/site.key", "ingress.https", "8443", "ingress.acme.email"]
    {
        assert!(listed.contains(words), "{words}: {listed}");
    }
    let (source, inputs) = (Source::new("cluster.toml", &text), Inputs::default());
    assert_eq!(keys(&render(&source, &inputs, &registry()).unwrap()), listed);
    assert_eq!(keys(&upgrade(&source, &inputs, &registry()).unwrap().unwrap()), listed);
}

#[test]
fn options_of_a_service_are_read() {
    let pages = tempfile::tempdir().unwrap();
    std::fs::write(pages.path().join("503.html"), "Back soon").unwrap();
    std::fs::write(pages.path().join("logo.png"), [0xff]).unwrap();
    let keys = format!(
        "domains = ['*', 'a.test']\ntls = false\nredirect_from = 'WWW.a.test'\npath = '/api'\nstrip_path = true\n\
         basic_auth = 'env:LOGIN'\nmax_body = '2MiB'\nresponse_timeout = '1m'\nerror_pages = {:?}",
        pages.path().display().to_string()
    );
    let http = route(&keys);
    assert_eq!(http.main_domain().unwrap(), "a.test");
    assert_eq!(http.options.redirect_from, ["www.a.test"]);
    assert_eq!(http.options.max_body, Some(2 << 20));
    assert_eq!(http.options.error_pages, [("503".into(), "Back soon".into())].into());

    std::fs::write(pages.path().join("502.html"), "a".repeat(200_000)).unwrap();
    assert_one_problem(&format!("{WEB}{keys}"), "502.html\" is larger than 128 KiB");
}

#[test]
fn each_mistake_in_the_options_gets_one_error() {
    let rows = [
        ("buffer = true", "`buffer` needs `domains`"),
        ("domains = '*'", "set `tls = false`"),
        ("domains = 'a.test'\nredirect_from = 'a.test'", "is both in `domains` and in"),
        ("domains = '*'\ntls = false\nredirect_from = 'a.test'", "has no domain to lead to"),
        ("domains = 'a.test'\nbasic_auth = 'ada:secret'", "must be a reference to a secret"),
        ("domains = 'a.test'\nstrip_path = true", "`strip_path` needs `path`"),
        ("domains = 'a.test'\nresponse_timeout = '0s'", "must be longer than 0s"),
        ("domains = 'a.test'\nerror_pages = 'missing'", "there is no error page in \"missing\""),
        ("domains = 'a.test'\n[ingress]\ntrusted_proxies = '10.0.0.0/33'", "is not an IP address"),
        ("domains = 'a.test'\n[ingress]\nacme.email = 'ops@Example.com'", "refuses addresses at"),
    ];
    for (keys, words) in rows {
        assert_one_problem(&format!("{WEB}{keys}"), words);
    }
}

#[test]
fn names_under_localhost_are_hidden_unless_the_file_names_an_outer_address() {
    let rows = [
        ("a.localhost", "", true),
        ("a.localhost", "https = 8443", true),
        ("a.localhost", "http = '127.0.0.1:8080'", true),
        ("a.localhost", "https = '*:443'", false),
        ("a.localhost", "http = '10.0.0.5:80'", false),
        ("a.test", "", false),
    ];
    for (domain, keys, is_hidden) in rows {
        let text = format!("{WEB}domains = '{domain}'\n[ingress]\n{keys}");
        let shape = checked_with_hosts(&text).unwrap().shape;
        let ingress = shape.run_settings().ingress.as_ref().unwrap();
        assert_eq!(ingress.hides_localhost, is_hidden, "{text}");
    }
}

#[test]
fn trusted_proxies_are_addresses_or_networks() {
    let read = ingress("[ingress]\ntrusted_proxies = ['10.1.2.3/8', ' 192.0.2.1 ', 'fd00::1']");
    assert_eq!(read.unwrap().trusted_proxies, ["10.0.0.0/8", "192.0.2.1/32", "fd00::1/128"]);
}

#[test]
fn max_errors_is_a_percentage_and_needs_time_to_observe() {
    let file = |keys: &str| format!("{WEB}domains = 'a.test'\n[group.web.policy.update]\n{keys}");
    for (written, read) in [("5%", "5%"), (" 0.5 %", "0.5%"), (".25%", "0.25%"), ("100%", "100%")] {
        let shape = checked_with_hosts(&file(&format!("max_errors = '{written}'"))).unwrap().shape;
        let group = shape.groups().next().unwrap();
        assert_eq!(shape.settings(&group.group).unwrap().max_errors.unwrap().to_string(), read);
        assert_eq!(group.policy.update.observation.get(), 5_000);
    }
    for written in ["5", "0.05", "'5'", "'%'", "'-1%'", "'101%'", "'0.001%'"] {
        assert_one_problem(&file(&format!("max_errors = {written}")), "use a percentage");
    }
    assert!(checked_with_hosts(&file("max_errors = '5%'\nobservation = '0s'")).is_ok());
}

#[test]
fn a_group_behind_domains_is_judged_by_default() {
    let rows = [
        ("domains = 'a.test'", "", Some("5%"), 5_000),
        ("domains = 'a.test'", "observation = '1s'", Some("5%"), 1_000),
        ("domains = 'a.test'", "progress_deadline = '4s'", Some("5%"), 2_000),
        ("", "", None, 0),
    ];
    for (service, update, limit, observation) in rows {
        let text = format!("{WEB}{service}\n[group.web.policy.update]\n{update}");
        let shape = checked_with_hosts(&text).unwrap().shape;

        let group = shape.groups().next().unwrap();
        let found = shape.settings(&group.group).and_then(|settings| settings.max_errors);
        assert_eq!(found.map(|limit| limit.to_string()).as_deref(), limit, "{text}");
        assert_eq!(group.policy.update.observation.get(), observation, "{text}");
    }
}

#[test]
fn trusted_headers_are_whole_names() {
    let keys = |names: &str| {
        format!(
            "{WEB}domains = 'a.test'\n[ingress]\ntrusted_proxies = '10.0.0.1'\ntrusted_headers = {names}"
        )
    };
    let shape = checked_with_hosts(&keys("[' Remote-User', 'remote-user']")).unwrap().shape;
    assert_eq!(shape.run_settings().ingress.as_ref().unwrap().trusted_headers, ["remote-user"]);
    for names in ["'X-Forwarded-*'", "'Content-Length'", "'A: b'"] {
        assert_one_problem(&keys(names), "is not a header that a proxy adds");
    }
}

#[test]
fn assets_without_surge_are_refused() {
    for (path, count) in [("/static", 1), ("/api", 0)] {
        let other = WEB.replace("web", "other").replace("count = 1", "policy.update.max_surge = 0");
        let head = HEAD.replace("version = 1", "version = 2");
        let text =
            format!("{head}{WEB}domains = 'a.test'\n{other}domains = 'a.test'\npath = '{path}'");
        let source = Source::new("cluster.toml", text);
        let resolved = driver_config::resolve(&source, &Inputs::default(), &registry()).unwrap();
        assert_eq!(format!("{:?}", resolved.hazards).matches("lack their assets").count(), count);
    }
}
