//! Finds a missing program in a command that redirects the error message of its shell.

use std::sync::LazyLock;

use hearsay_plan::Subject;
use regex::Regex;

use super::runners::shell_script;
use crate::installed::is_installed;

/// The words that a shell executes without a program.
const BUILT_INS: &str = ". : alias bg break builtin case cd command compgen continue declare disown done enable esac \
    eval exec exit export fg fi for function getopts hash jobs kill let local mapfile popd pushd read readarray \
    readonly return select set shift shopt source time times trap type typeset ulimit umask unalias unset wait";

/// Describes a program that is not installed, and whose standard error a command or its shell scripts redirect. The
/// command runs on the host, in the directory and the environment of `subject`.
pub(super) fn silenced_launch_error(words: &[String], subject: &Subject) -> Option<String> {
    if subject.environment.contains_key("PATH") {
        return None;
    }
    let is_inline = |it: &&[String]| it[0].ends_with("sh") && it[1].starts_with('-') && it[1].ends_with('c');
    let inline = words.windows(3).filter(is_inline).map(|it| it[2].clone());
    let paths = words.iter().flat_map(|word| word.split([' ', ';', '|']));
    let files = paths.filter_map(|path| shell_script(&subject.folder.join(path)));
    let code = Vec::from_iter(inline.chain(files)).join("\n");

    let program = silenced_programs(&code).into_iter().find(|program| !is_installed(subject, program))?;
    Some(format!("a part of it could not run: `{program}` is not installed or not executable"))
}

/// Returns the programs whose standard error shell code redirects. It omits those that the code may define, find
/// elsewhere, or test for itself.
fn silenced_programs(code: &str) -> Vec<String> {
    static SILENCED: LazyLock<Regex> = LazyLock::new(|| {
        let prefix = r"!|\{|if|then|else|elif|do|while|until|time|exec|env|nohup|timeout\s+\d\S*|\w+=\S*";
        let pattern = format!(r"^\s*(?:(?:{prefix})\s+)*([\w./][\w./+-]*)\s(?:.*\s)?(?:2>|&>)");
        Regex::new(&pattern).expect("the pattern is valid")
    });
    let commands = simple_commands(code);
    let has_word =
        |wanted: &[&str]| commands.iter().flat_map(|it| it.split_whitespace()).any(|it| wanted.contains(&it));
    let sources_file = commands.iter().any(|it| it.trim_start().starts_with(". ")) || has_word(&["source"]);
    // The lines of a here-document are not commands.
    if sources_file || code.contains(" PATH=") || code.lines().any(|it| it.starts_with("PATH=")) || code.contains("<<")
    {
        return Vec::new();
    }

    let changes_directory = has_word(&["cd", "pushd"]);
    let is_handled = |program: &str| {
        let is_tested = ["-v", "-x", "which", "type", "hash", "function"];
        is_tested.iter().any(|test| code.contains(&format!("{test} {program}")))
            || ["()", " ()"].iter().any(|parentheses| code.contains(&format!("{program}{parentheses}")))
            || BUILT_INS.split_whitespace().any(|name| name == program)
            || (changes_directory && program.contains('/') && !program.starts_with('/'))
    };
    let programs = commands.iter().filter_map(|command| Some(SILENCED.captures(command)?[1].to_owned()));
    programs.filter(|program| !is_handled(program)).collect()
}

/// A list of commands whose end has not been reached.
#[derive(Default)]
struct Level {
    /// The command so far.
    command: String,
    is_quoted: bool,
    is_in_backticks: bool,
}

/// Splits shell code into its simple commands, including those in substitutions. A `"` stands for any quoted text.
fn simple_commands(code: &str) -> Vec<String> {
    let mut commands = Vec::new();
    let mut outer = Vec::new();
    let mut level = Level::default();
    let mut letters = code.chars().peekable();
    while let Some(letter) = letters.next() {
        let substitutes = letter == '$' && letters.next_if_eq(&'(').is_some();
        let is_closing = !level.is_quoted && (letter == ')' || (letter == '`' && level.is_in_backticks));
        let begins_word = level.command.is_empty() || level.command.ends_with([' ', '\t']);
        match letter {
            '\\' => level.command.push(if letters.next() == Some('\n') && !level.is_quoted { ' ' } else { '"' }),
            _ if is_closing => {
                commands.push(std::mem::replace(&mut level, outer.pop().unwrap_or_default()).command);
            }
            _ if substitutes || letter == '`' || (letter == '(' && !level.is_quoted) => {
                level.command.push('"');
                outer.push(std::mem::replace(&mut level, Level { is_in_backticks: letter == '`', ..Level::default() }));
            }
            '"' => {
                level.is_quoted = !level.is_quoted;
                level.command.push('"');
            }
            _ if level.is_quoted => {}
            '\'' => {
                letters.find(|letter| *letter == '\'');
                level.command.push('"');
            }
            '#' if begins_word => while letters.next_if(|letter| *letter != '\n').is_some() {},
            '&' if level.command.ends_with(['<', '>']) || letters.peek() == Some(&'>') => level.command.push('&'),
            ';' | '|' | '&' | '\n' => {
                if letter == '|' && letters.next_if_eq(&'&').is_some() {
                    level.command.push_str(" 2>&1");
                }
                commands.push(std::mem::take(&mut level.command));
            }
            _ => level.command.push(letter),
        }
    }
    commands.push(level.command);
    commands
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_program_is_looked_up_if_its_errors_are_redirected() {
        for (code, programs) in [
            ("cli get a 2>/dev/null | grep 1", "cli"),
            ("! A=1 timeout 5 ./cli 'a; b' 2>&1 | grep -q x 2>log", "./cli grep"),
            ("test \"$(cli get \"a b\" 2>/dev/null)\" = \"`other 2>&1`\"", "cli other"),
            ("if cli &>/dev/null; then other |& cat; fi 2>/dev/null", "cli other"),
            ("cli get a | grep 1 # other 2>&1", ""),
            ("echo \"a; cli 2>&1\" 'b | cli 2>&1'", ""),
            ("get() { true; }; get 2>&1; wait 2>/dev/null; $CLI 2>&1", ""),
            ("command -v cli && cli 2>&1", ""),
            ("cd bin && ./cli 2>&1", ""),
            ("PATH=bin:$PATH; cli 2>&1", ""),
            (". venv/bin/activate; cli 2>&1", ""),
        ] {
            assert_eq!(silenced_programs(code).join(" "), programs, "{code}");
        }
    }
}
