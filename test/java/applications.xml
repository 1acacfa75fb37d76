<project xmlns="http://maven.apache.org/POM/4.0.0">
  <!-- Kafka in ZooKeeper mode and Curator, whose trees test/conformance removes and brings back. -->
  <modelVersion>4.0.0</modelVersion>
  <groupId>okapi</groupId>
  <artifactId>application-libraries</artifactId>
  <version>1</version>
  <dependencies>
    <dependency><groupId>org.apache.curator</groupId><artifactId>curator-recipes</artifactId><version>5.9.0</version></dependency>
    <dependency><groupId>org.apache.zookeeper</groupId><artifactId>zookeeper</artifactId><version>3.9.5</version></dependency>
    <dependency><groupId>org.apache.kafka</groupId><artifactId>kafka_2.13</artifactId><version>3.9.1</version></dependency>
  </dependencies>
</project>
