package subjects

import "testing"

func TestIsNeededBy(t *testing.T) {
	s := registryWith(t, "t 1 1 A mid, mid 1 2 B leaf, leaf 1 3 C, leaf 2 4 D, x 1 5 E y, y 1 6 F x, :.c:leaf 1 7 G")
	for v := range s.All() {
		got := s.IsNeededBy(v, func(subject string) bool { return subject == "t" })
		if got != (v.ID == 2 || v.ID == 3) {
			t.Errorf("version %d of %s: %v", v.Version, v.Subject, got)
		}
	}
}
