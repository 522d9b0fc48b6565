//! Polls the pods of a Job, and retrieves each shard as soon as it ends. That frees the pod's place
//! for a shard that is waiting.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::time::{Duration, Instant};

use hearsay_engine::exit::Outcome;
use hearsay_report::counted;
use serde_json::Value;
use tempfile::{TempDir, tempfile, tempfile_in};

use crate::batch::Batch;
use crate::health::{self, Pod, State};
use crate::kubectl::{Kubectl, items};
use crate::pod::Status;
use crate::results::Results;
use crate::{Error, Settings, archive};

/// The limits of the pause between two polls, which grows with the age of the Job.
const POLL_INTERVAL: (Duration, Duration) = (Duration::from_millis(500), Duration::from_secs(10));
/// The time for which no shard may respond. It covers the pull of a large image, and the six minutes
/// after which Kubernetes replaces the pods of a dead node.
const STALL_MAX: Duration = Duration::from_secs(600);
const DOWNLOADS_MAX: u32 = 3;
pub(crate) const ACCESS_HELP: &str =
    "help: check the context, the namespace, and the permissions in docs/guides/run-on-kubernetes.md";

/// Something that the caller should show.
#[derive(Debug)]
pub enum Event {
    /// The number of runs so far, and a description of the shards.
    Progress(u64, String),
    /// A line about the Job or a shard.
    Message(String),
    /// A problem that does not change the outcome.
    Warning(String),
}

#[derive(Default)]
struct ShardState {
    runs: u64,
    unexpected_runs: u64,
    failed_downloads: u32,
    is_done: bool,
}

pub(crate) struct Watch<'a> {
    job: &'a str,
    batch: &'a Batch,
    start_timeout: Duration,
    kubectl: Kubectl,
    show: &'a dyn Fn(Event),
    pub(crate) results: Results<'a>,
    shards: BTreeMap<u64, ShardState>,
    lost_pods: BTreeSet<String>,
    began: Instant,
    /// The time at which a shard last responded.
    last_response: Option<Instant>,
    /// The time since which the cluster has refused to start any pod.
    blocked_since: Option<Instant>,
    /// The latest reason why no shard responds.
    obstacle: Option<String>,
}

