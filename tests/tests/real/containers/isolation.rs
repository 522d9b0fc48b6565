//! The processes, users and shared files of nodes that run an image, which the tests build from the host's tools.

use std::fs;
use std::process::{Command, Stdio};

use hearsay_soak::cores::{Load, reserve};
use hearsay_tests::{ProcessOutput, TestDirectory, program, require, require_tool, wait_for};

/// The script `as-app` names its user, whereas `as-anyone` leaves root until it is no longer root.
const BUILD_IMAGE: &str = r#"
mkdir -p root/bin root/etc root/seeded source
for name in sh sleep cat grep chown chroot setpriv id; do
  program=$(PATH=$PATH:/usr/sbin command -v $name)
  cp -L $program root/bin
  cp --parents -Lf $(ldd $program | grep -o '/[^ ]* ') root
done
echo 'app:x:999:999::/:/bin/sh' >root/etc/passwd
echo 'app:x:999:' >root/etc/group
echo image >root/seeded/file
echo host >source/file
cat >root/bin/as-app <<'END'
#!/bin/sh -e
chown -R app:0 /seeded
exec setpriv --reuid=app --regid=app --init-groups chroot --userspec=app / "$@"
END
cat >root/bin/as-anyone <<'END'
#!/bin/sh -e
[ $(id -u) != 0 ] || exec setpriv --reuid=$((998 + 1)) "$0" "$@"
exec "$@"
END
chmod +x root/bin/as-*
umoci init --layout layout
umoci new --image layout:tools
umoci insert --rootless --image layout:tools root /
umoci config --image layout:tools --config.env PATH=/bin --config.cmd sh
"#;

const CHECK: &[&str] = &["subject", "check", "subject.yaml", "--wait", "60s"];

struct Project(TestDirectory);

impl Project {
    /// Builds the image. Returns `None` if a tool is missing.
    fn new() -> Option<Project> {
        reserve(Load::Medium);
        ["skopeo", "umoci"].iter().all(|tool| require_tool(tool, tool)).then(|| {
            let place = TestDirectory::new();
            output(Command::new("sh").args(["-ec", BUILD_IMAGE]).current_dir(place.path())).expect_code(0);
            Project(place)
        })
    }

    fn with_roles(&self, roles: &str) -> &Project {
        self.0.file("subject.yaml", &format!("subject: tools\nimage: oci:layout:tools\nroles: {roles}"));
        self
    }

    fn hearsay(&self, arguments: &[&str]) -> Command {
        let mut command = self.0.hearsay(arguments);
        command.env("XDG_CACHE_HOME", self.0.path().join("cache"));
        command
    }

    fn check_unprivileged(&self) -> ProcessOutput {
        if !nix::unistd::Uid::effective().is_root() {
            return output(&mut self.hearsay(CHECK));
        }
        let script = "cp -n \"$0\" hearsay; chown -R 65534:65534 .; \
                      HOME=$PWD exec setpriv --reuid=65534 --regid=65534 --clear-groups ./hearsay \"$@\"";
        let mut command = Command::new("sh");
        command.args(["-c", script]).arg(program()).args(CHECK).current_dir(self.0.path());
        output(command.env_clear().env("PATH", "/usr/bin:/bin"))
    }

    fn run(&self, faults: &str) -> ProcessOutput {
        let campaign = format!(
            "campaign: tools\nsubject: subject.yaml\nworkload: {{command: {{check: ['true']}}}}\n\
             phases: {{warmup: 500ms, faults: 2s, healed: 500ms}}\nfaults: {{between: 500ms, kinds: [{faults}]}}\n"
        );
        self.0.file("campaign.yaml", &campaign);
        output(&mut self.hearsay(&["run", "campaign.yaml", "--seed", "1"]))
    }
}

fn output(command: &mut Command) -> ProcessOutput {
    command.output().expect("the program starts").into()
}

