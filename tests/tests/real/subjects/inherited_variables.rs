//! Shipped subjects ignore the settings in the user's environment, and other subjects inherit them.

use std::fs;
use std::os::unix::fs::PermissionsExt;

use hearsay_tests::{ProcessOutput, TestDirectory, require};

const SETTINGS: [&str; 5] = ["ETCD_NAME", "PGPORT", "REDISCLI_AUTH", "JAVA_TOOL_OPTIONS", "cluster.name"];

#[test]
fn only_subject_files_inherit_settings() {
    require!(python);
    let place = TestDirectory::new();
    let recorder = "#!/usr/bin/env python3\nimport os\n\
                    with open('variables', 'a') as file: print(*os.environ, file=file)\nexit(1)\n";
    for program in ["nats-server", "initdb", "postgres"] {
        fs::set_permissions(place.file(program, recorder), fs::Permissions::from_mode(0o755)).unwrap();
    }
    place.file("copy.yaml", hearsay_workloads::subject("postgres").unwrap());
    let path = format!("{}:/usr/bin:{}", place.path().display(), std::env::var("PATH").unwrap());

    // PostgreSQL starts through the launcher, and NATS starts directly.
    for (subject, inherits) in [("nats", false), ("postgres", false), ("copy.yaml", true)] {
        for target in [subject, "--plan=store/latest/plan.yaml"] {
            let record = place.file("variables", "");
            let mut command = place.hearsay(&["run", target]);
            command.env("PATH", &path).env("CONDA_PREFIX", "x").envs(SETTINGS.map(|name| (name, "x")));
            let output = ProcessOutput::from(command.output().unwrap());

            let record = fs::read_to_string(record).unwrap();
            assert!(record.lines().count() >= 2, "the node or the version command did not run: {output:?}");
            for names in record.lines() {
                assert!(names.contains("CONDA_PREFIX"), "{subject}: {names}");
                assert_eq!(SETTINGS.map(|name| names.contains(name)), [inherits; 5], "{subject}: {names}");
            }
        }
    }
}
