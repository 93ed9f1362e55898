<project>
  <modelVersion>4.0.0</modelVersion>
  <groupId>kalda.compat</groupId>
  <artifactId>avro-confluent</artifactId>
  <version>1</version>
  <dependencies>
    <!-- Confluent does not publish to Maven Central. This jar holds its client 7.5.3 and Avro 1.11.4, shaded. -->
    <dependency>
      <groupId>org.apache.flink</groupId>
      <artifactId>flink-sql-avro-confluent-registry</artifactId>
      <version>2.3.0</version>
      <exclusions>
        <exclusion>
          <groupId>*</groupId>
          <artifactId>*</artifactId>
        </exclusion>
      </exclusions>
    </dependency>
    <!-- The release that Kalda's parser follows. 1.12.2 refuses {"type": "NAME"} for a named type, which Kalda accepts. -->
    <dependency>
      <groupId>org.apache.avro</groupId>
      <artifactId>avro</artifactId>
      <version>1.12.1</version>
    </dependency>
  </dependencies>
</project>
