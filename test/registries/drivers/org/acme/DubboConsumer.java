package org.acme;

import org.apache.dubbo.config.ApplicationConfig;
import org.apache.dubbo.config.ReferenceConfig;
import org.apache.dubbo.config.RegistryConfig;
import org.apache.dubbo.config.bootstrap.DubboBootstrap;

/** DubboConsumer calls DubboProvider once, and prints the result. The argument is the registry's URL. */
public class DubboConsumer {
    public static void main(String[] args) {
        ApplicationConfig application = new ApplicationConfig("shop");
        application.setQosEnable(false);
        ReferenceConfig<Pay> reference = new ReferenceConfig<>();
        reference.setInterface(Pay.class);
        reference.setVersion("1.0");
        reference.setTimeout(120_000);
        DubboBootstrap dubbo = DubboBootstrap.getInstance().application(application).registry(new RegistryConfig(args[0]));
        dubbo.reference(reference).start();
        System.out.println(reference.get().pay("order 7"));
        dubbo.await();
    }
}
