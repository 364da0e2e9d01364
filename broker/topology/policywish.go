package topology

import (
	"encoding/json"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/warrenmq/warren/broker/erlang"
	"github.com/warrenmq/warren/broker/pattern"
	"github.com/warrenmq/warren/broker/topology/check"
	"github.com/warrenmq/warren/protocol"
)

// PolicyWish is a requested policy before validation. The values are decoded JSON; nil means the default.
type PolicyWish struct {
	Pattern, ApplyTo, Priority, Definition any
}

// checkPolicy is check in the format in force: the first release knows no fractions.
func (e *Editor) checkPolicy(w *PolicyWish, operator bool) (PolicyRecord, *protocol.Error) {
	r, refusal := w.check(operator, e.Forbidden)
	if !e.finalised() {
		r.Fraction = 0
	}
	return r, refusal
}

// check returns the record for the requested policy, or an error that lists all its faults.
func (w *PolicyWish) check(operator bool, forbidden map[string]bool) (PolicyRecord, *protocol.Error) {
	r := PolicyRecord{ApplyTo: applyToAll}
	definition, isMap := w.Definition.(map[string]any)
	wrong := check.WrongDefinition(definition, operator, forbidden)
	if !isMap {
		wrong = "definition should be a map, actually was " + erlang.Term(w.Definition)
	}
	faults := []string{wrong, w.readApplyTo(&r), w.readPattern(&r), w.readPriority(&r)}
	if faults = slices.DeleteFunc(faults, func(text string) bool { return text == "" }); len(faults) > 0 {
		return r, check.ValidationError(faults...)
	}
	encoded, err := json.Marshal(definition)
	if err != nil {
		bug("a policy's definition cannot be written: %v", err)
	}
	r.Definition = encoded
	return r, nil
}

// readPriority accepts any number. It clamps values beyond 64 bits.
func (w *PolicyWish) readPriority(r *PolicyRecord) string {
	if w.Priority == nil {
		return ""
	}
	number, ok := w.Priority.(json.Number)
	if !ok {
		return "priority should be a number, actually was " + erlang.Term(w.Priority)
	}
	n, err := number.Int64()
	if err != nil {
		f, err := number.Float64()
		if err != nil {
			return "priority should be a number, actually was " + number.String()
		}
		if n = int64(max(f, math.MinInt64)); f >= math.MaxInt64 { // an out-of-range conversion differs between processors
			n = math.MaxInt64
		}
		_, r.Fraction = math.Modf(f)
	}
	r.Priority = n
	return ""
}

func (w *PolicyWish) readPattern(r *PolicyRecord) string {
	text, ok := w.Pattern.(string)
	if w.Pattern == nil {
		return "pattern should be a binary but was undefined"
	}
	if !ok {
		return "pattern should be a binary but was " + erlang.Term(w.Pattern)
	}
	r.Pattern = text
	if _, err := pattern.Compile(text); err != nil {
		reason, at := (&pattern.Error{Pattern: text, Err: err}).Describe()
		return fmt.Sprintf("pattern should be regular expression but is invalid: {%s,\n%s%d}", strconv.Quote(reason), strings.Repeat(" ", 54), at)
	}
	return ""
}

func (w *PolicyWish) readApplyTo(r *PolicyRecord) string {
	if w.ApplyTo == nil {
		return ""
	}
	text, isText := w.ApplyTo.(string)
	if !slices.Contains(ApplyTo, text) {
		if !isText {
			text = erlang.Term(w.ApplyTo)
		}
		return fmt.Sprintf("apply-to '%s' unrecognised; should be one of: 'queues', 'classic_queues',  'quorum_queues', 'streams', 'exchanges', or 'all'", text)
	}
	r.ApplyTo = text
	return ""
}
