//! Loads campaigns with secrets, and replays their stored plans.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use hearsay_core::NodeId;
use tempfile::TempDir;

use super::secrets::is_conventional;
use super::{EnvFile, Place, Secret, Subject, Variables};
use crate::campaign::overrides::{Axis, Override, combinations};
use crate::campaign::{Campaign, load_with};
use crate::{Plan, make_plan};

const WORKLOAD: &str = "workload: {command: {check: [check]}}\nphases: {warmup: 1s}\n";

struct Project(TempDir);

impl Project {
    fn new(subject: &str, campaign: &str) -> Project {
        let project = Project(tempfile::tempdir().unwrap());
        project.write("mine.yaml", &format!("subject: mine\nready: {{tcp: '{{address}}:1'}}\n{subject}\n"));
        project.write("test.yaml", &format!("campaign: test\nsubject: mine.yaml\n{campaign}\n"));
        project
    }

    fn write(&self, name: &str, text: &str) {
        fs::write(self.0.path().join(name), text).unwrap();
    }

    fn load(&self, options: &[Override]) -> Result<Campaign, String> {
        load_with(self.0.path().join("test.yaml").to_str().unwrap(), options, false).map_err(|error| error.to_string())
    }

    /// Returns the plan as a replay reads it, after checking that it has no made-up value.
    fn stored_plan(&self, options: &[Override]) -> Plan {
        let plan = make_plan(&self.load(options).unwrap(), 1);
        let text = plan.to_yaml();
        assert!(!format!("{text}{plan:?}").contains("made-up"), "{text}");
        Plan::from_yaml(Path::new("plan.yaml"), &text).unwrap()
    }
}

fn filled(plan: &Plan) -> Subject {
    plan.subject.as_ref().unwrap().filled_in().unwrap()
}

fn error_of(plan: &Plan) -> String {
    plan.subject.as_ref().unwrap().filled_in().unwrap_err().to_string()
}

#[test]
fn only_names_that_end_like_a_secret_are_conventional() {
    for name in ["DB_PASSWORD", "PGPASSWORD", "api_token", "TOKEN", "AWS_SECRET_ACCESS_KEY", "DB_PASS_2", "MYSQL_PWD"] {
        assert!(is_conventional(name), "{name}");
    }
    for name in ["num_tokens", "initial_token", "POSTGRES_PASSWORD_FILE", "PWD", "OLDPWD", "bypass", "sort_key"] {
        assert!(!is_conventional(name), "{name}");
    }
}

#[test]
fn a_plan_has_no_secret_but_recovers_each_from_its_file() {
    let subject = "parameters: {api_token: none, license: made-up-license, passed: made-up-passed}\n\
        secrets: [license, PIN]\n\
        start: [server, '{api_token}', '{license}', --copy=made-up-top]\n\
        environment: {DB_PASSWORD: made-up-top, PIN: 0123, URL: 'db://made-up-top@{first}', A_SECRET: '{passed}'}\n\
        roles:\n  a: {environment: {DB_PASSWORD: 'made-up-{node}-made-up-role'}}\n  b: {}\n\
        upgrade: {environment: {NEW_TOKEN: made-up-upgrade}}";
    let campaign = "parameters: {api_token: made-up-campaign}\nforbidden_logs: [saw made-up-top]\n\
        workload: {command: {check: [check, made-up-license]}}\nphases: {warmup: 1s}";
    let project = Project::new(subject, campaign);
    let plan = project.stored_plan(&[]);

    let subject = filled(&plan);
    assert_eq!(subject.start, ["server", "made-up-campaign", "made-up-license", "--copy=made-up-top"]);
    let values = ["made-up-passed", "made-up-top", "0123", "db://made-up-top@{first}"];
    assert_eq!(Vec::from_iter(subject.environment.values()), values);
    assert_eq!(subject.for_node(NodeId(1)).environment["DB_PASSWORD"], "made-up-{node}-made-up-role");
    assert_eq!(subject.upgrade.unwrap().environment["NEW_TOKEN"], "made-up-upgrade");
    assert_eq!(plan.log_patterns_of(NodeId(1)).forbidden, ["saw made-up-top"]);
    assert_eq!(plan.workload.command().unwrap().check, [["check", "{secret.license}"]]);
    assert_eq!(Secret::redact_all("made-up-campaign, 0123"), "[redacted], 0123");

    project.write("test.yaml", "");
    let error = error_of(&plan);
    assert!(error.contains("HEARSAY_SECRET_API_TOKEN") && !error.contains("LICENSE"), "{error}");
}

