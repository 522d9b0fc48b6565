//! `hearsay init`: writes an example server, with a client, a subject and a campaign that test it.
//! With `--from`, it writes a subject and a campaign for a Compose project instead.

mod languages;

use std::fs::{self, File};
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use clap::Args;
use hearsay_engine::shell_word;

use self::languages::Language;
use super::output::{announce, failed, print, report_usage_error, warn};

/// A file that `init` writes.
#[derive(Clone, Copy)]
struct Template<'a> {
    name: &'a str,
    purpose: &'a str,
    content: &'a str,
}

const TEMPLATES: [Template<'static>; 4] = [
    Template { name: "server.py", purpose: "an example key-value server", content: include_str!("server.py") },
    Template { name: "client.py", purpose: "sends operations to the server", content: include_str!("client.py") },
    Template {
        name: "subject.yaml",
        purpose: "how to start the server, and what it guarantees",
        content: include_str!("subject.yaml"),
    },
    Template {
        name: "campaign.yaml",
        purpose: "the workload, and the faults to inject",
        content: include_str!("campaign.yaml"),
    },
];

const EXAMPLE_GOAL: &str = "Check that the server starts, and then test it under faults (this needs python3):";
const EXAMPLE_OUTLOOK: &str = "To see a failure, delete the line `os.fsync(self.log)` from server.py, and run:\n  \
                               hearsay run campaign.yaml\n  \
                               hearsay shrink latest --budget 2m";
const PLAIN_CLIENT: &str = "Hearsay starts one process per client.\nclient: {program: [python3, client.py]}";
const PROJECT_GOAL: &str = "Test the server under faults (this needs python3, and `hearsay` on the PATH):";
const COMMANDS: [&str; 2] = ["hearsay subject check subject.yaml", "hearsay run campaign.yaml"];
const IMPORT_GOAL: &str =
    "Check that the services start, and then run them under faults (this needs skopeo and umoci):";
const IMPORT_OUTLOOK: &str =
    "The verdict is at best `unknown` until you put your own load and check into campaign.yaml.";

/// Arguments of `hearsay init`.
#[derive(Clone, Debug, Args)]
pub(super) struct InitArgs {
    /// The directory for the files. It is created if necessary, and existing files are never
    /// overwritten
    #[arg(value_name = "DIR", default_value = ".")]
    directory: PathBuf,
    /// Write the client in this language, with Hearsay's library and a test that runs the campaign
    #[arg(long, conflicts_with = "from")]
    language: Option<Language>,
    /// Convert this Compose file instead of writing the example. Repeat the option for override
    /// files. It needs Docker Compose, but no Docker engine
    #[arg(long, value_name = "FILE")]
    from: Vec<PathBuf>,
    /// Also convert the services of this Compose profile. The option can be repeated
    #[arg(long, value_name = "NAME", requires = "from")]
    profile: Vec<String>,
}

/// Writes the files, and prints the commands to run next.
pub(super) fn run(args: &InitArgs) -> ExitCode {
    let result = match args.language {
        Some(language) => write_project(&args.directory, language),
        None if args.from.is_empty() => write_example(&args.directory),
        None => import(args),
    };
    result.err().unwrap_or(ExitCode::SUCCESS)
}

fn write_example(directory: &Path) -> Result<(), ExitCode> {
    create(directory, &TEMPLATES)?;
    print_next_steps(directory, &TEMPLATES, EXAMPLE_GOAL, &COMMANDS, EXAMPLE_OUTLOOK);
    Ok(())
}

fn write_project(directory: &Path, language: Language) -> Result<(), ExitCode> {
    let [server, _, subject, campaign] = TEMPLATES;
    let client = format!("One process serves all clients.\nclient: {{program: {}, shared: true}}", language.client());
    let content = subject.content.replace(PLAIN_CLIENT, &client);
    let mut templates = vec![server, Template { content: &content, ..subject }, campaign];
    templates.extend(language.files());
    create(directory, &templates)?;

    let test = language.test_command();
    let outlook =
        format!("To see a failure, delete the line `os.fsync(self.log)` from server.py, and run `{test}` again.");
    print_next_steps(directory, &templates, PROJECT_GOAL, &[test], &outlook);
    Ok(())
}

fn import(args: &InitArgs) -> Result<(), ExitCode> {
    let directory = &args.directory;
    let import =
        hearsay_compose::import(&args.from, &args.profile, directory).map_err(|error| report_usage_error(&error))?;
    let files = import.files.iter();
    let templates: Vec<_> =
        files.map(|file| Template { name: &file.name, purpose: file.purpose, content: &file.content }).collect();

    create(directory, &templates)?;
    for warning in &import.warnings {
        warn(warning);
    }

    // Compose allows more than a subject does, such as any number of replicas.
    hearsay_plan::subject::load("subject.yaml", directory).map_err(|error| {
        report_usage_error(&format!("the files were written, but the subject needs a correction\nerror: {error}"))
    })?;
    print_next_steps(directory, &templates, IMPORT_GOAL, &COMMANDS, IMPORT_OUTLOOK);
    Ok(())
}

/// Writes either all files or none.
fn create(directory: &Path, templates: &[Template<'_>]) -> Result<(), ExitCode> {
    // `symlink_metadata` also finds a link whose target is missing.
    let exists = |name: &&str| directory.join(name).symlink_metadata().is_ok();
    let existing: Vec<&str> = templates.iter().map(|template| template.name).filter(exists).collect();
    if !existing.is_empty() {
        return Err(report_usage_error(&format!(
            "{} already contains {}; no files were written\n\
             help: choose a new directory, as in `hearsay init my-test`",
            describe(directory),
            existing.join(", ")
        )));
    }

    if let Err(error) = fs::create_dir_all(directory) {
        return Err(report_usage_error(&format!(
            "cannot create the directory {}: {error}\nhelp: choose a writable location",
            directory.display()
        )));
    }

    let mut created = Vec::new();
    if let Err(error) = write_templates(directory, templates, &mut created) {
        for path in created {
            // The write error is the more useful one to report.
            let _ = fs::remove_file(path);
        }
        return Err(failed(&format!(
            "cannot write to {}: {error}\nhelp: choose a writable directory",
            describe(directory)
        )));
    }
    Ok(())
}

/// Writes the files, and adds each file that it creates to `created`.
fn write_templates(directory: &Path, templates: &[Template<'_>], created: &mut Vec<PathBuf>) -> io::Result<()> {
    for template in templates {
        let path = directory.join(template.name);
        fs::create_dir_all(path.parent().unwrap_or(directory))?;
        let mut file = File::create_new(&path)?;
        created.push(path);
        file.write_all(template.content.as_bytes())?;
    }
    Ok(())
}

fn is_current(directory: &Path) -> bool {
    directory == Path::new(".")
}

fn describe(directory: &Path) -> String {
    if is_current(directory) { "the current directory".to_owned() } else { directory.display().to_string() }
}

fn print_next_steps(directory: &Path, templates: &[Template<'_>], goal: &str, commands: &[&str], outlook: &str) {
    print(&format!("Created {} files in {}\n", templates.len(), describe(directory)));

    let width = templates.iter().map(|file| file.name.len()).max().unwrap_or(0);
    let commands: String = commands.iter().map(|command| format!("  {command}\n")).collect();
    let files: String = templates.iter().map(|file| format!("  {:<width$}  {}\n", file.name, file.purpose)).collect();
    let cd = if is_current(directory) { String::new() } else { format!("  cd {}\n", shell_word(directory)) };
    announce(&format!("{files}\n{goal}\n{cd}{commands}\n{outlook}\n"));
}
