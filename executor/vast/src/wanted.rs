//! The machine that a group asks for: its `shape` and its `vast` table.

use std::collections::BTreeSet;

use executor_kit::options::OptionReader;
use executor_plugin::{OptionProblem, ProviderOptions};
use reconciler_model::{cost::Money, desired::NodeSpec, tree::CollectTree as _};
use serde_json::{Value, json};

use super::{
    api::{ApiError, Kind},
    cuda,
};

const KEYS: [&str; 14] = [
    "bid",
    "cuda",
    "datacenter",
    "gpu",
    "gpu_memory",
    "image",
    "interruptible",
    "max_price",
    "max_traffic_price",
    "min_bandwidth",
    "min_days",
    "region",
    "reliability",
    "verified",
];
/// The seconds of a day.
pub(super) const DAY: f64 = 86_400.0;
const DISK_MIN: u32 = 8;
const DISK_DEFAULT: u32 = 20;
const RELIABILITY_DEFAULT: f64 = 0.9;
/// The most offers that one search asks for.
const SEARCH_LIMIT: u32 = 256;

#[derive(Clone, Debug)]
pub(super) struct Wanted {
    pub(super) image: String,
    pub(super) disk_gb: u32,
    pub(super) max_price: Money,
    pub(super) is_interruptible: bool,
    /// The bid for an interruptible machine. The default is the least that an offer accepts.
    pub(super) bid: Option<Money>,
    /// The body of a search.
    pub(super) query: Value,
    /// The machines on which this job has crashed.
    pub(super) faulty_machines: Vec<u64>,
}

impl Wanted {
    /// Reads a spec that is expected to be valid.
    pub(super) fn of(spec: &NodeSpec) -> Result<Self, ApiError> {
        Self::read(spec).map_err(|problems| {
            let all: Vec<_> = problems.into_iter().map(|it| it.message).collect();
            let text = format!("no group says which machine to rent: {}", all.join("; "));
            ApiError::new(Kind::Invalid, text)
        })
    }

    /// Reads `spec`, or returns every problem with it.
    pub(super) fn read(spec: &NodeSpec) -> Result<Self, Vec<OptionProblem>> {
        let entry = |(key, json): (&str, &str)| {
            (key.to_owned(), serde_json::from_str(json).unwrap_or_default())
        };
        let table: ProviderOptions = spec.provider_settings("vast").map(entry).collect_tree();
        let mut reader = OptionReader::new(&table);
        let text = |value: &Value| value.as_str().filter(|it| !it.is_empty()).map(String::from);
        let image = reader.value("image", "the name of an image", "write \"name:tag\"", text);
        let image = image.or_else(|| spec.shape.image.clone());
        let (max_price, bid) = (price(&mut reader, "max_price"), price(&mut reader, "bid"));
        let is_interruptible = reader.flag("interruptible");
        if !table.contains_key("max_price") {
            let hint = "add the most that one machine may cost in dollars per hour, such as `vast.max_price = 0.50`";
            reader.report("max_price", "is missing", hint);
        }
        if bid.is_some() && !is_interruptible {
            reader.report(
                "bid",
                "needs `interruptible`",
                "add `interruptible = true`, or remove `bid`",
            );
        }
        if bid.zip(max_price).is_some_and(|(bid, most)| bid >= most) {
            let hint = "raise `max_price`, which also has to cover the disk";
            reader.report("bid", "must be below `max_price`", hint);
        }
        let disk_gb = spec.shape.disk_gib.unwrap_or(DISK_DEFAULT);
        let mut query = query(spec, &mut reader, disk_gb);
        add_floors(&mut query, &mut reader);
        add_cuda(&mut query, image.as_deref().unwrap_or_default());
        if spec.is_together() {
            query["cluster_id"] = json!({"neq": null});
        }
        query["type"] = if is_interruptible { "bid" } else { "on-demand" }.into();
        query["dph_total"] = json!({"lte": dollars(max_price.unwrap_or_default())});
        let mut problems: Vec<_> =
            reader.finish(&KEYS, |key| key).into_iter().map(in_table).collect();
        if image.is_none() {
            let hint = "set `shape.image`, such as \"nvidia/cuda:12.4.1-runtime-ubuntu22.04\"";
            problems.push(problem("provider", "a machine on Vast.ai needs an image", hint));
        }
        if disk_gb < DISK_MIN {
            let hint = format!("use at least \"{DISK_MIN}G\"");
            problems.push(problem("shape.disk", "the disk is too small for Vast.ai", &hint));
        }
        match image.zip(max_price).filter(|_| problems.is_empty()) {
            Some((image, max_price)) => {
                let faulty_machines = spec.avoided_machines().flat_map(str::parse).collect();
                Ok(Self {
                    image,
                    disk_gb,
                    max_price,
                    is_interruptible,
                    bid,
                    query,
                    faulty_machines,
                })
            }
            None => Err(problems),
        }
    }
}

