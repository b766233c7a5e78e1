//! Checks `driver/api/openapi.json` against the types that the API serves.
//!
//! Samples are built from the document, read into those types and written again. This reaches the
//! fields that only containers, hosts or etcd produce. `tui/tests/it/cli/schemas` checks responses.

use std::hash::{DefaultHasher, Hasher as _};

use driver_protocol::{
    Accepted, OperationView, PrunedView, Refusal, ReleaseView, RunDelta,
    health::StandbyHealth,
    query::{self, Query},
    released::FleetEdit,
};
use serde::{Serialize, de::DeserializeOwned};
use serde_json::{Map, Value, json};

const DOCUMENT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/api/openapi.json");
const SAMPLES: usize = 200;

/// Builds values that a schema allows, the same ones in every run.
struct Sampler<'d> {
    document: &'d Value,
    random: DefaultHasher,
}

fn list(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}

impl Sampler<'_> {
    fn pick<'c, T>(&mut self, choices: &'c [T]) -> Option<&'c T> {
        self.random.write_u8(0);
        choices.get(usize::from(self.random.finish().to_le_bytes()[0]).checked_rem(choices.len())?)
    }

    fn sample(&mut self, schema: &Value) -> Value {
        if let Some(reference) = schema["$ref"].as_str() {
            return self.sample(self.document.pointer(&reference[1..]).unwrap());
        }
        let mut one_of =
            |keys: [&str; 2]| keys.iter().find_map(|key| self.pick(list(&schema[key])));
        if let Some(value) = one_of(["enum", "examples"]).or(schema.get("const")) {
            return value.clone();
        }
        if let Some(choice) = one_of(["oneOf", "anyOf"]) {
            return self.sample(choice);
        }
        match self.pick(list(&schema["type"])).unwrap_or(&schema["type"]).as_str().unwrap() {
            "null" => Value::Null,
            "boolean" => json!(true),
            "integer" => json!(7),
            "number" => json!(1.5),
            "string" => json!("web"),
            "array" => {
                let items = list(&schema["prefixItems"]).iter().chain(schema.get("items"));
                items.map(|item| self.sample(item)).collect()
            }
            _ => self.object(schema).into(),
        }
    }

    fn object(&mut self, schema: &Value) -> Map<String, Value> {
        let mut fields = Map::new();
        for part in list(&schema["allOf"]) {
            fields.append(self.sample(part).as_object_mut().unwrap());
        }
        // A closed object is a request, whose omitted fields would come back with their defaults.
        let is_request = schema["additionalProperties"] == false;
        for (name, property) in schema["properties"].as_object().into_iter().flatten() {
            let is_present = is_request
                || list(&schema["required"]).contains(&json!(name))
                || self.pick(&[true, true, false]) == Some(&true);
            let value = self.sample(property);
            if is_present && property.get("default") != Some(&value) {
                fields.insert(name.clone(), value);
            }
        }
        if schema["additionalProperties"].is_object() {
            let name = schema.get("propertyNames").map_or(json!("web"), |name| self.sample(name));
            let value = self.sample(&schema["additionalProperties"]);
            fields.insert(name.as_str().unwrap().to_owned(), value);
        }
        // A reader supplies the kind of a file's problem, which older drivers do not send.
        if fields.get("problem_kind").is_some_and(Value::is_null) {
            fields["problem"] = Value::Null;
        }
        fields
    }
}

/// Asserts equality, and names the innermost field that differs.
fn assert_same(path: &str, documented: Option<&Value>, served: Option<&Value>) {
    if documented == served {
        return;
    }
    if let (Some(ours), Some(theirs)) = (documented, served) {
        for name in [ours, theirs].into_iter().filter_map(Value::as_object).flat_map(Map::keys) {
            assert_same(&format!("{path}.{name}"), ours.get(name), theirs.get(name));
        }
        assert_same(path, ours.get(0), theirs.get(0));
    }
    panic!("{path}: openapi.json gives {documented:?}, but the code writes {served:?}");
}

fn round_trip(name: &str, pointer: &str, rewrite: fn(&[u8]) -> serde_json::Result<Vec<u8>>) {
    let document: Value = std::fs::read_to_string(DOCUMENT).unwrap().parse().unwrap();
    let mut sampler = Sampler { document: &document, random: DefaultHasher::new() };
    for _ in 0..SAMPLES {
        let sample = sampler.sample(document.pointer(pointer).unwrap());
        let written = rewrite(sample.to_string().as_bytes());
        let written = written.unwrap_or_else(|error| panic!("{name}: {error} in {sample}"));
        assert_same(name, Some(&sample), Some(&serde_json::from_slice(&written).unwrap()));
    }
}

fn answer<Q: Query>() {
    let path = Q::PATH.replace('/', "~1");
    let pointer = format!("/paths/{path}/get/responses/200/content/application~1json/schema");
    round_trip(Q::PATH, &pointer, |body| Q::encode(&Q::decode(body)?));
}

fn component<T: Serialize + DeserializeOwned>(name: &str) {
    round_trip(name, &format!("/components/schemas/{name}"), |body| {
        serde_json::to_vec(&serde_json::from_slice::<T>(body)?)
    });
}

#[test]
fn documented_answers_match_their_types() {
    answer::<query::AccessLog>();
    answer::<query::Explain>();
    answer::<query::ExplainPast>();
    answer::<query::History>();
    answer::<query::Hosts>();
    answer::<query::Images>();
    answer::<query::Orphans>();
    answer::<query::Pulls>();
    answer::<query::Trace>();
    answer::<query::Usage>();
    // A status contains the answers of most other queries.
    answer::<query::Status>();
}

#[test]
fn documented_components_match_their_types() {
    component::<Accepted>("Accepted");
    component::<FleetEdit>("FleetEdit");
    component::<OperationView>("OperationView");
    component::<PrunedView>("PrunedView");
    component::<Refusal>("Refusal");
    component::<ReleaseView>("ReleaseView");
    component::<StandbyHealth>("StandbyHealth");
    component::<RunDelta>("RunDelta");
}
