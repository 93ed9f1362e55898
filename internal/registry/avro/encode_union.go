package avro

import (
	"math/big"
	"slices"
	"strconv"
	"strings"

	"github.com/kalda/kalda/internal/registry/jsontree"
	"github.com/kalda/kalda/internal/registry/schema"
)

// loss says how far an encoded number is from the one that was written. Less is better.
type loss uint8

const (
	lossNone   loss = iota
	lossDouble      // a double keeps all written digits, but has no exact form for the number, as for 0.1
	lossFloat       // the same for a float
	lossDigits      // a written digit changes
)

// lossOf compares a JSON number with the float or double that is nearest to it.
func lossOf(literal string, nearest float64, k kind) loss {
	written := exactNumber(literal)
	if written == nil {
		return lossDigits
	}
	if written.Cmp(new(big.Rat).SetFloat64(nearest)) == 0 {
		return lossNone
	}
	printsAsWritten := func(precision int) bool {
		return written.Cmp(exactNumber(strconv.FormatFloat(nearest, 'e', precision, k.bits()))) == 0
	}
	// Some programs print more digits than the shortest form has, such as 0.10000000000000001 for 0.1.
	mantissa, _, _ := strings.Cut(strings.ToLower(literal), "e")
	digits := strings.Trim(strings.Replace(mantissa, ".", "", 1), "-0")
	switch {
	case !printsAsWritten(-1) && !printsAsWritten(len(digits)-1):
		return lossDigits
	case k == kindFloat:
		return lossFloat
	}
	return lossDouble
}

// union writes v as a branch from the first of these groups in which one fits:
//  1. the branch that a wrapper names;
//  2. those whose values are usually of v's kind;
//  3. the others, for "NaN" or for a time as a number.
//
// It refuses to choose a branch that rounds. Where there is no choice, as in ["null", "float"], the schema
// has set the precision, and the value is treated as it is outside a union.
func (e *encoder) union(n *node, v *jsontree.Value, depth int) *schema.Mismatch {
	var wrapperErr *schema.Mismatch
	if v.Kind == jsontree.Object && len(v.Children) == 1 && !e.inDefault {
		if i, ok := n.index[v.Children[0].Key]; ok {
			var lost loss
			lost, wrapperErr = e.branch(n, i, v.Children[0], depth)
			if wrapperErr == nil {
				e.loss = max(e.loss, lost)
				return nil
			}
		}
	}
	usual := e.closestBranch(n, v, true, depth)
	chosen := usual
	if usual.fitting == 0 {
		chosen = e.closestBranch(n, v, false, depth)
	}
	hasRivals := chosen.fitting > 1 || v.Kind == jsontree.Number && numericBranches(n) > 1
	switch {
	case chosen.loss == lossDigits && hasRivals:
		return schema.Mismatchf(
			`no branch of %.300v holds the value without rounding; write {%q: value} to round it`,
			n, chosen.branch.label())
	case chosen.fitting > 0:
		e.loss = max(e.loss, chosen.loss)
		return nil
	case wrapperErr != nil:
		return wrapperErr
	case len(usual.refusals) == 0:
		return expected(n, v)
	case len(usual.refusals) == 1:
		return usual.refusals[0]
	}
	return schema.Mismatchf(`the value fits no branch of %.300v; write {"BRANCH": value} to learn why`, n)
}

// numericBranches counts the branches that may take a number, which include dates and times.
func numericBranches(union *node) (count int) {
	for _, branch := range union.branches {
		if branch.jsonKind() == jsontree.Number || branch.kind.jsonKind() == jsontree.Number {
			count++
		}
	}
	return count
}

// choice is the result of trying a group of branches.
type choice struct {
	branch   *node // the one that was written, if any
	loss     loss
	fitting  int                // how many of those tried took the value
	refusals []*schema.Mismatch // from the others
}

// closestBranch writes v as the first branch with the least loss, among either the usual ones or the others.
func (e *encoder) closestBranch(union *node, v *jsontree.Value, wantUsual bool, depth int) (best choice) {
	start := len(e.out)
	for i, branch := range union.branches {
		if !e.spend(1, depth) {
			break
		}
		if usual := e.inDefault || branch.jsonKind() == v.Kind; usual != wantUsual {
			continue
		}
		bestEnd := len(e.out)
		lost, err := e.branch(union, i, v, depth)
		if err != nil {
			best.refusals = append(best.refusals, err)
			continue
		}
		best.fitting++
		if best.branch != nil && lost >= best.loss {
			e.out = e.out[:bestEnd]
			continue
		}
		e.out = slices.Delete(e.out, start, bestEnd)
		best.branch, best.loss = branch, lost
		if lost == lossNone {
			break
		}
	}
	return best
}

// branch writes v as a branch of a union, or writes nothing.
func (e *encoder) branch(union *node, i int, v *jsontree.Value, depth int) (loss, *schema.Mismatch) {
	start, wasChoosing, outerLoss := len(e.out), e.choosing, e.loss
	e.choosing, e.loss = true, lossNone
	e.count(i)
	err := e.value(union.branches[i], v, depth)
	if err != nil {
		e.out = e.out[:start]
	}
	lost := e.loss
	e.choosing, e.loss = wasChoosing, outerLoss
	return lost, err
}
