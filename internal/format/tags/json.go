package tags

import "encoding/json"

// SetJSON stores a struct of plain data under a tag.
func SetJSON(tags Fields, tag uint32, value any) {
	field, err := json.Marshal(value)
	if err != nil {
		panic(err)
	}
	tags.Set(tag, field)
}

// GetJSON decodes the field under a tag. A malformed one counts as absent.
func GetJSON(tags Fields, tag uint32, value any) bool {
	field, found := Lookup(tags, tag)
	return found && json.Unmarshal(field, value) == nil
}
