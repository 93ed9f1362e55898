package backup

import (
	"fmt"

	"github.com/kalda/kalda/internal/format/appstate"
	"github.com/kalda/kalda/internal/format/printable"
	"github.com/kalda/kalda/internal/transfer/destination"
)

// noteForeignSettings says now which settings a restore will leave out or replace. The manifest keeps them as
// the cluster has them, so a later release can do better.
func (b *backupRun) noteForeignSettings() {
	var notes []appstate.Note
	for _, t := range b.manifest.Topics {
		_, guesses := destination.Translate(settingsOf(&t))
		for _, guess := range guesses {
			notes = append(notes, appstate.Note{What: guess + ". The topics are", Name: t.Name})
		}
		for _, key := range destination.LeftOut(settingsOf(&t)) {
			what := fmt.Sprintf("a restore will not apply the setting %s of these topics", printable.Name(key))
			notes = append(notes, appstate.Note{What: what, Name: t.Name})
		}
	}
	for _, line := range appstate.Lines(notes) {
		b.repo.Notice(line)
	}
}
