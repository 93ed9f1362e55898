package mirror

import "github.com/kalda/kalda/internal/format/appstate"

// PlanSettings chooses which of a source's quotas and groups' settings a destination gets, and names the
// others. It only adds. A destination that is shared with other applications gets no default quota, since
// that would limit them too.
func PlanSettings(source, present []appstate.Setting, shared bool,
) (additions []appstate.Setting, notes []appstate.Note) {
	values := map[string]string{}
	for _, s := range present {
		values[s.Name()] = s.Value
	}
	for _, s := range source {
		switch value, isSet := values[s.Name()]; {
		case isSet && value == s.Value:
		case isSet:
			notes = append(notes, s.Note("settings for which the destination keeps its own value"))
		case shared && s.Entity.IsDefault():
			notes = append(notes, s.Note("default quotas, which would limit the destination's other clients"))
		default:
			additions = append(additions, s)
		}
	}
	return additions, notes
}

// ShareOffsetReplaces reports whether a share group's start offset on the source replaces the present one on
// the destination. It follows a rewind only if the group has not passed the offset that was last copied.
// NoOffset replaces nothing, because brokers also give that answer when they cannot read the state.
func ShareOffsetReplaces(source, copied, present int64) bool {
	isRewind := source >= 0 && source < present
	return source > present || isRewind && present <= copied
}
