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
	kind, names, hasNames := strings.Cut(k.Valid, ":")
	switch {
	case hasNames:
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
	exception, spec, hasException := strings.Cut(kind, "|")
	if !hasException {
		exception, spec = "", kind
	} else {
		exception += " or "
	}
	lo, hi, _ := strings.Cut(spec, "..")
	if hi == "" {
		return exception + "≥ " + lo
	}
	return exception + lo + " … " + hi
}

// ModeCell renders the key's mode for a table of the manual.
func (k *Key) ModeCell() string {
	switch k.Mode {
	case PerBroker:
		return "per broker"
	case ClusterWide:
		return "cluster-wide"
	case DynamicOnly:
		return "dynamic only"
	case Additive:
		return "in addition"
	}
	return "no"
}

// SynonymCell renders the key's synonyms for a table of the manual.
func (k *Key) SynonymCell() string {
	names := make([]string, len(k.Synonyms))
	for i, s := range k.Synonyms {
		names[i] = "`" + s.Name + "`"
	}
	return strings.Join(names, ", ")
}

// StatusCell renders the key's status for a table of the manual.
func (k *Key) StatusCell() string {
	switch k.Status {
	case Unimplemented:
		return "not yet"
	case Inapplicable:
		return "not applicable"
	}
	if k.StartupOnly {
		return "at startup"
	}
	return "yes"
}
