// Package zkdiff sends the same random requests to two ZooKeeper servers, and finds the first reply that
// differs. Both servers must be new, because zxids are compared too.
//
// What must differ is normalized first: times, session ids, and the order of names, which in Java comes from
// a hash table. It leaves out the few requests that no client library sends and that Kalda rejects on
// purpose: a container without its flag, and the requests between servers.
package zkdiff
