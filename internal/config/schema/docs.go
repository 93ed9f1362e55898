package schema

import (
	"strings"
)

// DefaultCell renders the key's default for a table of the manual.
func (k *Key) DefaultCell() string {
	switch k.Default {
	case Null:
		return "unset"
	case Required:
		return "**required**"
	case "":
		return "empty"
	}
	return "`" + strings.ReplaceAll(k.Default, "|", `\|`) + "`"
}

// RangeCell renders the key's range for a table of the manual.
func (k *Key) RangeCell() string {
	kind, names, some := strings.Cut(k.Valid, ":")
	switch {
	case some:
		return strings.ReplaceAll(names, ",", ", ")
	case kind == "list" || kind == "nonempty" || kind == "word" || kind == "host" || kind == "path" ||
		kind == "":
		return ""
	case kind == "list+" || kind == "path+":
		return "not empty"
	case kind == "replicas":
		return `\*, or partition:broker, …`
	case kind == "reset":
		return "latest, earliest, by_duration:PnDTnHnMn.nS"
	}
	also, spec, either := strings.Cut(kind, "|")
	if !either {
		also, spec = "", kind
	} else {
		also += " or "
	}
	lo, hi, _ := strings.Cut(spec, "..")
	if hi == "" {
		return also + "≥ " + lo
	}
	return also + lo + " … " + hi
}

// ChangeCell renders the key's mode for a table of the manual.
func (k *Key) ChangeCell() string {
	switch k.Mode {
	case PerBroker:
		return "broker"
	case ClusterWide:
		return "cluster"
	case DynamicOnly:
		return "only so"
	}
	return "-"
}

// SynonymCell renders the key's synonyms for a table of the manual.
func (k *Key) SynonymCell() string {
	names := make([]string, len(k.Synonyms))
	for i, s := range k.Synonyms {
		names[i] = "`" + s.Name + "`"
	}
	return strings.Join(names, ", ")
}

// ActCell renders the key's status for a table of the manual.
func (k *Key) ActCell() string {
	switch k.Status {
	case Later:
		return "later"
	case Nothing:
		return "none"
	}
	if k.Bound {
		return "at the start"
	}
	return "yes"
}
