// The counterpart of main.go for jetcd: SteadyLoad ENDPOINTS POLICY, where POLICY is a load balancing policy of grpc-java.
// It sends one put at a time and has three watches. It reports only requests, failed, errors and watches_stuck.
import io.etcd.jetcd.ByteSequence;
import io.etcd.jetcd.Client;
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;

public class SteadyLoad {
  static final int WATCHES = 3;
  static final ByteSequence KEY = ByteSequence.from("load/java", StandardCharsets.UTF_8);
  static volatile Phase current = new Phase("");
  static volatile boolean done;

  static class Phase {
    final String name;
    final Set<Integer> liveWatches = ConcurrentHashMap.newKeySet();
    int requests;
    int failed;
    String lastError = "";

    Phase(String name) {
      this.name = name;
    }

    String json() {
      return String.format("\"%s\":{\"requests\":%d,\"failed\":%d,\"errors\":\"%s\",\"watches_stuck\":%d}",
          name, requests, failed, lastError.replaceAll("[^\\w :.,]", " "), WATCHES - liveWatches.size());
    }
  }

  static void put(Client client) {
    Phase phase = current;
    phase.requests++;
    try {
      Thread.sleep(20);
      client.getKVClient().put(KEY, KEY).get(10, TimeUnit.SECONDS);
    } catch (Exception error) {
      phase.failed++;
      phase.lastError = error.toString();
    }
  }

  public static void main(String[] args) throws Exception {
    Client client = Client.builder().endpoints(args[0].split(",")).loadBalancerPolicy(args[1]).build();
    put(client);
    for (int i = 0; i < WATCHES; i++) {
      int number = i;
      client.getWatchClient().watch(KEY, response -> {
        if (!response.getEvents().isEmpty()) {
          current.liveWatches.add(number);
        }
      });
    }
    while (current.liveWatches.size() < WATCHES) {
      put(client);
    }
    Thread sender = new Thread(() -> {
      while (!done) {
        put(client);
      }
    });
    sender.start();
    System.out.println("ready");

    List<Phase> phases = new CopyOnWriteArrayList<>();
    new BufferedReader(new InputStreamReader(System.in)).lines().forEach(name -> phases.add(current = new Phase(name)));
    done = true;
    sender.join();
    System.out.println(phases.stream().map(Phase::json).collect(Collectors.joining(",", "{", "}")));
    System.exit(0);
  }
}
