<?xml version="1.0" encoding="UTF-8"?>
<!--
  Copies a Cassandra server and its libraries from Maven Central, for the subject `cassandra`:

    mvn -f workloads/subjects/cassandra-jars.xml -Dcassandra.home=$HOME/cassandra -Dcassandra.version=5.0.9
-->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>hearsay</groupId>
  <artifactId>cassandra-jars</artifactId>
  <version>1</version>
  <packaging>pom</packaging>

  <properties>
    <cassandra.version>5.0.9</cassandra.version>
    <cassandra.home>${user.home}/cassandra</cassandra.home>
    <outputDirectory>${cassandra.home}/lib</outputDirectory>
    <includeScope>runtime</includeScope>
  </properties>

  <!-- The parent has the versions of the libraries with which Cassandra was released. -->
  <dependencyManagement>
    <dependencies>
      <dependency>
        <groupId>org.apache.cassandra</groupId>
        <artifactId>cassandra-parent</artifactId>
        <version>${cassandra.version}</version>
        <type>pom</type>
        <scope>import</scope>
      </dependency>
    </dependencies>
  </dependencyManagement>

  <dependencies>
    <dependency>
      <groupId>org.apache.cassandra</groupId>
      <artifactId>cassandra-all</artifactId>
      <version>${cassandra.version}</version>
    </dependency>
  </dependencies>

  <build>
    <defaultGoal>dependency:copy-dependencies</defaultGoal>
  </build>
</project>
