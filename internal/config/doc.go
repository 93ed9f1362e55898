// Package config loads and validates the configuration of a Kafka node: server.properties, and the dynamic
// configs of brokers, topics, groups and client metrics subscriptions.
//
// The key tables in keys_*.go list every key with its type, default, range, update mode, status and
// description. The same tables answer DescribeConfigs, validate files and altered values, and generate
// docs/reference/configuration.md, so these cannot disagree. Code reads a value by passing a key that package
// setting declares to a getter of Scope.
//
// A Server is one node's static configuration, and is immutable after Load. The values that can change at run
// time are stored in the cluster's metadata, and are passed in as a Dynamic. The first of these that is set
// applies:
//
//  1. the topic's or group's own value
//  2. this broker's dynamic value
//  3. the cluster-wide dynamic default
//  4. server.properties
//  5. the built-in default
package config
