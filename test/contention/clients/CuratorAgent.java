import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.framework.recipes.atomic.AtomicValue;
import org.apache.curator.framework.recipes.atomic.DistributedAtomicLong;
import org.apache.curator.framework.recipes.barriers.DistributedBarrier;
import org.apache.curator.framework.recipes.barriers.DistributedDoubleBarrier;
import org.apache.curator.framework.recipes.leader.LeaderLatch;
import org.apache.curator.framework.recipes.locks.InterProcessMutex;
import org.apache.curator.framework.recipes.locks.InterProcessReadWriteLock;
import org.apache.curator.framework.recipes.locks.InterProcessSemaphoreV2;
import org.apache.curator.framework.recipes.locks.Lease;
import org.apache.curator.framework.recipes.nodes.GroupMember;
import org.apache.curator.framework.recipes.queue.DistributedPriorityQueue;
import org.apache.curator.framework.recipes.queue.DistributedQueue;
import org.apache.curator.framework.recipes.queue.QueueBuilder;
import org.apache.curator.framework.recipes.queue.QueueConsumer;
import org.apache.curator.framework.recipes.queue.QueueSerializer;
import org.apache.curator.framework.recipes.shared.SharedValue;
import org.apache.curator.framework.recipes.shared.VersionedValue;
import org.apache.curator.framework.state.ConnectionState;
import org.apache.curator.retry.RetryNTimes;
import org.apache.zookeeper.Watcher.Event.KeeperState;
import org.apache.zookeeper.ZooKeeper;

/** The agent for Curator. ../doc.go has its protocol. Arguments: hosts, session timeout in milliseconds. */
public class CuratorAgent {
    static final int SEMAPHORE_LIMIT = 2;
    static final int PARTICIPANTS = 3;
    static final int CLOSE_TIMEOUT_MS = 10_000;

    public static void main(String[] args) throws Exception {
        Map<String, Actor> actors = new HashMap<>();
        BufferedReader in = new BufferedReader(new InputStreamReader(System.in));
        for (String line; (line = in.readLine()) != null; ) {
            String[] words = line.split(" ");
            if (words[1].equals("open")) {
                actors.put(words[0], new Actor(args[0], Integer.parseInt(args[1]), words[3], words[4]));
            }
            if (words[1].equals("close")) {
                Actor actor = actors.remove(words[0]);
                new Thread(() -> actor.close(words[0])).start();
            } else {
                Actor actor = actors.get(words[0]);
                actor.thread.execute(() -> actor.serve(words));
            }
        }
        System.exit(0);
    }

    static byte[] bytes(Object value) {
        return value.toString().getBytes(StandardCharsets.UTF_8);
    }

    static String text(byte[] bytes) {
        return new String(bytes, StandardCharsets.UTF_8);
    }

    /** One user of one recipe, with one session. */
    static class Actor implements QueueConsumer<String>, QueueSerializer<String> {
        // Curator's locks belong to a thread.
        final ExecutorService thread = Executors.newSingleThreadExecutor();
        final CuratorFramework client;
        final String recipe;
        final String path;
        volatile boolean lost;
        volatile Thread running;

        String entry;
        AutoCloseable release;
        DistributedDoubleBarrier barrier;
        GroupMember member;
        GroupMember observer;
        SharedValue config;

        Producer producer;
        AutoCloseable consumer;
        final BlockingQueue<String> taken = new LinkedBlockingQueue<>();
        final Semaphore mayFinish = new Semaphore(0);
        final Semaphore finished = new Semaphore(0);
        boolean delivered;

        interface Producer {
            void put(String value, int priority) throws Exception;
        }