impl<'a> Watch<'a> {
    pub(crate) fn new(
        job: &'a str,
        batch: &'a Batch,
        settings: &Settings,
        kubectl: Kubectl,
        show: &'a dyn Fn(Event),
    ) -> io::Result<Watch<'a>> {
        Ok(Watch {
            job,
            batch,
            start_timeout: settings.start_timeout,
            kubectl,
            show,
            results: Results::new(batch)?,
            shards: (1..=batch.shards).map(|shard| (shard, ShardState::default())).collect(),
            lost_pods: BTreeSet::new(),
            began: Instant::now(),
            last_response: None,
            blocked_since: None,
            obstacle: None,
        })
    }

    pub(crate) fn is_complete(&self) -> bool {
        self.shards.values().all(|shard| shard.is_done)
    }

    /// Polls until every shard is retrieved, the Job ends, or the calls of kubectl are cancelled.
    pub(crate) fn run(&mut self) -> Result<(), Error> {
        let (shortest, longest) = POLL_INTERVAL;
        while !self.is_complete() && self.kubectl.pause((self.began.elapsed() / 20).clamp(shortest, longest)) {
            self.check_timeouts()?;
            let Some(mut pods) = self.pods()? else { continue };
            self.report_lost_pods(&pods);
            pods.sort_by_key(|pod| !pod.is_terminating);
            pods.iter().try_for_each(|pod| self.visit(pod))?;

            pods.retain(|pod| !self.shards[&pod.shard].is_done && !matches!(pod.state, State::Ended(_)));
            let running = pods.iter().filter(|pod| pod.state == State::Running).count();
            self.show_progress(running);
            if running > 0 || self.is_complete() {
                self.blocked_since = None;
                continue;
            }

            let job = self.get(&["job", self.job, "--ignore-not-found"])?;
            if let Some(reason) = job.as_ref().and_then(health::end_of) {
                self.results.problems.insert("the Job ended early".to_owned(), reason);
                break;
            }
            self.find_obstacle(&pods)?;
        }
        Ok(())
    }

    pub(crate) fn has_unretrieved_runs(&self) -> bool {
        self.shards.values().any(|shard| !shard.is_done && shard.runs > 0)
    }

    /// Interrupts the shards that have completed runs, and retrieves them until `kubectl` is cancelled.
    pub(crate) fn stop_shards(&mut self, kubectl: Kubectl) -> Result<(), Error> {
        (self.show)(Event::Message("stopping the shards to retrieve their runs".to_owned()));
        self.kubectl = kubectl;
        let mut pods = self.pods()?.unwrap_or_default();
        pods.retain(|pod| pod.state == State::Running && self.shards[&pod.shard].runs > 0);
        pods.sort_by_key(|pod| self.shards[&pod.shard].unexpected_runs == 0);
        pods.retain(|pod| tempfile().and_then(|output| self.kubectl.exec(&pod.name, "stop", output)).is_ok());

        while !pods.is_empty() && self.kubectl.pause(POLL_INTERVAL.0) {
            pods.iter().try_for_each(|pod| self.visit(pod))?;
            pods.retain(|pod| !self.has_delivered(pod));
        }
        Ok(())
    }

    fn pods(&mut self) -> Result<Option<Vec<Pod>>, Error> {
        let list = self.get(&["pods", &format!("--selector=batch.kubernetes.io/job-name={}", self.job)])?;
        let has_shard = |pod: &Pod| self.shards.contains_key(&pod.shard);
        Ok(list.map(|list| items(&list["items"]).iter().filter_map(Pod::parse).filter(has_shard).collect()))
    }

    fn get(&mut self, arguments: &[&str]) -> Result<Option<Value>, Error> {
        self.tolerate(self.kubectl.json(&[&["get"], arguments].concat(), None))
    }

    /// Returns `None` for an error that may go away, such as a lost connection.
    fn tolerate<T>(&mut self, result: io::Result<T>) -> Result<Option<T>, Error> {
        match result.map_err(|error| format!("{error}\n{ACCESS_HELP}")) {
            Ok(value) => Ok(Some(value)),
            Err(error) if self.last_response.is_none() && error.contains("forbidden") => Err(Error::Cluster(error)),
            Err(error) => {
                self.obstacle = Some(error);
                Ok(None)
            }
        }
    }

    fn visit(&mut self, pod: &Pod) -> Result<(), Error> {
        match &pod.state {
            State::Unusable(reason) if self.last_response.is_none() => return Err(Error::Cluster(reason.clone())),
            State::Running if !self.kubectl.is_cancelled() => {}
            _ => return Ok(()),
        }
        if !self.has_delivered(pod) {
            self.poll_shard(pod)?;
        }
        if self.has_delivered(pod) {
            // If this fails, the next poll finds the pod again.
            let _ = self.kubectl.exec(&pod.name, "release", tempfile()?);
        }
        Ok(())
    }

    fn has_delivered(&self, pod: &Pod) -> bool {
        self.shards[&pod.shard].is_done || self.results.evicted.contains(&pod.name)
    }

    fn poll_shard(&mut self, pod: &Pod) -> Result<(), Error> {
        let output = self.kubectl.exec(&pod.name, "status", tempfile()?);
        let status = output.and_then(|output| Ok(serde_json::from_reader::<_, Status>(output)?));
        let Some(status) = self.tolerate(status)? else { return Ok(()) };

        let shard = self.shards.entry(pod.shard).or_default();
        let expected: u64 = status.tallies.iter().filter_map(|tally| tally.by_outcome.get(&Outcome::AsExpected)).sum();
        shard.runs = status.runs();
        shard.unexpected_runs = status.runs() - expected;
        self.results.unretrieved.insert(pod.name.clone(), status.clone());

        if status.exit_code.is_some() && (!status.is_evicted || status.has_failure()) {
            self.retrieve(pod, &status)?;
        }
        self.last_response = Some(Instant::now());
        self.obstacle = None;
        Ok(())
    }

    fn retrieve(&mut self, pod: &Pod, status: &Status) -> Result<(), Error> {
        let name = format!("shard {}/{}", pod.shard, self.batch.shards);
        let shard = self.shards.entry(pod.shard).or_default();
        let unpacked = TempDir::new_in(&self.results.scratch)?;
        let download = self.kubectl.exec(&pod.name, "send", tempfile_in(&self.results.scratch)?);
        if let Err(error) = download.and_then(|download| archive::unpack(download, unpacked.path())) {
            shard.failed_downloads += u32::from(!status.is_evicted);
            if shard.failed_downloads == DOWNLOADS_MAX {
                shard.is_done = true;
                self.results.problems.insert(format!("{name} could not be retrieved"), error.to_string());
            }
            return Ok(());
        }

        if status.is_evicted {
            return Ok(self.results.add_evicted(&pod.name, status, unpacked.path())?);
        }

        let stored = self.results.add(pod.shard, status, unpacked.path())?;
        self.results.unretrieved.remove(&pod.name);
        shard.is_done = true;

        let outcome = status.outcome().words();
        let runs = counted(shard.runs, "run");
        let store = self.batch.store.display();
        let page = self.batch.states.get(&pod.shard).map(|state| state.with_extension("html"));
        let page = page.map_or(String::new(), |page| format!("; table of sites: {}", page.display()));
        (self.show)(Event::Message(format!("{name}: {outcome}; {runs}, {stored} copied to {store}{page}")));
        Ok(())
    }

    fn report_lost_pods(&mut self, pods: &[Pod]) {
        let ended = pods.iter().filter(|pod| !self.shards[&pod.shard].is_done).filter_map(|pod| match &pod.state {
            State::Ended(reason) => Some((&pod.name, reason.as_str())),
            State::Unusable(reason) if self.last_response.is_some() => Some((&pod.name, reason.as_str())),
            _ => None,
        });
        let listed: BTreeSet<&String> = pods.iter().map(|pod| &pod.name).collect();
        let deleted = self.results.unretrieved.keys().filter(|name| !listed.contains(name));

        for (name, reason) in ended.chain(deleted.map(|name| (name, "it was deleted"))) {
            if self.lost_pods.insert(name.clone()) {
                (self.show)(Event::Warning(format!("the pod {name} was lost: {reason}")));
            }
        }
    }

    fn show_progress(&self, running: usize) {
        let done = self.shards.values().filter(|shard| shard.is_done).count();
        let all = self.batch.shards;
        let unexpected: u64 = self.shards.values().map(|shard| shard.unexpected_runs).sum();
        let description = format!("{unexpected} not as expected; {done} of {all} shards done, {running} running");
        (self.show)(Event::Progress(self.shards.values().map(|shard| shard.runs).sum(), description));
    }

    /// Records why none of the remaining pods runs.
    fn find_obstacle(&mut self, pods: &[Pod]) -> Result<(), Error> {
        let starting = pods.iter().find(|pod| pod.state == State::Starting);
        let object = starting.map_or(self.job, |pod| &pod.name);
        let selector = format!("--field-selector=type=Warning,involvedObject.name={object}");
        let Some(warnings) = self.get(&["events", &selector])? else { return Ok(()) };
        let warnings = items(&warnings["items"]);

        if starting.is_some() {
            self.blocked_since = None;
            self.obstacle = warnings.last().map(health::explain);
            return Ok(());
        }

        // A pod that has a node can keep the others from being scheduled, so its reason comes first.
        let blocked = pods.iter().filter_map(|pod| match &pod.state {
            State::Blocked(reason) => Some((0, reason)),
            State::Unscheduled(reason) => Some((1, reason)),
            _ => None,
        });
        self.obstacle = blocked.min().map(|(_, reason)| reason.clone()).or_else(|| health::refusal(warnings));
        self.blocked_since = self.obstacle.as_ref().map(|_| self.blocked_since.unwrap_or_else(Instant::now));
        Ok(())
    }

    /// Once a shard has responded, the cluster evidently can run the Job, and gets more time.
    fn check_timeouts(&self) -> Result<(), Error> {
        let obstacle = self.obstacle.as_deref().unwrap_or("no pod is running\nhelp: raise --start-timeout");
        let is_blocked = self.blocked_since.is_some_and(|since| since.elapsed() >= self.start_timeout);
        if is_blocked && self.last_response.is_none() {
            return Err(Error::Cluster(obstacle.to_owned()));
        }

        let stalled = self.last_response.unwrap_or(self.began).elapsed();
        if stalled > STALL_MAX.max(self.start_timeout) {
            return Err(Error::Cluster(format!("no shard has responded for {} s: {obstacle}", stalled.as_secs())));
        }
        Ok(())
    }
}
