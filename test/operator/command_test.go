package operator

import "testing"

func TestOtherCommandsAreRefused(t *testing.T) {
	addNode := Printed("init", "Add a node", "--add")
	for _, c := range []Command{
		{page: "init", section: "Add a node", pattern: "--renew"},
		{page: "init", section: "No such section", pattern: "--add"},
		{page: "init", section: "Replace the authorities", pattern: "kalda"},
		addNode.With("--undocumented"),
		addNode.With("--voter --undocumented"),
		addNode.Naming("kafka9", "kafka5"),
		addNode.Naming("kafka4", "kafka4 --undocumented"),
		addNode.Naming("--add", "add"),
	} {
		if text, err := c.Text(); err == nil {
			t.Errorf("accepted: %s", text)
		}
	}
}
