<project xmlns="http://maven.apache.org/POM/4.0.0">
  <!-- An old ZooKeeper server that okapi follows. See pom.xml. -->
  <modelVersion>4.0.0</modelVersion>
  <groupId>okapi</groupId>
  <artifactId>test-zookeeper-3.4</artifactId>
  <version>1</version>
  <dependencies>
    <dependency><groupId>org.apache.zookeeper</groupId><artifactId>zookeeper</artifactId><version>3.4.14</version></dependency>
  </dependencies>
</project>
