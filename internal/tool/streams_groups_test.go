package tool

import "testing"

func TestStreamsApplicationReset_WorksWithoutStreamsGroups(t *testing.T) {
	t.Parallel()
	node := startNode(t, "127.0.0.1:0", "group.coordinator.rebalance.protocols=classic,consumer")
	server := " --bootstrap-server " + node.Addr("PLAINTEXT").String()
	expectOutput(t, "topics --create --topic app-s-changelog"+server, "", "Created")
	expectOutput(t, "streams-application-reset --application-id app"+server, "", `app-s-changelog\].Done`)
}
