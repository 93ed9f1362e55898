<project>
  <modelVersion>4.0.0</modelVersion>
  <groupId>kalda.compat</groupId>
  <artifactId>avro</artifactId>
  <version>1</version>
  <dependencies>
    <!-- The release that Kalda's parser follows. 1.12.2 refuses {"type": "NAME"} for a named type, which Kalda accepts. -->
    <dependency>
      <groupId>org.apache.avro</groupId>
      <artifactId>avro</artifactId>
      <version>1.12.1</version>
    </dependency>
  </dependencies>
</project>
