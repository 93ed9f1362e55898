// Package acl compares Kalda's authorization with Apache Kafka's. It has only tests.
//
// testdata/requests.txt holds requests for every API, and each is sent as every user in users_test.go.
// testdata/apache.txt holds Apache 4.4.0's answers. A long test holds Kalda to them, and test/run acl checks
// them against a live Apache node as well. To record them again:
//
//	go test -tags processes ./test/security/acl -run Apache -update
package acl
