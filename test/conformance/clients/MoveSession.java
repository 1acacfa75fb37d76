import org.apache.zookeeper.CreateMode;
import org.apache.zookeeper.KeeperException;
import org.apache.zookeeper.ZooDefs;
import org.apache.zookeeper.ZooKeeper;

/** Creates the ephemeral znode /moved at the first address, and sets it at the second one. It leaves its session open. */
public class MoveSession {
    public static void main(String[] addresses) throws Exception {
        ZooKeeper client = new ZooKeeper(addresses[0], 40_000, event -> {});
        client.create("/moved", null, ZooDefs.Ids.OPEN_ACL_UNSAFE, CreateMode.EPHEMERAL);
        client.updateServerList(addresses[1]);
        for (;;) {
            try {
                client.setData("/moved", "arrived".getBytes(), -1);
                break;
            } catch (KeeperException.ConnectionLossException e) {
                // The move closes the first connection.
            }
        }
        Thread.sleep(Long.MAX_VALUE);
    }
}
