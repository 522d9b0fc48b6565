# ZOOKEEPER-2846. A server that catches up from a snapshot lacks those changes in its log on disk. As the leader, it
# sends that log, with the gap, to a follower that lags by more than the 500 changes that a server keeps in memory.
campaign: zookeeper-log-gap
about: A server that caught up from a snapshot becomes the leader and sends a lagging follower a log with a gap
subject: zookeeper
cluster: {nodes: 5}
workload:
  set: {keys: 1, clients: 10, rate: 200, mix: {add: 100}, client_timeout: 500ms}
phases: {converge_within: 10s}
steps:
  - workload: start
  - wait: {operations: 50}
  - partition: {target: n1, as: lagging}
  - wait: {operations: 50}
  - partition: {target: n5, as: successor}
  # A restart begins a new log file, which makes the log too large to send, so n5 gets a snapshot.
  - crash: {target: [n2, n3, n4], for: 200ms}
  - wait: {operations: 600, within: 90s}
  - heal: successor
  - wait: {log: Getting a snapshot from leader, target: n5}
  - wait: {operations: 600, within: 90s}
  - workload: stop
  # Of the three remaining servers, the one with the highest number wins.
  - pause: leader
  - wait: {log: LEADING - LEADER ELECTION TOOK, target: n5}
  - heal
expect: {set-full: violated}
