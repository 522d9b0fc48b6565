# CASSANDRA-21781, in 5.0.5 to 5.0.9 and not in 5.0.4.
campaign: cassandra-paged-range-delete
about: A filtered read in pages returns no row that a range tombstone on one replica has deleted
subject: cassandra
cluster: {nodes: 2}

steps:
  - run:
      target: n1
      command: >-
        python3 cql.py {address} all
        "CREATE TABLE t (k int, c int, v int, PRIMARY KEY (k, c)) WITH read_repair = 'NONE'"
        "INSERT INTO t (k, c, v) VALUES (0, 1, 1)"
        "INSERT INTO t (k, c, v) VALUES (0, 2, 1)"
        "INSERT INTO t (k, c, v) VALUES (0, 3, 1)"
        "INSERT INTO t (k, c, v) VALUES (0, 4, 1)"
        "INSERT INTO t (k, c, v) VALUES (0, 5, 1)"
        "INSERT INTO t (k, c, v) VALUES (0, 6, 1)"
  - run:
      target: n1
      command: >-
        python3 cql.py {address} local
        "DELETE FROM t WHERE k = 0 AND c >= 2 AND c <= 5"
  - check:
      target: n1
      command: >-
        python3 cql.py {address} all --page 1 --returns '[[1], [6]]'
        "SELECT c FROM t WHERE k = 0 AND v = 1 ALLOW FILTERING"
  - check:
      target: n2
      command: >-
        python3 cql.py {address} all --page 2 --returns '[[1], [6]]'
        "SELECT c FROM t WHERE k = 0 AND v = 1 ALLOW FILTERING"
