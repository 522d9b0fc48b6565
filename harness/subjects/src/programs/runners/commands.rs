//! Finds the commands behind wrappers such as `env`, `sh -c`, `python -m` and `npm test`.

use std::fs;
use std::path::{Path, PathBuf};

use serde_json::Value;

use super::table::Runner;

/// The programs that run their remaining arguments.
const WRAPPERS: [&str; 11] =
    ["env", "exec", "nice", "nohup", "stdbuf", "time", "timeout", "npx", "bunx", "php", "cross-env"];
/// The programs that do so after `run`.
const PYTHON_TOOLS: [&str; 6] = ["uv", "poetry", "pipenv", "pdm", "hatch", "coverage"];
const DIRECTORY_OPTIONS: [&str; 6] = ["-C", "--chdir", "--prefix", "--cwd", "--dir", "--directory"];
/// The other options before a subcommand whose value is the next argument.
const VALUE_OPTIONS: [&str; 8] = ["--config", "--color", "--with", "--project", "--unset", "--signal", "-W", "-X"];
/// The scripts of a package can call each other.
const EXPANSIONS_MAX: usize = 200;

/// A command that is not a wrapper.
#[derive(Debug)]
pub(super) struct Invocation {
    pub(super) program: String,
    /// The program as the command spells it.
    pub(super) path: String,
    pub(super) arguments: Vec<String>,
    pub(super) directory: PathBuf,
}

impl Invocation {
    /// Returns the subcommand and its arguments.
    pub(super) fn operands(&self) -> &[String] {
        skip_options(&self.arguments, &mut PathBuf::new())
    }

    pub(super) fn runs(&self, runner: &Runner) -> bool {
        let candidates = match self.program.as_str() {
            // A build tool accepts several goals.
            "mvn" | "mvnw" | "gradle" | "gradlew" => &self.arguments[..],
            // The arguments after a script belong to the script.
            "node" | "nodejs" | "tsx" => {
                let follows_option = |index: usize| index > 0 && self.arguments[index - 1].starts_with('-');
                let script =
                    (0..).zip(&self.arguments).position(|(index, it)| !it.starts_with('-') && !follows_option(index));
                &self.arguments[..script.unwrap_or(self.arguments.len())]
            }
            _ => self.operands().get(..1).unwrap_or_default(),
        };
        // Gradle excludes the task after `-x`.
        let is_excluded = |action: &str| self.is_gradle() && self.values("-x").any(|it| it == action);
        let is_action = |word: &String| {
            // A task of Gradle can have the path of its module.
            let action = if self.is_gradle() { word.rsplit(':').next().unwrap_or(word) } else { word };
            runner.actions.contains(&action) && !is_excluded(word)
        };
        let has_action = runner.actions.is_empty() || candidates.iter().any(is_action);
        runner.programs.contains(&self.program.as_str()) && has_action
    }

    pub(super) fn is_gradle(&self) -> bool {
        ["gradle", "gradlew"].contains(&self.program.as_str())
    }

    /// Makes `option` the first argument of this command, and returns whether `words` contain the command.
    pub(super) fn insert_option(&self, words: &mut Vec<String>, option: &str) -> bool {
        let start = words.len().saturating_sub(self.arguments.len());
        if words.ends_with(&self.arguments) && words[..start].last().is_some_and(|it| it.ends_with(&self.program)) {
            words.insert(start, option.to_owned());
            return true;
        }

        // In shell code, the first argument distinguishes the command from a path, as in `chmod +x gradlew`.
        let Some(first) = self.arguments.first() else { return false };
        let command = format!("{} {first}", self.program);
        let extended = format!("{} {option} {first}", self.program);
        for word in words.iter_mut() {
            *word = word.replace(&command, &extended);
        }
        words.iter().any(|word| word.contains(&extended))
    }

    /// Puts `wrapper` before this command, if the command names its program by a path.
    pub(super) fn wrap_path(&self, words: &mut Vec<String>, wrapper: &str) {
        let Some(first) = self.arguments.first() else { return };
        if !self.path.contains('/') {
            return;
        }
        if let Some(index) = words.iter().position(|word| *word == self.path) {
            words.insert(index, wrapper.to_owned());
        }
        let command = format!("{} {first}", self.path);
        let wrapped = format!("{wrapper} {command}");
        for word in words.iter_mut().filter(|word| !word.contains(&wrapped)) {
            *word = word.replace(&command, &wrapped);
        }
    }

    /// Returns the directory of the project that a build tool builds.
    pub(super) fn project(&self) -> PathBuf {
        let mut paths = ["-f", "--file", "-p", "--project-dir"].into_iter().flat_map(|option| self.values(option));
        let mut project = self.directory.join(paths.next().unwrap_or("."));
        if project.is_file() {
            project.pop();
        }
        project
    }

