# CASSANDRA-21332, in 5.0.8 and fixed in 5.0.9. The index on n2 does not send its range tombstone to the coordinator.
campaign: cassandra-indexed-static
about: A read through the index of a static column returns no deleted row
subject: cassandra
cluster: {nodes: 2}

steps:
  - run:
      target: n1
      command: >-
        python3 cql.py {address} all
        "CREATE TABLE t (k int, c int, s int static, v int, PRIMARY KEY (k, c)) WITH read_repair = 'NONE'"
        "CREATE INDEX ON t (s) USING 'sai'"
  - wait: 3s  # The nodes learn that the index is ready.
  - run:
      target: n1
      command: >-
        python3 cql.py {address} local
        "INSERT INTO t (k, c, v) VALUES (0, 1, 1)"
  - run:
      target: n2
      command: >-
        python3 cql.py {address} local
        "DELETE FROM t WHERE k = 0 AND c <= 1"
        "INSERT INTO t (k, c, s, v) VALUES (0, 2, 7, 2)"
  - check:
      target: n1
      command: >-
        python3 cql.py {address} all --returns '[[2]]'
        "SELECT c FROM t WHERE s = 7"
