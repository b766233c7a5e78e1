//! Finds the ports of this machine that a setting leads to.

const LOCAL_HOSTS: [&str; 4] = ["localhost", "127.0.0.1", "0.0.0.0", "[::1]"];
/// The ports that a URL has if it names none, by the start of its scheme.
const USUAL_PORTS: [(&str, u16); 6] = [
    ("postg", 5432),
    ("mysql", 3306),
    ("mariadb", 3306),
    ("redis", 6379),
    ("mongodb", 27017),
    ("amqp", 5672),
];

/// The port that a variable such as `PORT_5432` replaces.
pub(crate) fn moved_by(name: &str) -> Option<u16> {
    name.strip_prefix("PORT_")?.parse().ok()
}

fn leading_port(text: &str) -> Option<u16> {
    text.split(|c: char| !c.is_ascii_digit()).next()?.parse().ok()
}

/// The local ports in the variable `name`: those of addresses, or its whole value as in `DB_PORT=5432`.
pub(crate) fn local_ports(name: &str, value: &str) -> Vec<u16> {
    if name != "PORT" && name.ends_with("PORT") {
        return Vec::from_iter(value.parse().ok());
    }
    let mut ports = Vec::new();
    for (at, host) in LOCAL_HOSTS.iter().flat_map(|host| value.match_indices(host)) {
        let before = &value[..at];
        let after = &value[at + host.len()..];
        if before.ends_with(|c: char| c.is_alphanumeric() || c == '.' || c == '-') {
            continue;
        }
        if let Some(port) = after.strip_prefix(':').and_then(leading_port) {
            ports.push(port);
        } else if let Some((_, rest)) = value.to_lowercase().split_once("port=") {
            ports.extend(leading_port(rest));
        } else if after.is_empty() || after.starts_with(['/', '?']) {
            let scheme = value.trim_start_matches("jdbc:");
            let usual = USUAL_PORTS.iter().find(|(start, _)| scheme.starts_with(start));
            ports.extend(usual.map(|(_, port)| *port));
        }
    }
    ports
}

#[cfg(test)]
mod tests {
    use super::local_ports;

    #[test]
    fn addresses_are_found_as_people_write_them() {
        for (name, value, expected) in [
            ("URL", "postgres://app:pw@localhost:5544/shop", vec![5544]),
            ("URL", "postgresql+psycopg://localhost/shop", vec![5432]),
            ("URL", "jdbc:mysql://127.0.0.1/shop", vec![3306]),
            ("URL", "redis://[::1]:7000", vec![7000]),
            ("BROKERS", "localhost:9092,localhost:9093", vec![9092, 9093]),
            ("DSN", "host=localhost port=5433 user=app", vec![5433]),
            ("DSN", "app:pw@tcp(127.0.0.1:3307)/shop", vec![3307]),
            ("PGPORT", "5544", vec![5544]),
            ("PORT", "5544", vec![]),
            ("URL", "postgres://db.example.com:5432/shop", vec![]),
            ("URL", "http://my.localhost:8000", vec![]),
        ] {
            assert_eq!(local_ports(name, value), expected, "{name}={value}");
        }
    }
}