        Actor(String hosts, int timeoutMS, String recipe, String path) {
            this.recipe = recipe;
            this.path = path;
            // A retry could repeat a put or an addition.
            boolean repeatable = !recipe.matches("queue|priority-queue|counter|ids|config");
            // In a second session, Curator's queue would delete reservations that belong to others by then.
            AtomicBoolean used = new AtomicBoolean();
            client = CuratorFrameworkFactory.builder()
                .connectString(hosts)
                .ensembleTracker(false)
                .sessionTimeoutMs(timeoutMS)
                .connectionTimeoutMs(timeoutMS)
                .retryPolicy(new RetryNTimes(repeatable ? 10 : 0, 50))
                .zookeeperFactory((servers, timeout, watcher, readOnly) -> {
                    if (used.getAndSet(true)) {
                        lose();
                        throw new IllegalStateException("the session has ended");
                    }
                    return new ZooKeeper(servers, timeout, event -> {
                        // A queue stops consuming after an error, and may leave a reservation behind.
                        if (event.getState() == KeeperState.Disconnected && recipe.endsWith("queue")) {
                            lose();
                        }
                        watcher.process(event);
                    }, readOnly);
                })
                .build();
            client.getConnectionStateListenable().addListener(this::stateChanged);
        }

        @Override
        public void stateChanged(CuratorFramework unused, ConnectionState state) {
            if (state == ConnectionState.LOST) {
                lose();
            }
        }

        /** Interrupts the current call and fails all later ones. */
        void lose() {
            lost = true;
            Thread caller = running;
            if (caller != null) {
                caller.interrupt();
            }
        }

        void serve(String[] words) {
            running = Thread.currentThread();
            String reply;
            try {
                require(!lost, "the session has ended");
                reply = "ok " + call(words[1], words);
                require(!lost, "the session has ended");
            } catch (Exception e) {
                reply = "failed " + e.toString().replace('\n', ' ');
            }
            System.out.println(words[0] + " " + reply);
        }

        void close(String id) {
            lose();
            thread.shutdownNow();
            // A group's members go first: with a closed client they retry until the stack overflows. The consumer goes
            // last, so that it cannot finish its item.
            Runnable closeAll = () -> {
                for (AutoCloseable part : new AutoCloseable[] {member, observer, client, consumer}) {
                    try (part) {
                        continue;
                    } catch (Exception | StackOverflowError e) {
                        System.err.println(id + ": " + e);
                    }
                }
            };
            CompletableFuture.runAsync(closeAll, work -> new Thread(work).start())
                .orTimeout(CLOSE_TIMEOUT_MS, TimeUnit.MILLISECONDS)
                .exceptionally(error -> null)
                .join();
            System.out.println(id + " closed");
        }

        Object call(String operation, String[] words) throws Exception {
            switch (operation) {
                case "open" -> {
                    client.start();
                    client.blockUntilConnected();
                }
                case "lock" -> lock();
                case "rlock" -> {
                    InterProcessReadWriteLock.ReadLock lock = new InterProcessReadWriteLock(client, path).readLock();
                    lock.acquire();
                    hold(lock.getLockPath(), lock::release);
                }
                case "confirm" -> {
                    sync();
                    return zooKeeper().exists(entry, false).getCzxid();
                }
                case "unlock" -> release.close();
                case "put" -> put(words[2], Integer.parseInt(words[3]));
                case "take" -> {
                    return take();
                }
                case "done" -> done();
                case "add" -> {
                    return recipe.equals("config") ? addToConfig() : addToCounter();
                }
                case "set" -> new DistributedBarrier(client, words[2]).setBarrier();
                case "remove" -> new DistributedBarrier(client, words[2]).removeBarrier();
                case "wait" -> {
                    sync();
                    new DistributedBarrier(client, words[2]).waitOnBarrier();
                }
                case "enter" -> {
                    barrier = new DistributedDoubleBarrier(client, words[2], PARTICIPANTS);
                    barrier.enter();
                }
                case "exit" -> barrier.leave();
                case "join" -> {
                    member = new GroupMember(client, path, words[2], bytes(words[2]));
                    member.start();
                }
                case "leave" -> member.close();
                case "sees" -> {
                    return sees(words[2], Boolean.parseBoolean(words[3]));
                }
                case "alive" -> sync();
                default -> throw new IllegalArgumentException(operation);
            }
            return "";
        }

