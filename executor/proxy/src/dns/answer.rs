//! Builds the response to one query.
//!
//! Below the domain, `GROUP` and `SLOT` have addresses, and `_PORT._PROTOCOL.GROUP` has a service
//! record for each node. Nothing else is resolved or forwarded.

use std::net::IpAddr;

use hickory_proto::{
    op::{Edns, Message, MessageType, Metadata, OpCode, Query, ResponseCode},
    rr::{
        DNSClass, Name, RData, Record, RecordType,
        rdata::{SOA, SRV},
    },
};

use crate::protocol::{Zone, ZoneNode};

/// How long an answer may be cached, in seconds. Readiness changes at any time.
const TTL: u32 = 1;
/// The largest response over UDP that is not fragmented on common links.
const UDP_MAX: u16 = 1_232;
/// The most nodes in one response, which then still fits a TCP message.
const NODES_MAX: usize = 256;

/// The response to the message in `bytes`, or `None` if it is not a query.
pub(super) fn respond(zone: &Zone, bytes: &[u8], over_udp: bool) -> Option<Vec<u8>> {
    let request = Message::from_vec(bytes).ok()?;
    if request.metadata.message_type != MessageType::Query {
        return None;
    }
    let mut response = Message::response(request.metadata.id, request.metadata.op_code);
    response.metadata = Metadata::response_from_request(&request.metadata);
    if request.edns.is_some() {
        let mut edns = Edns::new();
        edns.set_max_payload(UDP_MAX);
        response.set_edns(edns);
    }
    response.metadata.response_code = match request.queries.as_slice() {
        _ if request.edns.as_ref().is_some_and(|edns| edns.version() > 0) => {
            response.add_queries(request.queries.clone());
            ResponseCode::BADVERS
        }
        _ if request.metadata.op_code != OpCode::Query => ResponseCode::NotImp,
        [query] => answer(zone, query, response.add_query(query.clone())),
        _ => ResponseCode::FormErr,
    };
    let encoded = response.to_vec().ok()?;
    let fits = !over_udp || encoded.len() <= request.max_payload().min(UDP_MAX).into();
    if fits { Some(encoded) } else { response.truncate().to_vec().ok() }
}

fn answer(zone: &Zone, query: &Query, response: &mut Message) -> ResponseCode {
    let name = format!(".{}", query.name.to_ascii().to_ascii_lowercase());
    let below = name.trim_end_matches('.').strip_suffix(&format!(".{}", zone.domain));
    let Some(below) = below.filter(|_| query.query_class == DNSClass::IN) else {
        return ResponseCode::Refused;
    };
    response.metadata.authoritative = true;
    let labels: Vec<_> = below.split('.').skip(1).collect();
    let code = match labels.split_last() {
        Some((subject, service)) => add_records(zone, query, subject, service, response),
        None if query.query_type == RecordType::SOA => {
            response.add_answers(zone.authority());
            ResponseCode::NoError
        }
        None => ResponseCode::NoError,
    };
    // Without this, a resolver may cache the absence for as long as it likes.
    if response.answers.is_empty() {
        response.add_authorities(zone.authority());
    }
    code
}

/// Answers for the group or slot `subject`. `service` has the labels before it.
fn add_records(
    zone: &Zone,
    query: &Query,
    subject: &str,
    service: &[&str],
    response: &mut Message,
) -> ResponseCode {
    let may_exist = matches!(service, [] | ["_tcp" | "_udp"])
        || matches!(service, [port, "_tcp" | "_udp"] if port.starts_with('_'));
    let Some(nodes) = zone.nodes_named(subject).filter(|_| may_exist) else {
        return ResponseCode::NXDomain;
    };
    let nodes = nodes.into_iter().take(NODES_MAX);
    let record = |data| Record::from_rdata(query.name.clone(), TTL, data);
    if query.query_type == RecordType::SRV {
        for node in nodes {
            let Some((port, target)) = node.port(service).zip(node.target(zone)) else { continue };
            response.add_additionals(
                node.address().map(|it| Record::from_rdata(target.clone(), TTL, it)),
            );
            response.add_answer(record(RData::SRV(SRV::new(0, 1, port, target))));
        }
    } else if service.is_empty() {
        for address in nodes.filter_map(ZoneNode::address).map(record) {
            if address.record_type() == query.query_type && !response.answers.contains(&address) {
                response.add_answer(address);
            }
        }
    }
    ResponseCode::NoError
}

impl Zone {
    /// The SOA record. No other server copies the zone, so only its last number matters: the time
    /// for which an absence may be cached.
    fn authority(&self) -> Option<Record> {
        let apex = Name::from_ascii(format!("{}.", self.domain)).ok()?;
        let soa = SOA::new(apex.clone(), apex.clone(), 1, 3_600, 600, 86_400, TTL);
        Some(Record::from_rdata(apex, TTL, RData::SOA(soa)))
    }

