//! Converts projects in the form that `docker compose config` prints.

use std::fs;
use std::path::Path;

use serde_json::{Value, json};

use crate::project::{self, Project};
use crate::references::References;
use crate::{campaign, subject, yaml};

/// Converts a project. A service without an image or a build gets an image.
fn convert_in(mut config: Value, directory: &Path) -> Project {
    config["name"] = "shop".into();
    for service in config["services"].as_object_mut().unwrap().values_mut() {
        if service["image"].is_null() && service["build"].is_null() {
            service["image"] = "app:1".into();
        }
    }
    project::convert(config, References::default(), &[], directory).unwrap()
}

fn convert(services: Value) -> Project {
    convert_in(json!({"services": services}), Path::new("/project"))
}

#[track_caller]
fn assert_contains(project: &Project, parts: &[&str]) {
    let text = subject::render(project);
    for part in parts {
        assert!(text.contains(part), "{part} is missing in:\n{text}");
    }
}

fn omitted(project: &Project, role: usize) -> Vec<&str> {
    project.roles[role].omitted.keys().map(String::as_str).collect()
}

#[test]
fn every_remaining_key_is_named_in_both_places_without_its_value() {
    let service = json!({
        "future": {"list": [{"nested": "hunter2"}], "flag": false}, "stop_signal": "SIGUSR1", "command": 7,
        "environment": {"UNSET": null}, "deploy": {"replicas": 2, "resources": {"limits": {"cpus": 1}}},
        "volumes": [{"type": "volume", "target": "/d", "volume": {"future": true}}],
    });
    let config = json!({"services": {"a": service}, "volumes": {"v": {"external": true}}, "x-common": {"a": 1}});
    let project = convert_in(config, Path::new("/project"));

    let keys = "future.list.nested future.flag stop_signal command environment.UNSET deploy.resources.limits.cpus \
                volumes[/d].volume.future volumes.v.external x-common";
    for text in [subject::render(&project), subject::warnings(&project).concat()] {
        for key in keys.split(' ') {
            assert!(text.contains(key), "{key}: {text}");
        }
        assert!(!text.contains("hunter2") && !text.contains("replicas"), "{text}");
    }
}

#[test]
fn services_that_do_not_run_are_named() {
    let config = json!({"services": {"a": {"image": "a", "scale": 3}, "b": {"image": "b", "scale": 0}}});
    let project = project::convert(config, References::default(), &["debug".to_owned()], Path::new(".")).unwrap();
    assert_contains(&project, &["nodes: 3", "services.b (no replicas)", "services.debug (inactive profile"]);
    assert!(project::convert(json!({"services": {}}), References::default(), &[], Path::new(".")).is_err());
}

#[test]
fn each_distinct_image_has_one_parameter() {
    let project = convert(json!({
        "a": {"image": "redis:7"}, "b": {"image": "redis:7"}, "c": {"image": "host:5000/redis:6@sha256:0"},
        "d": {"build": {"context": "."}}, "e": {"image": "own"}, "f": {"image": "own", "build": {"context": "."}},
    }));
    let expected = json!({
        "image_redis": "redis:7", "image_redis_2": "host:5000/redis@sha256:0",
        "image_shop_d": "docker-daemon:shop-d:latest", "image_own": "docker-daemon:own:latest",
    });
    assert_eq!(json!(project.images), expected);
}

