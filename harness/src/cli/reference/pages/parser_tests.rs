//! Tests that each key table describes its parser: the keys, their bounds, their aliases and their
//! defaults.
//!
//! Each test edits one key at a time in a few valid documents and compares what the parser returns.
//! Keys constrain each other, so not every claim of a table can be shown in every document. Each
//! claim must be confirmed by at least one.

use std::collections::BTreeSet;
use std::path::Path;

use hearsay_faults::reading::{KeySpec, Omitted, Shape, show_ms};
use hearsay_node::config::{Correction, NodeConfig};
use hearsay_plan::campaign::{self, CAMPAIGN_KEYS};
use hearsay_plan::subject::{self, SUBJECT_KEYS, Subject};
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use super::node_keys::{CORRECTION_KEYS, NODE_KEYS};

/// The value of each derived default in the documents below.
const DERIVED: &[(&str, &str)] = &[
    ("3, or `nodes` if that is smaller", "3"),
    ("250ms", "250ms"),
    ("`wait` with `repeat`, otherwise `signal`", "signal"),
    ("50 for a subject, otherwise 0", "50"),
    ("50 for a subject, otherwise 0", "0"),
    ("1500ms, or three default intervals if that is longer", "1500ms"),
    ("the subject's `nodes`", "3"),
    ("twice `cluster.request_timeout`; 2s for a subject", "2s"),
    ("one for each listed variant", "2"),
    ("one for each value of `between`", "2"),
    ("3s with `join: empty`, otherwise 0s", "3s"),
];

/// The ends of the paths of keys that have only one valid value in any document.
const SINGLE_VALUED: [&str; 7] = [
    ".loaded_from",
    ".zone",
    ".zones.names",
    ".zones.nodes",
    ".zones.replication",
    ".settings.members",
    ".when.leader",
];

const UNKNOWN_KEY: &str = "no_such_key";

/// A parser's result in its `Debug` form, or its error message.
type Parsed = Result<String, String>;

struct Format<'a> {
    parse: &'a dyn Fn(&str) -> Parsed,
    /// The keys that the parser lists when it rejects a document because of [`UNKNOWN_KEY`].
    listed_keys: fn(&Value) -> BTreeSet<String>,
    /// Whether that list includes aliases.
    lists_aliases: bool,
}

/// A map inside a valid document.
struct Site<'a> {
    format: &'a Format<'a>,
    document: &'a Value,
    /// The JSON pointer of the map.
    pointer: String,
}

impl Site<'_> {
    /// The document with the key removed under both its names, and these entries added.
    fn edited(&self, key: &KeySpec, entries: &[(&str, &Value)]) -> Value {
        let mut document = self.document.clone();
        let map = document.pointer_mut(&self.pointer).and_then(Value::as_object_mut).unwrap();
        map.remove(key.name);
        map.extend(entries.iter().map(|&(name, value)| (name.to_owned(), value.clone())));
        document
    }

    fn parse(&self, key: &KeySpec, entries: &[(&str, &Value)]) -> Parsed {
        (self.format.parse)(&format!("{:#}", self.edited(key, entries)))
    }

    fn with(&self, key: &KeySpec, value: &Value) -> Parsed {
        self.parse(key, &[(key.name, value)])
    }

    fn at(&self, step: &str) -> Self {
        Site { pointer: format!("{}/{step}", self.pointer), ..*self }
    }

    fn value(&self) -> Option<&Value> {
        self.document.pointer(&self.pointer)
    }
}

fn check_format(keys: &[KeySpec], format: &Format<'_>, documents: &[Value]) {
    let mut confirmed = BTreeSet::new();
    for document in documents {
        (format.parse)(&format!("{document:#}")).unwrap_or_else(|error| panic!("{error}"));
        check_map(keys, "", &Site { format, document, pointer: String::new() }, &mut confirmed);
    }
    let unconfirmed: Vec<String> = claims(keys, "").into_iter().filter(|claim| !confirmed.contains(claim)).collect();
    assert!(unconfirmed.is_empty(), "no document confirms these claims of the key tables: {unconfirmed:#?}");
}

