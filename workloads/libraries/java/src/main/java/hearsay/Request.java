package hearsay;

/**
 * An operation that Hearsay asks the client to perform on one node.
 *
 * <p>The client protocol defines the components. An absent text is null. The value is null, a
 * {@code Long}, a {@code String}, or a {@code List} or {@code Map} of such values.
 */
public record Request(
    long id,
    long client,
    String data,
    String op,
    String key,
    Object value,
    String node,
    String address,
    String zone,
    String level,
    String readLevel,
    String writeLevel,
    String isolation,
    long leaseMs,
    int pageRows,
    String statement,
    int keyNumber) {}
