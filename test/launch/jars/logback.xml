<project>
  <modelVersion>4.0.0</modelVersion>
  <groupId>kalda.compat</groupId>
  <artifactId>logback</artifactId>
  <version>1</version>
  <dependencies>
    <!-- The release in the download of ZooKeeper 3.9.5, whose start scripts the tests run. -->
    <dependency>
      <groupId>ch.qos.logback</groupId>
      <artifactId>logback-classic</artifactId>
      <version>1.3.15</version>
    </dependency>
  </dependencies>
</project>
