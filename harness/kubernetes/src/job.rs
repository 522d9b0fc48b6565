//! Creates the Job and its Secret, keeps them alive, and removes them.

use std::borrow::Cow;
use std::hash::{BuildHasher, RandomState};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::{Duration, SystemTime};
use std::{io, thread};

use serde_json::{Value, json};
use tempfile::tempfile;

use crate::batch::Batch;
use crate::kubectl::Kubectl;
use crate::results::Finished;
use crate::watch::{ACCESS_HELP, Watch};
use crate::{Error, Event, Inventory, Settings, manifests};

const RENEWAL_INTERVAL_MAX: Duration = Duration::from_secs(60);
/// The time that the shards get to stop and to send their results after a signal.
const STOP_TIMEOUT: Duration = Duration::from_secs(20);
/// The time for the last attempt to remove the Job. GitHub Actions kills a command 2.5 s after its second
/// signal, and the reports must have been written by then.
const LAST_REMOVAL_TIMEOUT: Duration = Duration::from_millis(1500);

/// A Job that is ready to be submitted.
pub struct Job<'a> {
    name: String,
    batch: Cow<'a, Batch>,
    settings: Settings,
    job: Value,
    secret: Value,
    inventory: Inventory,
    aborted: Arc<AtomicBool>,
}

