// Package zkbroker makes a broker a member of a cluster in ZooKeeper mode. It drives core/zkview.
//
// A Member keeps a ZooKeeper session and the broker's registration, and shares each session with the
// controller of this process. It applies the active controller's requests, whether that controller is Apache
// Kafka's, another Kalda node's or its own. It follows the notifications about settings, and writes settings,
// automatically created topics and producer id blocks to ZooKeeper itself, as Apache's brokers do.
//
// Nothing on the data path waits for ZooKeeper: without a session, replicas keep their roles.
package zkbroker
