//! Lists the commands of `hearsay --help` in groups, which clap supports only for options.

use clap::Command;

/// Each heading with its commands.
const GROUPS: [(&str, &[&str]); 7] = [
    ("Run tests", &["init", "run", "explore", "merge", "kubernetes", "subject", "maelstrom", "promises", "doctor"]),
    ("Check histories", &["check", "inspect", "convert"]),
    ("Examine stored runs", &["runs", "show", "logs", "report", "serve", "shrink", "trace"]),
    ("Operate a cluster of Hearsay nodes", &["node", "certificates", "kv", "ring", "repair"]),
    ("Experiment by hand", &["shell", "fault"]),
    ("Measure", &["bench", "claims", "overlay", "planted"]),
    ("Reference", &["list", "schema", "completions", "manual"]),
];

/// Replaces the single list of commands in the help of `root`.
pub(super) fn with_groups(root: Command) -> Command {
    let style = root.get_styles().get_header();
    let render = |(heading, names): (&str, &[&str])| {
        // A command that has only this group's commands lets clap align and wrap them.
        let commands = names.iter().filter_map(|name| root.find_subcommand(name)).zip(0..);
        let mut group = Command::new("")
            .subcommands(commands.map(|(command, order)| command.clone().display_order(order)))
            .disable_help_subcommand(true)
            .max_term_width(super::HELP_COLUMNS_MAX)
            .help_template("{subcommands}");
        format!("{style}{heading}:{style:#}\n  {}\n\n", group.render_help().ansi().to_string().trim())
    };

    let groups = GROUPS.map(render).concat();
    let options = format!("{style}Options:{style:#}\n{{options}}");
    root.help_template(format!(
        "{{about-with-newline}}\n{{usage-heading}} {{usage}}\n\n{groups}{options}{{after-help}}"
    ))
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory;

    use super::with_groups;
    use crate::cli::Cli;

    #[test]
    fn the_help_lists_every_command_once() {
        let help = with_groups(Cli::command()).render_help().to_string();

        for command in Cli::command().get_subcommands() {
            let count = help.matches(&format!("\n  {} ", command.get_name())).count();
            assert_eq!(count, usize::from(!command.is_hide_set()), "{} in\n{help}", command.get_name());
        }
    }
}
