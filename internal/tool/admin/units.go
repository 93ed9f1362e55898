package admin

import (
	"cmp"
	"strconv"
	"strings"

	"github.com/kalda/kalda/internal/config"
	"github.com/kalda/kalda/internal/tool/opt"
)

// maxMonths is the largest number for which a retention such as 6m may have been meant in months.
const maxMonths = 24

// convertUnits replaces values such as 7d and 10GiB with the numbers that brokers take. It leaves unknown
// keys alone, which may belong to a plugin.
func convertUnits(settings []setting) error {
	for i, s := range settings {
		known := cmp.Or(config.TopicKey(s.key), config.BrokerKey(s.key), config.GroupKey(s.key),
			config.ClientMetricsKey(s.key))
		if known == nil && !strings.HasSuffix(s.key, "rate") {
			continue
		}
		if strings.HasSuffix(s.key, "retention.ms") && mayMeanMonths(s.value) {
			return opt.Errorf("%s=%s could mean minutes or months. Write %[2]sin, or days as in 180d.", s.key, s.value)
		}
		settings[i].value = opt.SettingValue(s.key, s.value)
	}
	return nil
}

func mayMeanMonths(value string) bool {
	number, hasUnit := strings.CutSuffix(value, "m")
	n, err := strconv.ParseFloat(strings.TrimSpace(number), 64)
	return hasUnit && err == nil && n <= maxMonths
}
