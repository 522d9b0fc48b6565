//! Finds the message with which a shell reports a part of a command that could not run, such as a missing program.
//!
//! A pipe, a `!` or a later command replaces the exit code of such a part, so that code says nothing about the system.

use std::sync::LazyLock;

use regex::Regex;

/// Describes the first line in which a shell, a wrapper or an interpreter reports that it could not run something.
pub(crate) fn reported_launch_error(output: &str) -> Option<String> {
    static MESSAGE: LazyLock<Regex> = LazyLock::new(|| {
        // Bash names any script with `line N`. Dash omits that word, so its name must look like a script.
        let shell = r"\S+: (?:-c: |eval: |command substitution: )?line \d+|(?:\S*sh|\S*/\S+): \d+|\S*sh";
        let reason = "not found|command not found|Permission denied|No such file or directory|Exec format error";
        let patterns = [
            &format!(r"(?:{shell}): (?:\S+: ){{1,2}}(?:{reason}|cannot execute.*|.*bad interpreter.*)$"),
            &format!(r"(?:{shell}): (?:eval: )?(?:[Ss]yntax error|unexpected EOF|Bad substitution)"),
            r"\S*sh: 0: (?:cannot|Can't) open ",
            r"\S*sh:\d+: (?:command not found|permission denied|no such file or directory|parse error)",
            &format!(r"(?:\S*/)?(?:env|xargs|nice|nohup|stdbuf|sudo|timeout|make(?:\[\d+\])?): .*: (?:{reason})$"),
            r"\S+: error while loading shared libraries: ",
            r"\S*python[\d.]*: (?:can't open file|No module named) ",
            r"ruby: No such file or directory -- |Can't open perl script |Could not open input file: ",
            r"Error: (?:Could not find or load main class|Unable to access jarfile) ",
        ];
        Regex::new(&format!("(?m)^(?:{}).*", patterns.join("|"))).expect("the pattern is valid")
    });
    MESSAGE.find(output).map(|line| format!("a part of it could not run: {}", line.as_str()))
}

#[cfg(test)]
mod tests {
    use std::process::Command;

    use super::*;

    #[test]
    fn the_shells_report_what_they_could_not_run() {
        let directory = tempfile::tempdir().unwrap();
        std::fs::write(directory.path().join("plain.sh"), "hearsay-missing\n").unwrap();
        for shell in ["sh", "bash"] {
            for (code, is_error) in [
                ("hearsay-missing get a | grep 1", true),
                ("! hearsay-missing", true),
                ("test \"$(./hearsay-missing)\" = 1", true),
                ("./plain.sh | cat", true),
                ("$0 plain.sh; true", true),
                ("$0 hearsay-missing.sh | cat", true),
                ("env hearsay-missing | cat", true),
                ("timeout 5 hearsay-missing | cat", true),
                ("echo a | xargs hearsay-missing | cat", true),
                ("$0 -c 'if true' | cat", true),
                ("(eval 'echo )') | cat", true),
                ("echo 2 | grep 1", false),
                ("cat hearsay-missing | grep 1", false),
                ("echo 'get: 404: k1: not found'; echo 'k1: not found'; false", false),
            ] {
                let mut command = Command::new(shell);
                let output = command.args(["-c", code]).env("LC_ALL", "C").current_dir(&directory).output().unwrap();
                let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
                assert_eq!(reported_launch_error(&text).is_some(), is_error, "{shell} -c `{code}` printed {text}");
            }
        }
    }
}
