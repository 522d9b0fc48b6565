//! Imports a Compose project, and runs it from an image that the test builds. No registry is contacted.

use std::fs;
use std::process::Command;

use hearsay::campaign::load;
use hearsay::engine::NodeRoles;
use hearsay::engine::timeline::targets;
use hearsay::plan::make_plan;
use hearsay_tests::{ProcessOutput, TestDirectory, require, require_tool};

const COMPOSE: &str = r#"
name: shop
services:
  main_db:
    image: store:1
    command: redis-server /etc/redis.conf
    configs: [{source: redis, target: /etc/redis.conf}]
    volumes: ["data:/data"]
    healthcheck: {test: redis-cli ping}
    ulimits: {nofile: {soft: 1024, hard: 2048}}
  seed:
    image: store:1
    env_file: seed.env
    secrets: [suffix]
    command: [sh, -c, 'read s </run/secrets/suffix; redis-cli -h main_db set greeting "$${GREETING}$$s"; echo $$s']
    depends_on: {main_db: {condition: service_healthy}}
  replica:
    image: store:1
    command: redis-server --protected-mode no --replicaof main_db 6379
    depends_on: {seed: {condition: service_completed_successfully}}
  debug: {image: absent, profiles: [debug]}
volumes: {data: }
secrets:
  suffix: {environment: SUFFIX}
configs:
  redis: {content: "protected-mode no\ndir /data\nappendonly yes\nappendfsync ${SYNC}\n"}
"#;

const BUILD_IMAGE: &str = r"
programs='/bin/sh /usr/bin/redis-server /usr/bin/redis-cli'
mkdir root
cp --parents -L /etc/ld.so.cache $programs $(ldd $programs | grep -o '/[^ ]* ' | sort -u) root
umoci init --layout layout
umoci new --image layout:store
umoci insert --rootless --image layout:store root /
umoci config --image layout:store --config.env PATH=/usr/bin:/bin
";

const SHORT_FAULTS: &str = "
phases: {warmup: 500ms, faults: 2s, healed: 500ms}
faults: {between: 200ms, kinds: [crash: {nodes: one, for: 500ms}]}
";

#[test]
fn an_imported_project_passes_only_with_a_check_that_holds() {
    require!(fuse);
    if !["docker-compose", "skopeo", "umoci", "redis-server"].iter().all(|tool| require_tool(tool, tool)) {
        return;
    }

    let place = TestDirectory::new();
    let run = |command: &mut Command| ProcessOutput::from(command.output().expect("the program starts"));
    let hearsay = |line: &str| {
        run(place.hearsay(&line.split(' ').collect::<Vec<_>>()).env("XDG_CACHE_HOME", place.path().join("cache")))
    };
    run(Command::new("sh").args(["-ec", BUILD_IMAGE]).current_dir(place.path())).expect_code(0);
    place.file("compose.yaml", COMPOSE);
    place.file("ports.yaml", "services: {replica: {ports: [6379]}}");
    place.file("seed.env", "GREETING=outdated");
    place.file(".env", "SUFFIX=made-up\nSYNC=always");

    let init = "init --from compose.yaml --from ports.yaml";
    run(place.hearsay(&["init", "--from", "compose.yaml"]).env("PATH", place.path()))
        .expect_code(64)
        .expect_output("install Docker Compose");
    hearsay(&format!("{init} --profile degub")).expect_code(64).expect_output("the profiles are debug");
    hearsay(init).expect_code(0).expect_output("ulimits.nofile.soft").expect_output("services.debug");
    hearsay(init).expect_code(64).expect_output("no files were written");

    assert!(!place.read("subject.yaml").contains("made-up"));
    place.file("seed.env", "GREETING=hello{node}");

    let campaign = fs::read_to_string(place.path().join("campaign.yaml")).expect("the campaign exists");
    let (head, _) = campaign.split_once("phases:").expect("the campaign has phases");
    let campaign = format!("{head}{SHORT_FAULTS}");
    let test = |campaign: &str| {
        place.file("short.yaml", campaign);
        hearsay("run short.yaml --seed 1 --set image_store=oci:layout:store")
    };
    test(&campaign).expect_code(2);

    let placeholder = campaign.lines().find(|line| line.starts_with("    check:")).expect("there is a check");
    for (greeting, code) in [("hello.node.made.up", 0), ("goodbye", 1)] {
        let check = format!("    check: [sh, -c, 'redis-cli -h main_db get greeting | grep -x {greeting}']");
        test(&campaign.replace(placeholder, &check)).expect_code(code);
    }
}

const ORDERS: &str = "
services:
  api: {image: a, ports: [80], depends_on: {migrate: {condition: service_completed_successfully}}}
  db: {image: a, volumes: ['data:/data']}
  migrate: {image: a, depends_on: [db]}
  worker: {image: a, links: [db]}
volumes: {data: }
";

#[test]
fn every_seed_faults_each_service_and_each_dependency() {
    if !require_tool("docker-compose", "docker-compose") {
        return;
    }
    let place = TestDirectory::new();
    place.file("compose.yaml", &format!("name: orders{ORDERS}"));
    place.run(&["init", "--from", "compose.yaml"]).expect_code(0);
    let campaign = load(&place.path().join("campaign.yaml").to_string_lossy()).expect("the campaign is valid");

    let mut expected = vec![("power-cut", "n2 (db)")];
    for kind in ["crash", "pause"] {
        expected.extend(["n1 (api)", "n2 (db)", "n3 (worker)"].map(|node| (kind, node)));
    }
    for kind in ["lost-replies", "connection-reset", "connection-drop"] {
        expected.extend(["n1 (api) > clients", "n2 (db) > n1 (api)", "n2 (db) > n3 (worker)"].map(|link| (kind, link)));
    }
    for seed in 0..50 {
        let plan = make_plan(&campaign, seed);
        let roles = NodeRoles::of(&plan);
        let faults = Vec::from_iter(plan.faults.iter().map(|it| (it.fault.kind(), roles.label(&targets(&it.fault)))));
        for &(kind, nodes) in &expected {
            assert!(faults.contains(&(kind, nodes.to_owned())), "seed {seed} has no {kind} of {nodes}");
        }
    }
}
