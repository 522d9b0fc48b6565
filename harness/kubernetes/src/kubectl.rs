//! Runs `kubectl` with a timeout.
//!
//! Any call may start a credential plugin that asks the user to log in. Only the terminal's foreground
//! job can read the answer, so `kubectl` stays in this process group, and Ctrl-C can end any call.

use std::fs::File;
use std::io::{self, BufReader, IsTerminal, Seek, Write};
use std::os::fd::AsRawFd;
use std::os::unix::fs::FileExt;
use std::process::{Child, Command, ExitStatus, Stdio};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};
use std::{env, thread};

use nix::fcntl::{FcntlArg, FdFlag, fcntl};
use serde_json::Value;
use tempfile::tempfile;

use crate::manifests::CONTAINER;
use crate::{Error, Settings, pod};

/// A call that prints nothing for this time has failed.
const SILENCE_MAX: Duration = Duration::from_secs(120);
/// Text on standard error is shown as a prompt if the call still runs after this time. An error message
/// ends its call sooner, and the caller decides whether it matters.
const PROMPT_AFTER: Duration = Duration::from_millis(300);
const POLL_INTERVAL: Duration = Duration::from_millis(20);

#[derive(Clone, Default)]
pub(crate) struct Kubectl {
    /// The options that select the context and the namespace.
    pub(crate) target: Vec<String>,
    /// Whether the context has a credential plugin.
    pub(crate) has_plugin: bool,
    /// Ends the current call.
    cancelled: Arc<AtomicBool>,
    deadline: Option<Instant>,
}

impl Kubectl {
    /// Fixes the context and the namespace, because the user may switch them during the batch.
    pub(crate) fn connect(settings: &Settings) -> Result<Kubectl, Error> {
        let config = Kubectl::default().json(&["config", "view"], None);
        let config = config.map_err(|error| Error::Cluster(error.to_string()))?;
        let context = settings.context.as_deref().or(config["current-context"].as_str()).filter(|it| !it.is_empty());
        let entry = items(&config["contexts"]).iter().find(|entry| entry["name"].as_str() == context);

        // Inside a pod, kubectl uses the service account and needs no context.
        if entry.is_none() && (context.is_some() || env::var_os("KUBERNETES_SERVICE_HOST").is_none()) {
            let missing = context.map_or("current context".to_owned(), |name| format!("context `{name}`"));
            return Err(Error::Input(format!(
                "kubectl has no {missing}\n\
                 help: set KUBECONFIG, or pass a name from `kubectl config get-contexts` to --context"
            )));
        }

        let default = entry.map(|entry| entry["context"]["namespace"].as_str().unwrap_or("default"));
        let options = [("context", context), ("namespace", settings.namespace.as_deref().or(default))];
        let target = options.iter().filter_map(|(option, value)| Some(format!("--{option}={}", (*value)?))).collect();

        let user =
            entry.and_then(|entry| items(&config["users"]).iter().find(|it| it["name"] == entry["context"]["user"]));
        let has_plugin = user.is_some_and(|user| user["user"]["exec"].is_object());
        Ok(Kubectl { target, has_plugin, ..Kubectl::default() })
    }

    /// Returns a copy whose calls fail as soon as the flag is set.
    pub(crate) fn until(&self, cancelled: &Arc<AtomicBool>) -> Kubectl {
        Kubectl { cancelled: Arc::clone(cancelled), ..self.clone() }
    }

    /// Returns a copy whose calls fail after this time.
    pub(crate) fn within(&self, time: Duration) -> Kubectl {
        Kubectl { deadline: Some(Instant::now() + time), ..self.clone() }
    }

    pub(crate) fn is_cancelled(&self) -> bool {
        self.cancelled.load(Ordering::Relaxed) || self.deadline.is_some_and(|deadline| Instant::now() > deadline)
    }

    /// Waits between two calls. Returns false if the calls were cancelled.
    pub(crate) fn pause(&self, time: Duration) -> bool {
        let began = Instant::now();
        while began.elapsed() < time && !self.is_cancelled() {
            thread::sleep(POLL_INTERVAL);
        }
        !self.is_cancelled()
    }

