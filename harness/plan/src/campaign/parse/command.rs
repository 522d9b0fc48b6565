//! Parses the `command` workload: its drivers, its checks and the settings of their history.

use std::path::Path;
use std::slice;

use hearsay_faults::reading::{Fields, Mistake, Node, Reader, Value};
use hearsay_workloads::{COMMAND, CommandSpec, CommandWorkload, DriverStop, ResultSource, WorkloadSpec};

use super::custom::{read_all, read_command, read_constant, working_directory};
use super::workload::ParsedWorkload;
use crate::campaign::keys::workload::COMMAND_KEYS;

/// Reads `workload.command`. `directory` is the directory of the campaign file.
pub(super) fn read_command_workload(node: &Node, directory: &Path, reader: &mut Reader) -> Option<ParsedWorkload> {
    let fields = reader.section(node, COMMAND, COMMAND_KEYS)?;
    // The reader notes each invalid value, so its default never reaches a campaign.
    let mut spec = CommandSpec {
        run: read_commands(&fields, "run", reader).unwrap_or_default(),
        check: read_commands(&fields, "check", reader).unwrap_or_default(),
        copies: fields.number("copies", reader).unwrap_or_default(),
        repeat: fields.flag("repeat", reader).unwrap_or_default(),
        ..CommandSpec::default()
    };
    let default_stop = if spec.repeat { DriverStop::Wait } else { DriverStop::Signal };
    spec.stop = fields.get("stop").and_then(|_| fields.word("stop", reader)).unwrap_or(default_stop);
    spec.role = fields.get("role").and_then(|node| reader.text(node, "role", "the name of a role")).map(str::to_owned);
    spec.timeout_ms = fields.number("timeout", reader).unwrap_or_default();
    spec.violation_codes = read_codes(&fields, reader).unwrap_or_default();
    spec.run_results = read_sources(&fields, "run_results", spec.run.len(), reader).unwrap_or_default();
    spec.check_results = read_sources(&fields, "check_results", spec.check.len(), reader).unwrap_or_default();
    spec.allows_no_traffic = fields.flag("requires_traffic", reader) == Some(false);

    if let Some(node) = fields.get("assume") {
        read_assumptions(node, &mut spec, reader);
    }
    if let Some(node) = fields.get("options") {
        spec.options = read_constant(node, reader)?;
        if let Err(error) = spec.check_options() {
            let help = "give the options of `hearsay check --options`, such as {data: {bank_total: 100}}";
            reader.note(Mistake::new(node.place, format!("invalid `options`: {error}")).help(help));
        }
    }
    let command = CommandWorkload::new(spec, working_directory(directory));
    Some(ParsedWorkload { spec: WorkloadSpec::Command(Box::new(command)), rate_place: node.place })
}

/// Reads one command or a list of commands.
fn read_commands(fields: &Fields<'_>, key: &str, reader: &mut Reader) -> Option<Vec<Vec<String>>> {
    let node = fields.get(key)?;
    let commands = match &node.value {
        Value::List(items) if matches!(items.first(), Some(Node { value: Value::List(_), .. })) => items,
        _ => slice::from_ref(node),
    };
    read_all(commands, |command| read_command(command, key, reader))
}

/// Reads one source of results for all `programs`, or a list with a source for each program.
fn read_sources(fields: &Fields<'_>, key: &str, programs: usize, reader: &mut Reader) -> Option<Vec<ResultSource>> {
    let node = fields.get(key)?;
    let items = if let Value::List(items) = &node.value { items } else { slice::from_ref(node) };
    if items.len() != 1 && items.len() != programs {
        let message = format!("`{key}` has {} entries instead of {programs}", items.len());
        reader.note(Mistake::new(node.place, message).help("give an entry for each program, or one entry for all"));
        return None;
    }

    let sources = read_all(items, |item| {
        let text = reader.text(item, key, "a test runner or a JUnit file")?;
        let source = ResultSource::parse(text);
        if source.is_none() {
            let help = format!(
                "give the path of a JUnit file that ends in .xml, or one of {}",
                ResultSource::NAMES.join(", ")
            );
            reader.note(Mistake::new(item.place, format!("unknown source of results `{text}`")).help(help));
        }
        source
    })?;
    let is_default = sources.iter().all(|source| *source == ResultSource::Auto);
    (!is_default).then(|| sources.into_iter().cycle().take(programs).collect())
}