    /// Returns the values of an option, in the form `--option value` or `--option=value`.
    pub(super) fn values<'a>(&'a self, option: &'a str) -> impl Iterator<Item = &'a str> {
        self.arguments.iter().enumerate().filter_map(move |(index, argument)| match argument.strip_prefix(option)? {
            "" => self.arguments.get(index + 1).map(String::as_str),
            rest => rest.strip_prefix('='),
        })
    }
}

/// Returns the commands that `words` run in `directory`. `scripts.rs` examines the files that they run.
pub(super) fn invocations(words: &[String], directory: &Path) -> Vec<Invocation> {
    let mut found = Vec::new();
    let mut pending = vec![(words.to_vec(), directory.to_owned())];
    for _ in 0..EXPANSIONS_MAX {
        let Some((words, directory)) = pending.pop() else { break };
        let is_assignment = |word: &&String| word.contains('=');
        let [path, arguments @ ..] = &words[words.iter().take_while(is_assignment).count()..] else { continue };
        let program = path.rsplit('/').next().unwrap_or_default();

        let mut inner = directory.clone();
        let operands = skip_options(arguments, &mut inner);
        let last_option = arguments[..arguments.len() - operands.len()].last().map_or("", String::as_str);
        match (program, operands) {
            ("sh" | "bash" | "dash" | "zsh", [script, ..]) if last_option.ends_with('c') => {
                pending.extend(shell_commands(script, inner));
            }
            ("npm" | "yarn" | "pnpm" | "bun", [action, rest @ ..]) if program != "bun" || action == "run" => {
                let is_explicit = ["run", "run-script", "exec"].contains(&action.as_str());
                let rest = skip_options(rest, &mut inner);
                let command = if is_explicit { rest } else { operands };
                match command.first().and_then(|name| package_script(&inner, name)) {
                    Some(script) => pending.extend(shell_commands(&script, inner)),
                    None => pending.push((command.to_vec(), inner)),
                }
            }
            (_, [action, rest @ ..]) if PYTHON_TOOLS.contains(&program) && action == "run" => {
                pending.push((skip_options(rest, &mut inner).to_vec(), inner));
            }
            ("bundle", [action, rest @ ..]) if action == "exec" => pending.push((rest.to_vec(), inner)),
            _ if WRAPPERS.contains(&program) || (program.starts_with("python") && last_option == "-m") => {
                pending.push((operands.to_vec(), inner));
            }
            _ => found.push(Invocation {
                program: program.to_owned(),
                path: path.clone(),
                arguments: arguments.to_vec(),
                directory,
            }),
        }
    }
    found
}

/// Returns the arguments from the first subcommand or program, and applies the options that change the directory.
fn skip_options<'a>(mut arguments: &'a [String], directory: &mut PathBuf) -> &'a [String] {
    // A toolchain starts with `+`, and a duration or a priority starts with a digit.
    while let [option, rest @ ..] = arguments
        && option.starts_with(|letter: char| matches!(letter, '-' | '+' | '0'..='9'))
    {
        arguments = rest;
        let name = option.split('=').next().unwrap_or_default();
        if DIRECTORY_OPTIONS.contains(&name) || VALUE_OPTIONS.contains(&name) {
            let value = option.get(name.len() + 1..).or_else(|| arguments.split_off_first().map(String::as_str));
            if DIRECTORY_OPTIONS.contains(&name) {
                directory.extend(value);
            }
        }
    }
    arguments
}

/// Splits a line of shell code into its commands, each with its directory.
pub(super) fn shell_commands(script: &str, mut directory: PathBuf) -> Vec<(Vec<String>, PathBuf)> {
    let spaced = script.replace("\\\n", "").replace('\n', "\n;").replace([';', '|', '&'], " ; ");
    let words = shlex::split(&spaced).unwrap_or_default();
    let mut commands = Vec::new();
    for command in words.split(|word| word == ";") {
        match command {
            [] => {}
            // A computed directory is usually that of the script or the project.
            [program, target] if program == "cd" => directory.extend((!target.contains(['$', '`'])).then_some(target)),
            _ => commands.push((command.to_vec(), directory.clone())),
        }
    }
    commands
}

fn package_script(directory: &Path, name: &str) -> Option<String> {
    let manifest = directory.ancestors().find_map(|directory| fs::read(directory.join("package.json")).ok())?;
    Some(serde_json::from_slice::<Value>(&manifest).ok()?["scripts"][name].as_str()?.to_owned())
}
