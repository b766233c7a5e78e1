//! The keys of services, volumes and networks.

use super::{
    Type::{Command, Duration, Either, Flag, Map, Several, Size, Table, Text, Whole, Words},
    table::{PORT, SWITCH, TEXT_OR_NUMBER, tables},
};

tables! {
    SERVICE("a service", "[service.NAME]") {
        /// The group that gets the traffic. Default: the service's name.
        group("0.1.1", Plain, Restored, ALL): Text,
        /// The name or number of the nodes' port. Default: the group's first TCP port.
        port("0.1.1", Plain, Restored, ALL): PORT,
        /// A port on 127.0.0.1, `IP:PORT` or `*:PORT`. Default: a free port.
        #[sample(Visible, "service.web.listen = 7002")]
        listen("0.1.1", Narrowed, Restored, ALL): PORT,
        /// How long a node's connections may take to end before it is stopped. Default: 10s, and 5m for an HTTP request.
        drain("0.1.1", Plain, Restored, PROXY): Duration,
        /// Closes a connection that is silent for this long. Default: no limit.
        idle_timeout("0.1.2", Plain, Restored, PROXY): Duration,
        /// Starts each connection to a node with a PROXY header. Not with `domains`.
        proxy_protocol("0.1.2", Plain, Restored, PROXY): Flag,
        /// The host names that the ingress routes to the service.
        domains("0.1.2", Narrowed, Restored, ALL): Several(&Text),
        /// The start of the paths that it gets. Default: `/`.
        path("0.1.2", Plain, Restored, ALL): Text,
        /// False for plain HTTP, or your own certificate. Default: an automatic one.
        tls("0.1.2", Narrowed, Restored, ALL): Either(&[Flag, Table(&TLS)]),
        /// Host names that are redirected to the first of `domains`.
        redirect_from("0.1.3", Narrowed, Restored, GATEWAY): Several(&Text),
        /// A reference to a secret with the `USER:PASSWORD` that visitors must give.
        basic_auth("0.1.3", Applied, Restored, GATEWAY): Text,
        /// Keeps each visitor on one node, with a cookie.
        sticky("0.1.3", Plain, Restored, GATEWAY): SWITCH,
        /// Removes `path` from the requests that nodes get.
        strip_path("0.1.3", Plain, Restored, GATEWAY): SWITCH,
        /// Takes a whole request before it occupies a node, and reads its response ahead.
        buffer("0.1.3", Plain, Restored, GATEWAY): SWITCH,
        /// The largest body of a request, such as `100M`. Default: no limit.
        max_body("0.1.3", Plain, Restored, GATEWAY): Size,
        /// How long a node may take to begin its response. Default: no limit.
        response_timeout("0.1.3", Plain, Restored, GATEWAY): Duration,
        /// A folder with pages for the answers of the ingress, such as `503.html`.
        error_pages("0.1.3", Client, Restored, GATEWAY): Text,
        /// The settings of its Ingress on Kubernetes.
        ingress("0.1.3", Plain, Restored, CLUSTER): Table(&SERVICE_INGRESS),
    }

    SERVICE_INGRESS("`ingress` of a service", "[service.NAME.ingress]") {
        /// The name of the ingress class. Default: that of the cluster.
        class("0.1.3", Plain, Restored, ALL): Text,
        /// `false` closes the gateway that served the domains before they moved to the cluster.
        gateway("0.1.4", Plain, Restored, ALL): Flag,
        /// Annotations, such as the issuer of its certificate.
        annotations("0.1.3", Plain, Restored, ALL): Map(&Text),
    }

    TLS("`tls`", "[service.NAME.tls]") {
        /// A PEM file with the certificate chain. Required.
        cert("0.1.2", Narrowed, Restored, GATEWAY_SETUP): Text,
        /// A PEM file with the private key. Required.
        key("0.1.2", Narrowed, Restored, GATEWAY_SETUP): Text,
    }

    INGRESS("[ingress]") {
        /// Names of hosts of `ssh` providers. Default: the driver's machine.
        hosts("0.1.2", Narrowed, Operation, GATEWAY_SETUP): Several(&Text),
        /// A port on every interface, or `IP:PORT`. Default: 80.
        http("0.1.2", Narrowed, Restored, GATEWAY_SETUP): PORT,
        /// A port on every interface, or `IP:PORT`. Default: 443.
        https("0.1.2", Narrowed, Restored, GATEWAY_SETUP): PORT,
        /// Addresses and networks of the balancers or CDN that may name the visitor.
        trusted_proxies("0.1.3", Plain, Restored, GATEWAY_SETUP): Several(&Text),
        /// Headers that nodes get from those proxies only, such as `X-Forwarded-User`.
        trusted_headers("0.1.4", Plain, Restored, GATEWAY_SETUP): Several(&Text),
        /// True if a firewall guards the nodes' own ports, so that an open one is no problem.
        firewall("0.1.4", Plain, Restored, GATEWAY_SETUP): Flag,
        /// The authority that issues certificates.
        acme("0.1.2", Plain, Operation, GATEWAY_SETUP): Table(&ACME),
    }

    ACME("`acme`", "[ingress.acme]") {
        /// The contact address for the authority.
        email("0.1.2", Applied, Operation, ALL): Text,
        /// The URL of its ACME directory. Default: Let's Encrypt.
        directory("0.1.2", Applied, Operation, ALL): Text,
        /// A PEM file with the certificate to trust for that URL.
        ca("0.1.2", Applied, Operation, ALL): Text,
        /// The authority's name for a kind of certificate, such as `shortlived`.
        profile("0.1.4", Applied, Operation, ALL): Text,
    }

    VOLUME("a volume", "[volume.NAME]") {
        /// The provider that holds it. Default: that of the groups that mount it.
        provider("0.1.1", Selects, Data, ALL): Text,
        /// One node writes to it (the default), each slot has its own, or all nodes share it.
        access("0.1.1", Plain, Data, ALL): Words(&["single", "per-slot", "shared"]),
        /// The action when it is undeclared or the run goes down. Default: `keep`.
        reclaim("0.1.1", Plain, Data, ALL): Words(&["keep", "delete", "backup-then-delete"]),
        /// The free space needed to create it or a node that writes to it, or 0. Default: 64M.
        min_free("0.1.1", Plain, Data, FREE_SPACE): Either(&[Size, Whole(0, 0), Words(&["0"])]),
        /// The group whose image keeps its files in the volume current, such as static files.
        files_from("0.1.4", Plain, Data, ENGINE): Text,
        /// Uses a volume or directory that someone else creates. It is never deleted.
        external("0.1.1", Applied, Data, ALL): SWITCH,
        /// The name of the Docker volume, or the path of the directory.
        name("0.1.1", Applied, Data, ALL): Text,
        /// The host of an `ssh` provider that holds it.
        host("0.1.1", Selects, Data, HOSTS): Text,
        /// Scheduled backups.
        backup("0.1.2", Plain, Restored, ALL): Table(&BACKUP),
    }

    BACKUP("`backup`", "[volume.NAME.backup]") {
        /// A cron pattern, such as `@daily`. Required.
        schedule("0.1.2", Plain, Restored, ALL): Text,
        /// The IANA time zone of `schedule`. Default: UTC.
        timezone("0.1.2", Selects, Restored, ALL): Text,
        /// The directory of the archives. Required without `host`.
        to("0.1.2", Applied, Restored, ALL): Text,
        /// The host that keeps the archives. Default: the driver's machine.
        host("0.1.3", Selects, Restored, ALL): Text,
        /// Always stop the services that write to the volume, or never. Default: pause them briefly, and stop them only if that is impossible.
        stop("0.1.3", Plain, Restored, ALL): SWITCH,
        /// A command to run in a node that writes to the volume, such as a dump.
        before("0.1.3", Applied, Restored, ALL): Command,
        /// The number of archives to keep.
        keep("0.1.2", Plain, Restored, ALL): Whole(1, 1_000),
        /// A command that runs after each backup, for example to upload it.
        after("0.1.2", Applied, Restored, ALL): Command,
    }

    NETWORK("a network", "[network.NAME]") {
        /// The provider that holds it. Default: that of the groups that join it.
        provider("0.1.1", Selects, Data, ALL): Text,
        /// Uses a network that someone else creates and removes.
        external("0.1.1", Applied, Data, ALL): SWITCH,
        /// Its name at the engine.
        name("0.1.1", Applied, Data, ALL): TEXT_OR_NUMBER,
        /// Gives its containers no route to the outside.
        internal("0.1.1", Plain, Data, ISOLATION): SWITCH,
        /// The engine's network driver, such as `bridge` or `overlay`.
        driver("0.1.1", Applied, Data, ISOLATION): Text,
        /// Its addresses, such as `172.28.0.0/24`.
        subnet("0.1.1", Applied, Data, ISOLATION): Text,
        /// The address of its gateway, in `subnet`.
        gateway("0.1.1", Applied, Data, ISOLATION): Text,
    }

    DNS("[dns]") {
        /// The address and port, for UDP and TCP. Required.
        #[sample(Visible, "dns.listen = 7553")]
        listen("0.1.1", Applied, Operation): PORT,
        /// The domain of the names. Default: `RUN.internal`.
        domain("0.1.1", Applied, Operation): Text,
    }
}