/// The tables directly below a shape, each with the suffix of its path.
fn tables(shape: &Shape) -> Vec<(String, &'static [KeySpec])> {
    match *shape {
        Shape::Map(keys) => vec![(String::new(), keys)],
        Shape::List(item) => tables(item),
        Shape::Choice(alternatives) => {
            alternatives.iter().map(|key| (format!(".{}", key.name), tables(&key.shape)[0].1)).collect()
        }
        Shape::Either(shapes) => {
            shapes.iter().flat_map(tables).enumerate().map(|(form, (_, keys))| (format!("#{form}"), keys)).collect()
        }
        _ => Vec::new(),
    }
}

/// Everything that the tables claim, in the form in which [`check_key`] confirms it.
fn claims(keys: &[KeySpec], parent: &str) -> Vec<String> {
    let mut all = Vec::new();
    for key in keys {
        let path = format!("{parent}.{}", key.name);
        all.extend(own_claims(key, &path));
        all.extend(tables(&key.shape).iter().flat_map(|(suffix, keys)| claims(keys, &format!("{path}{suffix}"))));
    }
    all
}

/// The claims about one key, without those about the keys below it.
fn own_claims(key: &KeySpec, path: &str) -> Vec<String> {
    assert!(key.description.ends_with('.'), "{path} needs a description in complete sentences");
    let is_container = !tables(&key.shape).is_empty() || matches!(key.shape, Shape::Dictionary(..));
    let has_effect = !is_container && !SINGLE_VALUED.iter().any(|end| path.ends_with(end));

    let mut all = vec![format!("{path}: if omitted")];
    all.extend(has_effect.then(|| format!("{path}: has an effect")));
    all.extend(bounds(&key.shape).map(|_| format!("{path}: bounds")));
    all.extend(key.alias.map(|_| format!("{path}: alias")));
    all.extend(words(&key.shape).iter().map(|word| format!("{path}: accepts {word}")));
    all
}

fn check_map(keys: &[KeySpec], path: &str, site: &Site<'_>, confirmed: &mut BTreeSet<String>) {
    let mut with_unknown_key = site.document.clone();
    with_unknown_key.pointer_mut(&site.pointer).unwrap()[UNKNOWN_KEY] = json!(1);
    let mut documented: BTreeSet<String> = keys.iter().map(|key| key.name.to_owned()).collect();
    if site.format.lists_aliases {
        documented.extend(keys.iter().filter_map(|key| key.alias).map(str::to_owned));
    }
    assert_eq!((site.format.listed_keys)(&with_unknown_key), documented, "the keys of `{path}`");
    for key in keys {
        let path = format!("{path}.{}", key.name);
        // Most documents repeat most sections. One complete confirmation of a key is enough.
        if !own_claims(key, &path).iter().all(|claim| confirmed.contains(claim)) {
            confirmed.extend(check_key(key, &path, site).iter().map(|claim| format!("{path}: {claim}")));
        }
        if !claims(&[*key], path.rsplit_once('.').unwrap().0).iter().all(|claim| confirmed.contains(claim)) {
            descend(&key.shape, &path, &site.at(key.name), confirmed);
        }
    }
}

/// Checks the maps that the document has at this site.
fn descend(shape: &Shape, path: &str, site: &Site<'_>, confirmed: &mut BTreeSet<String>) {
    match (shape, site.value()) {
        (Shape::List(item), Some(Value::Array(items))) => {
            for index in 0..items.len() {
                descend(item, path, &site.at(&index.to_string()), confirmed);
            }
        }
        (Shape::Choice(alternatives), Some(Value::Object(_))) => {
            for key in *alternatives {
                descend(&key.shape, &format!("{path}.{}", key.name), &site.at(key.name), confirmed);
            }
        }
        (_, Some(Value::Object(map))) => {
            let fits = |keys: &[KeySpec]| map.keys().all(|name| keys.iter().any(|key| key.name == name));
            if let Some((suffix, keys)) = tables(shape).into_iter().find(|(_, keys)| fits(keys)) {
                check_map(keys, &format!("{path}{suffix}"), site, confirmed);
            }
        }
        _ => {}
    }
}

