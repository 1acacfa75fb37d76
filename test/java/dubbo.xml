<project xmlns="http://maven.apache.org/POM/4.0.0">
  <!-- Dubbo with its registry for ZooKeeper, which is Curator's discovery. -->
  <modelVersion>4.0.0</modelVersion>
  <groupId>okapi</groupId>
  <artifactId>dubbo-libraries</artifactId>
  <version>1</version>
  <dependencies>
    <dependency><groupId>org.apache.dubbo</groupId><artifactId>dubbo</artifactId><version>3.3.6</version></dependency>
    <dependency><groupId>org.apache.dubbo</groupId><artifactId>dubbo-zookeeper-curator5-spring-boot-starter</artifactId><version>3.3.6</version></dependency>
  </dependencies>
</project>
