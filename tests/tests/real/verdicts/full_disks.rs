//! A disk that fills up without a fault is the system's failure only if the campaign has chosen its size.

use hearsay_soak::cores::{Load, reserve};
use hearsay_tests::scenarios::run;
use hearsay_tests::{TestDirectory, require};

/// A node that soon allocates more than any of these disks holds, and then exits.
const START: &str = "[sh, -c, 'until test -e begin; do sleep 0.1; done; fallocate --length 600M {data}/log']";

#[test]
fn the_default_size_of_a_disk_causes_no_violation() {
    require!(fuse);
    reserve(Load::Light);
    for (disk, code, text) in [("", 2, "`disk-overflow` withdraws a failure"), ("disk: {size: 8MiB}", 1, "filled up")] {
        let place = TestDirectory::new();
        place.file("client.sh", r#"while read -r line; do echo '{"ok": null}'; done"#);
        place.file(
            "subject.yaml",
            &format!("subject: large\nnodes: 1\nstart: {START}\nclient: {{program: [sh, client.sh]}}\n"),
        );

        let rest = format!("subject: subject.yaml\n{disk}");
        run(&place, "read: {key: x, returns: null} ; run: touch begin ; wait: 30s", &rest, "")
            .expect_code(code)
            .expect_output(text);
    }
}
