//go:build long

package tool

import "testing"

func TestJSON_StreamsAndShareGroups(t *testing.T) {
	b := " -b " + newStreamsCluster(t).address
	expectOutput(t, "share-groups --group s --reset-offsets --topic in --to-offset 2 --execute"+b, "", "NEW-OFFSET")
	expectJSON(t, "share-groups --describe --group s"+b, `"offset":2,"partition":0,"topic":"in"`)
	expectJSON(t, "streams-groups --describe --group live"+b, `"tasks":{"active":{".*"member":"[^}]*"offset":3`)
	expectJSON(t, "streams-groups --describe --group idle"+b, `"members":\[\].*"offset":3`)
	expectJSON(t, "lag s idle --topic in"+b, `"group":"idle","lag":\d.*"group":"s","lag":\d`)
}