/// Returns the claims about one key that this document confirms, and panics on any that it refutes.
fn check_key(key: &KeySpec, path: &str, site: &Site<'_>) -> Vec<String> {
    let mut confirmed = Vec::new();
    let omitted = site.parse(key, &[]);
    let yaml = |text: &str| serde_yaml::from_str::<Value>(text).unwrap();
    let is_as_documented = match key.omitted {
        Omitted::Required => {
            assert!(omitted.is_err(), "{path} is not required");
            true
        }
        Omitted::Default(text) => {
            let explicit = site.with(key, &yaml(text));
            assert_eq!(omitted.as_ref().ok(), explicit.as_ref().ok(), "the default of {path} is not {text}");
            omitted.is_ok()
        }
        Omitted::Derived(rule) => {
            let mut values = DERIVED.iter().filter(|(known, _)| *known == rule);
            omitted.is_ok() && values.any(|(_, text)| omitted == site.with(key, &yaml(text)))
        }
        _ => omitted.is_ok(),
    };
    confirmed.extend(is_as_documented.then(|| "if omitted".to_owned()));

    let mut results: BTreeSet<String> = omitted.into_iter().collect();
    for value in samples(&key.shape).iter().chain(site.at(key.name).value()) {
        let Ok(result) = site.with(key, value) else { continue };
        confirmed.push(format!("accepts {}", value.as_str().unwrap_or_default()));
        if value.is_number() {
            assert_eq!(site.with(key, &json!(value.to_string())).as_ref(), Ok(&result), "{path} in quotes");
        }
        if let Some(alias) = key.alias {
            assert_eq!(site.parse(key, &[(alias, value)]).as_ref(), Ok(&result), "the alias of {path}");
            assert!(site.parse(key, &[(key.name, value), (alias, value)]).is_err(), "{path} under both names");
            confirmed.push("alias".to_owned());
        }
        results.insert(result);
    }
    confirmed.extend((results.len() > 1).then(|| "has an effect".to_owned()));

    if let Some((min, max, unit)) = bounds(&key.shape) {
        let parse = |number: i128| {
            site.with(key, &if unit.is_empty() { json!(number) } else { json!(format!("{number}{unit}")) })
        };
        let show = |number: u64| if unit.is_empty() { number.to_string() } else { show_ms(number) };
        assert!(parse(i128::from(min) - 1).is_err(), "{path} accepts less than {min}");
        let holds = if max == u64::MAX {
            parse(min.into()).is_ok()
        } else {
            let error = parse(i128::from(max) + 1).expect_err(path);
            let states_bounds =
                error.lines().any(|line| line.ends_with(&format!("from {} to {}", show(min), show(max))));
            states_bounds || (parse(min.into()).is_ok() && parse(max.into()).is_ok())
        };
        confirmed.extend(holds.then(|| "bounds".to_owned()));
    }
    if let Shape::Word(words) | Shape::OneOrMore(&Shape::Word(words)) = key.shape {
        let error = site.with(key, &json!("no-such-word")).expect_err(path);
        if let Some(allowed) = error.lines().find_map(|line| line.strip_prefix("allowed: ")) {
            assert_eq!(allowed, words.join(", "), "the values of {path}");
        }
    }
    confirmed
}

/// The bounds of a numeric shape, and the unit in which to write them.
fn bounds(shape: &Shape) -> Option<(u64, u64, &'static str)> {
    match *shape {
        Shape::Integer(min, max) => Some((min, max, "")),
        Shape::Duration(min, max) => Some((min, max, "ms")),
        Shape::Range(item) => bounds(item),
        _ => None,
    }
}

