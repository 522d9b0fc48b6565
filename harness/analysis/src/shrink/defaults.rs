//! Returns the settings that a seed has varied to their defaults, so that the result keeps only those which the
//! failure needs. The other passes remove the nodes, clients, keys and faults of a shape.

use hearsay_plan::Plan;
use hearsay_workloads::Setting;

use super::search::Search;
use super::sweep::sweep;

/// A setting that differs from the plain shape.
#[derive(Clone)]
enum Deviation {
    Parameter { name: String, default: String },
    ValueBytes,
    Revisits,
}

impl Search<'_> {
    /// Tries to restore all defaults at once, and otherwise restores chunks of them.
    pub(super) fn restore_defaults(&mut self) {
        let count = deviations(self.best()).len();
        if count == 0 || self.accept_first(1, &|best, _| Some(restored(best, &deviations(best)))).is_some() {
            return;
        }
        sweep(count, |chunks| {
            self.accept_first(chunks.len(), &|best, number| {
                Some(restored(best, &deviations(best)[chunks[number].clone()]))
            })
        });
    }
}

fn deviations(plan: &Plan) -> Vec<Deviation> {
    let mut deviations = Vec::new();
    for setting in plan.varied.iter().filter(|setting| !setting.is_default()) {
        if setting.is_parameter {
            let default = setting.default_value().to_owned();
            deviations.push(Deviation::Parameter { name: setting.name.clone(), default });
        } else if setting.name == VALUE_BYTES {
            deviations.push(Deviation::ValueBytes);
        }
    }
    let has_revisits = plan.workload.load().settings.get(Setting::Revisits) > Some(0) && plan.runs_workload();
    deviations.extend((has_revisits && !plan.varied.is_empty()).then_some(Deviation::Revisits));
    deviations
}

const VALUE_BYTES: &str = "value_bytes";

fn restored(plan: &Plan, deviations: &[Deviation]) -> Plan {
    let mut plan = plan.clone();
    for deviation in deviations {
        match deviation {
            Deviation::Parameter { name, default } => {
                plan.varied.retain(|setting| !(setting.is_parameter && setting.name == *name));
                if let Some(subject) = &mut plan.subject {
                    subject.parameters.insert(name.clone(), default.clone());
                }
            }
            Deviation::ValueBytes => {
                plan.varied.retain(|setting| setting.is_parameter || setting.name != VALUE_BYTES);
                plan.workload.load_mut().value_bytes = 0;
                if let Some(preload) = &mut plan.preload {
                    preload.value_bytes = 0;
                }
            }
            Deviation::Revisits => plan.workload.load_mut().settings.set(Setting::Revisits, 0),
        }
    }
    plan
}
