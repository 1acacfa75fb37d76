<project xmlns="http://maven.apache.org/POM/4.0.0">
  <!-- JUnit and ZooKeeper's client, for the example in docs/testing.md. -->
  <modelVersion>4.0.0</modelVersion>
  <groupId>okapi</groupId>
  <artifactId>junit-libraries</artifactId>
  <version>1</version>
  <dependencies>
    <dependency><groupId>org.junit.platform</groupId><artifactId>junit-platform-console-standalone</artifactId><version>1.14.2</version></dependency>
    <dependency><groupId>org.apache.zookeeper</groupId><artifactId>zookeeper</artifactId><version>3.9.5</version></dependency>
  </dependencies>
</project>
