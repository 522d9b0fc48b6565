subject: hasty-set
about: The store of set.yaml, which repairs less often than it declares
parameters: {repair: "12"}
start: [python3, -S, server.py, "{address}", "{data}", "{others}", "repair={repair}"]
client: {program: [python3, -S, client.py]}
repair_interval: 1s
promises: {set: eventual}
