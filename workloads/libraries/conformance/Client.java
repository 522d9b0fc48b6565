import hearsay.Hearsay;
import hearsay.Outcome;
import hearsay.Request;
import hearsay.Versioned;
import java.io.IOException;
import java.util.List;
import java.util.concurrent.CountDownLatch;

/** A client that answers each request with the outcome that its key names. */
final class Client {
  private static final CountDownLatch RELEASED = new CountDownLatch(1);

  static void main() throws IOException {
    Hearsay.serve(Client::handle);
  }

  private static Object handle(Request r) throws IOException, InterruptedException {
    switch (r.key()) {
      case "failed" -> throw Outcome.failed("why");
      case "not-sent" -> throw Outcome.notSent("why");
      case "precondition" -> throw Outcome.preconditionFailed();
      case "unsupported" -> throw Outcome.unsupported();
      case "indeterminate" -> throw Outcome.indeterminate("why");
      case "corrupt" -> throw Outcome.corrupt("why");
      case "error" -> throw new IOException("why");
      case "bug" -> throw new AssertionError("why");
      case "wait" -> RELEASED.await();
      case "release" -> RELEASED.countDown();
      case "fields" -> {
        return List.of(
            r.level(),
            r.readLevel(),
            r.writeLevel(),
            r.zone(),
            r.isolation(),
            r.leaseMs(),
            r.pageRows(),
            r.statement(),
            r.keyNumber());
      }
      default -> System.out.println("noise");
    }
    return r.key().equals("versioned") ? new Versioned(r.value(), 17) : r.value();
  }
}
