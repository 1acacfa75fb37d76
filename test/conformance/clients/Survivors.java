// Survivors ADDRESS DIRECTORY LISTEN runs Kafka in ZooKeeper mode, and Curator's queue and ids, below /apps. For each line
// of its input it starts them, writes on, checks all that was written so far, stops them, and prints a line.
import java.io.*;
import java.time.Duration;
import java.util.*;
import kafka.server.*;
import org.apache.curator.framework.*;
import org.apache.curator.framework.recipes.atomic.DistributedAtomicLong;
import org.apache.curator.framework.recipes.queue.SimpleDistributedQueue;
import org.apache.curator.retry.RetryNTimes;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.*;
import org.apache.kafka.common.utils.Time;
import org.apache.zookeeper.CreateMode;

public class Survivors {
    static String lastId = "";

    public static void main(String[] args) throws Exception {
        Thread.currentThread().setUncaughtExceptionHandler((thread, e) -> {
            e.printStackTrace();
            Runtime.getRuntime().halt(1);
        });
        BufferedReader in = new BufferedReader(new InputStreamReader(System.in));
        for (int round = 0; in.readLine() != null; round++) {
            curator(args[0], round);
            kafka(args[0], args[1], args[2], round);
            System.out.println("ok");
        }
    }

    static void want(Object wanted, Object got) {
        if (!wanted.equals(got)) throw new AssertionError("got " + got + ", want " + wanted);
    }

    static void curator(String address, int round) throws Exception {
        try (CuratorFramework client = CuratorFrameworkFactory.newClient(address, new RetryNTimes(5, 200))) {
            client.start();
            String id = client.create().creatingParentsIfNeeded().withMode(CreateMode.PERSISTENT_SEQUENTIAL).forPath("/apps/ids/id-");
            client.delete().forPath(id);
            if (id.compareTo(lastId) <= 0) throw new AssertionError(id + " comes after " + lastId);
            lastId = id;
            want(round + 1L, new DistributedAtomicLong(client, "/apps/count", new RetryNTimes(5, 200)).increment().postValue());
            SimpleDistributedQueue queue = new SimpleDistributedQueue(client, "/apps/queue");
            for (int i = 0; i < 3; i++) queue.offer(new byte[] {(byte) (3 * round + i)});
            for (int i = 0; i < 2; i++) want(2 * round + i, (int) queue.remove()[0]);
            want(round + 1, client.getChildren().forPath("/apps/queue").size());
        }
    }

    static void kafka(String address, String directory, String listen, int round) throws Exception {
        Properties settings = new Properties();
        settings.putAll(Map.of("zookeeper.connect", address + "/apps/kafka", "broker.id", "1", "log.dirs", directory,
            "listeners", "PLAINTEXT://" + listen, "log.cleaner.enable", "false"));
        KafkaServer broker = new KafkaServer(KafkaConfig.fromProps(settings), Time.SYSTEM, scala.Option.empty(), false);
        broker.startup();
        Map<String, Object> client = Map.of("bootstrap.servers", listen);
        try (var producer = new KafkaProducer<>(client, new IntegerSerializer(), new IntegerSerializer());
             var consumer = new KafkaConsumer<>(client, new IntegerDeserializer(), new IntegerDeserializer())) {
            want((long) round, producer.send(new ProducerRecord<>("events", round)).get().offset());
            var partition = List.of(new TopicPartition("events", 0));
            consumer.assign(partition);
            consumer.seekToBeginning(partition);
            for (int next = 0; next <= round; ) {
                for (var message : consumer.poll(Duration.ofSeconds(1))) want(next++, message.value());
            }
        }
        broker.shutdown();
        broker.awaitShutdown();
    }
}
