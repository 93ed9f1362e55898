package logconfig

import (
	"strings"
	"testing"
)

func TestRotationLimits(t *testing.T) {
	for name, text := range map[string]string{
		"log4j.properties": "n=20\nlog4j.appender.f.MaxFileSize=512MB\nlog4j.appender.f.MaxBackupIndex=${n}\n" +
			samples["log4j.properties"],
		"log4j2.properties": "appender.x.policies.s.size=0.5 GB\nappender.x.strategy.max=20\n" +
			samples["log4j2.properties"],
		"log4j2.yaml": strings.Replace(samples["log4j2.yaml"], "name: f,",
			"name: f, Policies: {SizeBasedTriggeringPolicy: {size: 512m}}, DefaultRolloverStrategy: {max: 20},", 1),
		"logback.xml": strings.Replace(samples["logback.xml"], "</File>",
			"</File><rollingPolicy><maxIndex>20</maxIndex><maxFileSize>512MB</maxFileSize></rollingPolicy>", 1),
	} {
		if got, err := rootFiles(name, text); len(got) != 1 || got[0].Rotation != (Rotation{512 << 20, 20}) {
			t.Errorf("rootFiles(%s) = %v, %v; want one file that rolls at 512 MiB and keeps 20",
				name, got, err)
		}
	}
}
