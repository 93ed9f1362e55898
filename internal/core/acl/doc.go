// Package acl decides what a Kafka principal may do, with the semantics of Apache's StandardAuthorizer.
//
// A Binding allows or denies one operation on a pattern of resources to a principal at a host. An Index holds
// a cluster's bindings, and a Policy decides a request from them:
//
//  1. A super user may do anything.
//  2. The bindings that count are those for the resource's name, for the wildcard, and for each prefix of the
//     name.
//  3. If one of them denies the request, it is denied. Otherwise, if one allows it, it is allowed.
//  4. If there are none, for any principal, allow.everyone.if.no.acl.found decides. Otherwise it is denied.
//
// A decision takes time logarithmic in the number of bindings and allocates nothing.
package acl
