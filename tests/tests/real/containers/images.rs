//! Runs Redis from OCI archives that the test builds. No registry is contacted.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use hearsay_soak::cores::{Load, reserve};
use hearsay_tests::{ProcessOutput, TestDirectory, program, require, require_tool};
use serde_json::Value;

/// The image has no shell, and its programs have names that the host lacks.
const SUBJECT: &str = r#"
subject: boxed
nodes: 1
image: oci-archive:1.tar
data_mount: /var/db
files: {note: from the subject}
prepare: [[boxed-cp, '{files}/note', /etc/release]]
sidecars: [[boxed-cat, /etc/hosts, /etc/release]]
ready: {run: ['{in_image}', boxed-cli, -h, '{node}', ping]}
client: redis
promises: {register: linearizable}
version: [boxed-cat, /etc/release]
upgrade: {image: 'oci-archive:2.tar'}
faults:
  inspect: {run_on: node, inject: [boxed-printenv, RELEASE]}
"#;

fn succeed(directory: &Path, line: &str) -> String {
    let words: Vec<&str> = line.split_whitespace().collect();
    let output = Command::new(words[0]).args(&words[1..]).current_dir(directory).output().expect("the tool starts");
    assert!(output.status.success(), "{line}: {}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8_lossy(&output.stdout).into_owned()
}

/// Writes the subject and its archives `1.tar` and `2.tar`. Returns `None` if a tool is missing.
fn workspace() -> Option<TestDirectory> {
    reserve(Load::Medium);
    let tools = [("skopeo", "skopeo"), ("umoci", "umoci"), ("redis-server", "redis-server")];
    if !tools.iter().all(|(tool, package)| require_tool(tool, package)) {
        return None;
    }

    let place = TestDirectory::new();
    let directory = place.path();
    let root = place.path().join("root");
    let copy = |from: &str, to: &str| {
        let target = root.join(to.trim_start_matches('/'));
        fs::create_dir_all(target.parent().expect("the path has a parent"))
            .and_then(|()| fs::copy(from, target))
            .expect("the file can be copied");
    };
    for name in ["redis-server", "redis-cli", "cp", "cat", "printenv"] {
        let path = format!("/usr/bin/{name}");
        copy(&path, &format!("/opt/bin/boxed-{}", name.trim_start_matches("redis-")));
        let libraries = succeed(directory, &format!("ldd {path}"));
        for library in libraries.split_whitespace().filter(|word| word.starts_with('/')) {
            copy(library, library);
        }
    }
    // The loader needs its cache to find a library outside the default directories.
    copy("/etc/ld.so.cache", "/etc/ld.so.cache");

    // If Hearsay followed this link on the host, the mount of the disk would be missing in the image.
    std::os::unix::fs::symlink("/opt/state", root.join("var")).expect("the link can be created");

    succeed(directory, "umoci init --layout layout");
    succeed(directory, "umoci new --image layout:db");
    succeed(directory, "umoci insert --rootless --image layout:db root /");

    for (release, user) in [(1, "0:0"), (2, "999:999")] {
        let file = place.file("release", &format!("boxed {release}.0\n"));
        succeed(directory, &format!("umoci insert --rootless --image layout:db {} /etc/release", file.display()));
        let arguments = "--protected-mode no --appendonly yes --appendfsync always".split(' ');
        let arguments: String = arguments.map(|argument| format!(" --config.cmd={argument}")).collect();
        let config = format!(
            "umoci config --image layout:db --config.user {user} --config.workingdir /var/db --config.env PATH=/opt/bin \
             --config.env RELEASE={release} --config.entrypoint boxed-server{arguments}"
        );
        succeed(directory, &config);
        succeed(directory, &format!("skopeo copy --quiet oci:layout:db oci-archive:{release}.tar"));
    }

    place.file("subject.yaml", SUBJECT);
    Some(place)
}

/// Returns a command that runs `hearsay` with the cache `cache`.
fn hearsay(place: &TestDirectory, cache: &str, arguments: &[&str]) -> Command {
    let mut command = place.hearsay(arguments);
    command.env("XDG_CACHE_HOME", place.path().join(cache));
    command
}

fn run(command: &mut Command) -> ProcessOutput {
    command.output().expect("the program starts").into()
}

fn cached_images(cache: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(cache.join("hearsay/images")).expect("the cache exists").flatten();
    entries.map(|entry| entry.path()).filter(|path| path.join("rootfs").exists()).collect()
}

#[test]
fn faults_and_upgrades_apply_to_nodes_in_images() {
    require!(fuse);

    let Some(place) = workspace() else { return };
    let clock = if cfg!(target_arch = "x86_64") { "clock: {nodes: one, offset: 60s, for: 1s, weight: 0}," } else { "" };
    let campaign = format!(
        "campaign: boxed\nsubject: subject.yaml\nworkload: {{register: {{keys: 3, clients: 2, rate: 100}}}}\n\
         phases: {{warmup: 1s, faults: 12s, healed: 1s}}\nfaults:\n  between: 500ms\n  kinds: [{clock} \
         power-cut: {{nodes: one, for: 300ms, weight: 0}}, upgrade: {{for: 3s}}, \
         custom: {{name: inspect, for: 100ms, weight: 0}}]\n"
    );
    place.file("campaign.yaml", &campaign);
    run(&mut hearsay(&place, "cache", &["run", "campaign.yaml", "--seed", "1"]))
        .expect_code(0)
        .expect_output("image: oci-archive:2.tar (sha256:");
    let read = |file: &str| fs::read_to_string(place.latest().join(file)).expect("the file exists");
    let report: Value = serde_json::from_str(&read("verdict.json")).expect("the report is JSON");
    assert_eq!([&report["versions"][0]["version"], &report["versions"][1]["version"]], ["boxed 1.0", "boxed 2.0"]);
    assert!(
        report["faults"].as_array().expect("the value is an array").iter().all(|fault| fault["bit"] == true),
        "{report}"
    );
    let log = read("logs/n1.log");
    assert!(["10.66.0.1 n1", "from the subject", "boxed 2.0"].iter().all(|text| log.contains(text)), "{log}");
    let images = cached_images(&place.path().join("cache"));
    assert_eq!(images.len(), 2);
    for root in images.iter().map(|image| image.join("rootfs")) {
        assert!(fs::read_to_string(root.join("etc/release")).expect("the file exists").starts_with("boxed"));
        assert!(!root.join("etc/hosts").exists() && !root.join("opt/state").exists());
    }
}

#[test]
fn unprivileged_runs_share_the_cache_and_errors_have_hints() {
    let Some(place) = workspace() else { return };
    let arguments = ["subject", "check", "subject.yaml", "--wait", "100s"];
    let without_tools = run(hearsay(&place, "empty", &arguments).env("PATH", ""));
    without_tools.expect_code(64).expect_output("apt-get install skopeo umoci");

    // An interrupted fetch leaves this directory behind.
    fs::create_dir_all(place.path().join("cache/hearsay/images/partial/bundle")).expect("the directory can be created");
    let is_root = nix::unistd::Uid::effective().is_root();
    if is_root {
        let copy = place.path().join("hearsay");
        succeed(place.path(), "chown -R 65534:65534 .");
        fs::hard_link(program(), &copy)
            .or_else(|_| fs::copy(program(), &copy).map(drop))
            .expect("the file can be copied");
    }

    let check = || {
        let mut command = hearsay(&place, "cache", &arguments);
        if is_root {
            command = Command::new("setpriv");
            command.args(["--reuid=65534", "--regid=65534", "--clear-groups", "./hearsay"]).args(arguments);
            command.current_dir(place.path()).env_clear().env("PATH", "/usr/bin:/bin").env("HOME", place.path());
            command.env("XDG_CACHE_HOME", place.path().join("cache"));
        }
        command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().expect("the program starts")
    };
    let finish = |child: std::process::Child| ProcessOutput::from(child.wait_with_output().expect("the process exits"));

    let outputs = [check(), check()].map(finish);
    let fetched = outputs.iter().filter(|output| output.expect_code(0).stdout.contains("fetching the image"));
    assert_eq!(fetched.count(), 1);
    assert_eq!(cached_images(&place.path().join("cache")).len(), 1);

    for (old, new, error) in [
        ("prepare:", "start: [redis-server]\n#", "has no program `redis-server`"),
        ("1.tar", "3.tar", "3.tar: No such file"),
        ("1.tar", "subject.yaml", "skopeo failed"),
    ] {
        place.file("subject.yaml", &SUBJECT.replace(old, new));
        finish(check()).expect_code(64).expect_output(error);
    }
}

#[test]
fn an_image_supplies_its_volume_and_variables_and_options_replace_a_help_command() {
    let Some(place) = workspace() else { return };
    let libraries = succeed(place.path(), "ldd /usr/bin/redis-server");
    let library = libraries.split_whitespace().find(|word| word.contains("/libm.")).expect("Redis uses libm");
    place.file("seed.conf", "protected-mode no\n");
    for line in [
        "umoci insert --rootless --image layout:db seed.conf /opt/state/db/seed.conf",
        &format!("umoci insert --rootless --image layout:db root{library} /opt/extra.so"),
        "umoci config --image layout:db --config.env LD_PRELOAD=/opt/extra.so --config.cmd=--version",
    ] {
        succeed(place.path(), line);
    }

    let campaign = "campaign: boxed\nsubject: subject.yaml\nphases: {warmup: 1s}\nforbidden_logs: [ld.so]\n\
                    workload: {register: {keys: 1, clients: 2, rate: 100}}\n";
    place.file("campaign.yaml", campaign);
    for (start, code) in [("start: [--include, seed.conf]", 0), ("", 64)] {
        place.file("subject.yaml", &(SUBJECT.replace("oci-archive:1.tar", "oci:layout:db") + start));
        run(&mut hearsay(&place, "cache", &["run", "campaign.yaml", "--seed", "1"])).expect_code(code);
    }
}

/// Leaves root as the official database images do. The image's `gosu` always fails.
const ENTRY_POINT: &str = "#!/bin/sh\nset -e\necho \"user $(id -u) at $HOSTNAME in $PWD\"\n\
                           boxed-cat /seeded/file /conf/note\necho changed >/conf/note\necho >>/etc/db.conf\n\
                           exec gosu db boxed-server \"$@\"\n";

const SERVICES: &str = "
subject: services
image: oci:layout:db
client: redis
promises: {register: linearizable}
roles:
  db:
    hostname: box
    command: [/etc/db.conf, --appendonly, 'yes', --appendfsync, always]
    working_dir: /declared
    volumes: [/seeded]
    mounts: {/etc/db.conf: db.conf, /conf: conf}
    health_check: [boxed-cli, -s, /tmp/db.sock, ping]
  migrate:
    job: true
    user: db
    depends_on: [db]
    entrypoint: [boxed-cli, -e, -h, db, ping]
";

#[test]
fn roles_configure_images_as_in_docker() {
    require!(fuse);

    let Some(place) = workspace() else { return };
    succeed(place.path(), "mkdir -p more/bin more/etc more/seeded conf");
    place.file("more/bin/entry", ENTRY_POINT);
    place.file("more/bin/gosu", "#!/bin/sh\nexit 1\n");
    place.file("more/etc/passwd", "root:x:0:0::/root:/bin/sh\ndb:x:70:70::/home/db:/bin/sh\n");
    place.file("more/seeded/file", "from the image\n");
    for line in [
        "cp /bin/sh /usr/bin/id more/bin",
        "chmod -R 755 more/bin",
        "umoci insert --rootless --image layout:db more /",
        "umoci config --image layout:db --config.user 0:0 --config.env PATH=/opt/bin:/bin --config.entrypoint entry \
         --config.cmd=--invalid --config.volume /declared",
    ] {
        succeed(place.path(), line);
    }

    let mounted = [("db.conf", "protected-mode no\nunixsocket /tmp/db.sock\n"), ("conf/note", "from the host\n")];
    let mounted = mounted.map(|(name, text)| (place.file(name, text), text));
    let run_with = |subject: &str, faults: &str| {
        let campaign = format!(
            "campaign: boxed\nsubject: subject.yaml\nworkload: {{register: {{keys: 20, clients: 2, rate: 100}}}}\n\
             phases: {{warmup: 1s, faults: 2s, healed: 1s}}\nfaults: {{between: 100ms, kinds: [{faults}]}}\n"
        );
        place.file("campaign.yaml", &campaign);
        place.file("subject.yaml", subject);
        run(&mut hearsay(&place, "cache", &["run", "campaign.yaml", "--seed", "1"]))
    };

    let power_cut = "power-cut: {nodes: all, for: 300ms, torn: false, weight: 0}";
    run_with(SERVICES, power_cut).expect_code(0);
    let log = fs::read_to_string(place.latest().join("logs/n1.log")).expect("the log exists");
    assert!(log.starts_with("# The entry point starts as `db`."), "{log}");
    assert!(log.contains("user 70 at box in /declared\nfrom the image\nfrom the host\n"), "{log}");
    assert!(mounted.iter().all(|(path, text)| fs::read_to_string(path).is_ok_and(|found| found == *text)));

    run_with(&SERVICES.replace("always", "'no'"), power_cut).expect_code(1);
    run_with(&SERVICES.replace(": conf}", ": none}"), power_cut).expect_code(64).expect_output("in `mounts`");
    run_with(&SERVICES.replace("user: db", "user: bd"), power_cut).expect_code(64).expect_output("has no `bd`");
}
