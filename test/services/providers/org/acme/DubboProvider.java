package org.acme;

import org.apache.dubbo.config.ApplicationConfig;
import org.apache.dubbo.config.ProtocolConfig;
import org.apache.dubbo.config.RegistryConfig;
import org.apache.dubbo.config.ServiceConfig;
import org.apache.dubbo.config.bootstrap.DubboBootstrap;

/** DubboProvider registers by interface and by application. The arguments are the registry's URL and its own port. */
public class DubboProvider {
    public static void main(String[] args) {
        ApplicationConfig application = new ApplicationConfig("pay");
        application.setQosEnable(false);
        RegistryConfig registry = new RegistryConfig(args[0]);
        registry.setTimeout(120_000);
        ServiceConfig<Pay> service = new ServiceConfig<>();
        service.setInterface(Pay.class);
        service.setRef(order -> "paid " + order);
        service.setVersion("1.0");
        service.setWeight(200);
        DubboBootstrap.getInstance().application(application).registry(registry)
                .protocol(new ProtocolConfig("dubbo", Integer.parseInt(args[1]))).service(service).start().await();
    }
}
