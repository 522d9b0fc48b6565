# CASSANDRA-20449, in 5.0.3 and fixed in 5.0.4. The message to the other replica omits the deletion of the old elements.
campaign: cassandra-replaced-set
about: An update that replaces one set and extends two others has the same effect on every replica
subject: cassandra
cluster: {nodes: 2}

steps:
  - run:
      target: n1
      command: >-
        python3 cql.py {address} all
        "CREATE TABLE t (k int, c int, a set<int>, b set<int>, d set<int>, PRIMARY KEY (k, c))"
        "INSERT INTO t (k, c, a, b, d) VALUES (0, 0, { 1 }, { 1 }, { 1 })"
        "UPDATE t SET b = { 2 }, a = a + { 2 }, d = d + { 2 } WHERE k = 0 AND c = 0"
  - check:
      target: n1
      command: >-
        python3 cql.py {address} local --returns '[[[2]]]'
        "SELECT b FROM t WHERE k = 0"
  - check:
      target: n2
      command: >-
        python3 cql.py {address} local --returns '[[[2]]]'
        "SELECT b FROM t WHERE k = 0"
