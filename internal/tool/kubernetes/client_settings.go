package kubernetes

import (
	"strings"

	"github.com/kalda/kalda/internal/config/schema"
)

// Hooks and probes connect with the nodes' certificate, and must accept whatever the nodes accept of each
// other. Otherwise they would refuse every upgrade of a cluster that works.

// clientSettings returns the settings with which a tool in the pod connects to the inter-broker listener.
func clientSettings(server map[string]string) map[string]string {
	client := map[string]string{}
	for _, prefix := range []string{"", "listener.name.internal."} { // The listener's own value wins.
		for name, value := range server {
			key, found := strings.CutPrefix(name, prefix)
			if found && isClientTLSKey(key) {
				client[key], _ = schema.Providers(server).ResolveSecret(value) // The server reports a wrong reference.
			}
		}
	}
	if client["ssl.keystore.location"] != "" {
		client["security.protocol"] = "SSL"
	}
	return client
}

func isClientTLSKey(key string) bool {
	switch key {
	case "ssl.key.password", "ssl.endpoint.identification.algorithm",
		"ssl.protocol", "ssl.enabled.protocols", "ssl.cipher.suites":
		return true
	}
	return strings.HasPrefix(key, "ssl.keystore.") || strings.HasPrefix(key, "ssl.truststore.")
}

// ensembleClientSettings returns the settings with which a tool connects to ZooKeeper's secure client port.
func ensembleClientSettings(server map[string]string) map[string]string {
	client := map[string]string{"zookeeper.client.secure": "true"}
	for key, value := range server {
		if strings.HasPrefix(key, "ssl.") {
			client["zookeeper."+key] = value
		}
	}
	// The tool uses the names in the server lines, as the servers do between themselves.
	client["zookeeper.ssl.hostnameVerification"] = server["ssl.quorum.hostnameVerification"]
	return client
}
