package org.acme;

import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;

/** SpringProvider is an empty web application. Spring Cloud registers it. The arguments are its properties. */
@SpringBootApplication
public class SpringProvider {
    public static void main(String[] args) {
        SpringApplication.run(SpringProvider.class, args);
    }
}
