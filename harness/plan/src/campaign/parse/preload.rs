//! Reads the `preload` section.

use hearsay_faults::reading::{Mistake, Node, Reader};
use hearsay_workloads::WorkloadSpec;

use crate::Subject;
use crate::campaign::capabilities::Capabilities;
use crate::campaign::keys::PRELOAD_KEYS;
use crate::preload::{PRELOAD, Preload, VALUE_BYTES_MAX};

pub(super) fn read_preload(
    node: &Node,
    subject: Option<&Subject>,
    workload: &WorkloadSpec,
    reader: &mut Reader,
) -> Option<Preload> {
    let fields = reader.section(node, PRELOAD, PRELOAD_KEYS)?;
    let keys = fields.number("keys", reader);
    let value_bytes = fields.number_or("value_bytes", workload.load().value_bytes.min(VALUE_BYTES_MAX) as u32, reader);
    let changes = fields.optional_number("changes", reader);
    let sample = fields.optional_number("sample", reader);
    let clients = fields.optional_number("clients", reader);
    let preload = Preload {
        keys: keys?,
        value_bytes: value_bytes?,
        changes: changes?,
        sample: sample?,
        clients: clients?,
        within_ms: None,
    };

    if let Some((message, help)) = preload.problem(subject, workload) {
        reader.note(Mistake::new(node.place, message).help(help));
    } else if let Some(built_in) = subject.and_then(|subject| Capabilities::of(subject.client.built_in()?))
        && !(built_in.workloads.contains(&"register") || Preload::follows(workload) || preload.keys == 0)
    {
        let message = format!("the `{}` client has no registers to preload", built_in.client);
        reader.note(Mistake::new(node.place, message).help("use the `set` workload, or remove `preload`"));
    }
    Some(preload)
}