impl<'a> Job<'a> {
    /// Builds the manifests without contacting the cluster.
    ///
    /// # Errors
    /// Returns an error if the files cannot be read or are too large, or if the patch is invalid.
    pub fn build(batch: Cow<'a, Batch>, settings: Settings) -> Result<Job<'a>, Error> {
        let name = format!("hearsay-{:012x}", RandomState::new().hash_one(()) >> 16);
        let (archive, inventory) = batch.pack()?;
        let secret = manifests::secret(&name, &settings, &archive);
        let mut job = manifests::job(&name, &settings, &batch);

        if let Some(path) = settings.patch.as_deref().map(|path| path.display()) {
            let invalid = |reason: String| {
                Error::Input(format!("--patch {path}: {reason}\nhelp: give a strategic merge patch for the Job"))
            };
            let arguments = ["patch", "--local", &format!("--patch-file={path}")];
            let patched = Kubectl::default().json(&arguments, Some(&job)).map_err(|it| invalid(it.to_string()))?;
            if let Some(field) = manifests::FIXED_FIELDS.iter().find(|it| patched.pointer(it) != job.pointer(it)) {
                return Err(invalid(format!("the field {field} cannot be changed")));
            }
            job = patched;
        }
        Ok(Job { name, batch, settings, job, secret, inventory, aborted: Arc::default() })
    }

    /// Returns the manifests of the Job and the Secret.
    pub fn manifests(&self) -> [&Value; 2] {
        [&self.job, &self.secret]
    }

    /// Returns the inputs that the pods get, and those that they may miss.
    pub fn inventory(&self) -> &Inventory {
        &self.inventory
    }

    /// Returns a flag that makes an interrupted Job stop waiting for the shards' results.
    pub fn abort_flag(&self) -> Arc<AtomicBool> {
        Arc::clone(&self.aborted)
    }

    /// Runs the Job until it ends or `interrupted` is set, and then removes it.
    ///
    /// # Errors
    /// Returns an error if the Job cannot be created. Later errors are part of the results.
    pub fn execute(&self, interrupted: &Arc<AtomicBool>, show: &dyn Fn(Event)) -> Result<Finished, Error> {
        let kubectl = Kubectl::connect(&self.settings)?.until(&self.aborted);
        let mut watch = Watch::new(&self.name, &self.batch, &self.settings, kubectl.until(interrupted), show)?;

        let login = self.log_in(&kubectl.until(interrupted));
        if interrupted.load(Ordering::Relaxed) {
            return Ok(watch.results.finish(true));
        }
        login.map_err(cannot_submit)?;

        // The first signal does not cancel this call, because the Job could then appear after its removal.
        let began = SystemTime::now();
        let job = match kubectl.json(&["create"], Some(&self.job)) {
            Ok(job) => job,
            // Ctrl-C has ended kubectl itself, possibly after it sent the request.
            Err(_) if interrupted.load(Ordering::Relaxed) => {
                self.remove(&kubectl, show);
                return Ok(watch.results.finish(true));
            }
            Err(error) => return Err(self.rejection(error)),
        };
        show(Event::Message(format!("created the Job {} with {}", self.name, kubectl.target.join(" "))));

        // The first extension reveals a missing permission before any work is lost.
        let prepared = self.create_secret(&kubectl, &job).and_then(|()| self.extend_deadline(&kubectl, began));
        let mut watched = match prepared {
            Ok(()) => self.keep_alive_during(&kubectl.until(interrupted), began, || watch.run()),
            Err(_) if interrupted.load(Ordering::Relaxed) => Ok(()),
            Err(error) => Err(cannot_submit(error)),
        };

        let is_interrupted = interrupted.load(Ordering::Relaxed) && !watch.is_complete();
        if is_interrupted && watched.is_ok() && watch.has_unretrieved_runs() {
            // If this process is killed next, Kubernetes must remove the Job soon.
            let hurried = kubectl.within(STOP_TIMEOUT);
            let _ = self.set_deadline(&hurried, began, STOP_TIMEOUT);
            watched = watch.stop_shards(hurried);
        }
        self.remove(&kubectl, show);

        if let Err(error) = watched {
            watch.results.error = Some(error);
        }
        Ok(watch.results.finish(is_interrupted))
    }

    /// Lets a credential plugin prompt the user while an interruption still leaves nothing to remove.
    fn log_in(&self, kubectl: &Kubectl) -> io::Result<()> {
        if kubectl.has_plugin {
            kubectl.json(&["get", "job", &self.name, "--ignore-not-found"], None)?;
        }
        Ok(())
    }

    fn rejection(&self, error: io::Error) -> Error {
        let is_invalid = ["BadRequest", "is invalid"].iter().any(|words| error.to_string().contains(words));
        match &self.settings.patch {
            Some(patch) if is_invalid => {
                Error::Input(format!("the Job is invalid: {error}\nhelp: correct {}", patch.display()))
            }
            _ => cannot_submit(error),
        }
    }

    /// The Secret is created after the Job, so that it never exists without its owner.
    fn create_secret(&self, kubectl: &Kubectl, job: &Value) -> io::Result<()> {
        let mut secret = self.secret.clone();
        secret["metadata"]["ownerReferences"] =
            json!([{"apiVersion": "batch/v1", "kind": "Job", "name": self.name, "uid": job["metadata"]["uid"]}]);
        kubectl.json(&["create"], Some(&secret)).map(drop)
    }

    fn keep_alive_during<T>(&self, kubectl: &Kubectl, began: SystemTime, work: impl FnOnce() -> T) -> T {
        let interval = RENEWAL_INTERVAL_MAX.min(self.settings.abandon_after / 4);
        thread::scope(|scope| {
            let (_working, ended) = mpsc::channel::<()>();
            scope.spawn(move || {
                while ended.recv_timeout(interval) == Err(RecvTimeoutError::Timeout) {
                    // If the error persists, the Job ends and its shards are reported as missing.
                    let _ = self.extend_deadline(kubectl, began);
                }
            });
            work()
        })
    }

    fn extend_deadline(&self, kubectl: &Kubectl, began: SystemTime) -> io::Result<()> {
        self.set_deadline(kubectl, began, self.settings.abandon_after)
    }

    /// Uses the wall clock, which keeps running while a laptop sleeps.
    fn set_deadline(&self, kubectl: &Kubectl, began: SystemTime, remaining: Duration) -> io::Result<()> {
        let deadline = began.elapsed().unwrap_or_default() + remaining;
        let patch = json!({"spec": {"activeDeadlineSeconds": deadline.as_secs()}}).to_string();
        kubectl.json(&["patch", "job", &self.name, "--type=merge", "--patch", &patch], None).map(drop)
    }

    /// Deletes the Job. Kubernetes then deletes the pods and the Secret.
    fn remove(&self, kubectl: &Kubectl, show: &dyn Fn(Event)) {
        let arguments = ["delete", "job", &self.name, "--ignore-not-found", "--wait=false"];
        let delete = |kubectl: &Kubectl| kubectl.call(&arguments, None, tempfile()?);

        // A signal may end the first attempt.
        if let Err(error) = delete(kubectl)
            && delete(&kubectl.until(&Arc::default()).within(LAST_REMOVAL_TIMEOUT)).is_err()
        {
            show(Event::Warning(format!(
                "cannot remove the Job: {error}\nhelp: run `kubectl delete job {}`, or wait for --abandon-after",
                self.name
            )));
        }
    }
}

fn cannot_submit(error: io::Error) -> Error {
    Error::Cluster(format!("cannot submit the Job: {error}\n{ACCESS_HELP}"))
}
