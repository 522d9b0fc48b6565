# The write levels are write concerns, and the read levels are read concerns. A `local` or
# `majority` read is served by the node that receives it, and any other operation by the primary.
#
# For sets, the levels promise `set`, which finds only acknowledged writes that are lost. `set-full`
# would also report an unacknowledged element that a `local` read returned before it was rolled
# back. The register workloads show the stale reads of the weaker read levels.
subject: mongodb
about: A MongoDB replica set of three members
nodes: 3
parameters:
  # MongoDB's default of 10 seconds would need much longer faults.
  election_timeout_ms: 2000
  cache_gb: 0.25
start:
  - mongod
  - --replSet=hearsay
  - --bind_ip={address}
  - --dbpath={data}
  - --wiredTigerCacheSizeGB={cache_gb}
  - --oplogSize=64
  - --nounixsocket
  - --quiet
  - --setParameter=diagnosticDataCollectionEnabled=false
  # By default, a graceful stop waits 15 seconds for clients to leave.
  - --setParameter=shutdownTimeoutMillisForSignaledShutdown=100
ready: {tcp: "{address}:27017"}
setup:
  - [python3, "{scripts}/mongodb.py", initiate, "{election_timeout_ms}", "{addresses}"]
client: {program: [python3, "{scripts}/mongodb.py", client], shared: true}
leader: client
levels:
  write:
    majority: {set: set, register: linearizable, cas: linearizable, counter: counter}
    w1: {}
  read:
    linearizable: {set: set, register: linearizable, cas: linearizable, counter: counter}
    majority: {set: set}
    local: {set: set}
version: [mongod, --version]
requires: [[python3, -c, "import pymongo"]]
install: micromamba install -c conda-forge mongodb pymongo
