package org.acme;

import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.retry.RetryForever;
import org.apache.curator.x.discovery.ServiceDiscovery;
import org.apache.curator.x.discovery.ServiceDiscoveryBuilder;
import org.apache.curator.x.discovery.ServiceInstance;
import org.apache.curator.x.discovery.ServiceProvider;
import org.apache.curator.x.discovery.ServiceType;

/** CuratorProvider registers the service stock, and prints the instances of web. The argument is the ZooKeeper. */
public class CuratorProvider {
    public static void main(String[] args) throws Exception {
        CuratorFramework client = CuratorFrameworkFactory.newClient(args[0], new RetryForever(100));
        client.start();
        ServiceInstance<Void> self = new ServiceInstance<>("stock", "s1", "192.0.2.30", 7000, null, null, System.currentTimeMillis(),
                ServiceType.DYNAMIC, null);
        ServiceDiscovery<Void> discovery = ServiceDiscoveryBuilder.builder(Void.class).client(client).basePath("/services").thisInstance(self).build();
        discovery.start();
        ServiceProvider<Void> web = discovery.serviceProviderBuilder().serviceName("web").build();
        web.start();
        while (true) {
            System.out.println("web: " + web.getAllInstances().stream().map(i -> i.getAddress() + ":" + i.getPort()).sorted().toList());
            Thread.sleep(200);
        }
    }
}