#[test]
fn a_step_conceals_the_parameter_that_it_changes() {
    let steps = "workload: {command: {}}\nsteps:\n  \
                 - configure: {target: n1, parameters: {api_token: made-up-next}}\n  \
                 - crash: {target: n1, for: 1s}\n  - check: test made-up-first";
    let project = Project::new("parameters: {api_token: made-up-first}\nstart: [server, '{api_token}']", steps);
    let mut subject = project.stored_plan(&[]).subject.unwrap();

    subject.parameters.insert("api_token".to_owned(), "{secret.api_token_2}".to_owned());
    assert_eq!(subject.filled_in().unwrap().start, ["server", "made-up-next"]);
}

#[test]
fn a_replay_of_an_option_asks_for_the_secret_instead_of_using_the_default() {
    let project = Project::new("parameters: {cli_token: ordinary}\nstart: [server, '{cli_token}']", WORKLOAD);
    for written in ["cli_token=made-up-option", "parameters.cli_token=made-up", "parameters={cli_token: made-up-map}"] {
        let option: Override = written.parse().unwrap();
        let options = [option.clone()];
        assert!(filled(&make_plan(&project.load(&options).unwrap(), 1)).start[1].starts_with("made-up"));

        assert!(!option.option().contains("made-up"), "{}", option.option());
        let replayed = [option.concealed().to_string().parse().unwrap()];
        for plan in [project.stored_plan(&options), project.stored_plan(&replayed)] {
            assert!(error_of(&plan).contains("export HEARSAY_SECRET_CLI_TOKEN "), "{written}");
        }
    }
}