    /// Returns the object that a command prints, or null if it prints nothing.
    pub(crate) fn json(&self, arguments: &[&str], input: Option<&Value>) -> io::Result<Value> {
        let text = io::read_to_string(self.call(&[arguments, &["--output=json"]].concat(), input, tempfile()?)?)?;
        Ok(if text.trim().is_empty() { Value::Null } else { serde_json::from_str(&text)? })
    }

    /// Executes an action of [`act_in_pod`](crate::actions::act_in_pod) in a pod.
    pub(crate) fn exec(&self, pod: &str, action: &str, output: File) -> io::Result<BufReader<File>> {
        let command = pod::command(action);
        let mut arguments = vec!["exec", pod, "--container", CONTAINER, "--"];
        arguments.extend(command.iter().map(String::as_str));
        self.call(&arguments, None, output)
    }

    /// Runs a command that prints to the empty file `output`, and returns that file for reading.
    /// The command gets `input` through `--filename`.
    pub(crate) fn call(
        &self,
        arguments: &[&str],
        input: Option<&Value>,
        mut output: File,
    ) -> io::Result<BufReader<File>> {
        let mut manifest = tempfile()?;
        let mut stderr = tempfile()?;
        manifest.write_all(input.map(Value::to_string).unwrap_or_default().as_bytes())?;
        manifest.rewind()?;

        let (stdin, filename) = if self.has_plugin && io::stdin().is_terminal() {
            // The plugin may need standard input. A named file could leave the Secret on the disk.
            fcntl(&manifest, FcntlArg::F_SETFD(FdFlag::empty()))?;
            (Stdio::inherit(), format!("/dev/fd/{}", manifest.as_raw_fd()))
        } else {
            (manifest.try_clone()?.into(), "-".to_owned())
        };

        let mut command = Command::new("kubectl");
        command.args(&self.target).args(arguments).args(input.map(|_| format!("--filename={filename}")));
        command.stdin(stdin).stdout(output.try_clone()?).stderr(stderr.try_clone()?);
        let child = command.spawn().map_err(|error| {
            io::Error::other(format!("cannot start kubectl: {error}\nhelp: install kubectl, and add it to the PATH"))
        })?;

        let status = self.wait(child, &output, &stderr)?;
        if !status.success() {
            stderr.rewind()?;
            let errors = io::read_to_string(stderr)?;
            let message = errors.trim().trim_start_matches("error: ");
            return Err(io::Error::other(format!("`kubectl {}` failed: {message}", arguments[0])));
        }
        output.rewind()?;
        Ok(BufReader::new(output))
    }

    fn wait(&self, mut child: Child, output: &File, stderr: &File) -> io::Result<ExitStatus> {
        let mut printed = 0;
        let mut last_output = Instant::now();
        let mut shown = 0;
        let mut first_text = None;
        while last_output.elapsed() < SILENCE_MAX && self.pause(POLL_INTERVAL) {
            if let Some(status) = child.try_wait()? {
                return Ok(status);
            }
            let length = output.metadata()?.len();
            if length > printed {
                printed = length;
                last_output = Instant::now();
            }

            let mut text = [0; 4096];
            let count = stderr.read_at(&mut text, shown)?;
            if count > 0 && first_text.get_or_insert_with(Instant::now).elapsed() >= PROMPT_AFTER {
                // The call may succeed even if the prompt cannot be shown.
                let _ = io::stderr().write_all(&text[..count]);
                shown += count as u64;
            }
        }
        child.kill()?;
        child.wait()?;
        Err(io::Error::other("kubectl did not respond in time"))
    }
}

/// Returns the elements of a list that Kubernetes may have omitted.
pub(crate) fn items(list: &Value) -> &[Value] {
    list.as_array().map_or(&[], Vec::as_slice)
}

/// Returns a string that Kubernetes may have omitted.
pub(crate) fn text(string: &Value) -> &str {
    string.as_str().unwrap_or_default().trim()
}
