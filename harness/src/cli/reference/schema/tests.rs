//! Validates shipped and deliberately broken files against the schemas, with an independent
//! validator.

use super::*;

/// Compiles a schema, which also validates it against the draft's meta-schema, and returns a
/// validator for YAML texts.
fn validator(kind: FileKind) -> impl Fn(&str) -> Result<(), String> {
    const LOCATION: &str = "file:///schema.json";
    let mut compiler = boon::Compiler::new();
    let mut schemas = boon::Schemas::new();
    compiler.add_resource(LOCATION, schema(kind)).unwrap();
    let index = compiler.compile(LOCATION, &mut schemas).unwrap_or_else(|error| panic!("{error:#}"));
    move |yaml| {
        let options = serde_yaml::options! { strict_booleans: true };
        let document: Value = serde_yaml::from_str_with_options(yaml, options).unwrap();
        schemas.validate(&document, index).map_err(|error| format!("{error:#}"))
    }
}

#[test]
fn shipped_files_are_valid() {
    for (kind, files) in
        [(FileKind::Campaign, hearsay_workloads::all_campaigns()), (FileKind::Subject, hearsay_workloads::subjects())]
    {
        let validate = validator(kind);
        assert!(!files.is_empty());
        for (name, yaml) in files {
            validate(yaml).unwrap_or_else(|error| panic!("{name}: {error}"));
        }
    }
}

#[test]
fn the_schema_and_the_parser_agree_on_edited_campaigns() {
    const BASE: &str = "campaign: small
cluster: {nodes: 3}
workload: {register: {keys: 5, clients: 4, rate: 100}}
phases: {faults: 10s}
faults: {between: 1s, kinds: [{crash: {nodes: one, for: 2s}}]}
";

    let validate = validator(FileKind::Campaign);
    for (from, to, is_valid) in [
        ("nodes: 3", "nodes: \"3\"", true),
        ("nodes: 3", "nodes: 3, merkle_fan_out: 4", true),
        ("nodes: 3", "nodes: 3, repair_timeout: 1m 30s", true),
        ("nodes: 3", "nodes: 3, repair_patience: 1s", true),
        ("cluster: {nodes: 3}", "subject: etcd\ncluster: {arguments: [--debug]}", true),
        ("cluster: {nodes: 3}", "subject: etcd", true),
        ("small", "small\nswarm: {mix: as-given, faults: fixed}", true),
        ("nodes: 3", "nodes: 3, repair_timeout: 1s, repair_patience: 1s", false),
        ("nodes: 3", "nodes: 3, replicaton: 3", false),
        ("nodes: 3", "nodes: three", false),
        ("nodes: 3", "nodes: 0", false),
        ("nodes: 3", "nodes: 3, sloppy: 1", false),
        ("nodes: 3", "nodes: 3, arguments: [--debug]", false),
        ("cluster: {nodes: 3}", "subject: etcd\ncluster: {replication: 3}", false),
        ("cluster: {nodes: 3}", "", false),
        ("keys: 5, ", "", true),
        ("rate: 100", "rate: 100, mix: {add: 1}", false),
        ("rate: 100", "rate: 100, read_level: [one]", false),
        ("10s", "10", false),
        ("10s", "\"10\"", false),
        ("for: 2s", "for: [1s, 2s, 3s]", false),
        ("crash", "crush", false),
        ("small", "small\nexpect: {linearisable: holds}", false),
    ] {
        let yaml = BASE.replacen(from, to, 1);
        let validated = validate(&yaml);
        let parsed = hearsay_plan::campaign::parse("small.yaml", &yaml);
        assert_eq!(validated.is_ok(), is_valid, "the schema on `{to}`: {validated:?}");
        assert_eq!(parsed.is_ok(), is_valid, "the parser on `{to}`: {parsed:?}");
    }
}

#[test]
fn broken_subjects_are_rejected() {
    let validate = validator(FileKind::Subject);
    let subject = |rest: &str| validate(&format!("subject: mine\nstart: [server, --port, 7000]\n{rest}\n"));
    for valid in ["client: etcd\nnodes: \"3\"", "client: {program: [client], shared: true}\nbeside: [[helper]]"] {
        subject(valid).unwrap_or_else(|error| panic!("{valid}: {error}"));
    }
    for invalid in [
        "client: ectd",
        "client: {programm: [client]}",
        "client: {program: client}",
        "client: etcd\nnot_root: 1",
        "client: etcd\nbeside: [[a]]\nsidecars: [[b]]",
        "client: etcd\npromises: {register: linearisable}",
    ] {
        assert!(subject(invalid).is_err(), "{invalid}");
    }
}

#[test]
fn keys_have_descriptions_and_typed_defaults() {
    let schema = schema(FileKind::Campaign);
    let register = &schema["properties"]["workload"]["properties"]["register"]["properties"];
    assert_eq!(register["mix"]["default"], json!({"read": 50, "write": 50}));
    assert_eq!(register["sticky"]["default"], json!(0));
    assert!(register["read_level"]["description"].as_str().unwrap().ends_with("Default: quorum."));
}