#[test]
fn the_values_of_a_secret_axis_stay_distinct() {
    let project = Project::new("parameters: {axis_token: none}\nstart: [server, '{axis_token}']", WORKLOAD);
    let all = combinations(&["axis_token=ab,cd,none".parse::<Axis>().unwrap()]).unwrap();
    assert_ne!(project.load(&all[0]).unwrap(), project.load(&all[1]).unwrap());

    let shown = Vec::from_iter(all.iter().map(|options| options[0].concealed().value().to_owned()));
    assert_eq!(shown, [r#""{secret.axis_token_1}""#, r#""{secret.axis_token_2}""#, "none"]);
}

#[test]
fn common_values_and_exempt_names_change_nothing_else() {
    let start = ["server", "1", "true", "ab", "secret", "{address}", "${secret}", "page-two"];
    let subject = format!(
        "start: {start:?}\nnot_secret: [PAGE_TOKEN]\nimage: secret:16\n\
         environment: {{A_TOKEN: 1, B_TOKEN: true, C_TOKEN: '', D_TOKEN: ab, E_TOKEN: secret, F_TOKEN: address, \
         PAGE_TOKEN: page-two}}"
    );
    let project = Project::new(&subject, WORKLOAD);
    let plan = project.stored_plan(&[]);
    assert_eq!(filled(&plan).start, start);

    let stored = plan.subject.unwrap();
    assert_eq!(stored.start[1..], ["1", "true", "ab", "{secret.e_token}", "{address}", "${secret}", "page-two"]);
    assert_eq!(stored.image.unwrap(), "secret:16");
    assert_eq!(Vec::from_iter(stored.secret_sources.keys()), ["d_token", "e_token", "f_token"]);
    assert_eq!(Secret::redact_all("1 true ab page-two"), "1 true ab page-two");
}

#[test]
fn a_plan_stays_valid_if_a_secret_equals_a_path_or_the_start_of_a_url() {
    let subject = "secrets: [URL]\nroles:\n  a:\n    image: app\n    mounts: {/etc/a.key: a.key}\n    \
        read_only: [/etc/a.key]\n    ready: {http: 'http://{address}:8080'}\n    \
        environment: {TLS_PRIVATE_KEY: /etc/a.key, URL: 'http://{address}:8080'}";
    let project = Project::new(subject, WORKLOAD);
    let subject = filled(&project.stored_plan(&[]));
    assert_eq!(subject.for_node(NodeId(1)).ready.http.as_deref(), Some("http://{address}:8080"));
}

#[test]
fn references_are_read_at_each_run() {
    let subject = "dotenv: .env\nenv_files: [app.env, {path: absent.env, optional: true}]\n\
        secret_sources:\n  flags: {variable: MY_FLAGS}\n  level: {expand: '${MY_LEVEL:-made-up-default}'}\n  \
        absent: {variable: MY_ABSENT, optional: true}\n\
        start: [server, '{secret.flags...}', '{secret.level}']\nenvironment: {ABSENT: '{secret.absent}', OWN: own}\n\
        files: {conf: '{secret.level}'}";
    let project = Project::new(subject, WORKLOAD);
    project.write(".env", "MY_FLAGS=\"-a 'made-up b'\"\nMY_LEVEL=made-up-{node}");
    project.write("app.env", "KEY=made-up-file\nOWN=made-up-other");
    let plan = project.stored_plan(&[]);

    project.write("app.env", "KEY=changed");
    let mut subject = filled(&plan);
    let place = Place { node: NodeId(1), data: "", files: "", members: &[(NodeId(1), String::new())], member: "" };
    subject.fill_in_cluster(&place, "");
    assert_eq!(place.command(&subject.start), ["server", "-a", "made-up b", "made-up-{node}"]);
    assert_eq!(place.fill(&subject.files["conf"]), "made-up-{node}");
    assert_eq!(format!("{:?}", subject.environment), r#"{"KEY": "changed", "OWN": "own"}"#);

    project.write(".env", "");
    let error = error_of(&plan);
    assert!(error.contains("MY_FLAGS is not set") && error.contains("MY_LEVEL is not set"), "{error}");
}

#[test]
fn errors_name_the_mistake_and_quote_no_secret() {
    for (subject, campaign, expected) in [
        ("parameters: {license: a}\nsecrets: [licence]", "", "did you mean `license`"),
        ("secrets: [A]\nnot_secret: [A]", "", "in both"),
        ("secret_sources: {a: {variable: A, file: a}}", "", "more than one of"),
        ("env_files: [absent.env]", "", "cannot read"),
        ("environment: {DB_PASSWORD: made-up-1", "", "line"),
        ("environment: {A: '{my_token}'}\nparameters: {my_token: a}", "parameters: {my_token: made-up-2", "YAML"),
        ("environment: {A: '{my_token}'}\nparameters: {my_token: a}", "parameters: {my_token: made-up-3, b: 1}", "`b`"),
    ] {
        let project = Project::new(&format!("start: [server]\n{subject}"), &format!("{WORKLOAD}{campaign}"));
        let error = project.load(&[]).unwrap_err();
        assert!(error.contains(expected) && !error.contains("made-up"), "{subject}: {error}");
    }
}

#[test]
fn env_files_and_references_have_the_meaning_of_compose() {
    let directory = tempfile::tempdir().unwrap();
    let text = "# comment\nexport A=one two # comment\r\nB='$A\\n'\nC=\"$A\\n\\$A\nnext\" # comment\nD: ${SET}#x\nSET\n\
                E=${EMPTY:-a}${EMPTY-b}${UNSET:-${SET:+c}}${UNSET+d}$$SET$\nF=\n";
    fs::write(directory.path().join("a.env"), text).unwrap();
    let files = [EnvFile { path: "a.env".into(), is_required: true, is_raw: false }];
    let owned = |(name, value): (&str, &str)| (name.to_owned(), value.to_owned());
    let mut variables = Variables::from_iter([("SET", "s"), ("EMPTY", "")].map(owned));

    let expected = [
        ("A", "one two"),
        ("B", "$A\\n"),
        ("C", "one two\n$A\nnext"),
        ("D", "s#x"),
        ("E", "ac$SET$"),
        ("F", ""),
        ("SET", "s"),
    ];
    assert_eq!(variables.read_files(&files, directory.path()).unwrap(), BTreeMap::from(expected.map(owned)));
    for invalid in ["${EMPTY:?why}", "${SET", "${}", "${SET/a}"] {
        assert!(variables.expand(invalid).is_err(), "{invalid}");
    }
}

#[test]
fn a_secret_is_found_at_every_position_in_base64() {
    let secret = Secret("made-up?~".to_owned());
    for header in ["YTptYWRlLXVwP34=", "YWI6bWFkZS11cD9+", "YWI6bWFkZS11cD9-", "YWJjOm1hZGUtdXA/fg=="] {
        let redacted = secret.redact(header);
        assert!(redacted.replace(Secret::REDACTED, "").len() + 11 <= header.len(), "{redacted}");
    }
}
