subject: carts
extends: cassandra
schema: carts.cql
statements:
  register:
    read: SELECT total FROM shop.carts WHERE customer = :key
    write: UPDATE shop.carts SET total = :value WHERE customer = :key
    delete: DELETE total FROM shop.carts WHERE customer = :key
    cas: UPDATE shop.carts SET total = :value WHERE customer = :key IF total = :expected
  set:
    read: SELECT coupons FROM shop.carts WHERE customer = :key
    add: UPDATE shop.carts SET coupons = coupons + :value WHERE customer = :key
