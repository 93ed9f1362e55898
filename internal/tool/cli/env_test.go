package cli

import "testing"

func TestRun_TheVariableChoosesStrictMode(t *testing.T) {
	for value, want := range map[string]int{"": 0, "0": 0, "False": 0, "1": 1, "true": 1} {
		variables := map[string]string{"KALDA_STRICT": value}
		env := &Env{Getenv: func(name string) string { return variables[name] }}
		incomplete := env.Run(func(e *Env, _ []string) int { e.MarkIncomplete(); return 0 }, nil)
		lost := env.Run(func(e *Env, _ []string) int { e.MarkRecordsLost(); return 0 }, nil)
		if incomplete != want || lost != 1 {
			t.Errorf("%q: exit codes %d and %d, want %d and 1", value, incomplete, lost, want)
		}
	}
}
