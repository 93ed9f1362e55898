package meta

import (
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/kalda/kalda/internal/core/sortedmap"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/format/record"
)

// These are the types of the components of a quota entity.
const (
	QuotaUser   = "user"
	QuotaClient = "client-id"
	QuotaIP     = "ip"
)

// QuotaOp sets or removes one quota.
type QuotaOp struct {
	Key    string
	Value  float64
	Remove bool
}

// QuotaChange is a change of the quotas of one entity.
type QuotaChange struct {
	Entity []record.QuotaEntity
	Ops    []QuotaOp
	// Unresolved is the entity's host name if it does not resolve, and otherwise empty. The caller sets it,
	// because the planner cannot look up names.
	Unresolved string
}

// QuotaResult is the outcome of the changes of one entity.
type QuotaResult struct {
	Entity []record.QuotaEntity
	Failure
}

// clientQuotaLimits maps each quota key of users and clients to its largest value, if the value must be a
// whole number, and otherwise to 0. IP addresses have only ipQuotaKey.
var clientQuotaLimits = map[string]float64{
	"producer_byte_rate": math.MaxInt64, "consumer_byte_rate": math.MaxInt64,
	"request_percentage": 0, "controller_mutation_rate": 0,
}

const (
	ipQuotaKey = "connection_creation_rate"
	// wholeNumberTolerance is how far a value may be from a whole number and still count as one.
	wholeNumberTolerance = 1e-6
)

// AlterQuotas plans changes of client quotas. There is one result for each entity, in the order of first
// mention, and each entity succeeds or fails independently. If an entity is named twice, its first change is
// made although its result is an error.
func (p *Planner) AlterQuotas(in []QuotaChange) (recs [][]byte, results []QuotaResult) {
	o := p.newOutput()
	resultIndex := map[string]int{}
	for i := range in {
		c := &in[i]
		entity := normalizeEntity(c.Entity)
		name := entityKey(entity)
		if n, twice := resultIndex[name]; twice {
			results[n].Failure = duplicateEntity(entity)
			continue
		}
		resultIndex[name] = len(results)
		r := QuotaResult{Entity: entity, Failure: checkQuotaEntity(entity)}
		if r.OK() && c.Unresolved != "" {
			r.Failure = failf(kerr.InvalidRequest, "%s is not a valid IP or resolvable host.", c.Unresolved)
		}
		if r.OK() {
			r.Failure = p.alterQuota(o, entity, c.Ops)
		}
		results = append(results, r)
	}
	return o.recs, results
}

// normalizeEntity sorts an entity's components by type, and keeps only the last one of each type.
func normalizeEntity(in []record.QuotaEntity) []record.QuotaEntity {
	parts := map[string]*string{}
	for _, e := range in {
		parts[e.Type] = e.Name
	}
	out := make([]record.QuotaEntity, 0, len(parts))
	for _, kind := range slices.Sorted(maps.Keys(parts)) {
		out = append(out, record.QuotaEntity{Type: kind, Name: parts[kind]})
	}
	return out
}

func entityKey(entity []record.QuotaEntity) string {
	return quotaKey(&record.ClientQuota{Entity: entity})
}

func duplicateEntity(entity []record.QuotaEntity) Failure {
	parts := make([]string, len(entity))
	for i, e := range entity {
		parts[i] = e.Type + "=null"
		if e.Name != nil {
			parts[i] = e.Type + "=" + *e.Name
		}
	}
	return failf(kerr.InvalidRequest, "Ignoring duplicate entity ClientQuotaEntity(entries={%s})",
		strings.Join(parts, ", "))
}

func checkQuotaEntity(entity []record.QuotaEntity) Failure {
	if len(entity) == 0 {
		return failf(kerr.InvalidRequest, "Invalid empty client quota entity")
	}
	var ip bool
	for _, e := range entity {
		switch e.Type {
		case QuotaUser, QuotaClient:
		case QuotaIP:
			ip = true
		default:
			return failf(kerr.InvalidRequest, "Unhandled client quota entity type: %s", e.Type)
		}
		if e.Name != nil && *e.Name == "" {
			return failf(kerr.InvalidRequest, "Empty %s not supported", e.Type)
		}
	}
	if ip && len(entity) > 1 {
		return failf(kerr.InvalidRequest,
			"Invalid quota entity combination, IP entity shouldnt be combined with User or ClientId")
	}
	return Failure{}
}

func (p *Planner) alterQuota(o *planOutput, entity []record.QuotaEntity, ops []QuotaOp) Failure {
	seen := map[string]bool{}
	for _, op := range ops {
		if seen[op.Key] {
			return duplicateEntity(entity)
		}
		seen[op.Key] = true
	}
	n := len(o.recs)
	for _, op := range ops {
		r := &record.ClientQuota{Entity: entity, Name: op.Key, Value: op.Value, Remove: op.Remove}
		was, had := sortedmap.Of(p.Image.quotas).Get(quotaKey(r))
		if op.Remove {
			r.Value = 0
			if had {
				o.add(r)
			}
			continue
		}
		if f := checkQuota(entity[0].Type == QuotaIP, op); !f.OK() {
			o.recs = o.recs[:n]
			return f
		}
		if !had || was.Value != op.Value {
			o.add(r)
		}
	}
	return Failure{}
}

func checkQuota(ip bool, op QuotaOp) Failure {
	limit, known := clientQuotaLimits[op.Key]
	kind := "a LONG"
	if ip {
		limit, known, kind = math.MaxInt32, op.Key == ipQuotaKey, "an INT"
	}
	switch {
	case !known:
		return failf(kerr.InvalidRequest, "Invalid configuration key %s", op.Key)
	case math.IsNaN(op.Value) || math.IsInf(op.Value, 0):
		return failf(kerr.InvalidRequest, "Quota %s must be a finite number", op.Key)
	case op.Value <= 0:
		return failf(kerr.InvalidRequest, "Quota %s must be greater than 0", op.Key)
	case limit == 0:
		return Failure{}
	case op.Value > limit:
		return failf(kerr.InvalidRequest, "Proposed value for %s is too large for %s.", op.Key, kind)
	case math.Abs(op.Value-math.Round(op.Value)) > wholeNumberTolerance:
		return failf(kerr.InvalidRequest, "%s cannot be a fractional value.", op.Key)
	}
	return Failure{}
}
