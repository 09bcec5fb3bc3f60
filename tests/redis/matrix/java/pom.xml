<?xml version="1.0" encoding="UTF-8"?>
<!-- SPDX-License-Identifier: MPL-2.0 -->
<!-- One library and its dependencies. ../install.sh sets the three properties. -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>zgrid</groupId>
  <artifactId>redis-matrix</artifactId>
  <version>1</version>
  <dependencies>
    <dependency>
      <groupId>${library.group}</groupId>
      <artifactId>${library.artifact}</artifactId>
      <version>${library.version}</version>
    </dependency>
  </dependencies>
</project>
