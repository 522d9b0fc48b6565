# RIAK_ROOT must name a Riak KV 3.2 release, which has lib/ and share/schema/.
#
# Registers have `allow_mult`, and a write carries the context of its client's last read. Sets and counters
# are Riak's data types.
#
# The levels `one`, `quorum` and `all` set r or w, so fallback replicas count. `primary` and
# `all-primary` also set pr or pw. With four nodes, the three replicas of a key are on different nodes.
subject: riak
about: Four Riak KV nodes with three replicas of each key and Tictac anti-entropy
nodes: 4
parameters:
  backend: leveled
  # `none` (Riak's default) or `sync`. Unlike `sync_on_write`, it also applies to sets and counters.
  leveled_sync: none
  # `backend` (Riak's default) does not sync a write. `one` and `all` sync it on those replicas.
  sync_on_write: all
  # The same setting as a property of the registers' bucket type. A delete ignores the option of its request.
  bucket_sync_on_write: all
  # `keep`, `immediate`, or the milliseconds until a tombstone is removed. Riak's default is 3000.
  delete_mode: keep
  anti_entropy: active
  # The idle time after which a fallback replica hands its data over. Riak's default is 60000.
  handoff_ms: 1000
  # The interval at which a node rebuilds the Merkle trees that a crash has lost. Riak's default is 3600000.
  rebuild_ms: 3000
start: [sh, node.sh, "{files}", "{address}"]
environment:
  HOME: "{files}"
  BUCKET_SYNC_ON_WRITE: "{bucket_sync_on_write}"
  ERL_CRASH_DUMP_SECONDS: "0"
  ERL_FLAGS: >-
    -name riak@{address} -setcookie hearsay -start_epmd false -erl_epmd_port 4370
    -kernel net_ticktime 4 -kernel net_setuptime 2 -kernel prevent_overlapping_partitions false
    +S 1:1 +SDcpu 1:1 +SDio 4 +sbwt none +sbwtdcpu none +sbwtdio none
files:
  riak.conf: |
    ring_size = 8
    platform_data_dir = {data}
    platform_log_dir = {files}
    listener.http.internal = {address}:8098
    listener.protobuf.internal = {address}:8087
    handoff.ip = {address}
    storage_backend = {backend}
    leveled.sync_strategy = {leveled_sync}
    leveled.log_level = warn
    anti_entropy = passive
    tictacaae_active = {anti_entropy}
    tictacaae_exchangetick = 2000
    tictacaae_rebuildtick = {rebuild_ms}
    vnode_management_timer = 1s
    transfer_limit = 8
  advanced.config: |
    [{riak_core, [{vnode_inactivity_timeout, {handoff_ms}}, {claimant_tick, 1000}, {gossip_interval, 2000},
                  {broadcast_exchange_timer, 2000}, {gossip_limit, {1000, 1000}}]},
     {riak_kv, [{delete_mode, {delete_mode}}, {tictacaae_stepinitialtick, false}, {tictacaae_exchangepause, 100},
                % Until a restarted node has negotiated this capability, it stores siblings without a dot.
                {override_capability, [{vnode_vclocks, [{use, true}]}]}]},
     {setup, [{home, "{files}"}, {verify_directories, false}]}].
ready: {http: "http://{address}:8097/types"}
setup:
  - [python3, admin.py, form, "{addresses}"]
setup_within: 2m
leave:
  - [python3, admin.py, leave, "{address}", "{others}"]
rejoin:
  start: [sh, node.sh, "{files}", "{address}", "{others}"]
client:
  program: [python3, client.py, "{sync_on_write}"]
  shared: true
levels:
  write: {quorum: {}, one: {}, all: {}, primary: {}, all-primary: {}}
  read: {quorum: {}, one: {}, all: {}, primary: {}, all-primary: {}}
write_order: siblings
deletes: permanent
repair_interval: 15s
promises: {register: convergence, set: eventual, counter: eventual, membership: membership}
requires: [[sh, -c, 'test -d "${RIAK_ROOT}/share/schema"']]
install: install Riak KV 3.2, and set RIAK_ROOT to its directory