/// Adds Vast.ai's spelling of each model, because a search compares names exactly.
fn with_usual_spellings(mut models: Value) -> Value {
    if let Some(all) = models.as_array_mut() {
        let usual: Vec<_> = all.iter().filter_map(Value::as_str).map(usual_spelling).collect();
        for name in usual.into_iter().map(Value::from) {
            if !all.contains(&name) {
                all.push(name);
            }
        }
    }
    models
}

/// Turns `rtx4090` or `NVIDIA GeForce RTX-4090` into `RTX 4090`.
fn usual_spelling(model: &str) -> String {
    let mut name = model.to_ascii_uppercase().replace('-', " ");
    let words = [
        ("NVIDIA", ""),
        ("GEFORCE", ""),
        ("RTX", " RTX "),
        ("GTX", " GTX "),
        ("SXM", " SXM"),
        ("PCIE", " PCIE"),
        ("NVL", " NVL"),
        ("TESLA", "Tesla "),
        ("TITAN", "Titan "),
        ("TI", " Ti"),
        (" ADA", "ADA"),
        ("ADA", "Ada"),
    ];
    for (written, usual) in words {
        name = name.replace(written, usual);
    }
    name.split_whitespace().collect::<Vec<_>>().join(" ")
}

fn query(spec: &NodeSpec, reader: &mut OptionReader<'_>, disk_gb: u32) -> Value {
    let shape = &spec.shape;
    let mut query = json!({
        "rentable": {"eq": true}, "rented": {"eq": false}, "external": {"eq": false},
        // Images are built for this architecture, whatever the client's is.
        "cpu_arch": {"eq": "amd64"},
        // The machine is reached on a port of its own.
        "direct_port_count": {"gte": 1},
        "num_gpus": {"eq": shape.gpus.unwrap_or(1)}, "disk_space": {"gte": disk_gb},
        "allocated_storage": disk_gb, "order": [["dph_total", "asc"]], "limit": SEARCH_LIMIT,
    });
    let mut filter = |field: &str, operator: &str, value: Option<Value>| {
        if let Some(value) = value {
            query[field] = json!({operator: value});
        }
    };
    let hint = "for example, gpu = \"RTX 4090\" or gpu = [\"H100 SXM\", \"H200\"]";
    let model = |name: &str| (!name.is_empty()).then(|| name.replace('_', " "));
    let models = reader.value("gpu", "a model or a list of them", hint, |it| names(it, model));
    filter("gpu_name", "in", models.map(with_usual_spellings));
    let hint = "for example, region = [\"DE\", \"NL\"]";
    let country = |code: &str| {
        let is_code = code.len() == 2 && code.bytes().all(|it| it.is_ascii_alphabetic());
        is_code.then(|| code.to_ascii_uppercase())
    };
    let expected = "a two-letter country code or a list of them";
    filter("geolocation", "in", reader.value("region", expected, hint, |it| names(it, country)));
    let hint = "for example, gpu_memory = \"24G\"";
    let memory = reader.value("gpu_memory", "a whole number of gigabytes", hint, gigabytes);
    filter("gpu_ram", "gte", memory.map(|gb| (u64::from(gb) * 1_000).into()));
    let mut number = |key: &str, most: f64, example: &str| {
        let (expected, hint) =
            (format!("a number from 0 to {most}"), format!("for example, {key} = {example}"));
        let read = |it: &Value| it.as_f64().filter(|it| (0.0..=most).contains(it)).map(Value::from);
        reader.value(key, &expected, &hint, read)
    };
    filter(
        "reliability",
        "gte",
        number("reliability", 1.0, "0.98").or(Some(RELIABILITY_DEFAULT.into())),
    );
    filter("cuda_max_good", "gte", number("cuda", 99.0, "12.4"));
    // Vast.ai counts 1000 to the gigabyte, and a machine shows a little less than its nominal size.
    filter("cpu_ram", "gte", shape.memory_mib.map(|mib| (u64::from(mib) * 1_000 / 1_024).into()));
    filter("cpu_cores_effective", "gte", shape.cpu_millis.map(|it| (f64::from(it) / 1e3).into()));
    filter("datacenter", "eq", reader.flag("datacenter").then_some(true.into()));
    let is_verified = !reader.options.contains_key("verified") || reader.flag("verified");
    filter("verified", "eq", is_verified.then_some(true.into()));
    query
}

