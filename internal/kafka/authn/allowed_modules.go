package authn

import (
	"fmt"
	"slices"

	"github.com/kalda/kalda/internal/config/schema"
	"github.com/kalda/kalda/internal/security/jaas"
)

// The system properties that restrict login modules. If the first is set, the second has no effect.
const (
	allowedModulesProperty    = "org.apache.kafka.allowed.login.modules"
	disallowedModulesProperty = "org.apache.kafka.disallowed.login.modules"
)

// checkAllowedModules is checkModules, and also refuses the modules that the operator has forbidden.
func (s settings) checkAllowedModules(where string, modules []jaas.Module) error {
	if err := checkModules(where, modules); err != nil {
		return err
	}
	property := disallowedModulesProperty
	_, mustBeListed := s.properties[allowedModulesProperty]
	if mustBeListed {
		property = allowedModulesProperty
	}
	for _, m := range modules {
		if slices.Contains(schema.ParseList(s.properties[property]), m.Class) != mustBeListed {
			return fmt.Errorf("%s: -D%s forbids the login module %s", where, property, m.ClassName())
		}
	}
	return nil
}
