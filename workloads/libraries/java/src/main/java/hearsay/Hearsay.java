package hearsay;

import static java.nio.charset.StandardCharsets.UTF_8;

import com.google.gson.FieldNamingPolicy;
import com.google.gson.Gson;
import com.google.gson.GsonBuilder;
import com.google.gson.JsonObject;
import com.google.gson.ToNumberPolicy;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executors;

/**
 * Writes Hearsay clients, and runs Hearsay campaigns from tests.
 *
 * <p>A client program calls {@link #serve}. A test calls {@link #run}. See
 * docs/reference/libraries.md in Hearsay's repository.
 */
public final class Hearsay {
  private static final Gson JSON =
      new GsonBuilder()
          .serializeNulls()
          .setFieldNamingPolicy(FieldNamingPolicy.LOWER_CASE_WITH_UNDERSCORES)
          .setObjectToNumberStrategy(ToNumberPolicy.LONG_OR_DOUBLE)
          .create();
  private static final Set<String> READS = Set.of("read", "read-local", "scan");

  /** The classes of the exceptions whose stack trace has been printed. */
  private static final Set<Class<?>> REPORTED = ConcurrentHashMap.newKeySet();

  private Hearsay() {}

  /** Performs the operations of a client. */
  @FunctionalInterface
  public interface Handler {
    /**
     * Returns the result of an operation, or throws an {@link Outcome}. Any other exception makes a
     * write indeterminate.
     */
    Object handle(Request request) throws Exception;
  }

  /**
   * Answers requests concurrently until standard input is closed, and then exits. Whatever the
   * program prints to {@code System.out} from now on goes to standard error.
   */
  public static void serve(Handler handler) throws IOException {
    var responses = new PrintStream(System.out, true, UTF_8);
    System.setOut(System.err);
    var requests = new BufferedReader(new InputStreamReader(System.in, UTF_8));
    var workers = Executors.newVirtualThreadPerTaskExecutor();
    for (var line = requests.readLine(); line != null; line = requests.readLine()) {
      var request = JSON.fromJson(line, Request.class);
      workers.execute(() -> responses.println(JSON.toJson(respond(handler, request))));
    }
    // A normal exit would run the driver's shutdown hooks, which can wait for an unreachable node.
    Runtime.getRuntime().halt(0);
  }

  private static JsonObject respond(Handler handler, Request request) {
    var response = new JsonObject();
    response.addProperty("id", request.id());
    try {
      var result = handler.handle(request);
      if (result instanceof Versioned(var value, var version)) {
        response.addProperty("version", version);
        result = value;
      }
      response.add("ok", JSON.toJsonTree(result));
    } catch (Outcome outcome) {
      response.addProperty(outcome.field, outcome.getMessage());
    } catch (Throwable error) {
      if (REPORTED.add(error.getClass())) {
        error.printStackTrace();
      }
      // A read has no effect, so a read without a result has failed.
      response.addProperty(READS.contains(request.op()) ? "fail" : "unknown", error.toString());
    }
    return response;
  }

  /**
   * Runs {@code hearsay run} with these arguments. The program is {@code $HEARSAY_BIN}, or else the
   * {@code hearsay} on the {@code PATH}.
   *
   * @throws AssertionError with Hearsay's output, unless the run is as expected
   */
  public static void run(String... arguments) throws IOException, InterruptedException {
    var program = System.getenv().getOrDefault("HEARSAY_BIN", "hearsay");
    var pid = Long.toString(ProcessHandle.current().pid());
    var command = new ArrayList<>(List.of(program, "run", "--end-with", pid));
    command.addAll(List.of(arguments));
    var process = new ProcessBuilder(command).redirectErrorStream(true).start();
    var output = new String(process.getInputStream().readAllBytes(), UTF_8);
    var code = process.waitFor();
    if (code != 0) {
      throw new AssertionError("hearsay exited with code " + code + ":\n" + output);
    }
    System.out.print(output);
  }
}