/// Leaves out the offers that are cheap by the hour, but end soon, load slowly or bill much traffic.
fn add_floors(query: &mut Value, reader: &mut OptionReader<'_>) {
    let mut number = |key: &str, expected: &str, default: f64| {
        let read = |value: &Value| value.as_f64().filter(|it| (0.0..1e6).contains(it));
        reader
            .value(key, expected, &format!("for example, {key} = {default}"), read)
            .unwrap_or(default)
    };
    query["duration"] = json!({"gte": number("min_days", "a number of days", 1.0) * DAY});
    // Checkpoints leave by the upload.
    query["inet_down"] = json!({"gte": number("min_bandwidth", "a number of Mbit/s", 100.0)});
    query["inet_up"] = query["inet_down"].clone();
    let price = json!({"lte": number("max_traffic_price", "a number of dollars per GB", 0.05)});
    (query["inet_down_cost"], query["inet_up_cost"]) = (price.clone(), price);
}

/// On a driver that is too old, a job fails or trains on the CPU at the price of the GPU.
fn add_cuda(query: &mut Value, image: &str) {
    let version = query["cuda_max_good"]["gte"].as_f64().unwrap_or_else(|| cuda::needed_by(image));
    query["cuda_max_good"] = json!({"gte": version});

    // CUDA 13 has no code for GPUs before Turing, although their drivers may report it. A search for a
    // CUDA version without this floor has been seen to leave out the newest models.
    query["compute_cap"] = json!({"gte": if version >= 13.0 { 750 } else { 600 }});

    // A person who names one model wants that one.
    let models = query.get("gpu_name").and_then(|filter| filter["in"].as_array());
    let models: BTreeSet<_> =
        models.into_iter().flatten().filter_map(Value::as_str).map(usual_spelling).collect_tree();
    if models.len() == 1 {
        return;
    }
    if let Some(newest) =
        cuda::named_by(image).and_then(|named| cuda::newest_gpu(named.max(version)))
    {
        query["compute_cap"]["lte"] = newest.into();
    }
}

/// Reads one name or a list of them.
fn names(value: &Value, read: impl Fn(&str) -> Option<String>) -> Option<Value> {
    let all = value.as_array().map_or(std::slice::from_ref(value), Vec::as_slice);
    let names: Option<Vec<_>> = all.iter().map(|name| read(name.as_str()?.trim())).collect();
    names.filter(|names| !names.is_empty()).map(Value::from)
}

fn gigabytes(value: &Value) -> Option<u32> {
    let text = value.as_str()?.trim();
    let number = ["GiB", "GB", "Gi", "G"].iter().find_map(|unit| text.strip_suffix(unit))?;
    number.trim().parse().ok()
}

fn price(reader: &mut OptionReader<'_>, key: &str) -> Option<Money> {
    let hint = format!("for example, {key} = 0.50");
    reader.value(key, "a positive number of dollars per hour", &hint, |value| {
        value.as_str().map_or_else(|| money(value), Money::parse).filter(|it| *it > Money::ZERO)
    })
}

/// Reads a number of dollars.
pub(super) fn money(value: &Value) -> Option<Money> {
    Money::parse(&format!("{:.6}", value.as_f64()?))
}

#[expect(clippy::cast_precision_loss, reason = "an hourly price is far below 2^52")]
pub(super) fn dollars(amount: Money) -> f64 {
    amount.micros() as f64 / 1e6
}

fn in_table(problem: OptionProblem) -> OptionProblem {
    let key = format!("vast.{}", problem.key);
    let message = match problem.message.as_str() {
        "unknown option" => format!("unknown key `{key}`"),
        message => format!("`{key}` {message}"),
    };
    OptionProblem { key, message, ..problem }
}

