//! What the usual names and values of variables, files and commands mean.

use reconciler_core::{desired::is_variable_name, redact::ends_as_secret};

pub const DEVELOPMENT: &str = "dev devel develop development local debug test tests testing e2e ci";
pub const PRODUCTION: &str = "prod production deploy release";
/// The words in the name of a key that only the application itself uses.
const OWN_KEY: &str = "access admin app auth base better django flask honeypot key keys nextauth payload refresh secret signing token";
/// With one of these, the name may have any prefix.
const OWN_PURPOSE: &str = "cookie csrf encryption encryptionkey hmac jwt pepper salt session";
const SHARED_KEY: &str = "aws client fernet oauth oidc private public sso supabase webhook";
/// The words in the name of the site's own address, besides its last.
const OWN_ADDRESS: &str = "allowed app application auth base better canonical csrf default django external frontend next nextauth phx public root server site trusted web";

/// True if `text` is one of the space-separated `words`, in any case.
pub fn is_one_of(text: &str, words: &str) -> bool {
    words.split(' ').any(|word| word.eq_ignore_ascii_case(text))
}

pub fn words(text: &str) -> impl DoubleEndedIterator<Item = &str> {
    text.split(|c: char| !c.is_ascii_alphanumeric()).filter(|word| !word.is_empty())
}

pub fn has_word(text: &str, wanted: &str) -> bool {
    words(text).any(|word| is_one_of(word, wanted))
}

pub fn ends_in(name: &str, wanted: &str) -> bool {
    words(name).next_back().is_some_and(|last| is_one_of(last, wanted))
}

pub fn is_usable(name: &str) -> bool {
    is_variable_name(name) && !name.starts_with("LEVELHEAD_")
}

pub fn is_secret(name: &str, value: &str) -> bool {
    let is_switch = is_one_of(value, "true false yes no on off 0 1")
        || has_word(name, "allow random public publishable");
    (is_credential(name) || is_random(name)) && !is_switch && !value.starts_with('/')
}

/// True for a secret, and for a URL with a password.
pub fn has_password(name: &str, value: &str) -> bool {
    is_secret(name, value) || Url::parse(value).is_some_and(|url| !url.password.is_empty())
}

/// True for a key that nobody else has to know.
pub fn is_random(name: &str) -> bool {
    let is_key =
        ends_in(name, "secret key salt pepper encryptionkey") && has_word(name, OWN_PURPOSE);
    is_signing_key(name) || (is_key && !has_word(name, SHARED_KEY))
}

/// Like [`is_random`], for the names that leave no doubt and ask for no format.
pub(crate) fn is_signing_key(name: &str) -> bool {
    let ends = ["SECRET", "SECRET_KEY", "SECRET_KEY_BASE", "SECRET_TOKEN", "APP_KEY", "APP_KEYS"];
    ends.iter().any(|end| name.ends_with(end))
        && words(name).all(|word| is_one_of(word, OWN_KEY) || is_one_of(word, "cookie jwt session"))
}

/// True for the password of an account that the application creates.
pub fn is_own_password(name: &str) -> bool {
    ends_in(name, "password pass token")
        && has_word(name, "admin superuser root")
        && !has_word(name, "ldap smtp mail email api")
}

/// The value for production, if `value` is one for development or for another site.
pub fn for_production(name: &str, value: &str, domains: &[String]) -> Option<String> {
    if ends_in(name, "env environment") && is_one_of(value, DEVELOPMENT) {
        let is_short = value == "dev" && name != "NODE_ENV";
        return Some(if is_short { "prod" } else { "production" }.to_owned());
    }
    if ends_in(name, "debug") {
        let off = [("true", "false"), ("True", "False"), ("1", "0"), ("on", "off"), ("yes", "no")];
        return off.iter().find(|(on, _)| *on == value).map(|(_, off)| (*off).to_owned());
    }
    let is_sample = value.is_empty() || has_word(value, "localhost 127 example fly herokuapp");
    // The top-level domain `.test` is reserved for development.
    if is_sample || ends_in(host(value), "test") { own_address(name, value, domains) } else { None }
}