fn read_codes(fields: &Fields<'_>, reader: &mut Reader) -> Option<Vec<u8>> {
    const KEY: &str = "violation_codes";
    let node = fields.value(KEY, reader)?;
    let codes =
        if let Value::List(_) = node.value { reader.list(&node, KEY, "exit codes")? } else { slice::from_ref(&node) };
    read_all(codes, |code| reader.number(code, KEY, 1..=255))
}

fn read_assumptions(node: &Node, spec: &mut CommandSpec, reader: &mut Reader) -> Option<()> {
    for (entry, value) in reader.map(node, "assume", "a map from entries to meanings, such as {initial: preloaded}")? {
        let meaning = match value.value {
            Value::Bool(flag) => flag.to_string(),
            _ => reader.text(value, &entry.name, "a meaning, such as `failed`")?.to_owned(),
        };
        spec.assume.insert(entry.name.clone(), meaning);
        if let Err(error) = spec.reading() {
            reader.note(Mistake::new(entry.place, error.to_string()));
            return None;
        }
    }
    Some(())
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use crate::campaign::{Campaign, parse};
    use crate::{Plan, make_plan};

    fn campaign(workload: &str) -> Result<Campaign, String> {
        let directory = tempfile::tempdir().unwrap();
        let subject = directory.path().join("subject.yaml");
        let role = "app: {start: [node], ready: {tcp: '{address}:1'}}";
        std::fs::write(&subject, format!("subject: any\nroles: {{{role}}}\n")).unwrap();
        let text = format!("campaign: c\nsubject: {subject:?}\nphases: {{warmup: 2s}}\nworkload: {workload}\n");
        parse("c.yaml", &text).map_err(|error| error.to_string())
    }

    #[test]
    fn a_stored_plan_has_the_same_programs() {
        let workload = "{command: {run: [[a, 1, '{seed}'], [b, '{addresses.app}']], check: [c], copies: 2, \
            run_results: [k6, a/*.xml], check_results: exit-code, requires_traffic: false, \
            assume: {initial: preloaded}, options: {data: {bank_total: 7}}}}\nexpect: {bank: holds}";
        let plan = make_plan(&campaign(workload).unwrap(), 1);
        assert_eq!(Plan::from_yaml(Path::new("plan.yaml"), &plan.to_yaml()).unwrap(), plan);
        assert!(plan.expect.keys().eq(["bank", "command"]) && plan.operations.is_empty());

        let spec = plan.workload.command().unwrap();
        assert_eq!((spec.programs().count(), spec.check_options().unwrap().data.bank_total), (3, Some(7)));
    }

    #[test]
    fn invalid_and_useless_keys_are_errors() {
        for (workload, expected) in [
            ("{command: {run: python3 load.py}}", "a program and its arguments"),
            ("{command: {run: [a, '{addresses.ap}']}}", "the roles are app"),
            ("{command: {check: [a, '{sed}']}}", "did you mean `{seed}`"),
            ("{command: {check: [a], role: db}}", "no running role `db`"),
            ("{command: {check: ['']}}", "empty command"),
            ("{command: {check: ['{in_image}', a]}}", "has no `image`"),
            ("{command: {check: [a], copies: 2}}", "`copies` has no effect"),
            ("{command: {run: [a], check_results: go}}", "`check_results` has no effect"),
            ("{command: {run: [a], run_results: mocha}}", "ends in .xml"),
            ("{command: {run: [a], run_results: [go, k6]}}", "2 entries instead of 1"),
            ("{command: {run: [a], violation_codes: [0]}}", "from 1 to 255"),
            ("{command: {run: [a], options: {total: 1}}}", "invalid `options`"),
            ("{command: {run: [a], assume: {initial: preloaded}}}", "`assume` has no effect"),
            ("{command: {run: [a]}}\nswarm: {rate: [1, 2]}", "`swarm.rate` has no effect"),
            ("{register: {keys: 1, clients: 1, rate: 1}}", "has no `client`"),
        ] {
            let error = campaign(workload).unwrap_err();
            assert!(error.contains(expected), "{workload}: {error}");
        }
    }
}