#[test]
fn renamed_services_keep_their_host_names() {
    let project = convert(json!({
        "My_db": {"container_name": "pg", "hostname": "one", "networks": {"default": {"aliases": ["db.local"]}}},
        "leader": {"links": ["My_db:store", "My_db:my-db"], "depends_on": {"My_db": {"condition": "service_healthy"}}},
        "my-db": {"hostname": "same", "scale": 2},
        "n1": {"command": ["ping", "shop-leader-1"]},
    }));
    let names: Vec<&str> = project.roles.iter().map(|role| role.name.as_str()).collect();
    assert_eq!(names, ["my-db2", "leader-service", "my-db", "n1-service"]);
    assert_contains(
        &project,
        &["hostname: one", "[db.local, my_db, pg, store]", r#"[leader, "shop-leader-{replica}"]"#, "my-db2: ready"],
    );
    assert_eq!([1, 2, 3].map(|role| omitted(&project, role)), [["links"], ["hostname"], ["name[n1]"]]);
}

#[test]
fn an_awaited_service_is_a_job() {
    let project = convert(json!({
        "app": {"depends_on": {"migrate": {"condition": "service_completed_successfully", "required": true}}},
        "migrate": {"healthcheck": {"test": ["CMD", "true"]}},
    }));
    assert_contains(&project, &["migrate: completed", "job: true", "Not carried over: healthcheck.test"]);
    assert!(!campaign::render(&project).contains("partition"), "one server cannot be partitioned");
}

#[test]
fn only_braces_that_look_like_placeholders_are_escaped() {
    let project = convert(json!({"a": {"command": ["%{http_code} {{node}}"], "environment": {"A": "${a} {} {A} {"}}}));
    assert_contains(&project, &["%{brace}http_code} {{brace}node}}", "${a} {} {A} {"]);
}

#[test]
fn variables_and_env_files_become_references() {
    let directory = tempfile::tempdir().unwrap();
    let root = directory.path().canonicalize().unwrap();
    fs::write(root.join("app.env"), "KEY=made-up-1").unwrap();
    let written = json!({
        "services": {"a": {
            "image": "a:${TAG:-1}", "env_file": [{"path": root.join("app.env")}],
            "environment": ["URL=db://u:${PW}@{node}/$$x", "PASSED", "ABSENT", "LEVEL=${LEVEL:-info}"],
            "command": "run $FLAGS '${FLAGS}' --pw=$PW", "healthcheck": {"test": "ping ${PW}"},
        }},
        "configs": {"c": {"content": "{data} $PW"}},
    });
    let config = json!({
        "name": "shop",
        "services": {"a": {
            "image": "a:1", "configs": [{"source": "c"}],
            "environment": {
                "KEY": "made-up-1", "URL": "db://u:made-up-2@{node}/$x", "PASSED": "made-up-3", "ABSENT": null,
                "LEVEL": "info",
            },
            "command": ["run", "-a", "made-up-4", "-a made-up-4", "--pw=made-up-2"],
            "healthcheck": {"test": ["CMD-SHELL", "ping made-up-2"]},
        }},
        "configs": {"c": {"content": "{data} made-up-2"}},
    });
    let convert = |password: &str| {
        let variables = [("PW", password), ("PASSED", "made-up-3"), ("FLAGS", "-a made-up-4")];
        let variables = variables.into_iter().map(|(name, value)| (name.to_owned(), value.to_owned())).collect();
        project::convert(config.clone(), References::new(written.clone(), variables), &[], &root).unwrap()
    };

    let project = convert("made-up-2");
    assert_contains(
        &project,
        &[
            r#"URL: "db://u:{secret.pw}@{brace}node}/$x""#,
            r#"command: [run, "{secret.flags...}", "{secret.flags}", "--pw={secret.pw}"]"#,
            r#"health_check: [/bin/sh, -c, "ping {secret.pw}"]"#,
            r#"configs-c: "{literal.brace}data} {secret.pw}""#,
            r#"level: {expand: "${LEVEL:-info}"}"#,
            "absent: {variable: ABSENT, optional: true}",
            "passed: {variable: PASSED}",
            "env_files: [./app.env]",
            "the variables in image were replaced",
        ],
    );
    let text = subject::render(&project);
    assert!(project.files.is_empty() && !text.contains("made-up") && !text.contains("other values"), "{text}");
    assert_contains(&convert("another"), &["other values than Compose for URL, command, health_check"]);
}

#[test]
fn restart_policies_are_mapped() {
    for (service, policy, omissions) in [
        (json!({"restart": "no"}), None, 0),
        (json!({"restart": "unless-stopped"}), Some("always"), 0),
        (json!({"restart": "on-failure:3"}), Some("on-failure"), 1),
        (json!({"restart": "always", "deploy": {"restart_policy": {"condition": "none"}}}), None, 0),
        (json!({"deploy": {"restart_policy": {"delay": "1s"}}}), Some("always"), 1),
    ] {
        let project = convert(json!({"a": service}));
        assert_eq!((project.roles[0].restart, omitted(&project, 0).len()), (policy, omissions), "{service}");
    }
}

#[test]
fn readiness_comes_from_the_health_check_or_a_tcp_port() {
    for (service, expected) in [
        (json!({"healthcheck": {"test": ["CMD-SHELL", "a $B"]}}), r#"health_check: [/bin/sh, -c, "a $B"]"#),
        (json!({"healthcheck": {"test": ["NONE"]}, "expose": ["53/udp", "70-72"]}), "{address}:70"),
        (json!({"ports": [{"target": 53, "protocol": "udp"}, {"target": 80, "published": "1"}]}), "{address}:80"),
        (json!({"healthcheck": {"test": ["CMD", "a"], "disable": true}}), "recovery is not verified"),
    ] {
        assert_contains(&convert(json!({"a": service})), &[expected]);
    }
}

#[test]
fn data_becomes_a_volume_and_input_becomes_a_mount() {
    let directory = tempfile::tempdir().unwrap();
    let root = directory.path().canonicalize().unwrap();
    fs::write(root.join("conf"), "").unwrap();
    let bind = |name: &str| json!({"type": "bind", "source": root.join(name), "target": format!("/{name}")});
    let named = |name: &str| json!({"type": "volume", "source": name, "target": format!("/{name}")});
    let config = json!({
        "services": {
            "a": {
                "volumes": [bind("conf"), bind("data"), bind("a.sock"), named("own"), named("both")],
                "configs": [{"source": "inline"}], "secrets": [{"source": "key"}, {"source": "token"}],
            },
            "b": {"volumes": [named("both"), named("replicas"), {"type": "tmpfs", "target": "/t"}], "scale": 2},
        },
        "configs": {"inline": {"content": "{node}"}},
        "secrets": {"key": {"file": root.join("key")}, "token": {"environment": "TOKEN"}},
    });

    assert_contains(&convert_in(config.clone(), &root), &["./key in `mounts` does not exist"]);
    fs::write(root.join("key"), "").unwrap();

    let project = convert_in(config, &root.join("new/../test"));
    assert!(!subject::render(&project).contains("does not exist"));
    assert_contains(
        &project,
        &[
            "volumes: [/data, /own]",
            "/both: both",
            "/replicas: replicas",
            "tmpfs: [/t]",
            "read_only: [/run/secrets/key]",
        ],
    );
    let mounts = json!({"/conf": "../conf", "/inline": "configs-inline", "/run/secrets/key": "../key",
        "/run/secrets/token": "{files}/secrets-token"});
    assert_eq!(json!(project.roles[0].mounts), mounts);
    assert_eq!(project.files["configs-inline"], "{node}");
    assert_eq!(omitted(&project, 0), ["volumes[/a.sock]"]);
    assert_eq!(omitted(&project, 1), [""; 0]);
}

#[test]
fn entries_with_the_same_source_share_their_files() {
    let directory = tempfile::tempdir().unwrap();
    let root = directory.path().canonicalize().unwrap();
    fs::write(root.join("code"), "").unwrap();
    let bind = |name: &str, target: &str| json!({"type": "bind", "source": root.join(name), "target": target});
    let part = json!({"type": "volume", "source": "spool", "target": "/part", "volume": {"subpath": "x"}});
    let services = json!({
        "a": {"volumes": [bind("", "/app"), bind("spool", "/out"), {"type": "volume", "target": "/cache"}]},
        "b": {"volumes_from": ["a:ro"], "volumes": [bind("spool/new", "/out"), part]},
        "db": {"volumes": [bind("data", "/data"), {"type": "volume", "source": "spool", "target": "/all"}]},
    });
    let project = convert_in(json!({"services": services}), &root);

    let expected = json!([
        {"/cache": "a@2", "/out": "spool-2"},
        {"/cache": "a@2", "/out": "spool-2/new", "/part": "spool/x"},
        {"/all": "spool"},
    ]);
    assert_eq!(Value::from_iter(project.roles.iter().map(|role| json!(role.shared_volumes))), expected);
    assert_contains(&project, &["shared_mounts: [/app]", "read_only: [/app, /cache]", "volumes: [/data]"]);
}

#[test]
fn only_a_volume_gets_the_files_of_the_image_and_its_name_identifies_it() {
    let directory = tempfile::tempdir().unwrap();
    let volume = |source: &str, target: &str| json!({"type": "volume", "source": source, "target": target});
    let bind = json!({"type": "bind", "source": directory.path().join("new"), "target": "/bound"});
    let bare = json!({"type": "volume", "target": "/bare", "volume": {"nocopy": true}});
    let services =
        json!({"a": {"volumes": [volume("first", "/v"), bind, bare]}, "b": {"volumes": [volume("second", "/w")]}});
    let volumes = json!({"first": {"name": "same"}, "second": {"name": "same"}});

    let project = convert_in(json!({"services": services, "volumes": volumes}), directory.path());
    assert_contains(&project, &["no_copy: [/bare, /bound]", "/v: first", "/w: first"]);
}

#[test]
fn text_that_yaml_would_reinterpret_is_quoted() {
    for text in ["", "No", "010", "1e3", "-.inf", "~", "-", "a:", "a,b", "a #b", "*a", "{a}"] {
        assert_eq!(yaml::scalar(text), format!("\"{text}\""));
    }
    assert_eq!(yaml::scalar("a\n\u{85}"), r#""a\n\u0085""#);
    assert_eq!(yaml::scalar("--peer=http://a:1"), "--peer=http://a:1");
}
