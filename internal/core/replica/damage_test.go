package replica

import "testing"

func TestAssessDamage(t *testing.T) {
	for name, tc := range map[string]struct {
		previous, want Damage
		copies         []Copy
	}{
		"the only other replica is down": {DamageLocal, DamageLocal, []Copy{{CopyUnknown, false}}},
		"an in-sync replica is silent":   {DamageLocal, DamageLocal, []Copy{{CopyDamaged, true}, {CopyUnknown, true}}},
		"the last copy may be down":      {DamageLocal, DamageShared, []Copy{{CopyDamaged, true}, {CopyUnknown, false}}},
		"the commit needs this replica":  {DamageLocal, DamageShared, []Copy{{CopyUncommitted, true}}},
		"nobody has it":                  {DamageShared, DamagePermanent, []Copy{{CopyDamaged, true}, {CopyAbsent, false}}},
		"a damaged replica goes down":    {DamagePermanent, DamagePermanent, []Copy{{CopyDamaged, true}, {CopyUnknown, false}}},
		"a replica was restored":         {DamagePermanent, DamageLocal, []Copy{{CopyIntact, true}}},
		"the range was never replicated": {DamageLocal, DamageLocal, []Copy{{CopyAbsent, true}}},
	} {
		if got := AssessDamage(tc.previous, tc.copies); got != tc.want {
			t.Errorf("%s: got %d, want %d", name, got, tc.want)
		}
	}
}
