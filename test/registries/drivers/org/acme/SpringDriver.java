package org.acme;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.util.Scanner;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.actuate.health.Health;
import org.springframework.boot.actuate.health.HealthIndicator;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.cloud.client.discovery.DiscoveryClient;
import org.springframework.cloud.client.loadbalancer.LoadBalanced;
import org.springframework.cloud.client.serviceregistry.Registration;
import org.springframework.cloud.client.serviceregistry.ServiceRegistry;
import org.springframework.context.ApplicationContext;
import org.springframework.context.annotation.Bean;
import org.springframework.web.bind.annotation.GetMapping;
import org.springframework.web.bind.annotation.RestController;
import org.springframework.web.client.RestTemplate;

/** SpringDriver is a web application for any registry of Spring Cloud. matrix_clients_test.go describes its commands. */
@SpringBootApplication
@RestController
public class SpringDriver implements HealthIndicator {
    private static volatile String health = "UP";

    public static void main(String[] args) {
        ApplicationContext context = SpringApplication.run(SpringDriver.class, args);
        for (Scanner lines = new Scanner(System.in, UTF_8); lines.hasNextLine(); ) {
            String[] fields = lines.nextLine().split("\t");
            String result;
            try {
                result = run(context, fields[0], fields[1]);
            } catch (RuntimeException e) {
                result = "error " + e;
            }
            System.out.writeBytes(("@result\t" + result + "\n").getBytes(UTF_8));
            System.out.flush();
        }
    }

    @SuppressWarnings("unchecked")
    private static String run(ApplicationContext context, String command, String argument) {
        switch (command) {
            case "list" -> {
                var instances = context.getBean(DiscoveryClient.class).getInstances(argument);
                return String.join("\t", instances.stream().map(in -> in.getHost() + " " + in.getPort()).toList());
            }
            case "call" -> {
                return context.getBean(RestTemplate.class).getForObject("http://" + argument + "/library", String.class);
            }
            case "status" -> context.getBean(ServiceRegistry.class).setStatus(context.getBean(Registration.class), argument);
            case "health" -> health = argument;
            default -> throw new IllegalArgumentException(command);
        }
        return "true";
    }

    @Bean
    @LoadBalanced
    RestTemplate client() {
        return new RestTemplate();
    }

    @GetMapping("/library")
    String library() {
        return System.getProperty("library");
    }

    @Override
    public Health health() {
        return Health.status(health).build();
    }
}
