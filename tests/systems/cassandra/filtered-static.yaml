# CASSANDRA-20541, in 5.0.3 and fixed by 5.0.5. Only n1 matches the filter, and the read ignores the delete on n2.
campaign: cassandra-filtered-static
about: A read that filters on a static column returns no deleted row
subject: cassandra
cluster: {nodes: 2}

steps:
  - run:
      target: n1
      command: >-
        python3 cql.py {address} all
        "CREATE TABLE t (k int, c int, s int static, v int, PRIMARY KEY (k, c)) WITH read_repair = 'NONE'"
  - run:
      target: n1
      command: >-
        python3 cql.py {address} local
        "INSERT INTO t (k, c, s, v) VALUES (0, 1, 1, 1)"
        "INSERT INTO t (k, c, v) VALUES (0, 2, 2)"
  - run:
      target: n2
      command: >-
        python3 cql.py {address} local
        "DELETE FROM t WHERE k = 0 AND c = 1"
        "UPDATE t SET s = 2 WHERE k = 0"
  - check:
      target: n1
      command: >-
        python3 cql.py {address} all --returns '[[2]]'
        "SELECT c FROM t WHERE s = 2 ALLOW FILTERING"
