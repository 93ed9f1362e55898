// Package parsers compares how Kalda and Java read what controls access: configuration keys in many spellings, JAAS
// text, and the rules that map certificates and Kerberos principals to users. The test generates the inputs from a
// seed, and Apache's and the JDK's own classes read all of them in one JVM. Its suite is security-parsers of
// test/run: 10,000 inputs of each kind, or with -short 1,000 and a sample of the spellings.
package parsers
