//! Finds the commands that a shell script or a makefile always runs.
//!
//! A command in a branch or a function may not run, so the absence of its results would prove nothing.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use super::commands::{Invocation, invocations, shell_commands};
use super::read_text;

const FILE_BYTES_MAX: u64 = 1 << 20;
/// The number of files that are examined for one program. Scripts can call each other.
const FILES_MAX: usize = 16;
const SHELLS: [&str; 4] = ["sh", "bash", "dash", "zsh"];

/// The contents of the scripts and makefiles behind the commands of a program.
#[derive(Default)]
pub(super) struct Scripts {
    pub(super) commands: Vec<Invocation>,
    /// The shell code in which the commands were found.
    pub(super) code: String,
}

impl Scripts {
    pub(super) fn behind(commands: &[Invocation]) -> Scripts {
        let mut scripts = Scripts::default();
        let mut pending = Vec::from_iter(commands.iter().filter_map(code_behind));
        for _ in 0..FILES_MAX {
            let Some((code, directory)) = pending.pop() else { break };
            let found = unconditional_commands(&code, directory);
            pending.extend(found.iter().filter_map(code_behind));
            scripts.commands.extend(found);
            scripts.code = format!("{}\n{code}", scripts.code);
        }
        // These options make a runner build or describe its tests, which the script may then start in another way.
        let only_prepares = |command: &Invocation| {
            let is_option =
                |it: &String| it == "--no-run" || it == "--version" || (command.program == "go" && it == "-c");
            command.arguments.iter().any(is_option)
        };
        scripts.commands.retain(|command| !only_prepares(command));
        scripts
    }

    /// Returns whether the code sets a variable without keeping its earlier value.
    pub(super) fn replace(&self, variable: &str) -> bool {
        let is_extended = ["$", "${"].iter().any(|sign| self.code.contains(&format!("{sign}{variable}")));
        self.code.contains(&format!("{variable}=")) && !is_extended
    }
}

/// Returns the text of a file, if it is a shell script.
pub(in crate::programs) fn shell_script(path: &Path) -> Option<String> {
    let text = read_text(path, FILE_BYTES_MAX).ok()?;
    let has_shell = text.starts_with("#!") && text.lines().next()?.contains("sh");
    (has_shell || path.extension()? == "sh").then_some(text)
}

/// Returns the shell code that a command runs from a file, and the directory in which that code starts.
fn code_behind(command: &Invocation) -> Option<(String, PathBuf)> {
    let directory = &command.directory;
    match command.program.as_str() {
        "make" | "gmake" => recipes(command),
        // These scripts only start their build tool.
        "mvnw" | "gradlew" => None,
        shell if SHELLS.contains(&shell) => {
            Some((read_text(&directory.join(command.operands().first()?), FILE_BYTES_MAX).ok()?, directory.clone()))
        }
        _ if command.path.contains('/') => Some((shell_script(&directory.join(&command.path))?, directory.clone())),
        _ => None,
    }
}

/// Returns the recipes of the targets of `make` and of their prerequisites. Variables are not expanded.
fn recipes(make: &Invocation) -> Option<(String, PathBuf)> {
    let directory = std::path::absolute(make.directory.join(make.values("-C").next().unwrap_or("."))).ok()?;
    let mut names = make.values("-f").chain(["GNUmakefile", "makefile", "Makefile"]);
    let text = names.find_map(|name| read_text(&directory.join(name), FILE_BYTES_MAX).ok())?.replace("\\\n", " ");
    let rules = parse_rules(&text);

    let is_target = |word: &&str| rules.iter().any(|rule| rule.targets.contains(word));
    let mut pending = Vec::from_iter(make.arguments.iter().map(String::as_str).filter(is_target));
    if make.operands().iter().all(|word| word.contains('=')) {
        pending.extend(rules.iter().flat_map(|rule| &rule.targets).find(|target| !target.starts_with('.')));
    }
    let mut seen = BTreeSet::new();
    let mut lines: Vec<&str> = Vec::new();
    while let Some(target) = pending.pop() {
        // Make can skip a target that is a file.
        if seen.insert(target) && !directory.join(target).is_file() {
            for rule in rules.iter().filter(|rule| rule.targets.contains(&target)) {
                pending.extend(&rule.prerequisites);
                lines.extend(&rule.recipe);
            }
        }
    }
    // Each line has its own shell.
    let reset = format!("\ncd {}\n", shlex::try_quote(directory.to_str()?).ok()?);
    let code = lines.join(&reset).replace("$(MAKE)", "make").replace("$$", "$");
    Some((code, directory))
}

struct Rule<'a> {
    targets: Vec<&'a str>,
    prerequisites: Vec<&'a str>,
    recipe: Vec<&'a str>,
}

/// Returns the rules of a makefile, without the lines inside its conditionals.
fn parse_rules(text: &str) -> Vec<Rule<'_>> {
    let mut rules: Vec<Rule<'_>> = Vec::new();
    let mut depth = 0_usize;
    for line in text.lines() {
        match (line.strip_prefix('\t'), line.split([' ', '(']).next()) {
            (None, Some("ifeq" | "ifneq" | "ifdef" | "ifndef" | "define")) => depth += 1,
            (None, Some("endif" | "endef")) => depth = depth.saturating_sub(1),
            _ if depth > 0 => {}
            (Some(command), _) => {
                if let Some(it) = rules.last_mut() {
                    it.recipe.push(command.trim_start_matches(['@', '-', '+']));
                }
            }
            (None, _) => {
                let rule = line.split('#').next().filter(|it| !it.contains('=')).and_then(|it| it.split_once(':'));
                rules.extend(rule.map(|(targets, prerequisites)| Rule {
                    targets: targets.split_whitespace().collect(),
                    prerequisites: prerequisites.split_whitespace().collect(),
                    recipe: Vec::new(),
                }));
            }
        }
    }
    rules
}

/// Returns the commands of shell code that are outside its branches and functions.
fn unconditional_commands(code: &str, directory: PathBuf) -> Vec<Invocation> {
    let mut found = Vec::new();
    let mut depth = 0_usize;
    for (words, directory) in shell_commands(code, directory) {
        let is_prefix = |word: &&String| ["do", "then", "else", "!"].contains(&word.as_str());
        let words = &words[words.iter().take_while(is_prefix).count()..];
        match words.first().map(String::as_str) {
            Some("fi" | "esac" | "}") => depth = depth.saturating_sub(1),
            Some("if" | "case") => depth += 1,
            _ if words.iter().any(|word| word == "{" || word.ends_with("(){")) => depth += 1,
            _ if depth == 0 => found.extend(invocations(words, &directory)),
            _ => {}
        }
    }
    found
}