fn words(shape: &Shape) -> Vec<&'static str> {
    match *shape {
        Shape::Word(words) | Shape::FormerWord(words) => words.to_vec(),
        Shape::OneOrMore(item) => words(item),
        Shape::Either(shapes) => shapes.iter().flat_map(words).collect(),
        _ => Vec::new(),
    }
}

/// Some values of a shape. Other keys of a document may rule out some of them.
fn samples(shape: &Shape) -> Vec<Value> {
    let within = |min: u64, max: u64| [min, 2, 5, 60, 700, 5_000].into_iter().filter(move |n| (min..=max).contains(n));
    match *shape {
        Shape::Boolean => vec![json!(true), json!(false)],
        Shape::Integer(min, max) => within(min, max.min(700)).map(Value::from).collect(),
        Shape::Duration(min, max) => within(min, max).map(|number| json!(format!("{number}ms"))).collect(),
        Shape::Text(_) | Shape::Scalar => vec![json!("other"), json!("redis")],
        Shape::Pattern { example, .. } => vec![json!(example)],
        Shape::Any("options") => vec![json!({"data": {"bank_total": 7}})],
        Shape::Any("step") => vec![json!({"read": "x"}), json!({"write": "x"})],
        Shape::Word(words) | Shape::FormerWord(words) => words.iter().map(|word| json!(word)).collect(),
        Shape::Range(item) | Shape::OneOrMore(item) => samples(item),
        Shape::List(item) => samples(item).into_iter().map(|sample| json!([sample])).collect(),
        Shape::Either(shapes) => shapes.iter().flat_map(samples).collect(),
        _ => Vec::new(),
    }
}

fn debug<T: std::fmt::Debug, E: ToString>(result: Result<T, E>) -> Parsed {
    result.map(|parsed| format!("{parsed:?}")).map_err(|error| error.to_string())
}

/// The fields that serde lists in "unknown field `x`, expected one of `a`, `b`".
fn serde_fields<T: DeserializeOwned + std::fmt::Debug>(document: &Value) -> BTreeSet<String> {
    let error = serde_json::from_value::<T>(document.clone()).unwrap_err().to_string();
    error.split('`').skip(3).step_by(2).map(str::to_owned).collect()
}

/// Serde does not list the fields of a struct that has a flattened field, so the top level uses `Debug`.
fn subject_fields(document: &Value) -> BTreeSet<String> {
    let mut valid = document.clone();
    if valid.as_object_mut().unwrap().remove(UNKNOWN_KEY).is_none() {
        return serde_fields::<Subject>(document);
    }
    assert!(serde_json::from_value::<Subject>(document.clone()).is_err());

    let text = format!("{:#?}", serde_json::from_value::<Subject>(valid).unwrap());
    let fields = text.lines().filter_map(|line| Some(line.strip_prefix("    ")?.split_once(':')?.0));
    let keys = fields.filter(|field| !field.starts_with(' ') && *field != "name");
    let others = [
        "subject",
        "extends",
        "sidecars",
        "directory",
        "stop_timeout",
        "session",
        "write_order",
        "deletes",
        "survives",
        "restart",
        "repair_interval",
        "local_reads",
        "pending_work",
        "storage",
        "silent_power_cuts",
    ];
    keys.chain(others).map(str::to_owned).collect()
}

fn node_fields(document: &Value) -> BTreeSet<String> {
    let error = NodeConfig::parse(&format!("{document:#}"), Path::new("node.yaml")).unwrap_err().to_string();
    let (_, listed) = error.lines().find_map(|line| line.split_once("expected ")).expect(&error);
    listed.split('`').skip(1).step_by(2).map(str::to_owned).collect()
}

fn campaign_fields(document: &Value) -> BTreeSet<String> {
    let errors = campaign::parse("test.yaml", &format!("{document:#}")).unwrap_err().mistakes;
    let error = errors.into_iter().find(|error| error.what.contains(UNKNOWN_KEY)).unwrap();
    error.allowed.unwrap().split(", ").map(str::to_owned).collect()
}

