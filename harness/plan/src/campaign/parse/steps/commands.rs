//! Parses the steps `run` and `check`. Their commands become entries of the subject's `faults`, which already
//! have placeholders, images and a choice of the machine.

use std::path::Path;
use std::sync::LazyLock;
use std::time::Duration;

use hearsay_faults::key;
use hearsay_faults::reading::{DURATION_MAX_MS, Key, KeySpec, Node, Shape, Value};
use regex::Regex;

use super::{Parser, WAIT, WITHIN, expanded};
use crate::diagnostic::Diagnostic;
use crate::script::{COMMAND_PREFIX, Command, Step, Task, with_round};
use crate::subject::{CustomFault, Purpose};

const TIMEOUT_MS: u64 = 60_000;
const COMMAND_KEYS: &[KeySpec] = &[
    key!("command", Shape::Any("command"), required, "A shell command, or a list of a program and its arguments."),
    key!("target", Shape::Text("node"), unset "the first node", "The node to which the placeholders refer."),
    key!("run_on", Shape::Word(&["clients", "node"]), default "clients", "The machine on which the command runs."),
    key!("directory", Shape::Text("path"), unset "the directory of the scenario", "The working directory."),
    key!("timeout", Shape::duration_from(100), unset "`60s`, or `1h` with `as`", "The time after which the command is killed."),
    key!("as", Shape::Scalar, unset "no name", "A name for `cancel`. The command then runs in the background."),
    WITHIN,
    WAIT,
];

/// Returns whether a command uses `$i` without assigning a variable of that name itself.
fn uses_round(words: &[String]) -> bool {
    static ASSIGNMENT: LazyLock<Regex> = LazyLock::new(|| {
        let at_start = r"(^|[;&|({\n]|\b(do|then|else|local|export|declare|let)\s)\s*i\s*=";
        Regex::new(&format!(r"{at_start}|\bfor\s+i\b|\bread(\s+[-\w]+)*\s+i\b")).expect("the pattern is valid")
    });
    words.iter().any(|word| with_round(word, 0) != *word) && !words.iter().any(|word| ASSIGNMENT.is_match(word))
}

impl Parser<'_> {
    pub(super) fn read_command(&mut self, key: &Key, parameters: &Node) -> Option<()> {
        if self.context.subject.is_none() {
            let message = format!("`{}` needs a subject", key.name);
            return self.refuse(key.place, message, "on Hearsay's own node, use operations, `returns` and `repair`");
        }
        let parameters = expanded(parameters, "command");
        let fields = self.reader.section(&parameters, &key.name, COMMAND_KEYS)?;
        let inject = fields.need("command", self.reader).and_then(|node| self.read_words(node));
        let target = self.read_choice(fields.get("target"), "target");
        let run_on = fields.word("run_on", self.reader);
        let label = fields.get("as").and_then(|node| self.read_name(node, "as"));
        let default_ms = if label.is_some() { DURATION_MAX_MS } else { TIMEOUT_MS };
        let timeout =
            fields.optional_number("timeout", self.reader).map(|ms| Duration::from_millis(ms.unwrap_or(default_ms)));
        let within_ms = fields.optional_number("within", self.reader);
        let waits = self.read_waits(&fields).map(|waits| waits && label.is_none());
        if let Some(node) = fields.get("wait").filter(|node| label.is_some() && node.value == Value::Bool(true)) {
            return self.refuse(node.place, "a command with `as` runs in the background", "remove `wait` or `as`");
        }
        if let Some(node) = fields.get("as")
            && (key.name == "check" || fields.get("within").is_some())
        {
            let message = "a command with `as` may be canceled, so it can be neither a check nor repeated";
            return self.refuse(node.place, message, "use `wait: false` instead of `as`, and later `wait: finished`");
        }
        let round = if inject.as_deref().is_some_and(uses_round) { self.round } else { None };

        let relative =
            fields.get("directory").map_or(Some("."), |node| self.reader.text(node, "directory", "a path"))?;
        let directory = self.context.directory.join(Path::new(relative));
        let directory = std::path::absolute(&directory).unwrap_or(directory).components().collect();

        let name = self.add_command(
            key,
            CustomFault { inject: inject?, heal: None, run_on: run_on?, timeout: timeout?, purpose: Purpose::Fault },
        )?;
        let command = Command { name, target: target?, is_check: key.name == "check", directory, round, label };
        self.push(key, Step { waits: waits?, within_ms: within_ms?, ..Step::new(Task::Command(command)) })
    }

    fn read_words(&mut self, node: &Node) -> Option<Vec<String>> {
        const ALLOWED: &str = "a shell command, or a list of strings";
        match &node.value {
            Value::Text(script) if !script.trim().is_empty() => {
                Some(vec!["sh".to_owned(), "-c".to_owned(), script.clone()])
            }
            _ => {
                let words = self.reader.list(node, "command", ALLOWED)?;
                words.iter().map(|word| self.reader.word(word, "command", ALLOWED, |it| Some(it.to_owned()))).collect()
            }
        }
    }

    /// Stores a command in the subject, and returns its name.
    fn add_command(&mut self, key: &Key, command: CustomFault) -> Option<String> {
        let subject = self.context.subject.as_deref_mut()?;
        let known = subject.faults.iter().find(|(name, known)| name.starts_with(COMMAND_PREFIX) && **known == command);
        if let Some((name, _)) = known {
            return Some(name.clone());
        }

        let name = format!("{COMMAND_PREFIX}{}", self.steps.len() + 1);
        subject.faults.insert(name.clone(), command);
        subject.conceal_password();
        let problems = subject.problems();
        if problems.is_empty() {
            return Some(name);
        }
        subject.faults.remove(&name);
        for problem in problems {
            self.reader.note(Diagnostic::from_message(&problem.replace("`faults`", "the command")).at(key.place));
        }
        None
    }
}