        void lock() throws Exception {
            switch (recipe) {
                case "mutex" -> {
                    var lock = new InterProcessMutex(client, path) {
                        String entry() {
                            return getLockPath();
                        }
                    };
                    lock.acquire();
                    hold(lock.entry(), lock::release);
                }
                case "election" -> {
                    LeaderLatch latch = new LeaderLatch(client, path, "foreign");
                    latch.start();
                    latch.await();
                    hold(latch.getLastPathIsLeader(), latch);
                }
                case "rwmutex" -> {
                    InterProcessReadWriteLock.WriteLock lock = new InterProcessReadWriteLock(client, path).writeLock();
                    lock.acquire();
                    hold(lock.getLockPath(), lock::release);
                }
                default -> {
                    Lease lease = new InterProcessSemaphoreV2(client, path, SEMAPHORE_LIMIT).acquire();
                    hold(path + "/leases/" + lease.getNodeName(), lease);
                }
            }
        }

        void hold(String entry, AutoCloseable release) {
            this.entry = entry;
            this.release = release;
        }

        QueueBuilder<String> queue(QueueConsumer<String> consumer) {
            return QueueBuilder.builder(client, consumer, this, path).lockPath(path + "-locks").putInBackground(false);
        }

        void put(String value, int priority) throws Exception {
            if (producer == null && recipe.equals("queue")) {
                DistributedQueue<String> queue = queue(null).buildQueue();
                queue.start();
                producer = (item, unused) -> queue.put(item);
            } else if (producer == null) {
                DistributedPriorityQueue<String> queue = queue(null).buildPriorityQueue(0);
                queue.start();
                producer = queue::put;
            }
            producer.put(value, priority);
        }

        String take() throws Exception {
            if (consumer == null && recipe.equals("queue")) {
                DistributedQueue<String> queue = queue(this).executor(this::process).buildQueue();
                consumer = queue;
                queue.start();
            } else if (consumer == null) {
                DistributedPriorityQueue<String> queue = queue(this).executor(this::process).buildPriorityQueue(0);
                consumer = queue;
                queue.start();
            }
            return taken.take();
        }

        /** Runs Curator's work on one item: it reserves the item, calls consumeMessage, and deletes the item. */
        void process(Runnable work) {
            delivered = false;
            work.run();
            if (delivered) {
                finished.release();
            }
        }

        @Override
        public void consumeMessage(String value) throws InterruptedException {
            delivered = true;
            taken.add(value);
            mayFinish.acquire();
        }

        /** Curator only logs a deletion that has failed. The sync returns after the news of a lost connection. */
        void done() throws Exception {
            mayFinish.release();
            finished.acquire();
            sync();
        }

        @Override
        public byte[] serialize(String value) {
            return bytes(value);
        }

        @Override
        public String deserialize(byte[] value) {
            return text(value);
        }

        long addToCounter() throws Exception {
            DistributedAtomicLong counter = new DistributedAtomicLong(client, path, new RetryNTimes(0, 0));
            while (true) {
                AtomicValue<Long> result = counter.increment();
                if (result.succeeded()) {
                    return result.postValue();
                }
            }
        }

        long addToConfig() throws Exception {
            if (config == null) {
                config = new SharedValue(client, path, bytes(0));
                config.start();
            }
            while (true) {
                VersionedValue<byte[]> old = config.getVersionedValue();
                long next = Long.parseLong(text(old.getValue()).trim()) + 1;
                if (config.trySetValue(old, bytes(next))) {
                    return next;
                }
            }
        }

        boolean sees(String value, boolean wanted) throws Exception {
            if (observer == null) {
                observer = new GroupMember(client, path, "observer-" + zooKeeper().getSessionId(), bytes("observer"));
                observer.start();
            }
            Callable<Boolean> there = () -> observer.getCurrentMembers().values().stream().anyMatch(v -> text(v).equals(value));
            for (int i = 0; i < 100 && there.call() != wanted; i++) {
                Thread.sleep(2);
            }
            return there.call();
        }

        /** Makes the next read see all writes that were acknowledged before. */
        void sync() throws Exception {
            BlockingQueue<Integer> code = new LinkedBlockingQueue<>();
            zooKeeper().sync("/", (result, unused, context) -> code.add(result), null);
            require(code.take() == 0, "sync failed");
        }

        ZooKeeper zooKeeper() throws Exception {
            return client.getZookeeperClient().getZooKeeper();
        }

        static void require(boolean condition, String problem) {
            if (!condition) {
                throw new IllegalStateException(problem);
            }
        }
    }
}