/// Merges the top-level keys of `changes` into a copy of `base`.
fn changed(base: &Value, changes: Value) -> Value {
    let mut document = base.clone();
    document.as_object_mut().unwrap().extend(changes.as_object().unwrap().clone());
    document
}

#[test]
fn the_campaign_and_fault_tables_match_the_parser() {
    let directory = tempfile::tempdir().unwrap();
    let maelstrom = directory.path().join("maelstrom.yaml");
    std::fs::write(&maelstrom, "subject: nodes\nstart: [node]\nclient: maelstrom\n").unwrap();
    // Unlike a built-in client, a client program supports every workload.
    let program = directory.path().join("program.yaml");
    std::fs::write(&program, "subject: any\nstart: [node]\nclient: {program: [client]}\nleader: client\nupgrade: {start: [new]}\nfaults: {other: {inject: [a]}, redis: {inject: [b], purpose: maintenance}}\n").unwrap();

    // The maximums of `keys` and `clients` let `hot.keys` and `sticky` reach theirs.
    let load = |mix: Value| {
        let hot = json!({"keys": 1, "share": 9});
        json!({"keys": 1_000_000, "clients": 10_000, "rate": 10, "mix": mix, "hot": hot})
    };
    let base = json!({
        "campaign": "test",
        "cluster": {"nodes": 7, "sloppy": true, "dissemination": {"membership": "full"}},
        "workload": {"register": load(json!({"read": 1, "write": 1}))},
        "phases": {"warmup": "1s"},
    });
    let with_faults = |kinds: Value, spares: u16| {
        let faults = json!({"between": "1s", "spares": spares, "kinds": kinds});
        json!({"phases": {"faults": "30m"}, "faults": faults})
    };
    let sized = json!({"nodes": ["one", "all"], "for": "1s"});

    let mut documents = vec![
        base.clone(),
        changed(&base, json!({"cluster": {"nodes": 7, "request_timeout": "1ms"}, "swarm": {}})),
        changed(&base, json!({"disk": {"size": "1GiB"}})),
        changed(&base, with_faults(json!([{"leave": sized}]), 0)),
        changed(&base, {
            let mut lasting = with_faults(json!([{"leave": sized}]), 0);
            lasting["faults"]["optional"] = json!(["leave"]);
            lasting["faults"]["lasting"] = json!([{"crash": {"nodes": "one"}}]);
            lasting
        }),
        changed(
            &base,
            with_faults(
                json!([
                    {"partition": {"shapes": ["halves", "bridge"], "for": "1s"}},
                    {"crash": sized}, {"pause": sized}, {"power-cut": sized},
                    {"slow-disk": sized}, {"failing-disk": sized}, {"full-disk": sized},
                    {"wipe": {"for": "1s"}}, {"bit-rot": {"for": "1s"}}, {"restore": {"for": "1s"}},
                    {"clock": changed(&sized, json!({"offset": "2s"}))},
                    {"leave": {"nodes": "one", "join": ["kept", "empty"], "for": "1s"}},
                    {"links": {"between": ["nodes", "clients"], "latency": "5ms", "bandwidth": "1Mbit/s", "for": "1s"}},
                    {"join": {"for": "1s"}}, {"retire": {"for": "1s"}}, {"replace": {"for": "1s"}},
                    {"replace-and-return": {"for": "1s"}},
                    {"address-change": {"nodes": [2, "all"], "for": "1s"}}, {"dns": sized},
                ]),
                8,
            ),
        ),
    ];

    for (name, mix) in [("set", "add"), ("counter", "add"), ("scan", "write")] {
        documents.push(changed(&base, json!({"workload": {name: load(json!({"read": 1, mix: 1}))}})));
    }
    for name in ["broadcast", "options"] {
        documents.push(changed(
            &base,
            json!({
                "cluster": {"nodes": 3, "dissemination": {}},
                "workload": {name: {"clients": 10_000, "rate": 10, "at_most": {}}},
                "expect": {"hints-drained": "holds"},
            }),
        ));
    }

    let aimed = |fault: &Value| changed(fault, json!({"target": "n2"}));
    let one = aimed(&json!({"nodes": "one", "for": "1s"}));
    documents.push(changed(
        &base,
        with_faults(
            json!([
                {"partition": aimed(&json!({"shapes": "isolate-one", "for": "1s"}))},
                {"crash": one}, {"pause": one}, {"power-cut": one}, {"leave": one},
                {"address-change": one}, {"dns": one},
                {"slow-disk": one}, {"failing-disk": one}, {"full-disk": one},
                {"wipe": aimed(&json!({"for": "1s"}))}, {"bit-rot": aimed(&json!({"for": "1s"}))},
                {"restore": aimed(&json!({"for": "1s"}))},
                {"clock": changed(&one, json!({"offset": "2s"}))},
                {"links": aimed(&json!({"between": "one-node", "latency": "5ms", "for": "1s"}))},
            ]),
            0,
        ),
    ));

    let on_subject =
        changed(&base, json!({"subject": program, "cluster": {"arguments": ["-v"]}, "expect": {"restarts": "holds"}}));
    documents.push(changed(&on_subject, with_faults(json!([{"crash": sized}]), 0)));
    documents.push(changed(&on_subject, json!({"preload": {"keys": 1_000}})));
    for when in [json!({"before": "write"}), json!({"after": "sync"}), json!({"log": "a"}), json!({"leader": "change"})]
    {
        let one = json!({"nodes": "one", "for": "1s", "when": when});
        let kinds = json!([
            {"crash": one}, {"pause": one}, {"power-cut": one}, {"failing-disk": one}, {"full-disk": one},
            {"partition": {"shapes": "isolate-one", "for": "1s", "when": when}},
            {"lost-replies": one}, {"connection-reset": one}, {"connection-drop": one},
        ]);
        documents.push(changed(&on_subject, with_faults(kinds, 0)));
    }

    let disruption = json!({"nodes": ["one", "all"]});
    for fault in [changed(&disruption, json!({"target": ["n1", "n2"], "from": "n3"})), disruption] {
        let kinds = json!([{"lost-replies": fault}, {"connection-reset": fault}, {"connection-drop": fault}]);
        documents.push(changed(&on_subject, with_faults(kinds, 0)));
    }

    let custom = json!({"name": "other", "nodes": ["one", "all"], "target": ["n1", "n2"], "for": "1s"});
    let upgrade = aimed(&json!({"for": "1s"}));
    documents.push(changed(&on_subject, with_faults(json!([{"custom": custom}, {"upgrade": upgrade}]), 0)));
    let without_target = json!([{"custom": {"name": "other", "for": "1s"}}, {"upgrade": {"for": "1s"}}]);
    documents.push(changed(&on_subject, with_faults(without_target, 0)));
    let interruptible = json!([{"custom": {"name": "redis", "for": "1s"}}, {"crash": sized}]);
    documents.push(changed(&on_subject, with_faults(interruptible, 0)));
    let with_room = json!([{"crash": {"nodes": "one", "for": "1s", "quiet": "7s"}}]);
    documents.push(changed(&on_subject, with_faults(with_room, 0)));
    documents.push(changed(&base, json!({"forbidden_logs": ["panic"]})));

    for definition in hearsay_workloads::DEFINITIONS.iter().filter(|definition| definition.section.name != "maelstrom")
    {
        let mix = definition.mix_names.into_iter().filter(|name| !name.is_empty()).map(|name| (name, 1)).collect();
        let has_mix = tables(&definition.section.shape)[0].1.iter().any(|key| key.name == "mix");
        let keys = if has_mix { load(mix) } else { json!({"clients": 10_000}) };
        documents.push(changed(&on_subject, json!({"workload": {definition.section.name: keys}})));
    }
    documents.push(changed(&on_subject, json!({"workload": {"set": {}}})));
    let scan = load(json!({"read": 1, "delete": 1}));
    documents.push(changed(&on_subject, json!({"workload": {"scan": scan}, "expect": {"availability": "holds"}})));

    let mut custom = changed(&load(json!({})), json!({"model": ["model"], "operations": {"get": {}}}));
    custom.as_object_mut().unwrap().remove("mix");
    documents.push(changed(&on_subject, json!({"workload": {"custom": custom}})));
    let one_key = changed(&custom, json!({"keys": 1}));
    documents.push(changed(&on_subject, json!({"workload": {"custom": one_key}})));

    let services = directory.path().join("services.yaml");
    std::fs::write(&services, "subject: any\nstart: [node]\nroles: {other: {}, redis: {}}\n").unwrap();
    let workload = json!({"command": {"run": ["driver"], "check": ["check"]}});
    let expect = json!({"linearizable": "holds"});
    documents.push(changed(&on_subject, json!({"subject": services, "workload": workload, "expect": expect})));

    documents.push(changed(&base, json!({"workload": {"membership": {}}})));
    let lin_kv = changed(&load(json!({"read": 1, "write": 1})), json!({"workload": "lin-kv"}));
    documents.push(changed(
        &on_subject,
        json!({"subject": maelstrom, "workload": {"maelstrom": lin_kv}, "expect": {"availability": "holds"}}),
    ));

    for mut document in Vec::from_iter(documents.iter().filter(|document| document["faults"].is_null()).cloned()) {
        document["zones"] = json!({"names": ["east", "west"]});
        if document["subject"].is_null() {
            document["zones"]["replication"] = json!(1);
        }
        documents.push(document);
    }
    documents.push(json!({"campaign": "test", "subject": "etcd", "steps": [{"write": "x"}]}));
    let zoned = changed(&base, json!({"zones": {"names": ["other", "redis"], "replication": 1}}));
    for level in ["local-one", "local-quorum", "each-quorum"] {
        documents.push(changed(&zoned, json!({"workload": {"register": {"read_level": level, "write_level": level}}})));
    }
    let sides = json!({"target": "n1", "from": "n2", "for": "1s"});
    let kinds = json!([{"partition": sides}, {"links": changed(&sides, json!({"latency": "5ms"}))}]);
    documents.push(changed(&base, with_faults(kinds, 0)));

    // Warnings depend on which keys are spelled out, so they must not count as an effect.
    let without_warnings = |mut parsed: campaign::Campaign| {
        parsed.warnings.clear();
        parsed
    };
    let parse = |text: &str| debug(campaign::parse("test.yaml", text).map(without_warnings));
    check_format(
        CAMPAIGN_KEYS,
        &Format { parse: &parse, listed_keys: campaign_fields, lists_aliases: false },
        &documents,
    );
}

