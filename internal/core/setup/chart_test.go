package setup

import "testing"

func TestInitHasEverySettingThatTheChartTakes(t *testing.T) {
	for group, settings := range ChartSettings() {
		for key, value := range settings {
			if value == "" {
				t.Errorf("%s: init does not set %s", group, key)
			}
		}
	}
}
