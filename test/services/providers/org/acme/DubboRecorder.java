package org.acme;

import java.net.URLEncoder;
import java.util.List;
import java.util.Map;
import java.util.TreeSet;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.retry.RetryOneTime;
import org.apache.dubbo.config.*;
import org.apache.dubbo.config.bootstrap.DubboBootstrap;
import org.apache.dubbo.rpc.RpcContext;

/**
 * DubboRecorder makes the Dubbo entries of internal/admin/services/testdata/recorded.txt. For each rule, it exports a
 * version of Pay at two addresses, and prints the ports that a consumer calls. Then it waits, so that you can copy the znodes.
 *
 * <p>The arguments are the ZooKeeper and the registry's group. Run it in a network namespace that has 192.0.2.1 and
 * 192.0.2.2. For Dubbo 2.6, replace org.apache.dubbo with com.alibaba.dubbo, and remove the lines with the bootstrap.
 */
public class DubboRecorder {
    static final ApplicationConfig application = new ApplicationConfig("pay");
    static final RegistryConfig registry = new RegistryConfig();
    static final List<ProtocolConfig> protocols = List.of(protocol(1), protocol(2));
    static CuratorFramework zk;

    public static void main(String[] args) throws Exception {
        application.setQosEnable(false);
        registry.setAddress("zookeeper://" + args[0]);
        registry.setGroup(args[1]);
        registry.setTimeout(120_000);
        registry.setParameters(new java.util.HashMap<>(Map.of("blockUntilConnectedWait", "120")));
        zk = CuratorFrameworkFactory.newClient(args[0], new RetryOneTime(1000));
        zk.start();
        DubboBootstrap.getInstance().application(application).registry(registry).initialize();

        String first = "://192.0.2.1:20881/org.acme.Pay?", all = "://0.0.0.0/org.acme.Pay?";
        urlRule("configurators", "override" + first + "version=disabled&disabled=true");
        urlRule("configurators", "override" + first + "version=weight&weight=0");
        urlRule("configurators", "override" + first + "version=ignored&disabled=true&enabled=false");
        urlRule("configurators", "override" + first + "disabled=true");
        urlRule("configurators", "override://192.0.2.9/org.acme.Pay?version=ignored&disabled=true");
        urlRule("configurators", "override" + all + "version=order&disabled=true");
        urlRule("configurators", "override" + first + "version=order&disabled=false");
        urlRule("configurators", "absent" + first + "version=absent&disabled=true");
        urlRule("routers", "route" + all + "version=route&router=condition&rule=" + URLEncoder.encode("=> host != 192.0.2.1", "UTF-8"));
        urlRule("routers", "route" + all + "version=ignored&router=condition&rule=" + URLEncoder.encode("=> host != 192.*", "UTF-8"));
        for (String version : List.of("disabled", "weight", "ignored", "order", "absent", "route")) {
            call(version);
        }
        if (ServiceConfig.class.getName().startsWith("org.")) {
            yamlRule("provider", "configurators", "configs: [{side: provider, addresses: ['192.0.2.1:20881'], parameters: {disabled: true}}]");
            yamlRule("consumer", "configurators", "configs: [{side: consumer, providerAddresses: ['192.0.2.1:20881'], parameters: {weight: 0}}]");
            yamlRule("condition", "condition-router", "conditions: ['=> address != *:20881']");
        }
        DubboBootstrap.getInstance().start();
        System.out.println("READY");
        Thread.currentThread().join();
    }

    static ProtocolConfig protocol(int n) {
        ProtocolConfig protocol = new ProtocolConfig("dubbo", 20880 + n);
        protocol.setId("p" + n);
        protocol.setHost("192.0.2." + n);
        protocol.setThreads(4);
        return protocol;
    }

    static void urlRule(String category, String url) throws Exception {
        String name = URLEncoder.encode(url + "&category=" + category, "UTF-8");
        zk.create().creatingParentsIfNeeded().forPath("/" + registry.getGroup() + "/org.acme.Pay/" + category + "/" + name, new byte[0]);
    }

    static void yamlRule(String version, String kind, String body) throws Exception {
        String key = "org.acme.Pay:" + version, text = "configVersion: v2.7\nscope: service\nenabled: true\nkey: " + key + "\n" + body;
        zk.create().creatingParentsIfNeeded().forPath("/" + registry.getGroup() + "/config/dubbo/" + key + ":." + kind, text.getBytes());
        call(version);
    }

    static void call(String version) {
        ProviderConfig defaults = new ProviderConfig();
        defaults.setVersion(version);
        defaults.setWeight(50);
        defaults.setDefault(false);
        ServiceConfig<Pay> service = new ServiceConfig<>();
        service.setApplication(application);
        service.setRegistry(registry);
        service.setProtocols(protocols);
        service.setProvider(defaults);
        service.setInterface(Pay.class);
        if (!version.equals("weight")) { // This one shows how a provider's default is registered.
            service.setVersion(version);
        }
        service.setRef(order -> "" + RpcContext.getContext().getLocalPort());
        service.export();

        ReferenceConfig<Pay> reference = new ReferenceConfig<>();
        reference.setApplication(application);
        reference.setRegistry(registry);
        reference.setInterface(Pay.class);
        reference.setVersion(version);
        reference.setScope("remote");
        reference.setTimeout(60_000);
        TreeSet<String> ports = new TreeSet<>();
        for (int i = 0; i < 30; i++) {
            ports.add(reference.get().pay(""));
        }
        System.out.println("CALLED " + version + " " + ports);
    }
}
