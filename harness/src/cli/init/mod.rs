//! `hearsay init`: writes an example server, with a client, a subject and a campaign that test it.

use std::fs::{self, File};
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use clap::Args;
use hearsay_engine::v2::judge::shell_word;

use super::output::{announce, failed, print, report_usage_error};

/// A file that `init` writes.
struct Template {
    name: &'static str,
    purpose: &'static str,
    content: &'static str,
}

const TEMPLATES: [Template; 4] = [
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

/// Arguments of `hearsay init`.
#[derive(Clone, Debug, Args)]
pub(super) struct InitArgs {
    /// The directory for the files. It is created if necessary, and existing files are never
    /// overwritten
    #[arg(value_name = "DIR", default_value = ".")]
    directory: PathBuf,
}

/// Writes either all files or none, and prints the commands to run next.
pub(super) fn run(args: &InitArgs) -> ExitCode {
    let directory = &args.directory;
    // `symlink_metadata` also finds a link whose target is missing.
    let exists = |name: &&str| directory.join(name).symlink_metadata().is_ok();
    let existing: Vec<&str> = TEMPLATES.iter().map(|template| template.name).filter(exists).collect();
    if !existing.is_empty() {
        return report_usage_error(&format!(
            "{} already contains {}; no files were written\n\
             help: choose a new directory, as in `hearsay init my-test`",
            describe(directory),
            existing.join(", ")
        ));
    }

    if let Err(error) = fs::create_dir_all(directory) {
        return report_usage_error(&format!(
            "cannot create the directory {}: {error}\nhelp: choose a writable location",
            directory.display()
        ));
    }

    let mut created = Vec::new();
    if let Err(error) = write_templates(directory, &mut created) {
        for path in created {
            // The write error is the more useful one to report.
            let _ = fs::remove_file(path);
        }
        return failed(&format!("cannot write to {}: {error}\nhelp: choose a writable directory", describe(directory)));
    }

    print(&format!("Created {} files in {}\n", TEMPLATES.len(), describe(directory)));
    announce(&next_steps(directory));
    ExitCode::SUCCESS
}

/// Writes the files, and adds each file that it creates to `created`.
fn write_templates(directory: &Path, created: &mut Vec<PathBuf>) -> io::Result<()> {
    for template in &TEMPLATES {
        let path = directory.join(template.name);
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

fn next_steps(directory: &Path) -> String {
    let files: String = TEMPLATES.iter().map(|file| format!("  {:<15}{}\n", file.name, file.purpose)).collect();
    let cd = if is_current(directory) { String::new() } else { format!("  cd {}\n", shell_word(directory)) };
    format!(
        "{files}\n\
         Check that the server starts, and then test it under faults (this needs python3):\n\
         {cd}  hearsay subject check subject.yaml\n  \
         hearsay run campaign.yaml\n\n\
         To see a failure, delete the line `os.fsync(self.log)` from server.py, and run:\n  \
         hearsay run campaign.yaml\n  \
         hearsay shrink latest --budget 2m\n"
    )
}
