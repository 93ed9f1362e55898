//go:build long

package registry

import "strings"

// RouteNames returns each route as "METHOD PATH".
func RouteNames() (names []string) {
	for _, r := range routes() {
		names = append(names, r.method+" /"+strings.Join(r.path, "/"))
	}
	return names
}
