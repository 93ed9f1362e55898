// Package zkclient is the ZooKeeper client of the tools, of package recipes and of brokers in ZooKeeper mode.
//
// A Session connects to one server of a list and keeps the session alive. When the connection breaks, it
// moves to the next server and restores its credentials and watches there. It ends when a server reports
// that it has expired, when authentication fails, or when it is closed; the caller may then open a new one.
//
// Requests execute in the order in which they were submitted. A request that is unanswered when its
// connection breaks fails with ConnectionLoss and may or may not have been applied. The client never
// retries: only the caller knows whether a write can be repeated. A request submitted while disconnected
// waits for the next connection attempt and fails if that does. Before the session's first connection, it
// fails only once every server has been tried.
package zkclient
