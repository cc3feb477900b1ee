// jetcd, with round robin and otherwise the defaults. ../libraries/program.ts has the line
// protocol, and ../libraries/etcd-library.ts the commands.
import static java.lang.System.getenv;
import static java.nio.charset.StandardCharsets.UTF_8;
import static java.util.concurrent.TimeUnit.MILLISECONDS;

import io.etcd.jetcd.ByteSequence;
import io.etcd.jetcd.Client;
import io.etcd.jetcd.Watch;
import io.etcd.jetcd.lease.LeaseKeepAliveResponse;
import io.etcd.jetcd.options.PutOption;
import io.etcd.jetcd.support.Observers;
import java.io.File;
import java.util.Scanner;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executors;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Consumer;

public class Jetcd {
  static final long DEADLINE_MS = Long.parseLong(getenv("DEADLINE_MS"));

  static ByteSequence bytes(String text) {
    return ByteSequence.from(text, UTF_8);
  }

  static Client connect() throws Exception {
    var builder = Client.builder().endpoints(getenv("ENDPOINTS").split(",")).loadBalancerPolicy("round_robin");
    String[] login = getenv("LOGIN").split(":");
    if (login.length == 2) builder.user(bytes(login[0])).password(bytes(login[1]));
    if (!getenv("CA_FILE").isEmpty()) {
      builder.authority("localhost").sslContext(tls -> tls.trustManager(new File(getenv("CA_FILE")))
          .keyManager(new File(getenv("CERT_FILE")), new File(getenv("KEY_FILE"))));
    }
    return builder.build();
  }

  static void run(Client client, String id, String command, ByteSequence key, String argument) throws Exception {
    // jetcd also reports the errors of a stream that it then reopens, so only completion ends one.
    var ended = new CompletableFuture<Void>();
    var lastError = new AtomicReference<Throwable>();
    Runnable onEnd = () -> ended.completeExceptionally(new Exception("the stream ended", lastError.get()));
    Consumer<Throwable> onError = error -> {
      lastError.set(error);
      System.err.println(command + " " + key + ": " + error);
    };
    switch (command) {
      case "put" -> client.getKVClient().put(key, bytes(argument)).get(DEADLINE_MS, MILLISECONDS);
      case "get" -> client.getKVClient().get(key).get(DEADLINE_MS, MILLISECONDS);
      case "watch" -> {
        client.getWatchClient().watch(key, Watch.listener(response -> {
          for (var event : response.getEvents()) {
            var pair = event.getKeyValue();
            System.out.println(id + " data " + pair.getModRevision() + " " + pair.getValue());
          }
        }, onError, onEnd));
        ended.get();
      }
      default -> {
        long lease = client.getLeaseClient().grant(Long.parseLong(argument)).get().getID();
        client.getLeaseClient().keepAlive(lease,
            Observers.<LeaseKeepAliveResponse>builder().onError(onError).onCompleted(onEnd).build());
        if (command.equals("lock")) client.getLockClient().lock(key, lease).get();
        else client.getKVClient().put(key, key, PutOption.builder().withLeaseId(lease).build()).get();
        System.out.println(id + " data held");
        ended.get();
      }
    }
  }

  public static void main(String[] arguments) throws Exception {
    Client client = connect();
    var threads = Executors.newCachedThreadPool();
    for (var lines = new Scanner(System.in); lines.hasNextLine(); ) {
      String[] words = lines.nextLine().split(" ", -1);
      threads.execute(() -> {
        try {
          run(client, words[0], words[1], bytes(words[2]), words[3]);
          System.out.println(words[0] + " done");
        } catch (Exception error) {
          Throwable cause = error;
          while (cause.getCause() != null) cause = cause.getCause();
          System.out.println(words[0] + " error " + cause.toString().replace('\n', ' '));
        }
      });
    }
    System.exit(0);
  }
}
