package hearsay;

/** The result of an operation, with the version that it read or wrote. */
public record Versioned(Object value, long version) {}
