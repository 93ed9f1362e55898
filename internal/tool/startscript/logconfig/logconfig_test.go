package logconfig

import (
	"slices"
	"strings"
	"testing"
)

// Each sample sends warnings to /flag/a.log.
var samples = map[string]string{
	"log4j.properties": "dir=.\nto=INFO, c, f\nlog4j.rootLogger=${to}\nlog4j.appender.f.File=${dir}/a.log \n" +
		"log4j.appender.f.Threshold=warn\nlog4j.appender.unused.File=b",
	"log4j2.properties": "property.n=a\nappender.x.name=f\nappender.x.fileName=${sys:dir}/${n}.log\n" +
		"appender.x.filter.t.type=ThresholdFilter\nappender.x.filter.t.level=WARN\nrootLogger.appenderRef.y.ref=f",
	"log4j2.yaml": `Configuration:
  Properties: {Property: [{name: dir, value: .}]}
  Appenders:
    RollingFile:
      - {name: f, fileName: "${sys:dir}/${env:NAME}.log", ThresholdFilter: {level: WARN}}
      - {name: g, fileName: b}
  Loggers: {Root: {AppenderRef: [{ref: f}]}, Logger: {name: x, AppenderRef: {ref: g}}}`,
	"log4j2.xml": `<Configuration><Properties><Property name="n">a</Property></Properties><Appenders>
<File name="f" fileName="${sys:no:-${sys:dir}}/${n}.log"><Filters><ThresholdFilter level="WARN"/></Filters></File>
<Async name="w"><AppenderRef ref="f"/><AppenderRef ref="w"/></Async></Appenders>
<Loggers><Root><AppenderRef ref="w"/></Root></Loggers></Configuration>`,
	"log4j.xml": `<?xml version="1.0" encoding="ISO-8859-1"?><log4j:configuration><appender name="f">
<param name="File" value="${dir}/a.log"/><param name="Threshold" value="WARN"/></appender>
<root><appender-ref ref="f"/></root></log4j:configuration>`,
	"logback.xml": `<configuration><property name="dir" value="${dir:-.}"/><appender name="f">
<File> ${dir}/${NAME}.log </File><filter class="a.ThresholdFilter"><level>WARN</level></filter></appender>
<root><appender-ref ref="f"/></root></configuration>`,
}

func rootFiles(name, text string) ([]Appender, error) {
	getenv := func(name string) string { return map[string]string{"NAME": "a"}[name] }
	c, err := Parse(name, []byte(text), Lookup{Properties: map[string]string{"dir": "/flag"}, Getenv: getenv})
	if err != nil {
		return nil, err
	}
	return c.FileAppenders(Root)
}

func TestEachSyntax(t *testing.T) {
	for name, sample := range samples {
		for _, text := range []string{sample, "\ufeff" + strings.ReplaceAll(sample, "\n", "\r\n")} {
			if got, err := rootFiles(name, text); !slices.Equal(got, []Appender{{File: "/flag/a.log", Threshold: "WARN"}}) {
				t.Errorf("rootFiles(%s) = %v, %v; want only /flag/a.log with the threshold WARN",
					name, got, err)
			}
		}
	}
}

func TestUnusableConfigurations(t *testing.T) {
	const file = "log4j.rootLogger=INFO,f\nlog4j.appender.f.File=${a}/log\n"
	for name, text := range map[string]string{
		"unset": file, "loop": file + "a=${a}${a}", "empty": "", "a.yaml": "{", "a.xml": "</a>",
		"deep.xml": strings.Repeat("<a>", 100),
	} {
		if got, err := rootFiles(name, text); err == nil {
			t.Errorf("rootFiles(%s) = %v, nil; want an error", name, got)
		}
	}
}

func FuzzParse(f *testing.F) {
	for name, text := range samples {
		f.Add(name, text)
	}
	f.Fuzz(func(t *testing.T, name, text string) {
		files, _ := rootFiles(name, text)
		for _, a := range files {
			if len(a.File) > maxValue || strings.Contains(a.File, "${") {
				t.Errorf("the file %q", a.File)
			}
		}
	})
}
