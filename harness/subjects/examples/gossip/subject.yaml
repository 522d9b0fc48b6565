# An example of a gossip system. A campaign with `parameters: {repair: false}` breaks it.
#
#   hearsay run harness/subjects/examples/gossip/subject.yaml
subject: gossip
about: A small gossip node that spreads messages and registers, and detects failures by heartbeats
nodes: 3
parameters: {repair: true}
member: "{address}"
start: [python3, node.py, "{address}", "{repair}", "{members...}"]
ready: {tcp: "{address}:7000"}
client: {program: [python3, client.py]}
promises: {membership: membership, broadcast: broadcast}
