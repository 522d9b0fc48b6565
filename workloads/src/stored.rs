//! The form of a workload in a plan file. Format version 1 stores the command workload under `custom`.

use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::command::CommandWorkload;
use crate::custom::CustomSpec;
use crate::workload::WorkloadSpec;

pub(crate) fn encode_command(command: &CommandWorkload) -> CustomSpec {
    let CommandWorkload { spec, directory, probes } = command.clone();
    CustomSpec { command: Some(Box::new(spec)), ..CustomSpec::new(probes, Vec::new(), directory, Vec::new()) }
}

pub(crate) fn decode_custom(custom: CustomSpec) -> WorkloadSpec {
    let Some(spec) = custom.command else { return WorkloadSpec::Custom(custom) };
    WorkloadSpec::Command(Box::new(CommandWorkload { spec: *spec, directory: custom.directory, probes: custom.load }))
}

// With `#[serde(remote = "Self")]`, the derived code is in inherent functions, which these traits call.
impl Serialize for WorkloadSpec {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match self {
            WorkloadSpec::Command(command) => {
                WorkloadSpec::serialize(&WorkloadSpec::Custom(encode_command(command)), serializer)
            }
            other => WorkloadSpec::serialize(other, serializer),
        }
    }
}

impl<'de> Deserialize<'de> for WorkloadSpec {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<WorkloadSpec, D::Error> {
        Ok(match WorkloadSpec::deserialize(deserializer)? {
            WorkloadSpec::Custom(custom) => decode_custom(custom),
            other => other,
        })
    }
}
