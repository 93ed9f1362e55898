package migrate

const (
	zooKeeperFile = "/server.properties"
	kraftFile     = "/server.kraft.properties"
	quorum        = "1@node1:9093,2@node2:9093,3@node3:9093"
)
