//! The keys of services, volumes and networks.

use super::{
    Type::{Command, Duration, Either, Flag, Map, Several, Size, Table, Text, Whole, Words},
    table::{PORT, SWITCH, TEXT_OR_NUMBER, tables},
};

tables! {
    SERVICE("a service", "[service.NAME]") {
        /// The group that gets the traffic. Default: the service's name.
        group: Text,
        /// The name or number of the nodes' port. Default: the group's first TCP port.
        port: PORT,
        /// A port on 127.0.0.1, `IP:PORT` or `*:PORT`. Default: a free port.
        listen: PORT,
        /// How long a node's connections may take to end before it is stopped. Default: 10s.
        drain: Duration,
        /// Closes a connection that is silent for this long. Default: no limit.
        idle_timeout: Duration,
        /// Starts each connection to a node with a PROXY header. Not with `domains`.
        proxy_protocol: Flag,
        /// The host names that the ingress routes to the service.
        domains: Several(&Text),
        /// The start of the paths that it gets. Default: `/`.
        path: Text,
        /// False for plain HTTP, or your own certificate. Default: an automatic one.
        tls: Either(&[Flag, Table(&TLS)]),
        /// Host names that are redirected to the first of `domains`.
        redirect_from: Several(&Text),
        /// A reference to a secret with the `USER:PASSWORD` that visitors must give.
        basic_auth: Text,
        /// Keeps each visitor on one node, with a cookie.
        sticky: SWITCH,
        /// Removes `path` from the requests that nodes get.
        strip_path: SWITCH,
        /// Takes a whole request before it occupies a node, and reads its response ahead.
        buffer: SWITCH,
        /// The largest body of a request, such as `100M`. Default: no limit.
        max_body: Size,
        /// How long a node may take to begin its response. Default: no limit.
        response_timeout: Duration,
        /// A folder with pages for the answers of the ingress, such as `503.html`.
        error_pages: Text,
        /// The settings of its Ingress on Kubernetes.
        ingress: Table(&SERVICE_INGRESS),
    }

    SERVICE_INGRESS("`ingress` of a service", "[service.NAME.ingress]") {
        /// The name of the ingress class. Default: that of the cluster.
        class: Text,
        /// `false` closes the gateway that served the domains before they moved to the cluster.
        gateway: Flag,
        /// Annotations, such as the issuer of its certificate.
        annotations: Map(&Text),
    }

    TLS("`tls`", "[service.NAME.tls]") {
        /// A PEM file with the certificate chain. Required.
        cert: Text,
        /// A PEM file with the private key. Required.
        key: Text,
    }

    INGRESS("[ingress]") {
        /// Names of hosts of `ssh` providers. Default: the driver's machine.
        hosts: Several(&Text),
        /// A port on every interface, or `IP:PORT`. Default: 80.
        http: PORT,
        /// A port on every interface, or `IP:PORT`. Default: 443.
        https: PORT,
        /// Addresses and networks of the balancers or CDN that may name the visitor.
        trusted_proxies: Several(&Text),
        /// Headers that nodes get from those proxies only, such as `X-Forwarded-User`.
        trusted_headers: Several(&Text),
        /// True if a firewall guards the nodes' own ports, so that an open one is no problem.
        firewall: Flag,
        /// The authority that issues certificates.
        acme: Table(&ACME),
    }

    ACME("`acme`", "[ingress.acme]") {
        /// The contact address for the authority.
        email: Text,
        /// The URL of its ACME directory. Default: Let's Encrypt.
        directory: Text,
        /// A PEM file with the certificate to trust for that URL.
        ca: Text,
        /// The authority's name for a kind of certificate, such as `shortlived`.
        profile: Text,
    }

    VOLUME("a volume", "[volume.NAME]") {
        /// The provider that holds it. Default: that of the groups that mount it.
        provider: Text,
        /// One node writes to it (the default), each slot has its own, or all nodes share it.
        access: Words(&["single", "per-slot", "shared"]),
        /// The action when it is undeclared or the run goes down. Default: `keep`.
        reclaim: Words(&["keep", "delete", "backup-then-delete"]),
        /// The free space needed to create it or a node that writes to it, or 0. Default: 64M.
        min_free: Either(&[Size, Whole(0, 0), Words(&["0"])]),
        /// The group whose image keeps its files in the volume current, such as static files.
        files_from: Text,
        /// Uses a volume or directory that someone else creates. It is never deleted.
        external: SWITCH,
        /// The name of the Docker volume, or the path of the directory.
        name: Text,
        /// The host of an `ssh` provider that holds it.
        host: Text,
        /// Scheduled backups.
        backup: Table(&BACKUP),
    }

    BACKUP("`backup`", "[volume.NAME.backup]") {
        /// A cron pattern, such as `@daily`. Required.
        schedule: Text,
        /// The IANA time zone of `schedule`. Default: UTC.
        timezone: Text,
        /// The directory of the archives. Required without `host`.
        to: Text,
        /// The host that keeps the archives. Default: the driver's machine.
        host: Text,
        /// Stop the services that write to the volume while it is read.
        stop: SWITCH,
        /// A command to run in a node that writes to the volume, such as a dump.
        before: Command,
        /// The number of archives to keep.
        keep: Whole(1, 1_000),
        /// A command that runs after each backup, for example to upload it.
        after: Command,
    }

    NETWORK("a network", "[network.NAME]") {
        /// The provider that holds it. Default: that of the groups that join it.
        provider: Text,
        /// Uses a network that someone else creates and removes.
        external: SWITCH,
        /// Its name at the engine.
        name: TEXT_OR_NUMBER,
        /// Gives its containers no route to the outside.
        internal: SWITCH,
        /// The engine's network driver, such as `bridge` or `overlay`.
        driver: Text,
        /// Its addresses, such as `172.28.0.0/24`.
        subnet: Text,
        /// The address of its gateway, in `subnet`.
        gateway: Text,
    }

    DNS("[dns]") {
        /// The address and port, for UDP and TCP. Required.
        listen: PORT,
        /// The domain of the names. Default: `RUN.internal`.
        domain: Text,
    }
}