/// The site's address, if the variable stands for that. It has the form of `sample`.
pub(crate) fn own_address(name: &str, sample: &str, domains: &[String]) -> Option<String> {
    let domain = domains.first()?;
    let url = Url::parse(sample);
    if !words(name).rev().skip(1).all(|word| is_one_of(word, OWN_ADDRESS))
        || url.is_some_and(|url| !is_one_of(url.scheme, "http https"))
    {
        return None;
    }

    if ends_in(name, "url uri origin origins")
        || (url.is_some() && ends_in(name, "host domain root"))
    {
        return Some(format!("https://{domain}{}", url.map_or("", |url| url.path)));
    }
    if ends_in(name, "hosts") {
        let has_spaces = sample.contains(' ') && !sample.contains(',');
        return Some(domains.join(if has_spaces { " " } else { "," }));
    }
    // `HOST` and `APP_HOST` are often the address to listen on.
    let is_public = ends_in(name, "host") && has_word(name, "phx public canonical application");
    (ends_in(name, "domain") || is_public).then(|| domain.clone())
}

/// True for a setting that names something of the project's author, such as a bucket or a mail server.
pub fn names_outside_resource(name: &str, value: &str) -> bool {
    let is_address = Url::parse(value).is_some() || ends_in(name, "host endpoint server");
    let is_named = has_word(name, "bucket dsn") || (ends_in(name, "id") && value.len() > 8);
    (is_named && !value.is_empty() && !value.starts_with('/'))
        || (is_address && is_other_machine(host(value)))
}

/// The host of a URL. Any other text is taken for a host itself.
pub fn host(address: &str) -> &str {
    Url::parse(address).map_or(address, |url| url.host)
}

/// True for a command that starts a server for development.
pub fn is_for_development(command: &str) -> bool {
    let programs = "dev start:dev develop watch nodemon runserver runserver_plus --reload --watch --serve --debug air vite ts-node-dev webpack-dev-server bin/dev ./bin/dev react-scripts vue-cli-service docusaurus ng parcel";
    let words: Vec<_> = command.split([' ', '"', '\'', ',', '[', ']']).collect();
    words.iter().any(|word| is_one_of(word, programs)) && !words.contains(&"build")
}

#[derive(Clone, Copy)]
pub struct Url<'a> {
    pub scheme: &'a str,
    pub password: &'a str,
    pub host: &'a str,
    pub path: &'a str,
}

impl<'a> Url<'a> {
    pub fn parse(text: &'a str) -> Option<Self> {
        let (scheme, rest) = text.split_once("://")?;
        let (login, rest) = rest.rsplit_once('@').unwrap_or(("", rest));
        let (address, path) = rest.split_at(rest.find(['/', '?']).unwrap_or(rest.len()));
        let password = login.split_once(':').map_or("", |(_, password)| password);
        let port = address.rsplit_once(':').filter(|(_, port)| !port.ends_with(']'));
        let host = port.map_or(address, |(host, _)| host);
        Some(Self { scheme, password, host, path })
    }
}

/// False for this machine, and for the name of a container.
pub fn is_other_machine(host: &str) -> bool {
    host.contains(['.', ':'])
        && !is_one_of(host, "127.0.0.1 0.0.0.0 [::1] host.docker.internal")
        && !ends_in(host, "localhost")
}

/// The first of `ports` that is likely to speak plain HTTP.
pub fn http_port(ports: &[u16]) -> Option<u16> {
    let is_other = |port: &u16| matches!(port, ..80 | 443 | 3306 | 5432 | 6379 | 8443 | 9229);
    let possible = ports.iter().copied().filter(|port| !is_other(port));
    possible.min_by_key(|port| ![80, 3000, 4000, 5000, 8000, 8080].contains(port))
}

/// The number at the start of `text`.
pub fn leading_port(text: &str) -> Option<u16> {
    text.split(|c: char| !c.is_ascii_digit()).next()?.parse().ok()
}

/// The name of a file without its folder, or of an image without its registry, owner and tag.
pub fn base_name(image: &str) -> &str {
    let last = image.rsplit('/').next().unwrap_or(image);
    last.split([':', '@']).next().unwrap_or(last)
}

/// True for the name of a variable that holds a credential, and not a setting about one.
pub fn is_credential(name: &str) -> bool {
    let upper = name.to_ascii_uppercase();
    let is_short =
        ["PASS", "_PW", "_PWD", "_KEY_BASE", "_KEYS"].iter().any(|end| upper.ends_with(end));
    ends_as_secret(name) || (is_short && !upper.ends_with("BYPASS"))
}