#[test]
fn derived_campaign_defaults_follow_their_rules() {
    let parse = |cluster: &str| {
        let rest = "workload: {register: {keys: 1, clients: 1, rate: 1}}\nphases: {warmup: 1s}";
        campaign::parse("test.yaml", &format!("campaign: test\ncluster: {{{cluster}}}\n{rest}")).unwrap()
    };
    assert_eq!(parse("nodes: 2").cluster.replication, 2);
    assert_eq!(parse("nodes: 3, request_timeout: 3s").workload.load().client_timeout_ms, 6_000);
    for (cluster, expected) in [
        ("nodes: 49", (250, 1_500)),
        ("nodes: 50", (500, 1_500)),
        ("nodes: 100", (1_000, 3_000)),
        ("nodes: 1000", (2_500, 7_500)),
        ("nodes: 100, dissemination: {membership: hyparview}", (250, 1_500)),
    ] {
        let config = parse(cluster).cluster;
        assert_eq!((config.heartbeat_interval_ms, config.heartbeat_timeout_ms), expected, "{cluster}");
    }
}

#[test]
fn the_subject_table_matches_the_parser() {
    let directory = tempfile::tempdir().unwrap();
    let parse = |text: &str| {
        std::fs::write(directory.path().join("test.yaml"), text).unwrap();
        debug(subject::load("test.yaml", directory.path()))
    };
    std::fs::write(directory.path().join("test.env"), "C=1").unwrap();

    let base = json!({
        "subject": "test",
        "start": ["server"],
        "rejoin": {"start": ["server"]},
        "ready": {"http": "http://{address}"},
        "client": {"program": ["client"]},
    });
    let with_client = |client| changed(&base, json!({"client": client}));
    let with_disk = changed(&base, json!({"disk": {"size": "1GiB"}}));
    let with_names = changed(&with_client(json!({"maelstrom": {}})), json!({"node_names": ["n0", "n1", "n2"]}));
    let with_setup = changed(&base, json!({"setup": [["form"]], "listening": {"http": "http://{address}"}}));
    let with_levels =
        changed(&base, json!({"levels": {"read": {"a": {}, "other": {}}, "write": {"a": {}, "other": {}}}}));

    let statements = json!({"register": {"read": "SELECT :key"}});

    let documents = [
        with_setup,
        changed(&base, json!({"swarm": {"without": ["crash"]}})),
        changed(
            &base,
            json!({
                "parameters": {"a": "1"},
                "start": ["server", "{a}"],
                "swarm": {"parameters": {"a": ["2"]}, "one_at_a_time": ["a"], "nodes": [5]},
            }),
        ),
        changed(&base, json!({"secrets": ["A"], "not_secret": ["B"], "env_files": ["test.env"]})),
        changed(&base, json!({"image": "db", "forbidden_logs": ["panic"]})),
        changed(&base, json!({"upgrade": {"start": ["new"], "image": "db", "rejoin": {"start": ["new"]}}})),
        with_levels,
        changed(&base, json!({"roles": {"only": {"nodes": 3, "start": ["server"]}}})),
        with_client(json!({"maelstrom": {}})),
        with_client(json!({"name": "postgres"})),
        with_client(json!({"http": {"operations": {"register": {"read": {"url": "http://{address}/{key}"}}}}})),
        changed(&base, json!({"setup": [["apply", "{schema}"]], "schema": "test.env", "statements": statements})),
        with_disk,
        base.clone(),
        with_names,
    ];

    check_format(SUBJECT_KEYS, &Format { parse: &parse, listed_keys: subject_fields, lists_aliases: true }, &documents);
}