const NEIGHBORS: &str = r#"
  app:
    user: app
    command: [sh, -c, 'trap "echo reloaded >/proc/1/fd/1" HUP; trap "echo forwarded" USR1; : >/tmp/up;
                       while :; do sleep 0.05; done', own-name]
    health_check: [sh, -ec, 'cat /tmp/up; grep -qs own-nam[e] /proc/*/cmdline; ! grep -s 987[6] /proc/*/cmdline']
    faults: {reload: {run_on: node, inject: [sh, -ec, 'kill -HUP {pid}; kill -USR1 1']}}
  other: {command: [sleep, '9876']}
  toolbox: {stdin_open: true}
"#;

#[test]
fn a_node_sees_only_its_own_processes() {
    let Some(project) = Project::new() else { return };
    output(&mut project.with_roles(NEIGHBORS).hearsay(CHECK)).expect_code(0);
    project.run("custom: {name: reload, target: app, for: 100ms, weight: 0}").expect_code(0);
    project.0.run(&["logs", "latest", "--node", "app"]).expect_output("| reloaded").expect_output("| forwarded");
}

#[test]
fn only_a_crash_during_the_shutdown_counts_against_a_wrapper_script() {
    let Some(project) = Project::new() else { return };
    for (on_stop, code) in [("exit 0", 0), ("kill -SEGV $$", 1)] {
        // The first line leaves an orphan, which crashes before the node is ready.
        let server = format!(
            "(sh -c 'sleep 0.1; kill -SEGV $$' &) | cat\ntrap 'sleep 0.1; {on_stop}' TERM\n: >/up/file\n\
             while :; do sleep 0.05; done"
        );
        project.0.file("server", &server);
        project.with_roles(
            "{app: {mounts: {/server: server}, tmpfs: [/up], command: [sh, -c, 'sh /server; :'], \
             health_check: [cat, /up/file]}}",
        );
        project.run("leave: {nodes: one, for: 100ms, weight: 0}").expect_code(code);
    }
}

#[test]
fn no_process_of_a_node_survives_sigkill() {
    let Some(project) = Project::new() else { return };
    project.with_roles("{app: {command: [sh, -c, '(sleep 600 &); sleep 600']}}");
    let script = "readlink /proc/[0-9]*/ns/pid >partial; mv partial namespaces; sleep 600";
    let mut command = project.hearsay(&["shell", "subject.yaml", "--", "sh", "-c", script]);
    let mut shell = command.stdout(Stdio::null()).stderr(Stdio::null()).spawn().expect("the program starts");
    let namespaces = wait_for("the shell", || fs::read_to_string(project.0.path().join("namespaces")).ok());

    let members = fs::read_dir("/proc").expect("/proc exists").flatten().map(|entry| entry.path().join("ns/pid"));
    let members = Vec::from_iter(
        members.filter(|link| fs::read_link(link).is_ok_and(|name| namespaces.contains(&*name.to_string_lossy()))),
    );
    shell.kill().and_then(|()| shell.wait()).expect("the program ends");
    assert!(!members.is_empty());
    // A zombie has no mount namespace.
    wait_for("the end of all processes", || {
        members.iter().all(|link| !link.with_file_name("mnt").exists()).then_some(())
    });
}

const SWITCHES: &str = "
  server: {command: [sleep, '600']}
  named: {job: true, command: [as-app, sh, -c, 'id -u | grep 999 >/proc/1/fd/1']}
  inline: {job: true, command: [sh, -ec, 'chown app /seeded; setpriv --reuid=app --regid=app --init-groups id']}
  stated: {job: true, user: 999, command: [as-anyone, id]}
";

#[test]
fn an_entry_point_leaves_root_or_fails_with_the_setting_to_change() {
    let Some(project) = Project::new() else { return };
    output(&mut project.with_roles(SWITCHES).hearsay(CHECK)).expect_code(0);
    project.check_unprivileged().expect_code(0);

    project.with_roles("{app: {restart: always, command: [as-anyone, id], health_check: [cat, /none]}}");
    project.check_unprivileged().expect_output("cannot leave root").expect_output("set `user: 999` in its role");
}

const SHARING: &str = r#"
name: shop
services:
  prepare:
    image: tools
    volumes: [files:/seeded, ./source:/source]
    command: [sh, -ec, 'chown -R app /seeded; echo changed >/source/file']
  writer:
    image: tools
    user: app
    depends_on: {prepare: {condition: service_completed_successfully}}
    volumes: [files:/etc/files, own:/first, own:/second]
    tmpfs: /run
    command: [sh, -ec, 'test ! -e /run/lock; : >/run/lock; echo written >>/etc/files/file;
                        while echo >>/first/file; do sleep 0.05; done']
    healthcheck: {test: cat /second/file /run/lock}
  reader:
    image: tools
    scale: 2
    environment: {NAME: file}
    depends_on: {writer: {condition: service_healthy}}
    volumes: ["files:/files:ro", "./source/file:/note:ro", "./compose.yaml:/private:ro"]
    command: [sh, -ec, 'grep image /files/file; grep written /files/file; grep changed /note;
                        grep shop-reader-2 /etc/hosts;
                        for file in /files/new /note /private; do echo >$$file && exit 1; done;
                        : >/tmp/up; exec sleep 600']
    healthcheck: {test: cat /tmp/up}
volumes: {files: , own: }
"#;

#[test]
fn imported_services_share_files_and_keep_them_through_a_power_cut() {
    require!(fuse);
    let Some(project) = Project::new() else { return };
    if !require_tool("docker-compose", "docker-compose") {
        return;
    }
    let read = |name: &str| fs::read_to_string(project.0.path().join(name)).expect("the file exists");
    project.0.file("compose.yaml", SHARING);
    project.0.run(&["init", "--from", "compose.yaml"]).expect_code(0);
    project.0.file("subject.yaml", &read("subject.yaml").replace("tools:latest", "oci:layout:tools"));

    let run = project.run("power-cut: {nodes: all, for: 100ms, weight: 0}");
    run.expect_code(2).expect_output("disk faults do not affect the shared volume `files`");
    let check = "role: reader, check: ['{in_image}', sh, -c, 'grep written /files/$NAME']";
    project.0.file("campaign.yaml", &read("campaign.yaml").replace("check: ['true']", check));
    output(&mut project.hearsay(&["run", "campaign.yaml", "--set", "faults.optional=power-cut"])).expect_code(0);
    project.check_unprivileged().expect_code(0);
    assert_eq!(read("source/file"), "host\n");
}

#[test]
fn a_restart_repeats_only_the_id_of_the_main_process() {
    let Some(project) = Project::new() else { return };
    project.with_roles("{app: {command: [sh, -c, 'sleep 600 & echo ids $$ $!; wait']}}");
    project.run("crash: {nodes: one, for: 100ms, weight: 0}").expect_code(0);

    let log = fs::read_to_string(project.0.latest().join("logs/n1.log")).expect("the log exists");
    let children = Vec::from_iter(log.lines().filter_map(|line| line.strip_prefix("ids 2 ")));
    let can_skip_ids = fs::metadata("/proc/sys/kernel/ns_last_pid").is_ok();
    assert!(matches!(children[..], [first, second] if first != second || !can_skip_ids), "{log}");
}
