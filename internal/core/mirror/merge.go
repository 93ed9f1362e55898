package mirror

import "github.com/kalda/kalda/internal/format/appstate"

// PlanSettings chooses which of a source's quotas and groups' settings a destination gets, and names the
// others. It replaces a present value only if an earlier switch from this source has written it.
// A destination that is shared with other applications gets no new default quota, which would limit them too.
func PlanSettings(source, present, written []appstate.Setting, shared bool,
) (changes []appstate.Setting, notes []appstate.Note) {
	presentValues, writtenValues := valuesByName(present), valuesByName(written)
	for _, s := range source {
		value, isSet := presentValues[s.Name()]
		earlier, wasWritten := writtenValues[s.Name()]
		switch {
		case isSet && value == s.Value:
		case isSet && wasWritten && value == earlier:
			changes = append(changes, s)
		case isSet:
			notes = append(notes, s.Note("settings for which the destination keeps its own value"))
		case shared && s.Entity.IsDefault():
			notes = append(notes, s.Note("default quotas, which would limit the destination's other clients"))
		default:
			changes = append(changes, s)
		}
	}
	return changes, notes
}

func valuesByName(settings []appstate.Setting) map[string]string {
	values := map[string]string{}
	for _, s := range settings {
		values[s.Name()] = s.Value
	}
	return values
}

// ShareOffsetReplaces reports whether a share group's start offset on the source replaces the present one on
// the destination. It follows a rewind only if the group has not passed the offset that was last copied.
// NoOffset replaces nothing, because brokers also give that answer when they cannot read the state.
func ShareOffsetReplaces(source, copied, present int64) bool {
	isRewind := source >= 0 && source < present
	return source > present || isRewind && present <= copied
}
