package example;

import static java.nio.charset.StandardCharsets.UTF_8;

import com.google.gson.Gson;
import com.google.gson.JsonParser;
import hearsay.Hearsay;
import hearsay.Outcome;
import hearsay.Request;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.net.Socket;
import java.util.Arrays;

/** Translates Hearsay's operations into requests to server.py. */
final class Client {
  static void main() throws IOException {
    Hearsay.serve(Client::handle);
  }

  /** Sends one operation to the node that Hearsay chose. Other errors are indeterminate. */
  static Object handle(Request request) throws IOException {
    if (!request.data().equals("register") || !request.op().matches("read|write")) {
      throw Outcome.unsupported();
    }
    try (var socket = new Socket()) {
      try {
        socket.connect(new InetSocketAddress(request.address(), 7000), 1000);
      } catch (IOException error) {
        throw Outcome.notSent(error);
      }
      socket.setSoTimeout(1000);
      var line = new Gson().toJson(Arrays.asList(request.op(), request.key(), request.value()));
      socket.getOutputStream().write((line + "\n").getBytes(UTF_8));
      socket.shutdownOutput();
      return parse(new String(socket.getInputStream().readAllBytes(), UTF_8));
    }
  }

  private static Object parse(String reply) throws IOException {
    if (!reply.endsWith("\n")) {
      throw new IOException("the reply is incomplete");
    }
    if (!reply.strip().matches("null|-?[0-9]+|\".*\"")) {
      throw Outcome.corrupt(reply);
    }
    return JsonParser.parseString(reply);
  }
}
