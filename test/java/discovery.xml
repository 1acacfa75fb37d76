<project xmlns="http://maven.apache.org/POM/4.0.0">
  <!-- Curator's service discovery, which test/registry runs beside the package registry. -->
  <modelVersion>4.0.0</modelVersion>
  <groupId>okapi</groupId>
  <artifactId>discovery-libraries</artifactId>
  <version>1</version>
  <dependencies>
    <dependency><groupId>org.apache.curator</groupId><artifactId>curator-x-discovery</artifactId><version>5.9.0</version></dependency>
    <dependency><groupId>org.apache.zookeeper</groupId><artifactId>zookeeper</artifactId><version>3.9.5</version></dependency>
  </dependencies>
</project>
