package manifest

import "go.yaml.in/yaml/v3"

// isKubernetesResource reports whether a document has the key apiVersion or kind.
func isKubernetesResource(root *yaml.Node) bool {
	for i := 0; root.Kind == yaml.MappingNode && i < len(root.Content); i += 2 {
		if key := root.Content[i].Value; key == "apiVersion" || key == "kind" {
			return true
		}
	}
	return false
}

// readResource reads a resource of Kubernetes. A reader of some kind of resource appends its entries to
// r.state, with settings that have passed through SettingValue.
func (r *reader) readResource(root *yaml.Node) {
	r.failf(root, "this is a resource of Kubernetes; expected a document with the keys topics and users")
}
