// Package authn turns Kafka's ssl.* and sasl.* settings and its JAAS configuration into working security: a
// Node for a server's listeners and its links to other nodes, and a Client for a tool.
//
// It fails closed. A setting that would weaken security if it were ignored, such as a custom Java class, is
// an error that names the key. Apache's own class names select the equivalent code here.
package authn