    /// The ready nodes of a group or slot. `None` if there is no such group and no such ready slot.
    fn nodes_named(&self, name: &str) -> Option<Vec<&ZoneNode>> {
        if let Some(nodes) = self.groups.get(name) {
            return Some(nodes.iter().collect());
        }
        let nodes = self.groups.get(name.rsplit_once('-')?.0)?;
        Some(nodes.iter().filter(|node| node.slot == name).collect::<Vec<_>>())
            .filter(|it| !it.is_empty())
    }
}

impl ZoneNode {
    fn address(&self) -> Option<RData> {
        self.host.parse::<IpAddr>().ok().map(RData::from)
    }

    /// The name of the slot, or the host's own name if it is not an IP address.
    fn target(&self, zone: &Zone) -> Option<Name> {
        let own = self.address().map(|_| format!("{}.{}", self.slot, zone.domain));
        Name::from_ascii(format!("{}.", own.as_ref().unwrap_or(&self.host))).ok()
    }

    /// The port that the labels `_NAME._PROTOCOL` ask for, or with no labels the first one.
    fn port(&self, labels: &[&str]) -> Option<u16> {
        let asked = labels.join(".");
        self.ports
            .iter()
            .find(|(name, _)| asked.is_empty() || *name == asked)
            .map(|(_, port)| *port)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn zone(count: u16) -> Zone {
        let node = |index: u16| ZoneNode {
            slot: format!("web-{index}"),
            host: "10.0.0.1".to_owned(),
            ports: vec![("_http._tcp".to_owned(), 8_000 + index)],
        };
        let groups =
            [("web".to_owned(), (0..count).map(node).collect()), ("db".to_owned(), Vec::new())];
        Zone { domain: "shop.internal".to_owned(), groups: groups.into(), ..Zone::default() }
    }

    fn ask(zone: &Zone, name: &str, kind: RecordType, over_udp: bool) -> Message {
        let mut query = Message::query();
        query.add_query(Query::query(Name::from_ascii(name).unwrap(), kind));
        Message::from_vec(&respond(zone, &query.to_vec().unwrap(), over_udp).unwrap()).unwrap()
    }

    #[test]
    fn only_ready_nodes_in_the_domain_are_answered() {
        let rows = [
            ("WEB.shop.internal.", RecordType::A, ResponseCode::NoError, 1),
            ("web-1.shop.internal.", RecordType::A, ResponseCode::NoError, 1),
            ("web.shop.internal.", RecordType::AAAA, ResponseCode::NoError, 0),
            ("web.shop.internal.", RecordType::SRV, ResponseCode::NoError, 2),
            ("_http._tcp.web.shop.internal.", RecordType::SRV, ResponseCode::NoError, 2),
            ("_http._udp.web.shop.internal.", RecordType::SRV, ResponseCode::NoError, 0),
            ("db.shop.internal.", RecordType::A, ResponseCode::NoError, 0),
            ("web-2.shop.internal.", RecordType::A, ResponseCode::NXDomain, 0),
            ("a.b.web.shop.internal.", RecordType::A, ResponseCode::NXDomain, 0),
            ("_tcp.web.shop.internal.", RecordType::A, ResponseCode::NoError, 0),
            ("shop.internal.", RecordType::SOA, ResponseCode::NoError, 1),
            ("shop.internal.", RecordType::A, ResponseCode::NoError, 0),
            ("web.myshop.internal.", RecordType::A, ResponseCode::Refused, 0),
            (".", RecordType::NS, ResponseCode::Refused, 0),
        ];
        for (name, kind, code, answers) in rows {
            let response = ask(&zone(2), name, kind, true);
            assert_eq!(
                (response.metadata.response_code, response.answers.len()),
                (code, answers),
                "{name}"
            );
            let soa = response.authorities.iter().any(|one| one.record_type() == RecordType::SOA);
            assert_eq!(soa, answers == 0 && code != ResponseCode::Refused, "{name}");
        }
        assert_eq!(respond(&zone(2), b"not a query", true), None);
    }

    #[test]
    fn a_later_version_of_edns_is_refused() {
        let (mut query, mut edns) = (Message::query(), Edns::new());
        edns.set_version(1);
        query.add_query(Query::query(
            Name::from_ascii("web.shop.internal.").unwrap(),
            RecordType::A,
        ));
        let bytes = respond(&zone(2), &query.set_edns(edns).to_vec().unwrap(), true).unwrap();
        let response = Message::from_vec(&bytes).unwrap();
        assert_eq!(u16::from(response.metadata.response_code), 16);
        assert_eq!((response.answers.len(), response.edns.unwrap().version()), (0, 0));
    }

    #[test]
    fn a_long_answer_needs_tcp() {
        let ask = |over_udp| ask(&zone(1_000), "web.shop.internal.", RecordType::SRV, over_udp);
        assert!(ask(true).metadata.truncation);
        assert_eq!(ask(false).answers.len(), NODES_MAX);
    }
}
