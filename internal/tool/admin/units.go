package admin

import (
	"cmp"
	"strings"

	"github.com/kalda/kalda/internal/config"
	"github.com/kalda/kalda/internal/tool/opt"
)

// convertUnits replaces values such as 7d and 10GiB with the numbers that brokers take. It leaves unknown
// keys alone, which may belong to a plugin.
func convertUnits(settings []setting) error {
	for i, s := range settings {
		known := cmp.Or(config.TopicKey(s.key), config.BrokerKey(s.key), config.GroupKey(s.key),
			config.ClientMetricsKey(s.key))
		if known == nil && !strings.HasSuffix(s.key, "rate") {
			continue
		}
		if strings.HasSuffix(s.key, "retention.ms") && opt.MayMeanMonths(s.value) {
			return opt.Errorf("%s=%s could mean minutes or months. Write %[2]sin, or days as in 180d.", s.key, s.value)
		}
		settings[i].value = opt.SettingValue(s.key, s.value)
	}
	return nil
}
