package pages

import (
	"strings"
	"testing"
	"time"
	"unicode/utf8"
)

func TestFormats(t *testing.T) {
	for _, c := range [][2]string{
		{formatNumber(1234567), "1,234,567"},
		{formatNumber(-1), unknown},
		{formatBytes(1536), "1.5 KiB"},
		{formatAge(0), "0 s"},
		{formatAge(130 * time.Second), "2 min 10 s"},
		{formatAge(49 * time.Hour), "2 d 1 h"},
		{displayName("é\u202e\x00\xff"), `é\u202e\x00\xff`},
		{preview([]byte("aéé"), 4).Text, "aé"},
		{preview([]byte("a\x00"), maxPreview).Text, "61 00"},
		{preview([]byte("\x00\x07{\"a\":1}"), maxPreview).Text, `\x00\a{"a":1}`},
		{preview([]byte("\x06Bob\xff"), maxValue).Text, `\x06Bob\xff`},
		{preview([]byte("\x06東京"), maxPreview).Text, `\x06東京`},
		{preview([]byte("\x1b[31mERROR"), maxPreview).Text, `\x1b[31mERROR`},
	} {
		if c[0] != c[1] {
			t.Errorf("got %q, want %q", c[0], c[1])
		}
	}
}

func TestParseAgo(t *testing.T) {
	const day = 24 * time.Hour
	for text, want := range map[string]time.Duration{"7d": 7 * day, "0d": 0, "15m": 15 * time.Minute, "-2h": 2 * time.Hour} {
		if got, ok := parseAgo(text); !ok || got != want {
			t.Errorf("parseAgo(%q) = %v, %v; want %v", text, got, ok, want)
		}
	}
	for _, text := range []string{"d", "xd", "1hd", "999999d"} {
		if got, ok := parseAgo(text); ok {
			t.Errorf("parseAgo(%q) = %v; want a failure", text, got)
		}
	}
}

func TestParseTime(t *testing.T) {
	const want = 1740839400000
	for _, text := range []string{
		"2025-03-01 14:30", "2025-03-01 14:30:00.000", "2025-03-01T15:30:00+01:00", "15m", "-15m", "1740839400000",
	} {
		if got, ok := parseTime(text, time.UnixMilli(want).Add(15*time.Minute)); !ok || got != want {
			t.Errorf("parseTime(%q) = %d, %t; want %d, true", text, got, ok, int64(want))
		}
	}
}

func TestChartStacksSeriesByTheirEnds(t *testing.T) {
	c := newChart("", countScale, []series{{"old", []float64{1000, 1000}}, {"dead", nil}, {"new", []float64{500}}})
	if c.Current != "1.5k" || c.Top != "2k" || len(c.Layers) != 2 ||
		c.Layers[0].Color != 2 || c.Layers[0].Line != "560.0,50.0 600.0,25.0 " {
		t.Errorf(`newChart() = %+v; want Current 1.5k, Top 2k and two layers, the first with color 2 and the line "560.0,50.0 600.0,25.0 "`, c)
	}
	if idle := newChart("", byteScale, []series{{"", []float64{0}}}); idle.Layers[0].Line != "600.0,100.0 " {
		t.Errorf(`the idle chart is %+v; want the line "600.0,100.0 "`, idle)
	}
}

func FuzzPreview(f *testing.F) {
	f.Add([]byte("a\u202e\x1b\xff"))
	f.Add([]byte(strings.Repeat("\x7f€", 999)))
	f.Fuzz(func(t *testing.T, data []byte) {
		for _, text := range []string{preview(data, maxPreview).Text, displayName(string(data))} {
			if len(text) > 4*maxPreview || !utf8.ValidString(text) || strings.ContainsAny(text, "\x00\x1b\x7f\u202e") {
				t.Errorf("the shown text is %q; want at most %d bytes of valid UTF-8 without control characters",
					text, 4*maxPreview)
			}
		}
	})
}

func TestIndentJSON(t *testing.T) {
	deep := strings.Repeat(`["]",`, 17) + "1" + strings.Repeat("]", 17)
	for text, want := range map[string]string{
		`{"a":1e400,"a":"\"["}`: "{\n  \"a\": 1e400,\n  \"a\": \"\\\"[\"\n}",
		"[\"\u202e\"]":          "[\n  \"\\u202e\"\n]",
		`{"a":`:                 `{"a":`,
		`12`:                    `12`,
		deep:                    deep,
	} {
		v := preview([]byte(text), maxValue)
		if v.indentJSON([]byte(text)); v.Text != want {
			t.Errorf("%s became %s", text, v.Text)
		}
	}
}
