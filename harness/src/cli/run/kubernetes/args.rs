//! The arguments of `hearsay kubernetes`.

use std::path::PathBuf;
use std::time::Duration;

use clap::Args;
use hearsay_batch::SHARDS_MAX;
use hearsay_kubernetes::{Settings, pod};
use hearsay_support::durations::parse_time;

/// The arguments of `hearsay kubernetes`.
#[derive(Debug, Args)]
pub(crate) struct KubernetesArgs {
    /// The image of the pods. It must have `hearsay` and the subject's programs on its PATH
    #[arg(long, value_name = "IMAGE", value_parser = parse_name, required = true)]
    image: Option<String>,
    /// The number of shards. Each shard runs in its own pod
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..=SHARDS_MAX), required = true)]
    pub(super) shards: Option<u64>,
    /// Also send this file or directory, if a program reads it but no script names it. Can be repeated
    #[arg(long, value_name = "PATH")]
    pub(super) file: Vec<PathBuf>,
    /// Also send this environment variable. Can be repeated
    #[arg(long, value_name = "NAME")]
    pub(super) env: Vec<String>,
    /// Run without this environment variable, although it is set and a script names it. Can be repeated
    #[arg(long, value_name = "NAME")]
    pub(super) ignore_env: Vec<String>,
    /// The context of kubectl. The default is the current context
    #[arg(long, value_name = "NAME", value_parser = clap::builder::NonEmptyStringValueParser::new())]
    context: Option<String>,
    /// The namespace. The default is that of the context
    #[arg(short, long, value_name = "NAME", value_parser = parse_name)]
    namespace: Option<String>,
    /// The CPU cores that each pod requests, such as 2 or 500m
    #[arg(long = "cpu", value_name = "CORES", value_parser = parse_millicores, default_value = "1")]
    pub(super) millicores: u32,
    /// The memory that each pod requests
    #[arg(long, value_name = "SIZE", value_parser = parse_memory, default_value = "1Gi")]
    memory: String,
    /// Apply this strategic merge patch to the Job, for example to add tolerations or limits
    #[arg(long, value_name = "FILE")]
    pub(super) patch: Option<PathBuf>,
    /// Give up if the cluster cannot admit or schedule any pod, or pull the image, for this time
    #[arg(long, value_name = "TIME", value_parser = parse_time, default_value = "20s")]
    start_timeout: Duration,
    /// If this command is killed or loses contact, Kubernetes removes the Job after this time
    #[arg(long, value_name = "TIME", value_parser = parse_time, default_value = "30m")]
    pub(super) abandon_after: Duration,
    /// Only print the manifests. The printed Secret contains your files and passwords
    #[arg(long)]
    pub(super) print: bool,
    /// `run` or `explore`, with its arguments
    #[arg(value_name = "COMMAND", last = true, required = true)]
    pub(super) command: Vec<String>,
    /// Execute a step inside a pod
    #[arg(long = pod::OPTION, value_name = "ACTION", hide = true, exclusive = true)]
    pub(super) in_pod: Option<String>,
}

impl KubernetesArgs {
    pub(super) fn settings(&self) -> Settings {
        let mut settings = Settings {
            image: self.image.clone().expect("clap requires an image"),
            context: self.context.clone(),
            namespace: self.namespace.clone(),
            millicores: self.millicores,
            memory: self.memory.clone(),
            start_timeout: self.start_timeout,
            abandon_after: self.abandon_after,
            ..Settings::default()
        };
        settings.patch.clone_from(&self.patch);
        settings
    }
}

fn parse_name(text: &str) -> Result<String, &'static str> {
    let is_valid = !text.is_empty() && text.chars().all(|c| c.is_ascii_graphic());
    is_valid.then(|| text.to_owned()).ok_or("expected a name without spaces")
}

fn parse_millicores(text: &str) -> Result<u32, &'static str> {
    let (number, scale) = text.strip_suffix('m').map_or((text, 1e3), |number| (number, 1.0));
    let millicores = number.parse::<f64>().ok().map(|number| (number * scale).round());
    let millicores = millicores.filter(|millicores| (1.0..=1_024e3).contains(millicores));
    millicores.map(|millicores| millicores as u32).ok_or("expected 1m to 1024 cores, such as 2, 0.5 or 500m")
}

fn parse_memory(text: &str) -> Result<String, &'static str> {
    let number = ["Ki", "Mi", "Gi", "Ti", "k", "M", "G", "T"].iter().find_map(|unit| text.strip_suffix(unit));
    let is_valid = number.and_then(|number| number.parse::<f64>().ok()).is_some_and(|it| it > 0.0 && it.is_finite());
    is_valid.then(|| text.to_owned()).ok_or("expected a Kubernetes quantity with a unit, such as 512Mi or 2Gi")
}
