# Hearsay's own node as a subject, so that the `upgrade` fault can replace its binary.
# `.ci/mixed-releases` sets the parameters.
subject: mixed-releases
about: Hearsay's node, upgraded from the last release to the current code
nodes: 5
parameters: {old: hearsay, new: hearsay, certificates: certificates, conflict: lww}
start: ["{old}", node, --config, "{files}/node.yaml"]
version: [echo, last release]
upgrade:
  start: ["{new}", node, --config, "{files}/node.yaml"]
  version: [echo, current code]
member: '{node}: "{address}:7100"'
files:
  node.yaml: |
    cluster: mixed
    node: {node}
    data: "{data}/store"
    certificates:
      authority: "{certificates}/ca.pem"
      certificate: "{certificates}/{node}.pem"
      key: "{certificates}/{node}.key"
    members: { {members} }
    settings: {hints: coordinator, conflict: {conflict}}
ready:
  run: ["{new}", kv, --cluster, mixed, --certificates, "{certificates}", --node, "{address}:7100", status]
client: {program: [python3, client.py, "{new}", "{certificates}"]}
promises: {set: set-full}
