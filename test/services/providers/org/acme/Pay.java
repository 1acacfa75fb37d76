package org.acme;

/** Pay is the interface that the Dubbo provider exports. */
public interface Pay {
    String pay(String order);
}
