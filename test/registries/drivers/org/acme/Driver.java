package org.acme;

import static java.nio.charset.StandardCharsets.UTF_8;

import com.alibaba.nacos.api.NacosFactory;
import com.alibaba.nacos.api.config.ConfigService;
import com.alibaba.nacos.api.config.listener.AbstractListener;
import com.alibaba.nacos.api.exception.NacosException;
import com.alibaba.nacos.api.naming.NamingService;
import com.alibaba.nacos.api.naming.listener.NamingEvent;
import com.alibaba.nacos.api.naming.pojo.Instance;
import java.util.List;
import java.util.Locale;
import java.util.Objects;
import java.util.Properties;
import java.util.Scanner;

/** Driver lets test/registries use the Java client of Nacos. driver_test.go describes its input and output. */
public class Driver {
    private Properties settings;
    private String group;
    private NamingService naming;
    private ConfigService config;

    public static void main(String[] unused) {
        Driver driver = new Driver();
        for (Scanner lines = new Scanner(System.in, UTF_8); lines.hasNextLine(); ) {
            List<String> fields = List.of(lines.nextLine().split("\t", -1));
            try {
                report("result", driver.run(fields.get(0), fields.get(1), fields.subList(2, fields.size())));
            } catch (Exception | LinkageError e) {
                report("result", "error " + e);
            }
        }
        System.exit(0);
    }

    /** Writes once, so that the client's log cannot split the line. */
    private static void report(String topic, Object value) {
        System.out.writeBytes(("@" + topic + "\t" + Objects.toString(value, "") + "\n").getBytes(UTF_8));
        System.out.flush();
    }

    private Object run(String command, String name, List<String> args) throws NacosException {
        switch (command) {
            case "connect" -> connect(name, args);
            case "register" -> naming().registerInstance(name, group, parse(args.get(0)));
            case "deregister" -> naming().deregisterInstance(name, group, parse(args.get(0)));
            case "batch" -> naming().batchRegisterInstance(name, group, args.stream().map(Driver::parse).toList());
            case "subscribe" -> naming().subscribe(name, group, event -> report(name, format(((NamingEvent) event).getInstances())));
            case "listen" -> config().addListener(name, group, new AbstractListener() {
                @Override
                public void receiveConfigInfo(String content) {
                    report(name, content);
                }
            });
            default -> {
                return call(command, name, args);
            }
        }
        return true;
    }

    private Object call(String command, String name, List<String> args) throws NacosException {
        return switch (command) {
            case "list" -> format(naming().getAllInstances(name, group, false));
            case "services" -> String.join("\t", naming().getServicesOfServer(1, 100, group).getData());
            case "get" -> config().getConfig(name, group, 60_000);
            case "publish" -> config().publishConfig(name, group, args.get(0));
            case "cas" -> config().publishConfigCas(name, group, args.get(0), args.get(1));
            case "remove" -> config().removeConfig(name, group);
            default -> throw new IllegalArgumentException(command);
        };
    }

    private void connect(String servers, List<String> args) {
        settings = new Properties();
        settings.put("serverAddr", servers);
        settings.put("username", args.get(0));
        settings.put("password", args.get(1));
        settings.put("namespace", args.get(2));
        group = args.get(3);
        naming = null;
        config = null;
    }

    private NamingService naming() throws NacosException {
        return naming != null ? naming : (naming = NacosFactory.createNamingService((Properties) settings.clone()));
    }

    private ConfigService config() throws NacosException {
        return config != null ? config : (config = NacosFactory.createConfigService((Properties) settings.clone()));
    }

    private static Instance parse(String text) {
        String[] fields = text.split("[ =]");
        Instance in = new Instance();
        in.setIp(fields[0]);
        in.setPort(Integer.parseInt(fields[1]));
        in.setWeight(Double.parseDouble(fields[2]));
        in.setClusterName(fields[3]);
        in.setHealthy(Boolean.parseBoolean(fields[4]));
        in.setEnabled(Boolean.parseBoolean(fields[5]));
        in.setEphemeral(Boolean.parseBoolean(fields[6]));
        in.addMetadata(fields[7], fields[8]);
        return in;
    }

    private static String format(List<Instance> instances) {
        return String.join("\t", instances.stream().map(Driver::formatOne).toList());
    }

    private static String formatOne(Instance in) {
        StringBuilder text = new StringBuilder(String.format(Locale.ROOT, "%s %d %.3f %s %b %b %b",
                in.getIp(), in.getPort(), in.getWeight(), in.getClusterName(), in.isHealthy(), in.isEnabled(), in.isEphemeral()));
        in.getMetadata().forEach((key, value) -> text.append(" " + key + "=" + value));
        return text.toString();
    }
}
