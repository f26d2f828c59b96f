<!-- Debezium's connector for PostgreSQL, and an Avro converter. That of Apicurio 2 sends the schema's id in a header. -->
<project>
  <modelVersion>4.0.0</modelVersion>
  <groupId>strandline</groupId>
  <artifactId>debezium</artifactId>
  <version>1</version>
  <dependencies>
    <dependency>
      <groupId>io.debezium</groupId><artifactId>debezium-connector-postgres</artifactId><version>3.8.0.Final</version>
    </dependency>
    <dependency>
      <groupId>io.apicurio</groupId><artifactId>apicurio-registry-utils-converter</artifactId><version>2.6.13.Final</version>
    </dependency>
  </dependencies>
</project>
