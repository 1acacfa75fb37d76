import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.Callable;
import java.util.concurrent.CountDownLatch;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.retry.ExponentialBackoffRetry;
import org.apache.curator.x.discovery.ServiceCache;
import org.apache.curator.x.discovery.ServiceDiscovery;
import org.apache.curator.x.discovery.ServiceDiscoveryBuilder;
import org.apache.curator.x.discovery.ServiceInstance;
import org.apache.curator.x.discovery.ServiceType;

/** Instances or watchers with Curator's discovery. The type job in child_test.go describes the arguments and the output. */
public class Discovery {
  static String hosts, service;
  static int instances, clients, ttlSeconds;

  public static void main(String[] args) throws Exception {
    boolean watchers = args[0].equals("watchers");
    hosts = args[1].substring("zk://".length());
    service = args[2];
    instances = Integer.parseInt(args[3]);
    clients = Integer.parseInt(args[4]);
    ttlSeconds = Integer.parseInt(args[5]);

    List<ServiceCache<Void>> caches = new ArrayList<>();
    while (watchers && caches.size() < clients) {
      ServiceCache<Void> cache = connect().serviceCacheBuilder().name(service).build();
      cache.start();
      caches.add(cache);
    }
    if (!watchers) {
      // The time to load classes is not part of a storm.
      connect().registerService(instance("warm-up", 0, 1));
    }
    System.out.println("ready");
    BufferedReader input = new BufferedReader(new InputStreamReader(System.in));
    for (String line; (line = input.readLine()) != null; ) {
      int port = Integer.parseInt(line);
      spawn(() -> watchers ? report(caches, port) : registerAll(port));
    }
    Runtime.getRuntime().halt(0);
  }

  static ServiceDiscovery<Void> connect() throws Exception {
    CuratorFramework client = CuratorFrameworkFactory.builder().connectString(hosts).sessionTimeoutMs(ttlSeconds * 1000)
        .connectionTimeoutMs(ttlSeconds * 1000).retryPolicy(new ExponentialBackoffRetry(1000, 10)).build();
    client.start();
    ServiceDiscovery<Void> discovery = ServiceDiscoveryBuilder.builder(Void.class).client(client).basePath("/services").build();
    discovery.start();
    return discovery;
  }

  /**
   * The ID is Curator's default, a new UUID. With the old ID, Curator would write into the znode of the old session. The builder is not
   * used, because it lists the network interfaces for each instance.
   */
  static ServiceInstance<Void> instance(String name, int number, int port) {
    return new ServiceInstance<>(name, UUID.randomUUID().toString(), "127.1." + number / 256 + "." + number % 256, port, null, null,
        System.currentTimeMillis(), ServiceType.DYNAMIC, null, true);
  }

  static Void registerAll(int port) throws Exception {
    CountDownLatch registered = new CountDownLatch(clients);
    for (int c = 0; c < clients; c++) {
      int first = c;
      spawn(() -> {
        ServiceDiscovery<Void> discovery = connect();
        for (int i = first; i < instances; i += clients) {
          discovery.registerService(instance(service, i, port));
        }
        registered.countDown();
        return null;
      });
    }
    registered.await();
    System.out.println("registered");
    return null;
  }

  static Void report(List<ServiceCache<Void>> caches, int port) throws Exception {
    for (String word : List.of("seen", "clean")) {
      for (ServiceCache<Void> cache : caches) {
        for (; ; Thread.sleep(50)) {
          List<ServiceInstance<Void>> list = cache.getInstances();
          long current = list.stream().filter(instance -> instance.getPort() == port).count();
          if (current >= instances && (word.equals("seen") || current == list.size())) {
            break;
          }
        }
      }
      System.out.println(word);
    }
    return null;
  }

  static void spawn(Callable<Void> task) {
    new Thread(() -> {
      try {
        task.call();
      } catch (Exception e) {
        e.printStackTrace();
      }
    }).start();
  }
}