#[test]
fn the_node_tables_match_the_parser() {
    let members: serde_json::Map<String, Value> =
        (1..=9).map(|number| (format!("n{number}"), json!(format!("127.0.0.1:710{number}")))).collect();
    let base = json!({
        "cluster": "test",
        "node": "n1",
        "data": "data",
        "certificates": {"authority": "ca.pem", "certificate": "n1.pem", "key": "n1.key"},
        "members": members,
        "settings": {"dissemination": {
            "membership": "full", "exchange": {}, "rumor": {}, "tree": {}, "plumtree": {}, "hyparview": {},
        }},
    });
    // These values let the keys that depend on them reach their bounds.
    let extreme = json!({
        "request_timeout_ms": 1,
        "heartbeat_interval_ms": 1,
        "dissemination": {"hyparview": {"active_max": 1, "passive_max": 1_000}},
    });
    let joining = changed(&base, json!({"node": "n10", "join": {"address": "127.0.0.1:7110"}, "settings": extreme}));
    let zones = json!([{"name": "other", "replication": 1, "nodes": Vec::from_iter(members.keys())}]);
    let zoned = changed(&base, json!({"zones": zones, "settings": {"replication": 1, "dissemination": {}}}));
    let parse = |text: &str| debug(NodeConfig::parse(text, Path::new("node.yaml")));
    check_format(
        NODE_KEYS,
        &Format { parse: &parse, listed_keys: node_fields, lists_aliases: true },
        &[base, joining, zoned],
    );

    let parse = |text: &str| debug(Correction::parse(text));
    let format = Format { parse: &parse, listed_keys: serde_fields::<Correction>, lists_aliases: true };
    check_format(CORRECTION_KEYS, &format, &[json!({"offset_ns": 1})]);
}
