CREATE KEYSPACE shop WITH replication = {'class': 'NetworkTopologyStrategy', 'eu': 3, 'us': 3};

CREATE TABLE shop.carts (
    customer uuid PRIMARY KEY,
    total bigint,
    coupons set<text>  -- The codes; each is used once.
) WITH read_repair = 'BLOCKING';