pub(super) fn problem(key: &str, message: &str, hint: &str) -> OptionProblem {
    OptionProblem { key: key.to_owned(), message: message.to_owned(), hint: Some(hint.to_owned()) }
}

#[cfg(test)]
mod tests {
    use executor_testing::{assert_problem, spec_for};

    use super::*;

    #[test]
    fn ordinary_spellings_of_a_gpu_become_those_of_vast() {
        for (written, usual) in [
            ("RTX4090", "RTX 4090"),
            ("nvidia geforce rtx-3090ti", "RTX 3090 Ti"),
            ("h100sxm", "H100 SXM"),
            ("RTX 6000 Ada", "RTX 6000Ada"),
            ("titan rtx", "Titan RTX"),
        ] {
            assert_eq!(with_usual_spellings(json!([written])), json!([written, usual]));
            assert_eq!(with_usual_spellings(json!([usual])), json!([usual]));
        }
    }

    #[test]
    fn the_shape_and_the_table_become_the_filters_of_a_search() {
        let table = json!({
            "max_price": 0.5, "gpu": "RTX_4090", "gpu_memory": "24G", "region": ["de", "NL"],
            "reliability": 0.98, "cuda": 12.4,
        });
        let mut spec = spec_for("vast", &table);
        let shape = &mut spec.shape;
        (shape.gpus, shape.disk_gib) = (Some(2), Some(40));
        (shape.memory_mib, shape.cpu_millis) = (Some(16_384), Some(2_500));
        let query = Wanted::read(&spec).unwrap().query;
        let expected = json!({
            "type": "on-demand", "dph_total": {"lte": 0.5}, "verified": {"eq": true},
            "gpu_name": {"in": ["RTX 4090"]}, "num_gpus": {"eq": 2}, "gpu_ram": {"gte": 24_000},
            "geolocation": {"in": ["DE", "NL"]}, "reliability": {"gte": 0.98},
            "cuda_max_good": {"gte": 12.4}, "cpu_ram": {"gte": 16_000},
            "cpu_cores_effective": {"gte": 2.5}, "disk_space": {"gte": 40}, "allocated_storage": 40,
        });
        for (field, filter) in expected.as_object().unwrap() {
            assert_eq!(&query[field], filter, "{field}");
        }
    }

    #[test]
    fn an_interruptible_machine_is_searched_among_bids() {
        let table = json!({"max_price": "0.50", "interruptible": true, "bid": 0.2, "verified": false, "image": "gpu:2"});
        let wanted = Wanted::read(&spec_for("vast", &table)).unwrap();
        assert_eq!((wanted.bid, &*wanted.image), (Some(Money::from_micros(200_000)), "gpu:2"));
        assert_eq!(wanted.query["type"], "bid");
        assert_eq!(wanted.query.get("verified"), None);
        assert_eq!(wanted.query["cuda_max_good"], json!({"gte": 12.8}));
    }

    #[test]
    fn mistakes_are_reported_at_their_key() {
        for (key, value, expected) in [
            ("region", json!("Europe"), "`vast.region` must be a two-letter country code"),
            ("reliability", json!(98), "`vast.reliability` must be a number from 0 to 1"),
            ("bid", json!(0.1), "`vast.bid` needs `interruptible`"),
            ("gpus", json!(2), "unknown key `vast.gpus`"),
            ("gpu", json!([]), "a model or a list of them"),
            ("gpu_memory", json!(24), "a whole number of gigabytes"),
            ("max_price", json!(0), "a positive number of dollars"),
        ] {
            let spec = spec_for("vast", &json!({"max_price": 1, key: value}));
            assert_problem(&Wanted::read(&spec).unwrap_err(), &format!("vast.{key}"), expected);
        }
        let problems = |spec: &NodeSpec| Wanted::read(spec).unwrap_err();
        assert_problem(&problems(&spec_for("vast", &json!({}))), "vast.max_price", "is missing");
        let dear = json!({"max_price": 1, "bid": 1, "interruptible": true});
        assert_problem(&problems(&spec_for("vast", &dear)), "vast.bid", "below `max_price`");
        let mut spec = spec_for("vast", &json!({"max_price": 1}));
        spec.shape.disk_gib = Some(4);
        assert_problem(&problems(&spec), "shape.disk", "the disk is too small");
        (spec.shape.disk_gib, spec.shape.image) = (None, None);
        assert_problem(&problems(&spec), "provider", "needs an image");
    }
}
