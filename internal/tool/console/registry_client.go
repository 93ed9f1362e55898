package console

import (
	"github.com/kalda/kalda/internal/registry/client"
	"github.com/kalda/kalda/internal/tool/opt"
	"github.com/kalda/kalda/internal/tool/registryclient"
)

const registryFlag = registryclient.Flag

// openRegistry returns a client for --schema-registry, or else for the registry that the properties name.
//
// Only an option makes a command use a registry. The property alone does not, because scripts write and read
// plain bytes with files that have it.
func (in *invocation) openRegistry() (*client.Client, error) {
	chosen, err := in.options.SingleValue(registryFlag)
	if err != nil {
		return nil, err
	}
	if in.options.Has(registryFlag) && chosen == "" {
		return nil, opt.Errorf("invalid --%s: it is empty", registryFlag)
	}
	if property := in.props[registryclient.URLKey]; chosen == "" && property != in.filesRegistry {
		chosen = property // --command-property has set it.
	}
	return registryclient.Open(in.Env, registryclient.Target{Chosen: chosen, InFile: in.filesRegistry}, in.props)
}
