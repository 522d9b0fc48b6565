package hearsay;

/** An exception that says what became of an operation that has no result. */
public final class Outcome extends RuntimeException {
  private static final long serialVersionUID = 1;

  /** The field of the response. */
  final String field;

  private Outcome(String field, String reason) {
    super(reason, null, false, false);
    this.field = field;
  }

  /** The operation did not take effect and never will. */
  public static Outcome failed(Object reason) {
    return new Outcome("fail", String.valueOf(reason));
  }

  /** The request reached no server. */
  public static Outcome notSent(Object reason) {
    return failed("not-sent: " + reason);
  }

  /** A {@code cas} found another value. */
  public static Outcome preconditionFailed() {
    return failed("precondition-failed");
  }

  /** The client does not implement the operation. */
  public static Outcome unsupported() {
    return failed("unsupported");
  }

  /** The operation may have taken effect, or may do so later. */
  public static Outcome indeterminate(Object reason) {
    return new Outcome("unknown", String.valueOf(reason));
  }

  /** The server answered successfully, but with a value that no client wrote. */
  public static Outcome corrupt(Object value) {
    return new Outcome("corrupt", String.valueOf(value));
  }
}
