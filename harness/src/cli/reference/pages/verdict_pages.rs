//! The reference pages for models, rules and exit codes, from the checker registry, the table of rules and [`Outcome`].

use clap::{Args, Command};
use hearsay_engine::RULES;
use hearsay_engine::exit::{EXIT_USAGE, Outcome};
use hearsay_node::cli::{CertificatesArgs, KvArgs, NodeArgs, RepairArgs, RingArgs};
use hearsay_workloads::{DataType, MEMBERSHIP, MODEL_PROGRAM, MaelstromWorkload, end_checkers};

use super::markdown::{code_list, table};

pub(super) fn models_page() -> String {
    let mut text = "# Models

A model is a property that a history can have, such as linearizability. Each model has a checker of
the same name, whose verdict is `holds`, `violated` or `unknown`. Use the names with
`hearsay check --model`, in a campaign's `expect` and in a subject's `promises`.

"
    .to_owned();
    let checkers = hearsay_checkers::checkers().iter();
    let rows = checkers.map(|checker| [format!("`{}`", checker.name), checker.meaning.into(), checker.source.into()]);
    text += &table(["Model", "Meaning of `holds`", "Source"], rows);
    text += "## Models of each workload

With Hearsay's own node, the models in the second column are always checked, and those in the third if
`expect` names them. With a subject, only the models named in `expect` or `promises` are checked.

";
    text += &table(["Workload", "Models", "On request"], workload_rows());
    text + &format!(
        "With Hearsay's own node, every campaign may also expect {}.

Those models are not available for a subject. Its `acknowledged-writes` is decided by the final reads through every
node, which are repeated for up to `converge_within`. It cannot find a lost write that a later write has replaced, so it adds
`cold_keys`. `convergence` is available
if the subject has a client program and runs the `register` or `broadcast` workload. `hints-drained` is available with `pending_work`.
[Gossip models](gossip-models.md) defines `membership`, and the meaning of
`broadcast` and `convergence` for a subject. [Write your own model](../guides/write-a-model.md)
describes `model-program`. A campaign with a subject may expect
`restarts: violated` if the system is known not to start again after a fault.

`forbidden-logs` checks the nodes' output if the subject or the campaign has
[`forbidden_logs`](../guides/custom-faults.md#forbidden-log-lines).",
        code_list(end_checkers())
    )
}

/// Returns a row per workload: its name, its default checkers, and those that run on request.
fn workload_rows() -> Vec<[String; 3]> {
    let own_node = [
        ("`register`", "register", "keys: 1"),
        ("`set`", "set", "keys: 1"),
        ("`set` with `remove`", "set", "keys: 1, mix: {add: 1, remove: 1}"),
        ("`counter`", "counter", "keys: 1"),
        ("`scan`", "scan", "keys: 1"),
        ("`broadcast`", "broadcast", "sticky: 0"),
        ("`options`", "options", "sticky: 0"),
    ];
    let own_node = own_node.into_iter().map(|(label, name, keys)| {
        let yaml = format!(
            "campaign: example\ncluster: {{nodes: 3, dissemination: {{}}}}\nphases: {{warmup: 1s}}\n\
             workload: {{{name}: {{clients: 1, rate: 1, {keys}}}}}\nexpect: {{hints-drained: any}}\n"
        );
        let campaign = hearsay_plan::campaign::parse("example.yaml", &yaml).unwrap_or_else(|error| panic!("{error}"));
        let on_request =
            campaign.workload.checkers_on_demand().into_iter().filter(|name| end_checkers().all(|it| it != *name));
        [label.to_owned(), code_list(campaign.workload.checkers()), code_list(on_request)]
    });
    let data_types = DataType::ALL.iter().filter(|(data, _)| !matches!(data, DataType::Maelstrom(_)));
    let subjects =
        data_types.map(|(data, _)| [format!("`{}`", data.name()), code_list(data.checkers()), String::new()]);
    let maelstrom = (MaelstromWorkload::ALL.iter())
        .map(|(name, _, checkers)| [format!("`maelstrom`: `{name}`"), code_list(*checkers), String::new()]);
    let others = [("`membership`", MEMBERSHIP), ("`custom`", MODEL_PROGRAM)]
        .map(|(name, checker)| [name.to_owned(), code_list([checker]), code_list(["availability"])]);
    let command = ["`command`", "`command`", "Any model of the history that the programs write"].map(str::to_owned);
    own_node.chain(subjects).chain(others).chain([command]).chain(maelstrom).collect()
}

pub(super) fn rules_page() -> String {
    let rows = RULES.iter().map(|rule| [format!("`{}`", rule.name), rule.effect.words().into(), rule.condition.into()]);
    format!(
        "# Rules

A checker gives each model of a run its verdict. After that, only the rules on this page can change a
verdict or the outcome of the run. They apply in the order of the table, to campaigns and to scenarios.
A report names each rule that applied, and its JSON lists them under `rules`.
[Runs, verdicts and reports](verdicts.md) has the details of the conditions.

A rule that withdraws a failure or refuses a pass makes the result `unknown`, unless the table names
another outcome. `hearsay check --model` applies only the rules about the verdicts of single models.

{}",
        table(["Rule", "Effect", "Condition"], rows).trim_end()
    )
}

pub(super) fn exit_codes_page() -> String {
    use Outcome::{AsExpected, HarnessFailed, NotConverged, NothingRan, Unknown, Violation};
    let mut outcomes = [AsExpected, Violation, Unknown, NotConverged, NothingRan, HarnessFailed];
    let json_name = |outcome: Outcome| serde_json::to_string(&outcome).unwrap().replace('"', "`");
    let mut rows: Vec<(u8, String, &str)> =
        outcomes.iter().map(|&outcome| (outcome.exit_code(), json_name(outcome), meaning(outcome))).collect();
    rows.push((EXIT_USAGE, "`bad-usage`".to_owned(), "The command line or an input file is invalid."));
    rows.sort();
    let rows = rows.into_iter().map(|(code, name, meaning)| [code.to_string(), name, meaning.to_owned()]);
    let own_codes = [
        own_exit_codes::<NodeArgs>("node"),
        own_exit_codes::<KvArgs>("kv"),
        own_exit_codes::<RingArgs>("ring"),
        own_exit_codes::<RepairArgs>("repair"),
        own_exit_codes::<CertificatesArgs>("certificates"),
    ];
    outcomes.sort_by(|first, second| second.cmp(first));
    format!(
        "# Exit codes

{}If several outcomes apply, for example in a batch of runs, the exit code is the first of these that
applies: {}.

`show`, `logs` and `report` exit with 0 whatever the verdict of the run was.

After Ctrl-C at a terminal, the shell reports 130 instead. A signal from `kill` gives the codes above.
See [Stop a run](../guides/run-a-campaign.md#stop-a-run).

## Commands that operate a cluster

These commands have their own exit codes, and so do [`shell` and `fault`](../guides/open-a-shell.md).

{}",
        table(["Code", "`outcome` in JSON", "Meaning"], rows),
        outcomes.map(|outcome| outcome.exit_code().to_string()).join(", "),
        table(["Command", "Exit codes"], own_codes)
    )
}

/// The exit codes that the documentation of a command's arguments states.
fn own_exit_codes<A: Args>(name: &'static str) -> [String; 2] {
    let command = A::augment_args(Command::new(name));
    let about = command.get_long_about().map(ToString::to_string).unwrap_or_default();
    let (_, codes) = about.split_once("Exit codes: ").unwrap_or_else(|| panic!("`{name}` states no exit codes"));
    [format!("`{name}`"), codes.to_owned()]
}

fn meaning(outcome: Outcome) -> &'static str {
    match outcome {
        Outcome::AsExpected => "Every expectation was met. This includes a violation that the campaign expects.",
        Outcome::Violation => {
            "A model that should hold was violated, a model that should be violated held, \
             or a node exited unexpectedly."
        }
        Outcome::Unknown => {
            "There is too little evidence for a verdict, a fault did not take effect, \
             recovery could not be verified, one kind of operation never succeeded, a sidecar failed, or a \
             Maelstrom node broke the protocol."
        }
        Outcome::NotConverged => {
            "The replicas did not converge within `phases.converge_within`, or the cluster did not recover from a fault."
        }
        Outcome::NothingRan => "No operation succeeded, or a batch had fewer runs than `--at-least` requires.",
        Outcome::HarnessFailed => "Hearsay itself failed. This says nothing about the system under test.",
    }
}
