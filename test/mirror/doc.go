// Package mirror tests a move from Apache Kafka to Kalda with kalda mirror, under load and with kills.
// test/run mirror runs it.
//
// The consumers in Java and Python take a comma-separated list of topics, and then settings as key=value.
// They print "record TOPIC-PARTITION OFFSET VALUE" for each record. Once their folder has a file named stop,
// they commit and exit.
package mirror
