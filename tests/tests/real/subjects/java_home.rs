//! Shipped subjects start the `java` of `JAVA_HOME`, and without that variable the `java` of the `PATH`.

use std::fs;
use std::os::unix::fs::PermissionsExt;

use hearsay_tests::{ProcessOutput, TestDirectory, require};

#[test]
fn java_home_takes_precedence_over_the_path() {
    require!(python);
    let place = TestDirectory::new();
    for directory in ["home/bin", "path/bin", "lib", "modules/cassandra"] {
        fs::create_dir_all(place.path().join(directory)).unwrap();
    }
    for file in ["lib/jamm-0.4.0.jar", "modules/cassandra/__init__.py", "modules/cassandra/cluster.py"] {
        place.file(file, "");
    }
    for name in ["home", "path"] {
        let script = format!("#!/bin/sh\n[ \"$1\" = -version ] && exit\necho the java of {name}\nexit 1\n");
        fs::set_permissions(place.file(&format!("{name}/bin/java"), &script), fs::Permissions::from_mode(0o755))
            .unwrap();
    }
    let path = format!("{}/path/bin:{}", place.path().display(), std::env::var("PATH").unwrap());

    for subject in ["cassandra", "zookeeper"] {
        for (java_home, expected) in [(place.path().join("home"), "home"), ("".into(), "path")] {
            let mut command = place.hearsay(&["run", subject]);
            command.env("PATH", &path).env("JAVA_HOME", java_home);
            command.env("CASSANDRA_HOME", place.path()).env("PYTHONPATH", place.path().join("modules"));
            let output = ProcessOutput::from(command.output().unwrap());

            let logs = hearsay_tests::repository::files(&place.latest().join("logs"), ".log");
            let logs = String::from_iter(logs.iter().map(|log| hearsay_tests::repository::read(log)));
            assert!(logs.contains(&format!("the java of {expected}")), "{subject}: {logs}{output:?}");
        }
    }
}
