//! The reference page for the command line, from clap's definitions.

use clap::{Arg, ArgAction, Command, CommandFactory};

use super::markdown::{code_list, escape, sentence, table};
use crate::cli::Cli;

const INTRODUCTION: &str = "\
# Commands

This page lists every command with its arguments. `hearsay COMMAND --help` prints the same text.
Results go to standard output; progress and errors go to standard error. See also the
[exit codes](exit-codes.md).

A build with `--features planted-bugs` also has the command `hearsay planted` and the option
`--plant BUG`. Use `--help` in such a build for their documentation.

";

/// Renders the page.
pub(super) fn page() -> String {
    let mut root = Cli::command();
    root.build();
    let summary = |command: &Command| {
        let name = command.get_name();
        [
            format!("[`{name}`](#hearsay-{name})"),
            command.get_about().map(|about| sentence(&about.to_string())).unwrap_or_default(),
        ]
    };
    let mut text = INTRODUCTION.to_owned();
    text += &table(["Command", "Description"], subcommands(&root).map(summary));
    text += "## Global options\n\n";
    text += &arguments(root.get_arguments());
    for command in subcommands(&root) {
        text += &render_command(command, "hearsay");
    }
    text
}

/// The documented subcommands. Those that depend on a cargo feature are omitted, so that every
/// build generates the same page.
fn subcommands(command: &Command) -> impl Iterator<Item = &Command> {
    command.get_subcommands().filter(|sub| !sub.is_hide_set() && !["help", "planted"].contains(&sub.get_name()))
}

/// Renders the section of a command and those of its subcommands.
fn render_command(command: &Command, parent: &str) -> String {
    let name = format!("{parent} {}", command.get_name());
    let level = "#".repeat(name.split(' ').count());
    let mut text = format!("{level} {name}\n\n");
    if let Some(about) = command.get_long_about().or(command.get_about()) {
        text += &format!("{}\n\n", escape(&sentence(&about.to_string())));
    }
    text += &format!("```text\n{}\n```\n\n", command.clone().render_usage());
    text += &arguments(command.get_arguments().filter(|argument| !argument.is_global_set()));
    if let Some(notes) = command.get_after_long_help().or(command.get_after_help()) {
        text += &format!("```text\n{}\n```\n\n", notes.to_string().trim_end());
    }
    subcommands(command).fold(text, |text, sub| text + &render_command(sub, &name))
}

fn arguments<'a>(all: impl Iterator<Item = &'a Arg>) -> String {
    let is_documented =
        |argument: &&Arg| !argument.is_hide_set() && !["help", "plant"].contains(&argument.get_id().as_str());
    let rows: Vec<[String; 3]> = all.filter(is_documented).map(argument_row).collect();
    if rows.is_empty() { String::new() } else { table(["Argument", "Default", "Description"], rows) }
}

/// Returns the name, default and description of an argument.
fn argument_row(argument: &Arg) -> [String; 3] {
    let name = match (argument.get_short(), argument.get_long()) {
        (Some(short), Some(_)) => format!("`-{short}`, `{argument}`"),
        _ => format!("`{argument}`"),
    };

    let help = argument.get_long_help().or(argument.get_help()).map(ToString::to_string).unwrap_or_default();
    // A default that the program computes is stated at the end of the help text.
    let (help, stated_default) = match help.strip_suffix(']').and_then(|help| help.rsplit_once("[default: ")) {
        Some((help, default)) => (help, default),
        None => (help.as_str(), ""),
    };

    let is_flag = matches!(argument.get_action(), ArgAction::SetTrue | ArgAction::SetFalse | ArgAction::Count);
    let default = match argument.get_default_values() {
        _ if argument.is_required_set() => "required".to_owned(),
        values if values.is_empty() || is_flag => stated_default.to_owned(),
        values => code_list(values.iter().map(|value| value.to_string_lossy())),
    };

    let mut description = sentence(help);
    let values: Vec<String> = (argument.get_possible_values().iter())
        .filter(|value| !value.is_hide_set() && !is_flag)
        .map(|value| match value.get_help() {
            Some(help) => format!("`{}` ({help})", value.get_name()),
            None => format!("`{}`", value.get_name()),
        })
        .collect();
    if !values.is_empty() {
        description += &format!(" Values: {}.", values.join(", "));
    }
    if let Some(aliases) = argument.get_all_aliases().filter(|aliases| !aliases.is_empty()) {
        description += &format!(" Alias: {}.", code_list(aliases.iter().map(|alias| format!("--{alias}"))));
    }

    [name, default, description]
}
